package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/operator"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

func holdCommand() *cli.Command {
	return &cli.Command{
		Name:      "hold",
		Usage:     "pause the evacuation of hosts, or prevent it from starting",
		ArgsUsage: "NAME…",
		Flags: append(parameterFlags("records"),
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` that is stored in the record, and shown by status"}),
		Action: func(c *cli.Context) error {
			return eachHost(c, "held; 'nova-evac resume' releases the hold", func(o operator.Commands, name string) error {
				return o.Hold(c.Context, name, c.String("reason"))
			})
		},
	}
}

func resumeCommand() *cli.Command {
	return &cli.Command{
		Name:      "resume",
		Usage:     "start or continue a held evacuation now",
		ArgsUsage: "NAME…",
		Flags:     parameterFlags("records"),
		Action: func(c *cli.Context) error {
			return eachHost(c, "resumed", func(o operator.Commands, name string) error { return o.Resume(c.Context, name) })
		},
	}
}

// yesFlag is for scripts, which cannot answer a question.
var yesFlag = &cli.BoolFlag{Name: "yes", Usage: "do not ask for confirmation", DisableDefaultText: true}

func admitCommand() *cli.Command {
	return &cli.Command{
		Name:      "admit",
		Usage:     "return fenced hosts to service now",
		ArgsUsage: "NAME…",
		Description: "The supervisors do this automatically when it is safe. A host that is being kept off is powered on, and the\n" +
			"instances that remain on it are started there. It returns to service once its nova-compute runs, but a service\n" +
			"that an operator disabled stays disabled. Ctrl-C does not cancel the request: the supervisors complete it.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir"), yesFlag),
		Action: func(c *cli.Context) error {
			return eachWish(c, "returned to service",
				"the instances that remain on it will run there, "+
					"and Nova will schedule new ones to it", operator.Commands.Admit)
		},
	}
}

func forgetCommand() *cli.Command {
	return &cli.Command{
		Name:      "forget",
		Usage:     "delete the records of hosts; they stay disabled in Nova",
		ArgsUsage: "NAME…",
		Description: "A host that is forced down and disabled in Nova stays so, as if an operator had disabled it.\n" +
			"nova-evac no longer evacuates it, or returns it to service.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir"), yesFlag, findingsFlag),
		Action: func(c *cli.Context) error {
			if c.Bool(findingsFlag.Name) {
				return dismissFindings(c)
			}
			return eachWish(c, "forgotten",
				"it will not be evacuated or returned to service; "+
					"if Nova has it forced down or disabled, it stays so", operator.Commands.Forget)
		},
	}
}

// eachHost calls do for each host that the operator names, and then prints done.
func eachHost(c *cli.Context, done string, do func(o operator.Commands, name string) error) error {
	names, err := hostNames(c)
	if err != nil {
		return err
	}
	b, err := openBackend(c.String("records"))
	if err != nil {
		return err
	}
	o := operator.Commands{Records: b.records, Members: b.members, Now: time.Now}
	for _, name := range names {
		if err := do(o, name); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", name, done)
	}
	return nil
}

// eachWish carries out a wish for each host that the operator names. It prints effect before it asks
// the operator, and done after the wish.
func eachWish(c *cli.Context, done, effect string,
	wish func(o operator.Commands, ctx context.Context, name string) error) error {
	names, err := hostNames(c)
	if err != nil {
		return err
	}
	s, err := begin(c)
	if err != nil {
		return err
	}
	if err := s.requireCurrentSupervisors(c.Context); err != nil {
		return err
	}
	for _, name := range names {
		h, err := s.find(c.Context, name)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", name, h.state())
		for _, line := range record.Lines(h.record.Status.String()) { // the operator may have to do something first
			fmt.Fprintf(c.App.Writer, "%s: %s\n", name, line)
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", name, effect)
		if err := confirm(c); err != nil {
			return err
		}
		if err := h.grant(c, name, wish); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", name, done)
	}
	return nil
}

// grant has the supervisors carry out a wish. If none runs, this process runs one until the wish is done.
func (h foundHost) grant(c *cli.Context, name string,
	wish func(operator.Commands, context.Context, string) error) error {
	view, err := h.members.View(c.Context)
	if err != nil {
		return err
	}
	o := h.operator()
	o.PurgeConfirmed = h.record.Status.Reason == record.ReasonQueuedRPC // eachWish has shown it, and the operator went on
	o.Notice = func(text string) { fmt.Fprintln(c.App.Writer, text) }
	end := func() error { return nil }
	if !supervised(view) {
		o.StartSupervisor = func() error {
			_, stop, err := h.superviseHere(c, []string{h.record.Host, h.service.Host}, c.App.ErrWriter)
			if err == nil {
				end = stop
			}
			return err
		}
	}
	err = wish(o, c.Context, name)
	return errors.Join(err, end())
}

// foundHost is a host that a command is about.
type foundHost struct {
	connections
	// record counts only if recorded is true. service is the host's nova-compute.
	record   cib.Stored
	recorded bool
	service  nova.Service
}

// find finds the host that a name means. Its service is empty if Nova does not say which host the record is about.
func (conn connections) find(ctx context.Context, name string) (h foundHost, err error) {
	h.connections = conn
	h.record, h.recorded, h.service, err = conn.operator().Find(ctx, name)
	return h, err
}

// findHost begins a command about one host. It fails if Nova does not say which host that is.
func findHost(c *cli.Context, name string) (foundHost, error) {
	s, err := begin(c)
	if err != nil {
		return foundHost{}, err
	}
	h, err := s.find(c.Context, name)
	if err == nil && h.service.Host == "" {
		err = fmt.Errorf("%s: host %s: the name matches no unique host in Nova; "+
			"'nova-evac status' lists the candidates", c.Command.Name,
			name)
	}
	return h, err
}

// maxAnswer limits the line that confirm reads, in bytes.
const maxAnswer = 4096

func confirm(c *cli.Context) error {
	if c.Bool("yes") {
		return nil
	}
	fmt.Fprint(c.App.Writer, "Continue? [y/N] ")
	answer, err := bufio.NewReader(io.LimitReader(stdin(c.Context), maxAnswer)).ReadString('\n')
	if errors.Is(err, errInterrupted) {
		fmt.Fprintln(c.App.Writer)
		return &exit{exitNotYet, fmt.Errorf("%w; the change was not made", err)}
	}
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
		if err != nil && word == "" {
			return misuse("%s: no confirmation on standard input; use --yes to skip the prompt", c.Command.Name)
		}
		return refused("cancelled; the change was not made")
	}
	return nil
}

// state describes a host to an operator who is about to overrule the supervisors.
func (h foundHost) state() string {
	var parts []string
	r, service := h.record, h.service
	switch left := r.Total - r.Done; {
	case r.Err != nil:
		parts = append(parts, r.Err.Error())
	case !h.recorded:
		parts = append(parts, "it has no record")
	case r.Phase == record.Fenced:
		parts = append(parts, "fenced, and its instances have not been examined yet")
	case r.Unfinished() || left > 0:
		parts = append(parts, fmt.Sprintf("%s, and %d of %d instances have NOT moved", r.Phase, left, r.Total))
	default:
		parts = append(parts, fmt.Sprintf("%s, all %d instances have moved", r.Phase, r.Total))
	}
	if r.Owner != "" {
		parts = append(parts, r.Owner+" is its owner")
	}
	if service.ForcedDown {
		parts = append(parts, "forced down in Nova")
	}
	if !service.Enabled {
		parts = append(parts, fmt.Sprintf("disabled in Nova (%s)", screen.OneLine(service.DisabledReason)))
	}
	return strings.Join(parts, "; ")
}
