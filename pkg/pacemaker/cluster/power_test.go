package cluster

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// printed reads an answer from testdata, in the format of Pacemaker 2.1.5's tools.
func printed(t *testing.T, name string) []byte {
	t.Helper()
	out, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// tools are fake tools of Pacemaker. Each prints what the test has set by says, and writes down its arguments.
type toolScripts struct {
	*testing.T
	dir string
}

func fakeTools(t *testing.T) toolScripts {
	t.Helper()
	f := toolScripts{t, t.TempDir()}
	for _, name := range []string{"cibadmin", "attrd_updater", "stonith_admin"} {
		f.says(name, "", 0, "")
	}
	t.Setenv("PATH", f.dir+":"+os.Getenv("PATH"))
	return f
}

// says sets what a tool prints, its exit code, and what it prints as an error.
func (f toolScripts) says(tool, out string, code int, trouble string) {
	f.Helper()
	script := fmt.Sprintf(`#!/bin/sh
echo %s "$@" >> %s/calls
cat %[2]s/%[1]s.out
cat %[2]s/%[1]s.err >&2
exit %[3]d
`, tool, f.dir, code)
	for name, text := range map[string]string{tool + ".out": out, tool + ".err": trouble, tool: script} {
		if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o700); err != nil {
			f.Fatal(err)
		}
	}
}

// called gives the calls of all tools since called was last used.
func (f toolScripts) called() []string {
	f.Helper()
	path := filepath.Join(f.dir, "calls")
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		f.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		f.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == '\n' })
}

// clock stands still until the test moves it.
type clock struct{ at time.Time }

func (c *clock) now() time.Time { return c.at }

func stoppedClock() *clock { return &clock{time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)} }

func TestTheAddressesOfRemoteNodes(t *testing.T) {
	for name, want := range map[string]map[string]string{
		"remote.xml":  {"compute-1": "10.77.0.101:3121"},
		"remotes.xml": {"compute-1": "10.77.0.101:3121", "compute-2": "[fd00::102]:3122", "compute-3": "compute-3:3121"},
	} {
		got, err := parseRemotes(printed(t, name))
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v %s", name, err, diff)
		}
	}
	if got, err := parseRemotes(nil); err != nil || len(got) != 0 {
		t.Errorf("no remote nodes: %v, %v", got, err)
	}
	if _, err := parseRemotes([]byte("<xpath-query><primitive")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("half an answer: %v", err)
	}
}

func TestTheNodesThatAreKeptApart(t *testing.T) {
	for name, want := range map[string][]string{"apart.xml": {"compute-1"}, "aparts.xml": {"compute-1", "compute-3"}} {
		got, err := parseBanned(printed(t, name))
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v %s", name, err, diff)
		}
	}
	if _, err := parseBanned([]byte("<rsc_location id=")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("half an answer: %v", err)
	}
}

func TestTheGatesLeases(t *testing.T) {
	for text, want := range map[string]map[string]string{
		string(printed(t, "leases.txt")): {"compute-3": "1795571643", "compute-1": "1795571640"},
		`name="nova-evac-gate-holds" host="compute-1" value=""` + "\n" + `name="nova-evac-gate-holds" host="compute-2" value="7"`: {"compute-2": "7"},
		`name="nova-evac-gate-holds" host="compute-1" value="17955`:                                                               {},
		"":                                {},
		"attrd_updater: something else\n": {},
	} {
		if diff := cmp.Diff(want, parseAttributes([]byte(text))); diff != "" {
			t.Errorf("%q: %s", text, diff)
		}
	}
}

// resolves stands in for the name server.
func resolves(context.Context, string) ([]string, error) { return []string{"10.77.0.103"}, nil }

func TestWhatAMachineAnswers(t *testing.T) {
	tool := fakeTools(t)
	tool.says("cibadmin", string(printed(t, "remotes.xml")), 0, "")
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	for _, c := range []struct {
		name, node, address string
		err                 error
		want                ProbeResult
	}{
		{"its pacemaker_remote takes connections", "compute-1", "10.77.0.101:3121", nil, Connectable},
		{"another port is its own", "compute-2", "[fd00::102]:3122", nil, Connectable},
		{"a refusal is its kernel's", "compute-3", "10.77.0.103:3121", refused, Reachable},
		{"silence", "compute-1", "10.77.0.101:3121", &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}, Unreachable},
		{"nobody knows the way", "compute-1", "10.77.0.101:3121", os.NewSyscallError("connect", syscall.EHOSTUNREACH), Unreachable},
		{"it is no remote node", "ctl1", "", nil, NotProbed},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := NewPower(stoppedClock().now)
			p.resolver.lookup = resolves
			dialled := ""
			p.dial = func(_ context.Context, address string) error { dialled = address; return c.err }
			got, err := p.Probe(t.Context(), c.node)
			if got != c.want || err != nil || dialled != c.address {
				t.Errorf("%v, %v; dialled %q", got, err, dialled)
			}
		})
	}
}

func TestADialIsOneConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := dial(t.Context(), listener.Addr().String()); err != nil {
		t.Error(err)
	}
	listener.Close()
	if err := dial(t.Context(), listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("nobody listens: %v", err)
	}
}

func TestAddressesAreBelievedForAMinute(t *testing.T) {
	tool, clock := fakeTools(t), stoppedClock()
	tool.says("cibadmin", string(printed(t, "remote.xml")), 0, "")
	p := NewPower(clock.now)
	p.dial, p.resolver.lookup = func(context.Context, string) error { return nil }, resolves
	ask := func(node string) ProbeResult {
		answer, err := p.Probe(t.Context(), node)
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	for range 3 {
		if ask("compute-1") != Connectable || ask("compute-3") != NotProbed {
			t.Error("one node is known, and one is not")
		}
	}
	if n := len(tool.called()); n != 1 {
		t.Errorf("cibadmin was called %d times", n)
	}
	tool.says("cibadmin", string(printed(t, "remotes.xml")), 0, "")
	clock.at = clock.at.Add(61 * time.Second)
	if ask("compute-3") != Connectable {
		t.Error("a node that is new is not known after a minute")
	}
	clock.at = clock.at.Add(61 * time.Second)
	tool.says("cibadmin", "", tools.ExitNoSuch, "Call cib_query failed (-6): No such device or address")
	if ask("compute-1") != NotProbed {
		t.Error("the last remote node is gone, and answers")
	}
	clock.at = clock.at.Add(61 * time.Second)
	tool.says("cibadmin", "", 102, "Could not connect to the CIB: Transport endpoint is not connected")
	if _, err := p.Probe(t.Context(), "compute-1"); !errors.Is(err, ErrUnavailable) {
		t.Errorf("the cluster is away: %v", err)
	}
}

func TestTheClusterIsAskedAgainAfterAnAnswerThatNobodyCanRead(t *testing.T) {
	tool := fakeTools(t)
	p := NewPower(stoppedClock().now)
	p.dial, p.resolver.lookup = func(context.Context, string) error { return nil }, resolves
	tool.says("cibadmin", "<primitive", 0, "")
	if _, err := p.Probe(t.Context(), "compute-1"); !errors.Is(err, ErrUnavailable) {
		t.Errorf("half an answer: %v", err)
	}
	tool.says("cibadmin", string(printed(t, "remote.xml")), 0, "")
	if got, err := p.Probe(t.Context(), "compute-1"); got != Connectable || err != nil {
		t.Errorf("%v, %v", got, err)
	}
}

func TestAGateIsBelievedThatHasSaidTwoThings(t *testing.T) {
	tool, clock := fakeTools(t), stoppedClock()
	p := NewPower(clock.now)
	for n, step := range []struct {
		after time.Duration
		value string // of compute-1's lease; empty: there is none
		want  GateState
	}{
		{0, "", NoGate},
		{time.Second, "1795571643r", GateHeard},      // the gate that has set it may be gone
		{10 * time.Second, "1795571643r", GateHeard}, // an old value proves nothing, however often it is read
		{10 * time.Second, "1795571653r", GateHolds}, // a new value: the gate lives
		{29 * time.Second, "1795571653r", GateHolds}, // a monitor or two may be late
		{time.Second, "1795571653r", NoGate},         // three may not
		{time.Second, "1795571693r", GateHolds},      // a new value again
		{time.Second, "", NoGate},                    // the gate has opened
		{time.Second, "1795571703r", GateHeard},      // a new gate, or a leftover of the first one
		{29 * time.Second, "1795571703r", GateHeard},
		{time.Second, "1795571703r", NoGate}, // it was a leftover
		{time.Second, "1795571763r", GateHolds},
	} {
		clock.at = clock.at.Add(step.after)
		if step.value == "" {
			tool.says("attrd_updater", "", tools.ExitConfig, "attrd_updater: Could not query value of nova-evac-gate-holds: attribute does not exist")
		} else {
			tool.says("attrd_updater", fmt.Sprintf("name=%q host=\"compute-1\" value=%q\nname=%[1]q host=\"compute-2\" value=\"1\"\n", leaseAttribute, step.value), 0, "")
		}
		if got, err := p.Gate(t.Context(), "compute-1"); got != step.want || err != nil {
			t.Errorf("step %d: %v, %v", n, got, err)
		}
		if got, err := p.Gate(t.Context(), "compute-2"); got == GateHolds || err != nil {
			t.Errorf("step %d: another host's gate holds: %v, %v", n, got, err)
		}
	}
}

func TestOneLookAtTheLeasesServesAllForASecond(t *testing.T) {
	tool, clock := fakeTools(t), stoppedClock()
	p := NewPower(clock.now)
	ask := func() {
		for _, node := range []string{"compute-1", "compute-2", "compute-3"} {
			if _, err := p.Gate(t.Context(), node); err != nil {
				t.Error(err)
			}
		}
	}
	ask()
	clock.at = clock.at.Add(900 * time.Millisecond)
	ask()
	if calls := tool.called(); !slices.Equal(calls, []string{"attrd_updater --name nova-evac-gate-holds --all --query"}) {
		t.Errorf("%q", calls)
	}
	clock.at = clock.at.Add(100 * time.Millisecond)
	ask()
	if calls := tool.called(); len(calls) != 1 {
		t.Errorf("%q", calls)
	}
	clock.at = clock.at.Add(time.Second)
	tool.says("attrd_updater", "", 102, "attrd_updater: Could not connect to the cluster")
	if gate, err := p.Gate(t.Context(), "compute-1"); gate != NoGate || !errors.Is(err, ErrUnavailable) {
		t.Errorf("the cluster is away: %v, %v", gate, err)
	}
}

func TestAHostIsPoweredOnAndOffByItsFencingLevel(t *testing.T) {
	tool := fakeTools(t)
	tool.says("cibadmin", twoBMCs("192.0.2.1", "192.0.2.2"), 0, "")
	p := NewPower(stoppedClock().now)
	if err := errors.Join(p.On(t.Context(), "compute-1"), p.Off(t.Context(), "compute-2")); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]string{"cibadmin --query", "stonith_admin --unfence compute-1", "cibadmin --query",
		"attrd_updater --name nova-evac-fencing-requested --node asked.compute-2 --update 1772334000 --private --delay 0",
		"stonith_admin --fence compute-2",
		"attrd_updater --name nova-evac-fencing-requested --node asked.compute-2 --update  --private --delay 0"}, tool.called()); diff != "" {
		t.Error(diff)
	}
	tool.says("stonith_admin", "", 1, "fencing of compute-2 failed: No such device")
	if err := p.Off(t.Context(), "compute-2"); err == nil || errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "No such device") {
		t.Error(err)
	}
}

func TestAFailedPowerOnBlamesTheDevicesOnlyIfPacemakerRuns(t *testing.T) {
	tool := fakeTools(t)
	tool.says("cibadmin", twoBMCs("192.0.2.1", "192.0.2.2"), 0, "")
	for code, want := range map[int]bool{0: false, 1: true, 124: true, 102: false} {
		tool.says("stonith_admin", "", code, "Couldn't unfence ctl1: No data available")
		if err := NewPower(stoppedClock().now).On(t.Context(), "ctl1"); errors.Is(err, ErrNoDeviceSucceeded) != want {
			t.Errorf("exit code %d: %v", code, err)
		}
	}
}

func TestANodeIsKeptApartByAConstraintOfOurs(t *testing.T) {
	tool := fakeTools(t)
	tool.says("cibadmin", string(printed(t, "remotes.xml")), 0, "")
	p := NewPower(stoppedClock().now)
	if err := p.BanRemote(t.Context(), "compute-1"); err != nil {
		t.Fatal(err)
	}
	calls := tool.called()
	made, found := strings.CutPrefix(calls[len(calls)-1], "cibadmin --create --scope constraints --xml-text ")
	if !found {
		t.Fatalf("%q", calls)
	}
	if nodes, err := parseBanned([]byte(made)); err != nil || !slices.Equal(nodes, []string{"compute-1"}) {
		t.Errorf("%s is not read back: %v, %v", made, nodes, err)
	}
	if diff := cmp.Diff(tokens(t, string(printed(t, "apart.xml"))), tokens(t, made)); diff != "" {
		t.Error(diff)
	}
	tool.says("cibadmin", "", tools.ExitExists, "Call cib_create failed (-76): Name not unique on network")
	if err := p.BanRemote(t.Context(), "compute-1"); err != nil {
		t.Errorf("a second time: %v", err)
	}
	tool.called()
	if err := p.BanRemote(t.Context(), "ctl1"); err != nil || len(tool.called()) != 0 {
		t.Errorf("a node that is no remote node: %v", err)
	}
	tool.says("cibadmin", "", 102, "Could not connect to the CIB")
	if err := p.BanRemote(t.Context(), "compute-1"); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "compute-1") {
		t.Errorf("the cluster is away: %v", err)
	}
}

// tokens gives the elements of an XML text, with their attributes.
func tokens(t *testing.T, text string) (said []string) {
	t.Helper()
	decoder := xml.NewDecoder(strings.NewReader(text))
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return said
		}
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := token.(xml.StartElement); ok {
			said = append(said, fmt.Sprintf("%s %v", e.Name.Local, e.Attr))
		}
	}
}

func TestANodeThatRejoinsLosesOurConstraint(t *testing.T) {
	tool := fakeTools(t)
	p := NewPower(stoppedClock().now)
	if err := p.UnbanRemote(t.Context(), "compute-1"); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff([]string{`cibadmin --delete --xml-text <rsc_location id="nova-evac-off-compute-1"/>`}, tool.called()); diff != "" {
		t.Error(diff)
	}
	tool.says("cibadmin", "", tools.ExitNoSuch, "Call cib_delete failed (-6): No such device or address")
	if err := p.UnbanRemote(t.Context(), "compute-1"); err != nil {
		t.Errorf("a second time: %v", err)
	}
	tool.says("cibadmin", "", 102, "Could not connect to the CIB")
	if err := p.UnbanRemote(t.Context(), "compute-1"); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "compute-1") {
		t.Errorf("the cluster is away: %v", err)
	}
}

func TestWhoIsKeptApart(t *testing.T) {
	tool := fakeTools(t)
	p := NewPower(stoppedClock().now)
	for _, c := range []struct {
		name, out string
		code      int
		want      []string
		away      bool
	}{
		{"nobody", "", tools.ExitNoSuch, nil, false},
		{"one", string(printed(t, "apart.xml")), 0, []string{"compute-1"}, false},
		{"two", string(printed(t, "aparts.xml")), 0, []string{"compute-1", "compute-3"}, false},
		{"the cluster is away", "", 102, nil, true},
	} {
		tool.says("cibadmin", c.out, c.code, "what the tool says of it")
		got, err := p.BannedRemotes(t.Context())
		if diff := cmp.Diff(c.want, got); diff != "" || errors.Is(err, ErrUnavailable) != c.away || (err != nil) != c.away {
			t.Errorf("%s: %v %s", c.name, err, diff)
		}
	}
}

func TestAGateAttests(t *testing.T) {
	tool, clock := fakeTools(t), stoppedClock()
	at := clock.at
	for _, holds := range []bool{true, true, false} {
		if err := AttestGate(t.Context(), holds, clock.now()); err != nil {
			t.Error(err)
		}
		clock.at = clock.at.Add(10 * time.Second)
	}
	update := "attrd_updater --name nova-evac-gate-holds --update %d --private --delay 0"
	want := []string{fmt.Sprintf(update, at.UnixMilli()), fmt.Sprintf(update, at.UnixMilli()+10_000),
		"attrd_updater --name nova-evac-gate-holds --delete --private"}
	if diff := cmp.Diff(want, tool.called()); diff != "" {
		t.Error(diff)
	}
	tool.says("attrd_updater", "", 102, "attrd_updater: Could not connect to the cluster")
	if err := AttestGate(t.Context(), true, at); !errors.Is(err, ErrUnavailable) {
		t.Error(err)
	}
}

func FuzzWhatCibadminPrints(f *testing.F) {
	for _, name := range []string{"remote.xml", "remotes.xml", "apart.xml", "aparts.xml"} {
		out, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(out)
	}
	f.Fuzz(func(t *testing.T, out []byte) {
		addresses, err := parseRemotes(out)
		for node, address := range addresses {
			if _, _, bad := net.SplitHostPort(address); bad != nil && err == nil && !strings.ContainsAny(address, "[]") {
				t.Errorf("node %q: %q", node, address)
			}
		}
		_, _ = parseBanned(out)
		_ = parseAttributes(out)
	})
}
