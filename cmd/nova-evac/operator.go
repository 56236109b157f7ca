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
		Usage:     "stop the evacuation of hosts, or keep it from beginning",
		ArgsUsage: "NAME…",
		Flags: append(parameterFlags("records"),
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` for those who read the record"}),
		Action: func(c *cli.Context) error {
			return eachHost(c, "held; 'nova-evac resume' has it evacuated", func(o operator.Commands, name string) error {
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
var yesFlag = &cli.BoolFlag{Name: "yes", Usage: "do not ask", DisableDefaultText: true}

func admitCommand() *cli.Command {
	return &cli.Command{
		Name:      "admit",
		Usage:     "put fenced hosts back into service now",
		ArgsUsage: "NAME…",
		Description: "The supervisors do this by themselves when it is safe. A host that is kept off is powered on. A service\n" +
			"that an operator disabled stays disabled. The instances that have not left a host run there again.\n" +
			"The supervisors let a host in when its nova-compute runs. Ctrl-C leaves that to them.",
		Flags: append(parameterFlags(config.Login, "domain", "records", "state_dir"), yesFlag),
		Action: func(c *cli.Context) error {
			return eachWish(c, "returned to service",
				"the instances that are on it run there from now on, and Nova sends it new ones", operator.Commands.Admit)
		},
	}
}

func forgetCommand() *cli.Command {
	return &cli.Command{
		Name:        "forget",
		Usage:       "drop the records of hosts; Nova keeps them disabled",
		ArgsUsage:   "NAME…",
		Description: "In Nova a host stays forced down and disabled, from now on in an operator's name.",
		Flags:       append(parameterFlags(config.Login, "domain", "records", "state_dir"), yesFlag, findingsFlag),
		Action: func(c *cli.Context) error {
			if c.Bool(findingsFlag.Name) {
				return dismissFindings(c)
			}
			return eachWish(c, "forgotten",
				"nobody evacuates it or lets it in any more; in Nova it stays forced down and disabled", operator.Commands.Forget)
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
		err = fmt.Errorf("%s: host %s: Nova does not say which host it is; 'nova-evac status' says what fits", c.Command.Name,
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
	fmt.Fprint(c.App.Writer, "Go on? [y/N] ")
	answer, err := bufio.NewReader(io.LimitReader(stdin(c.Context), maxAnswer)).ReadString('\n')
	if errors.Is(err, errInterrupted) {
		fmt.Fprintln(c.App.Writer)
		return &exit{exitNotYet, fmt.Errorf("%w; left as it was", err)}
	}
	if word := strings.ToLower(strings.TrimSpace(answer)); word != "y" && word != "yes" {
		if err != nil && word == "" {
			return misuse("%s: nobody answered; --yes goes on without asking", c.Command.Name)
		}
		return refused("left as it was")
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
		parts = append(parts, "fenced, and none of its instances has been looked at")
	case r.Unfinished() || left > 0:
		parts = append(parts, fmt.Sprintf("%s, and %d of %d instances have NOT left it", r.Phase, left, r.Total))
	default:
		parts = append(parts, fmt.Sprintf("%s, all %d instances have left it", r.Phase, r.Total))
	}
	if r.Owner != "" {
		parts = append(parts, r.Owner+" is at work on it")
	}
	if service.ForcedDown {
		parts = append(parts, "forced down in Nova")
	}
	if !service.Enabled {
		parts = append(parts, fmt.Sprintf("disabled in Nova (%s)", screen.OneLine(service.DisabledReason)))
	}
	return strings.Join(parts, "; ")
}
