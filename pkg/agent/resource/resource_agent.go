// Package resource implements the OCF resource agents. nova-evacuate starts, monitors and stops the local supervisor, and
// nova-evac-gate keeps nova-compute from starting too early. Neither evacuates anything itself.
//
// The package also maintains the node attribute of the older agents, for scripts and operators that still use it.
package resource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// Exit codes of the OCF resource agent API, 1.1.
const (
	Success       = 0
	ErrGeneric    = 1
	Unimplemented = 3
	ErrPerm       = 4
	ErrInstalled  = 5
	ErrConfigured = 6
	NotRunning    = 7
	// Degraded means that the supervisor is running, but needs attention. Pacemaker treats it as running, and displays
	// the state (pcmk__effective_rc, used by the scheduler and controller of 2.1.5 and 3.0.0). An older Pacemaker may
	// treat it as a failure, and gets Success instead: see supportsDegraded.
	Degraded = 190
)

// ResourceAgent is the OCF resource agent nova-evacuate, which manages the local supervisor.
type ResourceAgent struct {
	// As is the agent under whose name the program was invoked: ocf.Supervisor, or its predecessor
	// ocf.NovaEvacuate.
	As ocf.Agent
	// Parameters are the action's parameters, including unknown ones, as ParametersFromEnv returns them.
	Parameters map[string]string
	// Command is the program and arguments that start the supervisor. The agent appends the arguments for this
	// instance, and passes the configuration on standard input.
	Command []string
	// CloudsDirs are the directories to search for clouds.yaml. Nil selects the standard ones.
	CloudsDirs []string

	Stdout, Stderr io.Writer
}

// ParametersFromEnv extracts the parameters of an OCF action from its environment.
func ParametersFromEnv(environ []string) map[string]string {
	given := map[string]string{}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if parameter, ok := strings.CutPrefix(name, "OCF_RESKEY_"); ok {
			given[parameter] = value
		}
	}
	return given
}

const (
	// monitorTimeout bounds the wait for the supervisor's response. A supervisor that takes longer is considered hung.
	monitorTimeout = 3 * time.Second
	// timeoutMargin is the part of its timeout that an action reserves for reporting a failure before Pacemaker kills
	// it.
	timeoutMargin = 2 * time.Second
	// defaultTimeout applies if Pacemaker passes no timeout. It matches the metadata.
	defaultTimeout = 20 * time.Second
)

// actionError is the error of an action, with its exit code.
type actionError struct {
	code int
	err  error
}

func (e *actionError) Error() string { return e.err.Error() }

func failed(code int, format string, args ...any) error {
	return &actionError{code, fmt.Errorf(format, args...)}
}

// configError assigns an exit code to a configuration error. ErrConfigured makes Pacemaker stop the resource on every
// node. A problem on this node alone therefore gets ErrPerm or ErrInstalled, which make Pacemaker avoid only this node.
func configError(err error) error {
	switch {
	case !safefile.IsLocal(err):
		return &actionError{ErrConfigured, err}
	case errors.Is(err, fs.ErrPermission):
		return &actionError{ErrPerm, err}
	}
	return &actionError{ErrInstalled, err}
}

// Run performs one action and returns its exit code.
func (a *ResourceAgent) Run(ctx context.Context, args []string) int {
	action := ""
	if len(args) > 0 {
		action = args[0]
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout()-timeoutMargin)
	defer cancel()
	code := exitCode(a.dispatch(ctx, action), a.Stderr)
	if code == Degraded && !a.supportsDegraded() {
		return Success
	}
	return code
}

// exitCode returns the exit code for an action's result. For a failure, it also prints the exit reason, which Pacemaker
// displays.
func exitCode(err error, stderr io.Writer) int {
	if err == nil {
		return Success
	}
	if reason := err.Error(); reason != "" {
		fmt.Fprintf(stderr, "ocf-exit-reason:%s\n", strings.ReplaceAll(reason, "\n", "; "))
	}
	if actionErr := (*actionError)(nil); errors.As(err, &actionErr) {
		return actionErr.code
	}
	return ErrGeneric
}

// supportsDegraded reports whether the calling Pacemaker knows that Degraded means running. An older one would restart
// the supervisor endlessly, causing a rejected login each time. Pacemaker passes its CRM feature set to every action;
// that of 2.1.5 is 3.16.
func (a *ResourceAgent) supportsDegraded() bool {
	var major, minor int
	featureSet := a.Parameters["crm_feature_set"]
	if _, err := fmt.Sscanf(featureSet, "%d.%d", &major, &minor); err != nil {
		return featureSet == "" // run manually
	}
	return major > 3 || major == 3 && minor >= 16
}

func (a *ResourceAgent) dispatch(ctx context.Context, action string) error {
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

// timeout returns the time that Pacemaker allows for the action.
func (a *ResourceAgent) timeout() time.Duration {
	if ms, err := strconv.Atoi(a.Parameters["CRM_meta_timeout"]); err == nil && ms > 0 {
		return max(time.Duration(ms)*time.Millisecond, 2*timeoutMargin)
	}
	return defaultTimeout
}

// parameter returns the value or default of a parameter that the agent itself uses.
func (a *ResourceAgent) parameter(name string) string {
	return cmp.Or(a.Parameters[name], config.Default(name))
}

func (a *ResourceAgent) stateDir() string { return a.parameter("state_dir") }

// checkStateDir returns an error if another user can modify state_dir, and so may have planted the pid file, the socket
// or the lock.
func (a *ResourceAgent) checkStateDir() error { return safefile.CheckOwned(a.stateDir()) }

func (a *ResourceAgent) logFile() string { return a.parameter("log_file") }

func (a *ResourceAgent) socket() string { return control.Socket(a.stateDir()) }

// sources returns the inputs of the supervisor's configuration. They exclude the environment: it belongs to Pacemaker,
// so its OS_* variables are meaningless.
func (a *ResourceAgent) sources() config.Sources {
	given := a.As.WithDefaults(a.Parameters)
	for _, p := range a.As.Parameters {
		path := strings.TrimSpace(given[p.Name])
		if p.Kind != config.File || path == "" || path[0] == '~' {
			continue
		}
		if abs, err := filepath.Abs(path); err == nil { // the supervisor has a different working directory
			given[p.Name] = abs
		}
	}
	return config.Sources{Given: given, CloudsDirs: a.CloudsDirs}
}

// Validate does what the action validate-all does. It writes its warnings to Stderr.
func (a *ResourceAgent) Validate() error {
	_, err := a.validate()
	return err
}

// validate loads the configuration, and rejects one that cannot work.
func (a *ResourceAgent) validate() (config.Config, error) {
	sources := a.sources()
	cfg, warnings, err := config.Load(sources)
	for _, w := range slices.Concat(warnings, cfg.FileWarnings(), ocf.UnknownParameters(sources.Given)) {
		fmt.Fprintf(a.Stderr, "WARNING: %s\n", w)
	}
	err = errors.Join(err, cfg.Validate())
	if err != nil {
		return cfg, configError(err)
	}
	for _, name := range []string{"state_dir", "log_file"} {
		if path := a.parameter(name); !filepath.IsAbs(path) {
			return cfg, failed(ErrConfigured, "%s=%s: expected an absolute path", name, path)
		}
	}
	if err := a.checkStateDir(); err != nil {
		return cfg, failed(ErrPerm, "state_dir: %w", err)
	}
	if info, err := os.Stat(a.logFile()); err == nil && info.IsDir() {
		return cfg, failed(ErrPerm, "log_file: %s is a directory: expected a file", a.logFile())
	}
	if err := cfg.CheckCommands(); err != nil {
		return cfg, configError(err)
	}
	return cfg, nil
}

func (a *ResourceAgent) monitor(ctx context.Context) error {
	return a.checkHealth(ctx, control.Request{Op: control.OpMonitor})
}

// reload passes the supervisor the parameters that the metadata marks as reloadable.
func (a *ResourceAgent) reload(ctx context.Context) error {
	cfg, err := a.validate()
	if err != nil {
		return err
	}
	return a.checkHealth(ctx, control.Request{Op: control.OpReload, Verbose: cfg.Verbose})
}

// checkHealth sends request to the supervisor, and returns an error unless the response reports it as healthy.
func (a *ResourceAgent) checkHealth(ctx context.Context, request control.Request) error {
	ctx, cancel := context.WithTimeout(ctx, monitorTimeout)
	defer cancel()
	response, err := a.call(ctx, request)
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
	case err != nil &&
		(ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded)):
		return fmt.Errorf("the supervisor is hung: it did not respond within %v", monitorTimeout)
	case err != nil:
		return err
	case response.Degraded != "":
		return failed(Degraded, "%s", response.Degraded)
	case !response.OK:
		return errors.New(response.Error)
	}
	return nil
}

// call sends request to the supervisor. A socket in an untrusted state_dir counts as no supervisor.
func (a *ResourceAgent) call(ctx context.Context, request control.Request) (control.Response, error) {
	if err := a.checkStateDir(); err != nil {
		return control.Response{}, fmt.Errorf("%w: %w", control.ErrNotRunning, err)
	}
	return control.Call(ctx, a.socket(), request)
}

// isRunning reports whether a result of monitor means that the supervisor is running.
func isRunning(err error) bool {
	var actionErr *actionError
	return err == nil || errors.As(err, &actionErr) && actionErr.code == Degraded
}

// start launches the supervisor and waits until it responds.
func (a *ResourceAgent) start(ctx context.Context) error {
	if _, err := a.validate(); err != nil {
		return err
	}
	if err := safefile.MakeOwned(a.stateDir()); err != nil {
		return failed(ErrPerm, "state_dir: %w", err)
	}
	lock, err := a.lockStart(ctx)
	if err != nil {
		return err
	}
	defer lock.Withdraw()
	if isRunning(a.monitor(ctx)) {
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
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	unhealthy := errors.New("it does not respond")
	for {
		select {
		case <-exited:
			a.removePidFile(p)
			return fmt.Errorf("the supervisor exited immediately: %s", a.lastLogLine())
		case <-ctx.Done():
			p.kill()
			select {
			case <-exited:
				a.removePidFile(p)
				os.Remove(a.socket())
			case <-time.After(timeoutMargin / 2): // a later stop finds the process
			}
			return failed(ErrGeneric, "the supervisor started, but is not healthy: %w; see %s",
				unhealthy, a.logFile())
		case <-ticker.C:
		}
		if err := a.monitor(ctx); isRunning(err) {
			return nil
		} else if end, bounded := ctx.Deadline(); !bounded || time.Now().Before(end) {
			// A response that the deadline cut off means nothing. ctx.Err would not do, since it can lag the deadline.
			unhealthy = err
		}
	}
}

// lockStart waits until no other start is in progress, and takes the lock. If two supervisors started concurrently, one
// would exit, and its start action must not remove the other's pid file.
func (a *ResourceAgent) lockStart(ctx context.Context) (*cluster.Presence, error) {
	for {
		lock, err := cluster.Announce(a.stateDir(), "start")
		if err == nil {
			return lock, nil
		}
		if !errors.Is(err, cluster.ErrPresent) || ctx.Err() != nil {
			return nil, fmt.Errorf("another start is in progress: %w", err)
		}
	}
}

// stop terminates the supervisor. It sends SIGTERM first, so that the supervisor can release its claims, and SIGKILL
// after three quarters of the timeout.
func (a *ResourceAgent) stop(ctx context.Context) error {
	alive, err := a.processes()
	if err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	termCtx, cancel := context.WithTimeout(ctx, time.Until(deadline)*3/4)
	defer cancel()
	for _, p := range alive {
		p.terminate()
	}
	for _, p := range alive {
		if p.awaitExit(termCtx) {
			continue
		}
		fmt.Fprintf(a.Stderr,
			"WARNING: the supervisor (process %d) did not exit in time after SIGTERM: sending SIGKILL\n", p.pid)
		p.kill()
		if !p.awaitExit(ctx) {
			return fmt.Errorf("process %d did not exit, even after SIGKILL", p.pid)
		}
	}
	if a.checkStateDir() != nil {
		return nil // none of our supervisors has files there
	}
	// If the lock is still held, or the socket still responds, a supervisor is running whose process is not visible
	// from here. Removing its socket would only hide it.
	if held, err := cluster.Held(a.stateDir(), cluster.SupervisorPresence); err != nil || held {
		return fmt.Errorf("a supervisor whose process is not visible from here holds %s: %w",
			a.stateDir(), cmp.Or(err, cluster.ErrPresent))
	}
	if _, err := a.call(ctx, control.Request{Op: control.OpMonitor}); !errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("a supervisor whose process is not visible from here is listening on %s", a.socket())
	}
	for _, path := range []string{a.pidFile(), a.socket()} {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("clean up: %w", err)
		}
	}
	return nil
}

// removePidFile removes the pid file if it names p, which has exited.
func (a *ResourceAgent) removePidFile(p process) {
	if recorded, _ := a.readPidFile(); recorded == p {
		os.Remove(a.pidFile())
	}
}

// lastLogLine returns the last line of the log, or the reason why it cannot be read. It reads only the tail, since the
// log may be large.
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
