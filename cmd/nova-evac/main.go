package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// The Makefile sets these. date is the time of the commit, in Unix seconds.
var (
	version string
	commit  string
	date    string
)

// Exit codes of the shell's commands. docs/reference/exit-codes.md is made of them and their comments.
const (
	// exitDone: success. `check`: no findings, or hints only. `setup`: done, or nothing to change. `gate`:
	// nova-compute may start.
	exitDone = 0
	// exitFailed: the command failed or was refused, or the listed instances remain on the host. `status`: the CIB is
	// unreachable, it does not list a host that you named, or no supervisor can start (not with `--output json`).
	// `check`: something is broken. `setup`: you have to act.
	exitFailed = 1
	// exitMisuse: an invalid option, a malformed name, no answer to a prompt, or a missing credential. Credentials are
	// also missing if they are in the cluster's resource and Pacemaker is down.
	exitMisuse = 2
	// exitNotYet: interrupted (`status --watch` exits with 0). The supervisors continue; if none is running, repeat the
	// command. `resume`: the host is on, so no instance moves yet. `setup --diff`: changes are needed. `status
	// --wait-protected`: a host is still not protected. `gate`: `--timeout` expired, and nova-compute must not start
	// yet. `gate --await-restart`: no restart is needed.
	exitNotYet = 3
	// exitNoNova: Nova or Keystone is unreachable or fails, or the login is refused.
	exitNoNova = 4
	// exitNoRecord: the CIB or the records file is unreachable, or was changed concurrently. `status` exits with 1 if
	// it cannot reach the CIB at its start. `gate`: `--timeout` expired, and the host's state is unknown.
	exitNoRecord = 5
	// exitWarnings: `check` has warnings.
	exitWarnings = 6
)

func main() {
	_ = unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}) // a core dump would contain the password
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args))
}

// run selects the role, by the name under which the program was invoked, or by a command that stands for an agent.
func run(ctx context.Context, args []string) int {
	if isUnsupportedCompletion(args) {
		return exitDone
	}
	name, rest := filepath.Base(args[0]), args[1:]
	if len(rest) > 0 && agentCommands[rest[0]] != "" {
		name, rest = agentCommands[rest[0]], rest[1:]
	}
	switch name {
	case ocf.Supervisor.Name:
		return runOCF(ctx, ocf.Supervisor, rest)
	case ocf.Gate.Name:
		return runGateAgent(ctx, rest)
	case ocf.Hook.Name:
		return runFence(ctx, ocf.Hook, rest)
	case ocf.Patience.Name:
		return runPatience(ctx, rest)
	case ocf.Rejoin.Name:
		return runRejoin(ctx, rest)
	case ocf.NovaEvacuate.Name:
		return runOCF(ctx, ocf.NovaEvacuate, rest)
	case ocf.FenceCompute.Name:
		return runFence(ctx, ocf.FenceCompute, rest)
	case ocf.FenceEvacuate.Name:
		return runFence(ctx, ocf.FenceEvacuate, rest)
	}
	if len(args) == 1 && os.Getenv("CRM_alert_kind") != "" { // see Pacemaker Explained, "Alerts"
		return runAlert(ctx)
	}
	return runCLI(ctx, args)
}

// agentCommands are the commands that run an agent. Agents parse their arguments themselves, as their protocols
// require.
var agentCommands = map[string]string{
	"ocf": ocf.Supervisor.Name, "gate-agent": ocf.Gate.Name, "fence": ocf.Hook.Name,
}

// runCLI runs a command of the command line, and returns its exit code.
func runCLI(ctx context.Context, args []string) int {
	var unknown error // set by 'nova-evac help COMMAND' if there is no such command
	app := &cli.App{
		Name:  "nova-evac",
		Usage: "instance high availability for OpenStack: evacuate failed compute hosts",
		Description: "Exit codes: 0 done, 1 failed or refused, 2 usage error, 3 not finished yet, " +
			"4 Nova or Keystone unreachable,\n" +
			"5 CIB or records file unreachable, 6 'check' has warnings. " +
			"'status' exits with 1 if the CIB is unreachable.",
		Version:              version,
		EnableBashCompletion: true,
		Writer:               sanitizer{os.Stdout},
		ErrWriter:            sanitizer{os.Stderr},
		Commands:             commands(),
		CommandNotFound:      func(c *cli.Context, name string) { unknown = unknownCommand(c.App, name) },
		ExitErrHandler:       func(*cli.Context, error) {},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return unknownCommand(c.App, c.Args().First())
			}
			return cli.ShowAppHelp(c)
		},
	}
	args = optionsFirst(app.Commands, args)
	reportUsageErrors(app, args)
	if len(args) < 2 || args[1] != "supervise" {
		var stop context.CancelFunc
		ctx, stop = cancelOnHangup(ctx)
		defer stop()
	}
	err := cmp.Or(app.RunContext(ctx, args), unknown)
	var exitErr *exitError
	if err != nil && ctx.Err() != nil && !errors.As(err, &exitErr) {
		err = &exitError{exitNotYet, err} // it failed because it was interrupted
	}
	if err != nil && err.Error() != "" {
		fmt.Fprintf(app.ErrWriter, "nova-evac: %s\n", nova.Explain(err))
	}
	if tools.Away(err) {
		fmt.Fprintln(app.ErrWriter, "nova-evac: Pacemaker is unreachable from here: run this as root on a controller")
	}
	return exitCode(err)
}

// servicesGroup is the group of the commands that operators do not run.
const servicesGroup = "Services and agents (started automatically)"

// commands returns all commands, in the groups of the help text. urfave/cli sorts the groups by name.
func commands() []*cli.Command {
	all := []*cli.Command{versionCommand(), documentationCommand(), playbookCommand()}
	add := func(group string, commands ...*cli.Command) {
		for _, command := range commands {
			command.Category, command.CustomHelpTemplate = group, helpTemplate(command)
			all = append(all, command)
		}
	}
	add("Configuration and readiness", setupCommand(), checkCommand(), planCommand(), rehearseCommand(),
		testAlertCommand(), testWebhookCommand())
	add("Maintenance", maintenanceCommand(), disarmCommand(), armCommand())
	add("Recovery of failed hosts", statusCommand(), resumeCommand(), holdCommand(), hostCommand(), admitCommand(),
		forgetCommand(), retryCommand(), reportCommand(), acknowledgeCommand())
	agent := func(name, usage, arguments string) *cli.Command { // run dispatches these through agentCommands
		return &cli.Command{Name: name, Usage: usage, ArgsUsage: arguments, SkipFlagParsing: true}
	}
	add(servicesGroup, superviseCommand(), gateCommand(), departCommand(),
		keepParkedCommand(), instanceMonitorCommand(),
		agent("ocf", "the OCF agent ocf:openstack:nova-evacuate", "ACTION"),
		agent("gate-agent", "the OCF agent ocf:openstack:nova-evac-gate", "ACTION"),
		agent("fence", "the fence agent fence_nova_evac", "[OPTIONS]"))
	return all
}

// exitError is an error with an exit code. If err is nil, nothing is printed.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string {
	if e.err == nil {
		return ""
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// misuse returns an error that exits with exitMisuse.
func misuse(format string, args ...any) error {
	return &exitError{exitMisuse, fmt.Errorf(format, args...)}
}

// refused returns an error that exits with exitFailed.
func refused(format string, args ...any) error {
	return &exitError{exitFailed, fmt.Errorf(format, args...)}
}

// exitCode maps the result of a command to its exit code.
func exitCode(err error) int {
	var exitErr *exitError
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &exitErr):
		return exitErr.code
	case errors.Is(err, store.ErrUnavailable), errors.Is(err, cluster.ErrUnavailable), errors.Is(err, store.ErrConflict):
		return exitNoRecord
	case errors.Is(err, nova.ErrNotSent), errors.Is(err, nova.ErrAnswered), errors.Is(err, nova.ErrUnknownOutcome):
		return exitNoNova
	}
	return exitFailed
}
