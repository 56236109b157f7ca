package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

func holdCommand() *cli.Command {
	return &cli.Command{
		Name:      "hold",
		Usage:     "pause the evacuation of fenced hosts, and switch them neither on nor off",
		ArgsUsage: "NAME…",
		Flags: append(parameterFlags("records"),
			&cli.StringFlag{Name: "reason", Usage: "`TEXT` that is stored in the record, and shown by status"}),
		Action: func(c *cli.Context) error {
			return eachHost(c, "held; 'nova-evac resume' releases the hold",
				func(o operator.Commands, name string) error {
					err := o.Hold(c.Context, name, c.String("reason"))
					if errors.Is(err, operator.ErrNoRecord) {
						return fmt.Errorf("%w\nTo work on its machine: nova-evac maintenance %s --reason REASON", err, name)
					}
					return err
				})
		},
	}
}

// eachHost calls do for each host that the operator names, and prints done after each success. It continues after a
// failure, so that one mistyped name does not get the following hosts evacuated.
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
	var failures []error
	for _, name := range names {
		if err := do(o, name); err != nil {
			failures = append(failures, err)
			continue
		}
		fmt.Fprintf(c.App.Writer, "%s: %s\n", name, done)
	}
	return errors.Join(failures...)
}
