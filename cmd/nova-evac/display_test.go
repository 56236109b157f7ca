package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// openTerminal makes a terminal of so many columns. out gets what is printed there.
func openTerminal(t *testing.T, columns uint16, out io.Writer) *os.File {
	t.Helper()
	terminal, end, err := makeTerminal(columns, out)
	if errors.Is(err, errNoTerminal) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(end)
	return terminal
}

var errNoTerminal = errors.New("this machine gives no terminal")

// makeTerminal makes a terminal. end closes it after out has got all that was printed there.
func makeTerminal(columns uint16, out io.Writer) (terminal *os.File, end func(), err error) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errNoTerminal, err)
	}
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		return nil, nil, err
	}
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		return nil, nil, err
	}
	if terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		return nil, nil, err
	}
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 30, Col: columns}); err != nil {
		return nil, nil, err
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		_, _ = io.Copy(out, master) // ends with the last user of the terminal
	}()
	return terminal, func() {
		terminal.Close()
		<-read
		master.Close()
	}, nil
}

// onTerminal runs a command on a terminal of so many columns. If until is not nil, it interrupts the command as
// soon as until is true of the output.
func onTerminal(t *testing.T, columns uint16, env []string, until func(printed string) bool, args ...string) (code int, printed string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out output
	terminal := openTerminal(t, columns, &out)
	cmd := exec.Command(self)
	cmd.Args = args
	cmd.Stdout, cmd.Stderr = terminal, terminal
	cmd.Env = append(append(os.Environ(), "TERM=xterm", "NO_COLOR="), env...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(5*time.Minute, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	if until != nil {
		for end := time.Now().Add(2 * time.Minute); !until(out.String()) && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
		}
		if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	fmt.Fprint(terminal, "\nEND\n")
	for end := time.Now().Add(time.Minute); !strings.Contains(out.String(), "END"); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the terminal has shown %q", out.String())
		}
	}
	return cmd.ProcessState.ExitCode(), out.String()
}

// startSupervisor starts the supervisor of a node, and stops it when the test ends.
func startSupervisor(t *testing.T, env []string, recordStore store.File, stateDir, node string, args ...string) *os.Process {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Args = append([]string{"nova-evac", "supervise", "--records", recordStore.Path, "--node", node, "--state-dir", stateDir}, args...)
	cmd.Env = append(os.Environ(), env...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may be gone
		_ = cmd.Wait()
	})
	return cmd.Process
}

// awaitRecord waits until the record of compute-1 is as it should be.
func awaitRecord(t *testing.T, recordStore store.File, reached func(record.Record) bool) record.Record {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		all, err := recordStore.Query(t.Context())
		if s, found := store.Find(all, "compute-1"); err == nil && found && reached(s.Record) {
			return s.Record
		}
		if time.Now().After(end) {
			t.Fatalf("the record has not come that far: %v, %v", all, err)
		}
	}
}

// recorded makes a records file with one record, whose reason is long.
func recorded(t *testing.T) store.File {
	t.Helper()
	recordStore := store.File{Path: filepath.Join(t.TempDir(), "r")}
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}).
		Held(record.HeldByOperator, record.LegacyStatus(strings.Repeat("an operator who looks at the disks ", 6)), time.Now())
	if _, err := recordStore.Create(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	return recordStore
}

func TestColoursAreForTerminalsThatShowThem(t *testing.T) {
	store := recorded(t)
	for _, c := range []struct {
		name   string
		env    []string
		colour bool
	}{
		{"a terminal", nil, true},
		{"a dumb one", []string{"TERM=dumb"}, false},
		{"somebody who wants none", []string{"NO_COLOR=1"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			code, printed := onTerminal(t, 80, c.env, nil, "nova-evac", "status", "--records", store.Path)
			if code != exitDone || strings.Contains(printed, "\x1b[") != c.colour {
				t.Errorf("%d, %q", code, printed)
			}
			for line := range strings.Lines(regexp.MustCompile("\x1b\\[[0-9]*m").ReplaceAllString(printed, "")) {
				if n := screen.Width(strings.TrimSpace(line)); n > 80 {
					t.Errorf("%d columns: %q", n, line)
				}
			}
		})
	}
}

func TestTheLiveViewIsDrawnInItsPlaceAndCanBeLeft(t *testing.T) {
	store := recorded(t)
	twice := func(printed string) bool { return strings.Contains(printed, "A\x1b[J") }
	code, printed := onTerminal(t, 80, nil, twice, "nova-evac", "status", "--records", store.Path, "--watch")
	if code != exitDone || !twice(printed) || !strings.Contains(printed, "Ctrl-C closes this view; evacuations continue") {
		t.Errorf("%d, %q", code, printed)
	}
	held := func(printed string) bool { return strings.Contains(printed, "compute-1: held") }
	code, printed = onTerminal(t, 80, []string{"TERM=dumb"}, held, "nova-evac", "status", "--records", store.Path, "--watch")
	if code != exitDone || strings.Contains(printed, "\x1b") || !held(printed) {
		t.Errorf("a dumb terminal: %d, %q", code, printed)
	}
}

func TestTheViewOfASupervisorsWorkIsLeftWithoutStoppingIt(t *testing.T) {
	t.Parallel()
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}, RebuildTime: time.Hour, ServiceDownTime: 100 * time.Millisecond,
		Instances: []novasim.Batch{{Count: 4, Host: "compute-1"}}})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	if err := cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	recordStore := store.File{Path: filepath.Join(dir, "r")}
	if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})); err != nil {
		t.Fatal(err)
	}
	env := []string{"OS_AUTH_URL=" + server.URL + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin"}
	startSupervisor(t, env, recordStore, filepath.Join(dir, "ctl1"), "ctl1")
	awaitRecord(t, recordStore, func(r record.Record) bool { return r.Owner == "ctl1" })
	atWork := func(printed string) bool { return strings.Contains(printed, "(4 on compute-2)") }
	code, printed := onTerminal(t, 100, env, atWork, "nova-evac", "host", "--records", recordStore.Path, "--state-dir",
		filepath.Join(dir, "ctl1"), "compute-1")
	if code != exitNotYet || !atWork(printed) || !strings.Contains(printed, "interrupted; the supervisors continue the evacuation") {
		t.Errorf("%d, %q", code, printed)
	}
	status := []string{"nova-evac", "status", "--records", recordStore.Path, "--state-dir", filepath.Join(dir, "ctl1"), "--output", "json"}
	if _, printed := onTerminal(t, 100, nil, nil, append(status, "--instances")...); strings.Count(printed, `"state": "rebuilding"`) != 4 {
		t.Errorf("with its instances: %s", printed)
	}
	if _, printed := onTerminal(t, 100, nil, nil, status...); strings.Contains(printed, "instances") {
		t.Errorf("without: %s", printed)
	}
	all, err := recordStore.Query(t.Context())
	if s, _ := store.Find(all, "compute-1"); err != nil || s.Owner != "ctl1" {
		t.Errorf("the record is %s, %v", s.Encode(), err)
	}
}

// fakeTerminal makes a display whose terminal has the given size. The buffer gets what is drawn.
func fakeTerminal(width, height *int) (*display, *bytes.Buffer) {
	var out bytes.Buffer
	return &display{out: &out, size: func() (int, int, error) { return *width, *height, nil }}, &out
}

func TestAPictureTakesThePlaceOfTheOneBefore(t *testing.T) {
	width, height := 80, 5
	d, out := fakeTerminal(&width, &height)
	step := func(name, want string, do func()) {
		t.Helper()
		out.Reset()
		if do(); out.String() != want {
			t.Errorf("%s: %q, expected %q", name, out.String(), want)
		}
	}
	step("the first one", "\r\x1b[Ja\nb\n", func() { d.draw("a\nb\n") })
	step("another one", "\r\x1b[2A\x1b[Jc\n", func() { d.draw("c\n") })
	step("a line of the log goes above", "\r\x1b[1A\x1b[Jlost \ufffd[2J\nc\n", func() { fmt.Fprint(d, "lost \x1b[2J\n") })
	step("one that is too high is cut", "\r\x1b[1A\x1b[J1\n2\n3\n… and 3 more lines\n", func() { d.draw("1\n2\n3\n4\n5\n6\n") })
	long := strings.Repeat("x", 81) + "\n"
	step("a folded line takes two rows", "\r\x1b[4A\x1b[J"+long+"… and 2 more lines\n", func() { d.draw(long + long + "c\n") })
	step("and both are erased", "\r\x1b[3A\x1b[Jc\n", func() { d.draw("c\n") })
	d.referTo("ls")
	step("a cut one names the command", "\r\x1b[1A\x1b[J1\n2\n3\n… and 2 more lines: ls\n", func() { d.draw("1\n2\n3\n4\n5\n") })
	width = 40
	step("a terminal that was made narrower is cleared", "\x1b[H\x1b[2Jc\n", func() { d.draw("c\n") })
	width = 120
	step("one that was made wider, too", "\x1b[H\x1b[2Jc\n", func() { d.draw("c\n") })
	step("when it is over, lines go below", "\r\x1b[Jlost\n", func() {
		d.keep()
		fmt.Fprintln(d, "lost")
	})
}

func TestAChangeIsALineWhereThereIsNoTerminal(t *testing.T) {
	var out bytes.Buffer
	show := newRenderer(&out, nil, false, "", nil)
	host := status.Host{Host: "compute-1", Phase: "evacuating", Total: 2, Done: 1}
	for range 3 {
		show([]status.Host{host}, nil, false)
	}
	show(nil, errors.New("the cluster does not answer"), false)
	host.Done = 2
	show([]status.Host{host}, nil, false)
	show(nil, nil, false)
	want := "compute-1: evacuating, 1 of 2 instances on other hosts\ncompute-1: evacuating, 2 of 2 instances on other hosts\n" +
		"compute-1: its record is gone: it returned to service, or was forgotten; 'nova-evac report compute-1' shows the timeline\n"
	if out.String() != want {
		t.Errorf("%q", out.String())
	}
}

func TestAHostThatIsLetInWhileSomebodyLooksIsNotJustGone(t *testing.T) {
	width, height := 80, 40
	d, out := fakeTerminal(&width, &height)
	show := newRenderer(out, d, false, "Ctrl-C leaves", nil)
	const hint = "'nova-evac report compute-1'"
	hosts := []status.Host{{Host: "compute-1", Phase: "returning"}, {Host: "compute-2", Phase: "evacuating"}}
	if show(hosts, nil, false); strings.Contains(d.shown, hint) {
		t.Errorf("it is there: %q", d.shown)
	}
	if show(hosts[1:], nil, false); !strings.Contains(d.shown, hint) || !strings.Contains(d.shown, "compute-2 evacuating") {
		t.Errorf("it is gone: %q", d.shown)
	}
	if show(hosts, nil, false); strings.Contains(d.shown, hint) {
		t.Errorf("it was fenced again: %q", d.shown)
	}
	if show(nil, nil, false); !strings.HasPrefix(d.shown, "compute-1: its record is gone") {
		t.Errorf("all are gone: %q", d.shown)
	}
}

func TestAHostThatWasFencedAfterAllHasNoReport(t *testing.T) {
	width, height := 80, 40
	d, live := fakeTerminal(&width, &height)
	var lines strings.Builder
	for _, show := range []renderer{newRenderer(live, d, false, "", nil), lineRenderer(&lines)} {
		show([]status.Host{{Host: "compute-1", Phase: status.Unfenced, WaitingFor: "See to its power."}}, nil, false)
		show(nil, nil, true)
	}
	const over = "compute-1: it has now been fenced, or is back online\n"
	if d.shown != over || lines.String() != "compute-1: unfenced. See to its power.\n"+over {
		t.Errorf("%q, %q", d.shown, lines.String())
	}
}

func TestALookThatFailsIsShownAndRepeated(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	looks, troubles := 0, 0
	err := watch(ctx, func(context.Context) ([]status.Host, error) {
		if looks++; looks == 1 {
			return nil, errors.New("no DC")
		}
		return []status.Host{{Host: "compute-1"}}, nil
	}, func(_ []status.Host, trouble error, ended bool) {
		if trouble != nil {
			troubles++
		}
	}, func(hosts []status.Host) (bool, error) { return len(hosts) > 0, nil })
	if err != nil || looks != 2 || troubles != 1 {
		t.Errorf("%v after %d looks, %d of them failed", err, looks, troubles)
	}
}
