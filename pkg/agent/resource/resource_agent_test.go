package resource

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// TestMain lets this binary play the supervisor, with a temper that the test chooses.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "supervise" {
		if err := supervise(os.Args[2], os.Args[4]); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// supervise is a supervisor with a temper: it is good, ends at
// once, is deaf to SIGTERM, or answers that all is not well.
func supervise(temper, stateDir string) error {
	from, err := config.DecodeSources(os.Stdin)
	if err != nil {
		return err
	}
	fmt.Printf("started for %s, password given: %v\n", from.Given["username"], from.Given["password"] != "")
	for _, kv := range os.Environ() {
		if strings.Contains(kv, "s3cret") || strings.HasPrefix(kv, "OCF_RESKEY") {
			return fmt.Errorf("the environment holds %s", kv)
		}
	}
	presence, err := cluster.Announce(stateDir, cluster.SupervisorPresence)
	if err != nil {
		return err
	}
	defer presence.Withdraw()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	answer := func(request control.Request) control.Response {
		if request.Op == control.OpReload {
			return control.Response{OK: request.Verbose, Error: fmt.Sprintf("reloaded with verbose=%v", request.Verbose)}
		}
		return control.Response{OK: true}
	}
	switch temper {
	case "ends":
		return fmt.Errorf("no such node")
	case "sick":
		answer = func(control.Request) control.Response { return control.Response{Error: "the loop is stuck"} }
	case "degraded":
		answer = func(control.Request) control.Response {
			return control.Response{OK: true, Degraded: "logins at Keystone have been refused since 03:00:00"}
		}
	case "deaf":
		ctx = context.Background()
	}
	return control.Serve(ctx, filepath.Join(stateDir, "supervisor.sock"),
		func(_ context.Context, r control.Request) control.Response { return answer(r) })
}

// instance is the agent with the parameters of one test.
type instance struct {
	t      *testing.T
	dir    string
	temper string
	env    map[string]string
	out    string // what the last action printed
}

func newInstance(t *testing.T, temper string) *instance {
	dir := t.TempDir()
	i := &instance{t: t, dir: dir, temper: temper, env: map[string]string{
		"OCF_RESKEY_auth_url": "http://keystone:5000/v3", "OCF_RESKEY_username": "admin", "OCF_RESKEY_password": "s3cret",
		"OCF_RESKEY_tenant_name": "admin",
		"OCF_RESKEY_state_dir":   filepath.Join(dir, "run"), "OCF_RESKEY_log_file": filepath.Join(dir, "log"),
		"OCF_RESKEY_CRM_meta_timeout": "120000", // a busy machine may need it
	}}
	t.Setenv("OCF_RESKEY_password", "s3cret") // the child must not see it
	t.Cleanup(func() {
		alive, _ := i.agent(nil, nil).processes()
		for _, p := range alive {
			p.kill()
		}
	})
	return i
}

func (i *instance) agent(stdout, stderr *bytes.Buffer) *ResourceAgent {
	var environ []string
	for name, value := range i.env {
		environ = append(environ, name+"="+value)
	}
	return &ResourceAgent{As: ocf.Supervisor, Parameters: ParametersFromEnv(environ), Command: []string{os.Args[0], "supervise", i.temper},
		CloudsDirs: []string{i.dir}, Stdout: stdout, Stderr: stderr}
}

// does carries out an action, and expects an exit code.
func (i *instance) does(action string, want int) {
	i.t.Helper()
	var out bytes.Buffer
	if got := i.agent(&out, &out).Run(i.t.Context(), []string{action}); got != want {
		i.t.Errorf("%s: exit code %d, expected %d: %s", action, got, want, out.String())
	}
	i.out = out.String()
	if strings.Contains(i.out, "s3cret") {
		i.t.Errorf("%s shows the password: %s", action, i.out)
	}
}

func (i *instance) says(text string) {
	i.t.Helper()
	if !strings.Contains(i.out, text) {
		i.t.Errorf("printed %q, expected %q in it", i.out, text)
	}
}

func (i *instance) pid() int {
	i.t.Helper()
	alive, err := i.agent(nil, nil).processes()
	if err != nil || len(alive) != 1 {
		i.t.Fatalf("these supervisors run: %v, %v", alive, err)
	}
	return alive[0].pid
}

// stopped waits until every thread of the supervisor has taken its SIGSTOP.
func (i *instance) stopped() {
	i.t.Helper()
	pid := i.pid()
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		running := 0
		paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		for _, path := range paths {
			data, err := os.ReadFile(path)
			if _, after, found := strings.Cut(string(data), ") "); err == nil && found && !strings.HasPrefix(after, "T") {
				running++
			}
		}
		if running == 0 && len(paths) > 0 {
			return
		}
		if time.Now().After(end) {
			i.t.Fatalf("%d threads of process %d do not stop", running, pid)
		}
	}
}

func TestStartMonitorStop(t *testing.T) {
	i := newInstance(t, "good")
	i.does("monitor", NotRunning)
	i.does("stop", Success)
	i.does("start", Success)
	first := i.pid()
	i.does("start", Success) // and once more
	if i.pid() != first {
		t.Error("started twice")
	}
	i.does("monitor", Success)
	if session, err := unix.Getsid(first); err != nil || session != first {
		t.Errorf("the supervisor is in session %d, expected its own: %v", session, err)
	}
	i.does("stop", Success)
	i.does("monitor", NotRunning)
	left, err := os.ReadDir(i.env["OCF_RESKEY_state_dir"])
	if err != nil || len(left) != 2 || left[0].Name() != "start.alive" || left[1].Name() != "supervisor.alive" {
		t.Errorf("left behind: %v, %v, expected the free locks alone", left, err)
	}
	log, err := os.ReadFile(i.env["OCF_RESKEY_log_file"])
	if err != nil || !strings.Contains(string(log), "password given: true") {
		t.Errorf("the supervisor did not get its configuration: %s, %v", log, err)
	}
}

func TestASupervisorThatHangsFailsMonitorAndIsStopped(t *testing.T) {
	i := newInstance(t, "good")
	i.does("start", Success)
	if err := syscall.Kill(i.pid(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	i.stopped()
	i.does("monitor", ErrGeneric)
	i.says("is hung")
	i.does("stop", Success)
	i.does("monitor", NotRunning)
}

func TestASupervisorThatIsDeafIsKilled(t *testing.T) {
	i := newInstance(t, "deaf")
	i.does("start", Success)
	i.env["OCF_RESKEY_CRM_meta_timeout"] = "10000" // stop waits for three quarters of this
	i.does("stop", Success)
	i.says("sending SIGKILL")
	i.does("monitor", NotRunning)
}

func TestASupervisorThatIsSickFailsMonitorWithItsReason(t *testing.T) {
	i := newInstance(t, "sick")
	// start waits for all of its time. On a busy machine that may be too short for the supervisor's first answer.
	for ms := 10_000; ms <= 160_000 && (i.out == "" || strings.Contains(i.out, "it does not respond")); ms *= 2 {
		i.env["OCF_RESKEY_CRM_meta_timeout"] = strconv.Itoa(ms)
		i.does("start", ErrGeneric)
	}
	i.says("the loop is stuck")
	i.does("monitor", NotRunning) // start cleans up after itself
}

func TestASupervisorThatEndsAtOnceFailsStartWithItsLastLogLine(t *testing.T) {
	i := newInstance(t, "ends")
	i.does("start", ErrGeneric)
	i.says("ocf-exit-reason:the supervisor exited immediately: no such node")
	i.does("monitor", NotRunning)
}

func TestALeftoverPidFileHarmsNothing(t *testing.T) {
	self, started := os.Getpid(), ""
	_, started = procStat(self)
	for name, content := range map[string]string{
		"of a dead process":             "2147483646 12345\n",
		"of a process that is not ours": strconv.Itoa(self) + " 1\n",
		"with nonsense":                 "nonsense\n",
		"that is empty":                 "",
	} {
		t.Run(name, func(t *testing.T) {
			i := newInstance(t, "good")
			if err := os.MkdirAll(i.env["OCF_RESKEY_state_dir"], 0o700); err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(i.env["OCF_RESKEY_state_dir"], "supervisor.pid")
			if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			i.does("monitor", NotRunning)
			i.does("start", Success)
			i.does("stop", Success)
		})
	}
	if _, now := procStat(self); now != started {
		t.Error("this very process was replaced")
	}
}

func TestStopEndsASupervisorWhoseFilesAreGone(t *testing.T) {
	for name, harm := range map[string]func(dir string) error{
		"its pid file":          func(dir string) error { return os.Remove(filepath.Join(dir, "supervisor.pid")) },
		"its pid file is empty": func(dir string) error { return os.Truncate(filepath.Join(dir, "supervisor.pid"), 0) },
		"its socket":            func(dir string) error { return os.Remove(filepath.Join(dir, "supervisor.sock")) },
		"its lock":              func(dir string) error { return os.Remove(filepath.Join(dir, "supervisor.alive")) },
		"its pid file and lock": func(dir string) error {
			return errors.Join(os.Remove(filepath.Join(dir, "supervisor.pid")), os.Remove(filepath.Join(dir, "supervisor.alive")))
		},
		"all of them, and the directory": os.RemoveAll,
		"all of them, and the directory is new": func(dir string) error {
			return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
		},
	} {
		t.Run(name, func(t *testing.T) {
			i := newInstance(t, "good")
			i.does("start", Success)
			pid := i.pid()
			_, started := procStat(pid)
			if err := harm(i.env["OCF_RESKEY_state_dir"]); err != nil {
				t.Fatal(err)
			}
			if i.pid() != pid {
				t.Error("another process is taken for it")
			}
			_, statErr := os.Stat(filepath.Join(i.env["OCF_RESKEY_state_dir"], "supervisor.sock"))
			if statErr != nil { // nobody can ask the supervisor any more, and no second one may start
				i.does("monitor", ErrGeneric)
				i.does("start", ErrGeneric)
				i.says("is already running")
			}
			i.does("stop", Success)
			// One look decides: a zombie may be reaped between two.
			if state, now := procStat(pid); now == started && state != "Z" && state != "X" {
				t.Errorf("process %d lives on, in state %s", pid, state)
			}
			i.does("monitor", NotRunning)
			i.does("start", Success)
			i.does("stop", Success)
		})
	}
}

func TestWhatAnotherUserPutsIntoStateDirIsIgnored(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, for a directory of another user")
	}
	i := newInstance(t, "good")
	dir := i.env["OCF_RESKEY_state_dir"]
	victim := exec.Command("sleep", "600")
	if err := errors.Join(victim.Start(), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = victim.Process.Kill(); _ = victim.Wait() }()
	_, started := procStat(victim.Process.Pid)
	if err := writePidFile(filepath.Join(dir, "supervisor.pid"), process{victim.Process.Pid, started}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() {
		served <- control.Serve(ctx, filepath.Join(dir, "supervisor.sock"), func(context.Context, control.Request) control.Response {
			return control.Response{OK: true}
		})
	}()
	defer func() { cancel(); <-served }()
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(dir, "supervisor.sock")); err == nil {
			break
		}
		if time.Now().After(end) {
			t.Fatal("no socket")
		}
	}
	i.does("monitor", Success) // as long as the directory is ours
	if err := os.Chown(dir, 65534, -1); err != nil {
		t.Fatal(err)
	}
	i.does("monitor", NotRunning)
	i.does("validate-all", ErrPerm)
	i.does("start", ErrPerm)
	i.says("is owned by user 65534")
	i.does("stop", Success)
	if state, now := procStat(victim.Process.Pid); now != started || state == "Z" {
		t.Error("his pid file had our process killed")
	}
}

func TestStartsThatRaceEndWithOneSupervisor(t *testing.T) {
	i := newInstance(t, "good")
	var group errgroup.Group
	for range 4 {
		group.Go(func() error {
			var out bytes.Buffer
			if code := i.agent(&out, &out).Run(t.Context(), []string{"start"}); code != Success {
				return fmt.Errorf("%d: %s", code, out.String())
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Error(err)
	}

	i.pid() // there is one
	i.does("start", Success)
	i.does("stop", Success)
	i.does("monitor", NotRunning)
}

func TestAParameterThatDoesNotExistIsNamed(t *testing.T) {
	i := newInstance(t, "good")
	i.env["OCF_RESKEY_max_inflight"] = "4"
	i.does("validate-all", Success)
	i.says("WARNING: unknown parameter max_inflight is ignored: did you mean max_in_flight?")
	if from := i.agent(nil, nil).sources(); from.Given["max_inflight"] != "4" {
		t.Errorf("the supervisor is not told, and cannot log it: %v", from.Given)
	}
}

func TestBadParametersAreErrConfigured(t *testing.T) {
	values := map[string]string{"auth_url": "", "state_dir": "here", "log_file": "log"}
	wrong := map[config.Kind]string{config.YesNo: "perhaps", config.Number: "0", config.Seconds: "soon",
		config.OneOf: "sideways", config.SomeOf: "sideways", config.Attributes: "storage=0",
		config.Address: "0.0.0.0:80", config.URL: "here", config.Rules: "leave", config.Tiers: "here", config.Command: "here",
		config.Restarts: "evacuate all", config.Hangs: "restart all"}
	for _, p := range ocf.Supervisor.Parameters {
		value, can := wrong[p.Kind]
		switch {
		case can && p.Name != "verbose": // no fencing must ever fail on that
			values[p.Name] = value
		case !can && p.Kind != config.Text && p.Kind != config.Password && p.Kind != config.File &&
			p.Kind != config.Files && p.Kind != config.Names:
			t.Errorf("%s: say here what is wrong for it", p.Name)
		}
	}
	for name, value := range values {
		t.Run(name, func(t *testing.T) {
			i := newInstance(t, "good")
			i.env["OCF_RESKEY_"+name] = value
			for _, action := range []string{"validate-all", "start"} {
				i.does(action, ErrConfigured)
				i.says(name)
				if n := strings.Count(i.out, "ocf-exit-reason:"); n != 1 {
					t.Errorf("%s: %d reasons: %s", action, n, i.out)
				}
			}
			i.env["OCF_RESKEY_"+name] = ""
		})
	}
}

// Each of these configurations worked with an older version.
func TestWhatStartedOnceStarts(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, for files of another user")
	}
	const service = 65534
	for _, tt := range []struct {
		name    string
		prepare func(i *instance) error
	}{
		{"below a service", func(i *instance) error {
			i.env["OCF_RESKEY_state_dir"] = filepath.Join(i.dir, "service", "nova-evac")
			return errors.Join(os.Mkdir(filepath.Join(i.dir, "service"), 0o750), os.Chown(filepath.Join(i.dir, "service"), service, -1))
		}},
		{"below a group", func(i *instance) error {
			i.env["OCF_RESKEY_state_dir"] = filepath.Join(i.dir, "group", "a", "b")
			return errors.Join(os.Mkdir(filepath.Join(i.dir, "group"), 0o700), os.Chmod(filepath.Join(i.dir, "group"), 0o775))
		}},
		{"a log of a service", func(i *instance) error {
			log := filepath.Join(i.dir, "service", "evac.log")
			i.env["OCF_RESKEY_log_file"] = log
			return errors.Join(os.Mkdir(filepath.Dir(log), 0o755), os.WriteFile(log, nil, 0o640), os.Chown(log, service, -1),
				os.Chown(filepath.Dir(log), service, -1))
		}},
		{"relative files", func(i *instance) error {
			here, err := os.Getwd()
			if err != nil {
				return err
			}
			path, err := filepath.Rel(here, filepath.Join(i.dir, "pw"))
			i.env["OCF_RESKEY_password"], i.env["OCF_RESKEY_password_file"], i.env["OCF_RESKEY_webhook_secret_file"] = "", path, path
			return errors.Join(err, os.WriteFile(filepath.Join(i.dir, "pw"), []byte("s3cret\n"), 0o600))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			i := newInstance(t, "good")
			if err := tt.prepare(i); err != nil {
				t.Fatal(err)
			}
			for _, action := range []string{"validate-all", "start", "monitor", "stop"} {
				i.does(action, Success)
			}
			if given := i.agent(nil, nil).sources().Given["password_file"]; given != "" && given != filepath.Join(i.dir, "pw") {
				t.Errorf("the supervisor, which works in /, gets password_file=%s", given)
			}
		})
	}
}

func TestWhatIsWrongOnThisNodeAloneStopsTheResourceOnThisNodeAlone(t *testing.T) {
	const clouds = "clouds: {good: {auth: {auth_url: 'http://k', username: u, password: p, project_name: p}}, " +
		"bare: {auth: {auth_url: 'http://k'}}, odd: {auth: {auth_url: [a]}}, wrong: {verify: perhaps}, sideways: {interface: sideways}, elsewhere: {auth: {auth_url: nowhere}}}"
	for _, tt := range []struct {
		name  string
		given map[string]string
		code  int
		says  string
	}{
		{"a file of certificates that is missing", map[string]string{"cacert": "/none/ca"}, ErrInstalled, "cacert: open /none/ca: no such file"},
		{"a file of certificates that is a device", map[string]string{"cacert": "/dev/zero"}, ErrInstalled, "cacert: /dev/zero is not a regular file"},
		{"a file of certificates without any", map[string]string{"cacert": "DIR/clouds.yaml"}, ErrInstalled, "cacert: there is no PEM certificate"},
		{"a password file that is missing", map[string]string{"password": "", "password_file": "/none/pw"}, ErrInstalled,
			"password_file: open /none/pw: no such file"},
		{"a password file that is empty", map[string]string{"password": "", "password_file": "DIR/empty"}, ErrInstalled, "the first line is empty"},
		{"a cloud that has no entry here", map[string]string{"cloud": "other"}, ErrInstalled, "there is no such entry"},
		{"an entry that lacks something",
			map[string]string{"cloud": "bare", "auth_url": "", "username": "", "password": "", "tenant_name": ""}, ErrInstalled,
			"username is missing"},
		{"an entry with a list where a word belongs", map[string]string{"cloud": "odd"}, ErrInstalled, "auth_url is a list or a mapping"},
		{"an entry with a yes or no that is neither", map[string]string{"cloud": "wrong"}, ErrInstalled, "verify is \"perhaps\""},
		{"an entry with a word that is none", map[string]string{"cloud": "sideways"}, ErrInstalled, "endpoint_type is \"sideways\""},
		{"an entry with an address that is none", map[string]string{"cloud": "elsewhere", "auth_url": ""}, ErrInstalled,
			"auth_url \"nowhere\" must look like"},
		{"a command that is missing", map[string]string{"before_evacuation": "/none/unlock now"}, ErrInstalled,
			"before_evacuation: exec: \"/none/unlock\""},
		{"a clouds.yaml that is missing", map[string]string{"cloud": "good", "CLOUDS": "other.yaml"}, ErrInstalled, "no clouds.yaml in DIR"},
		{"but not a parameter that is wrong, with a file that is missing",
			map[string]string{"cacert": "/none", "insecure": "perhaps"}, ErrConfigured, "insecure is"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			i := newInstance(t, "good")
			for name, content := range map[string]string{cmp.Or(tt.given["CLOUDS"], "clouds.yaml"): clouds, "empty": ""} {
				if err := os.WriteFile(filepath.Join(i.dir, name), []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for name, value := range tt.given {
				i.env["OCF_RESKEY_"+name] = strings.ReplaceAll(value, "DIR", i.dir)
			}
			for _, action := range []string{"validate-all", "start"} {
				i.does(action, tt.code)
				i.says(strings.ReplaceAll(tt.says, "DIR", i.dir))
			}
		})
	}
}

func TestAFileThatMayNotBeReadIsErrPerm(t *testing.T) { // by name: root may read every file
	var known *actionError
	err := errors.Join(safefile.Errorf("cert: %w", fs.ErrNotExist), safefile.Errorf("key: %w", fs.ErrPermission))
	if !errors.As(configError(err), &known) || known.code != ErrPerm {
		t.Error(known)
	}
}

func TestASupervisorThatIsDegradedRuns(t *testing.T) {
	i := newInstance(t, "degraded")
	i.does("start", Success)
	i.does("monitor", Degraded)
	i.says("ocf-exit-reason:logins at Keystone have been refused")
	i.does("start", Success) // once more
	for set, code := range map[string]int{"3.20.1": Degraded, "3.16.2": Degraded, "4.0.0": Degraded, "3.13.0": Success, "3.2": Success, "odd": Success} {
		i.env["OCF_RESKEY_crm_feature_set"] = set
		i.does("monitor", code)
		i.says("ocf-exit-reason:logins at Keystone have been refused")
	}
	i.does("stop", Success)
	i.does("monitor", NotRunning)
}

func TestTheLogsLastLineIsFoundInALongLog(t *testing.T) {
	i := newInstance(t, "ends")
	if err := os.WriteFile(i.env["OCF_RESKEY_log_file"], bytes.Repeat([]byte("an older line\n"), 1000), 0o600); err != nil {
		t.Fatal(err)
	}
	i.does("start", ErrGeneric)
	i.says("ocf-exit-reason:the supervisor exited immediately: no such node")
}

func TestReloadAgentTellsTheSupervisorWhatIsReloadable(t *testing.T) {
	i := newInstance(t, "good")
	i.does("reload-agent", NotRunning)
	i.does("start", Success)
	pid := i.pid()
	i.env["OCF_RESKEY_verbose"] = "1"
	i.does("reload-agent", Success)
	i.env["OCF_RESKEY_verbose"] = "0"
	i.does("reload-agent", ErrGeneric) // the supervisor refuses, and says why
	i.says("reloaded with verbose=false")
	i.env["OCF_RESKEY_storm_share"] = "101"
	i.does("reload-agent", ErrConfigured)
	i.says("storm_share")
	if i.pid() != pid {
		t.Error("the supervisor was started anew")
	}
}

func TestOtherActions(t *testing.T) {
	i := newInstance(t, "good")
	i.does("meta-data", Success)
	if i.out != ocf.Supervisor.Metadata() {
		t.Error("meta-data printed something else")
	}
	i.does("validate-all", Success)
	i.does("usage", Success)
	i.does("promote", Unimplemented)
	i.does("", Unimplemented)
}

func TestTheTimeoutOfAnActionComesFromPacemaker(t *testing.T) {
	i := newInstance(t, "good")
	for ms, want := range map[string]time.Duration{"": defaultTimeout, "90000": 90 * time.Second, "10": 2 * timeoutMargin, "x": defaultTimeout} {
		i.env["OCF_RESKEY_CRM_meta_timeout"] = ms
		if got := i.agent(nil, nil).timeout(); got != want {
			t.Errorf("%q: %v", ms, got)
		}
	}
}

func TestStartWarnsButRuns(t *testing.T) {
	i := newInstance(t, "good")
	i.env["OCF_RESKEY_max_in_flight"] = "999999999"
	i.env["OCF_RESKEY_webhook"] = "http://127.0.0.1/hook"
	i.env["OCF_RESKEY_webhook_secret_file"] = filepath.Join(t.TempDir(), "missing")
	for _, action := range []string{"validate-all", "start"} {
		i.does(action, Success)
		i.says("WARNING: max_in_flight is 999999999, above its limit: 4096 is used")
		i.says("WARNING: webhook_secret_file: open ")
	}
	i.does("stop", Success)
}

func TestTheSupervisorInheritsWhatFenceAgentsNeed(t *testing.T) {
	t.Setenv("REQUESTS_CA_BUNDLE", "/etc/bmc.pem")
	if !strings.Contains(strings.Join(childEnv(), " "), "REQUESTS_CA_BUNDLE=/etc/bmc.pem") {
		t.Error("the variable is dropped")
	}
}
