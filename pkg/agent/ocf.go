// Package agent has the OCF resource agents: nova-evacuate starts, asks and stops the supervisor of
// this node, and nova-evac-gate keeps nova-compute from starting too early. Neither evacuates anything.
//
// The package also keeps the node attribute of the older agents up to date, for scripts and people that still use it.
package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/control"
	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// Exit codes of the OCF resource agent API, 1.1.
const (
	Success       = 0
	ErrGeneric    = 1
	ErrArgs       = 2
	Unimplemented = 3
	ErrPerm       = 4
	ErrInstalled  = 5
	ErrConfigured = 6
	NotRunning    = 7
	// Degraded: the supervisor runs, but needs somebody's attention. Pacemaker takes it for running,
	// and shows the state (pcmk__effective_rc, used by scheduler and controller of 2.1.5 and of
	// 3.0.0). An older Pacemaker may take it for failed, so it gets Success: see takesDegraded.
	Degraded = 190
)

// ResourceAgent is the resource agent.
type ResourceAgent struct {
	// As is the agent under whose name the program was called:
	// agents.Supervisor, or agents.NovaEvacuate, which it replaces.
	As agents.Agent
	// Given has the parameters of the call, even those that no agent knows: see the function Given.
	Given map[string]string
	// Command starts the supervisor: a program and its arguments. The arguments for this
	// instance are added. The program reads its configuration from standard input.
	Command []string
	// CloudsDirs are the directories to look for clouds.yaml in; nil is the usual ones.
	CloudsDirs []string

	Stdout, Stderr io.Writer
}

// Given takes the parameters of an OCF agent's call out of its environment.
func Given(environ []string) map[string]string {
	given := map[string]string{}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if parameter, ours := strings.CutPrefix(name, "OCF_RESKEY_"); ours {
			given[parameter] = value
		}
	}
	return given
}

const (
	// monitorTime bounds the wait for the supervisor's answer. A supervisor that takes
	// longer hangs.
	monitorTime = 3 * time.Second
	// margin is the part of its timeout that an action leaves unused.
	// So it can say what went wrong before Pacemaker kills it.
	margin = 2 * time.Second
	// defaultTime is an action's timeout if Pacemaker gives none. It is that of the metadata.
	defaultTime = 20 * time.Second
)

// actionError is an action's result with its exit code.
type actionError struct {
	code int
	err  error
}

func (e *actionError) Error() string { return e.err.Error() }

func failed(code int, format string, args ...any) error {
	return &actionError{code, fmt.Errorf(format, args...)}
}

// notValid gives the result of an action that the configuration forbids. On
// ErrConfigured Pacemaker stops the resource on every node. If only this node is at
// fault, the result is ErrPerm or ErrInstalled: then Pacemaker avoids this node only.
func notValid(err error) error {
	switch {
	case !safefile.IsLocal(err):
		return &actionError{ErrConfigured, err}
	case errors.Is(err, fs.ErrPermission):
		return &actionError{ErrPerm, err}
	}
	return &actionError{ErrInstalled, err}
}

// Run carries out one action and returns its exit code.
func (a *ResourceAgent) Run(ctx context.Context, args []string) int {
	action := ""
	if len(args) > 0 {
		action = args[0]
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout()-margin)
	defer cancel()
	code := exitCode(a.do(ctx, action), a.Stderr)
	if code == Degraded && !a.takesDegraded() {
		return Success
	}
	return code
}

// exitCode gives the exit code for the result of an action, and prints the reason of a failure, which Pacemaker shows.
func exitCode(err error, stderr io.Writer) int {
	if err == nil {
		return Success
	}
	if reason := err.Error(); reason != "" {
		fmt.Fprintf(stderr, "ocf-exit-reason:%s\n", strings.ReplaceAll(reason, "\n", "; "))
	}
	if known := (*actionError)(nil); errors.As(err, &known) {
		return known.code
	}
	return ErrGeneric
}

// takesDegraded reports whether the calling Pacemaker knows that Degraded means running. An older one
// would start the supervisor again and again, with a refused login each time. The CRM feature set,
// which Pacemaker gives to each action, is 3.16 in 2.1.5.
func (a *ResourceAgent) takesDegraded() bool {
	var major, minor int
	set := a.Given["crm_feature_set"]
	if _, err := fmt.Sscanf(set, "%d.%d", &major, &minor); err != nil {
		return set == "" // a person calls
	}
	return major > 3 || major == 3 && minor >= 16
}

func (a *ResourceAgent) do(ctx context.Context, action string) error {
	switch action {
	case "meta-data", "metadata":
		fmt.Fprint(a.Stdout, a.As.Metadata())
		return nil
	case "usage", "help":
		fmt.Fprintf(a.Stdout, "usage: %s start|stop|monitor|reload-agent|validate-all|meta-data\n", a.As.Name)
		return nil
	case "start":
		return a.start(ctx)
	case "stop":
		return a.stop(ctx)
	case "monitor", "status":
		return a.monitor(ctx)
	case "reload-agent":
		return a.reload(ctx)
	case "validate-all":
		_, err := a.validate()
		return err
	}
	return failed(Unimplemented, "unknown action %q: this agent supports start, stop, monitor, reload-agent, "+
		"validate-all and meta-data", action)
}

// timeout is the time that Pacemaker gives the action.
func (a *ResourceAgent) timeout() time.Duration {
	if ms, err := strconv.Atoi(a.Given["CRM_meta_timeout"]); err == nil && ms > 0 {
		return max(time.Duration(ms)*time.Millisecond, 2*margin)
	}
	return defaultTime
}

// parameter gives a parameter that the agent itself acts on.
func (a *ResourceAgent) parameter(name string) string {
	return cmp.Or(a.Given[name], config.Default(name))
}

func (a *ResourceAgent) stateDir() string { return a.parameter("state_dir") }

// foreign gives an error if another user can change state_dir. Then the pid file, the socket and the lock in it may be
// his.
func (a *ResourceAgent) foreign() error { return safefile.CheckOwned(a.stateDir()) }

func (a *ResourceAgent) logFile() string { return a.parameter("log_file") }

func (a *ResourceAgent) socket() string { return control.Socket(a.stateDir()) }

// sources are what the supervisor makes its configuration of. The agent's environment is Pacemaker's own, so OS_*
// variables in it mean nothing.
func (a *ResourceAgent) sources() config.Sources {
	given := maps.Clone(a.Given)
	for _, p := range a.As.Parameters {
		path := strings.TrimSpace(given[p.Name])
		if p.Kind != config.File || path == "" || path[0] == '~' {
			continue
		}
		if whole, err := filepath.Abs(path); err == nil { // the supervisor works in another directory
			given[p.Name] = whole
		}
	}
	return config.Sources{Given: given, CloudsDirs: a.CloudsDirs}
}

// validate reads the parameters and refuses a configuration that could not work.
func (a *ResourceAgent) validate() (config.Config, error) {
	from := a.sources()
	cfg, warnings, err := config.Load(from)
	for _, w := range slices.Concat(warnings, cfg.FileWarnings(), agents.UnknownParameters(from.Given)) {
		fmt.Fprintf(a.Stderr, "WARNING: %s\n", w)
	}
	if err = errors.Join(err, cfg.Validate()); err != nil {
		return cfg, notValid(err)
	}
	for _, name := range []string{"state_dir", "log_file"} {
		if path := a.parameter(name); !filepath.IsAbs(path) {
			return cfg, failed(ErrConfigured, "%s=%s: expected an absolute path", name, path)
		}
	}
	if err := a.foreign(); err != nil {
		return cfg, failed(ErrPerm, "state_dir: %w", err)
	}
	if info, err := os.Stat(a.logFile()); err == nil && info.IsDir() {
		return cfg, failed(ErrPerm, "log_file: %s is a directory: expected a file", a.logFile())
	}
	if err := cfg.CheckCommands(); err != nil {
		return cfg, notValid(err)
	}
	return cfg, nil
}

func (a *ResourceAgent) monitor(ctx context.Context) error {
	return a.well(ctx, control.Request{Op: control.OpMonitor})
}

// reload has the supervisor take the parameters that are reloadable in the metadata. A
// supervisor of an older version refuses; Pacemaker then starts it anew.
func (a *ResourceAgent) reload(ctx context.Context) error {
	cfg, err := a.validate()
	if err != nil {
		return err
	}
	return a.well(ctx, control.Request{Op: control.OpReload, Verbose: cfg.Verbose})
}

// well sends a request to the supervisor, and gives an error unless the supervisor answers that all is well.
func (a *ResourceAgent) well(ctx context.Context, request control.Request) error {
	ctx, cancel := context.WithTimeout(ctx, monitorTime)
	defer cancel()
	response, err := a.ask(ctx, request)
	switch {
	case errors.Is(err, control.ErrNotRunning):
		alive, err := a.processes()
		if err != nil {
			return err
		}
		if len(alive) > 0 {
			return fmt.Errorf("the supervisor (process %d) is running, but is not listening on %s",
				alive[0].pid, a.socket())
		}
		return failed(NotRunning, "the supervisor is not running")
	case err != nil && (ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)):
		return fmt.Errorf("the supervisor is hung: it did not respond within %v", monitorTime)
	case err != nil:
		return err
	case response.Degraded != "":
		return failed(Degraded, "%s", response.Degraded)
	case !response.OK:
		return errors.New(response.Error)
	}
	return nil
}

func (a *ResourceAgent) ask(ctx context.Context, request control.Request) (control.Response, error) {
	if err := a.foreign(); err != nil {
		return control.Response{}, fmt.Errorf("%w: %w", control.ErrNotRunning, err)
	}
	return control.Call(ctx, a.socket(), request)
}

// runs reports whether the result of monitor means that the supervisor runs.
func runs(err error) bool {
	var known *actionError
	return err == nil || errors.As(err, &known) && known.code == Degraded
}

// start launches the supervisor and returns when it answers.
func (a *ResourceAgent) start(ctx context.Context) error {
	if _, err := a.validate(); err != nil {
		return err
	}
	if err := safefile.MakeOwned(a.stateDir()); err != nil {
		return failed(ErrPerm, "state_dir: %w", err)
	}
	starting, err := a.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer starting.Withdraw()
	if runs(a.monitor(ctx)) {
		return nil
	}
	alive, err := a.processes()
	if err != nil {
		return err
	}
	if len(alive) > 0 {
		return fmt.Errorf("a supervisor (process %d) is already running, and does not respond; stop it first",
			alive[0].pid)
	}
	p, exited, err := a.launch()
	if err != nil {
		return err
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	sick := errors.New("it does not respond")
	for {
		select {
		case <-exited:
			a.forgetPid(p)
			return fmt.Errorf("the supervisor exited immediately: %s", a.lastLogLine())
		case <-ctx.Done():
			p.kill()
			select {
			case <-exited:
				a.forgetPid(p)
				os.Remove(a.socket())
			case <-time.After(margin / 2): // a later stop finds the process
			}
			return failed(ErrGeneric, "the supervisor started, but is not healthy: %w; see %s", sick, a.logFile())
		case <-tick.C:
		}
		if err := a.monitor(ctx); runs(err) {
			return nil
		} else if end, bounded := ctx.Deadline(); !bounded || time.Now().Before(end) {
			sick = err // an answer that the deadline cut off says nothing, and ctx may not have ended yet
		}
	}
}

// takeTurn waits until no other start is under way. If two supervisors start at
// once, one of them ends, and its start must not remove the other one's pid file.
func (a *ResourceAgent) takeTurn(ctx context.Context) (*cluster.Presence, error) {
	for {
		turn, err := cluster.Announce(a.stateDir(), "start")
		if err == nil {
			return turn, nil
		}
		if !errors.Is(err, cluster.ErrPresent) || ctx.Err() != nil {
			return nil, fmt.Errorf("another start is in progress: %w", err)
		}
	}
}

// stop ends the supervisor: first by SIGTERM, so that it can release its claims, then, when
// three quarters of the time are gone, by SIGKILL.
func (a *ResourceAgent) stop(ctx context.Context) error {
	alive, err := a.processes()
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	patience, cancel := context.WithTimeout(ctx, time.Until(deadline)*3/4)
	defer cancel()
	for _, p := range alive {
		p.terminate()
	}
	for _, p := range alive {
		if p.gone(patience) {
			continue
		}
		fmt.Fprintf(a.Stderr, "WARNING: the supervisor (process %d) did not exit in time after SIGTERM: sending SIGKILL\n",
			p.pid)
		p.kill()
		if !p.gone(ctx) {
			return fmt.Errorf("process %d did not exit, even after SIGKILL", p.pid)
		}
	}
	if a.foreign() != nil {
		return nil // no supervisor of ours has anything there
	}
	// If the lock is still held, or the socket still answers, a supervisor runs whose
	// process cannot be seen from here. To remove its socket would only hide it.
	if held, err := cluster.Held(a.stateDir(), cluster.SupervisorPresence); err != nil || held {
		return fmt.Errorf("a supervisor whose process is not visible from here holds %s: %w",
			a.stateDir(), cmp.Or(err, cluster.ErrPresent))
	}
	if _, err := a.ask(ctx, control.Request{Op: control.OpMonitor}); !errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("a supervisor whose process is not visible from here is listening on %s", a.socket())
	}
	for _, path := range []string{a.pidFile(), a.socket()} {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("clean up: %w", err)
		}
	}
	return nil
}

// forgetPid removes the pid file of a process that has ended, and no other.
func (a *ResourceAgent) forgetPid(p process) {
	if noted, _ := a.noted(); noted == p {
		os.Remove(a.pidFile())
	}
}

// lastLogLine gives the end of the log, which may be long.
func (a *ResourceAgent) lastLogLine() string {
	log, err := os.Open(a.logFile())
	if err != nil {
		return err.Error()
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return err.Error()
	}
	tail := make([]byte, min(info.Size(), 4096))
	if _, err := log.ReadAt(tail, info.Size()-int64(len(tail))); err != nil && !errors.Is(err, io.EOF) {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(tail)), "\n")
	return lines[len(lines)-1]
}
