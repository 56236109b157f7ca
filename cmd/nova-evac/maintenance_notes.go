package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file words what 'nova-evac maintenance' has found in Nova.

// printNotes writes to standard error, because scripts read one line for each host from standard output.
func printNotes(c *cli.Context, host string, notes []string) {
	for _, note := range notes {
		fmt.Fprintf(c.App.ErrWriter, "%s: %s\n", host, screen.OneLine(note))
	}
}

// notesAtBeginning returns what an operator has to know before switching a host off.
func notesAtBeginning(host maintenance.InNova) (notes []string) {
	if host.Err != nil {
		notes = append(notes, fmt.Sprintf("it could not be disabled in Nova, and may get instances until a supervisor "+
			"has done that: %v", host.Err))
	}
	if len(host.Running) > 0 {
		notes = append(notes, "these guests run there, and go down with it: "+describeServers(host.Running))
	}
	if len(host.Arriving) > 0 {
		notes = append(notes, "these instances are arriving there: "+describeServers(host.Arriving))
	}
	if host.GuestsErr != nil {
		notes = append(notes, fmt.Sprintf("other guests may run or arrive there: %v", host.GuestsErr))
	}
	if host.Service.ID == "" {
		notes = append(notes, "it is unknown which guests run there")
	}
	return notes
}

// fencedInDrain is why --end does not enable a host.
const fencedInDrain = "it was fenced during its drain, and stays disabled in Nova: repeat this command when it is back"

// notesAtEnd returns why a host is not enabled after its maintenance, if it is not.
func notesAtEnd(host maintenance.InNova) []string {
	switch s := host.Service; {
	case errors.Is(host.Err, nova.ErrNotFound): // it was removed, so no supervisor will enable it
		return []string{"nothing is enabled in Nova: " + nova.MessageOf(host.Err)}
	case host.Err != nil:
		return []string{fmt.Sprintf("it could not be enabled in Nova; a supervisor does that later: %v", host.Err)}
	case s.Enabled, s.MayEnable(nova.EndMaintenance | nova.EndDrain):
		return nil
	case s.WhyDisabled() == nova.ForDrain:
		return []string{fencedInDrain}
	case s.DisabledByUs(), s.WhyDisabled() == nova.ForMaintenance:
		return []string{"it stays disabled in Nova until it has returned to service: see 'nova-evac status'"}
	}
	return []string{stillDisabled(host.Service)}
}

func stillDisabled(s nova.Service) string {
	return fmt.Sprintf("it stays disabled in Nova, with the reason %q", s.OperatorReason())
}

func describeServers(servers []nova.Server) string {
	var names []string
	for _, i := range servers {
		names = append(names, fmt.Sprintf("%s (%s)", i.QuotedName(), i.ID))
	}
	return strings.Join(names, ", ")
}
