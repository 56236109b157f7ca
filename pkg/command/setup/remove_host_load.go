package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file finds the instances and the migrations that keep a host from leaving, and says how to clear each.

// Load is what still needs a compute host.
type Load struct {
	// Instances are those that Nova lists on it.
	Instances []nova.Server
	// Moves are its unclosed migrations.
	Moves []Move
}

// Move is a migration of any type, with its instance.
type Move struct {
	nova.Migration
	Server nova.Server
}

// ReadLoad returns the load of a host. It lists the instances last, so that it misses none that arrives meanwhile.
func ReadLoad(ctx context.Context, client *nova.Client, host string) (Load, error) {
	records, err := client.UnclosedMigrations(ctx, host)
	if err != nil {
		return Load{}, err
	}
	var load Load
	for _, m := range records {
		server, err := client.Server(ctx, m.Instance)
		if errors.Is(err, nova.ErrNotFound) { // Nova deletes the records with their instance
			continue
		}
		if err != nil {
			return Load{}, err
		}
		load.Moves = append(load.Moves, Move{m, server})
	}
	load.Instances, err = client.Servers(ctx, host)
	return load, err
}

func describeServer(s nova.Server) string {
	return fmt.Sprintf("%s (%s)", screen.OneLine(s.QuotedName()), s.ID)
}

func (r *HostRemoval) checkInstances(h OldHost) {
	if len(h.Instances) == 0 {
		return
	}
	host, advice := h.Nova.Service.Host, "Move or delete them first"
	if !h.Nova.Service.Up {
		advice += ". The commands below need its nova-compute, which is down"
	}
	r.refuse(HasInstances, "%s still has instances: %d. %s", host, len(h.Instances), advice)
	for _, s := range h.Instances {
		r.refuse(HasInstances, "%s %s", describeServer(s), nextStepOf(s, host))
	}
}

// firstSteps end the states in which Nova moves no instance. Each has a place for the instance's ID.
var firstSteps = map[string]string{
	"paused":       "Unpause it first: openstack server unpause %s",
	"suspended":    "Resume it first: openstack server resume %s",
	"rescued":      "End its rescue first: openstack server unrescue %s",
	"shelved":      "To take it off the host: openstack server shelve --offload %s",
	"error":        "Repair or delete it first. To see its fault: openstack server show %s",
	nova.VMResized: "Have its user confirm that first: openstack server resize confirm %s",
}

// nextStepOf returns the state of an instance on a host as a predicate, and the next step that takes it away.
func nextStepOf(s nova.Server, host string) string {
	events := "To see what Nova does: openstack server event list " + s.ID
	switch {
	case s.Partial:
		return "is not shown by Nova. Check the database of its cell"
	case s.TaskState != "":
		return fmt.Sprintf("has the task %s. Wait for its end. %s", s.TaskState, events)
	case s.VMState == "active":
		return fmt.Sprintf("runs. To move all that do: nova-evac maintenance %s --migrate --drain-only", host)
	case s.VMState == "stopped":
		return fmt.Sprintf("is stopped. To move it too: nova-evac maintenance %s --migrate --drain-only --move-stopped", host)
	case firstSteps[s.VMState] != "":
		return fmt.Sprintf("has the state %s. "+firstSteps[s.VMState], s.VMState, s.ID)
	}
	return fmt.Sprintf("has the state %s. %s", s.VMState, events)
}

// awaitsUser reports whether it is a resize or a cold migration that can still be confirmed or reverted. Either needs
// the nova-compute of its source (nova/compute/api.py, confirm_resize).
func (m Move) awaitsUser() bool {
	return m.Status == nova.StatusFinished && m.Server.VMState == nova.VMResized
}

// mayBeUnderWay is false for a record that a failure has left behind. A confirmation has no task.
func (m Move) mayBeUnderWay() bool {
	return m.Server.Partial || m.Server.TaskState != "" || m.Server.VMState == nova.VMResized
}

func (m Move) describe() string {
	kind := "resize or cold migration"
	switch {
	case m.Live:
		kind = "live migration"
	case m.Evacuation:
		kind = "evacuation"
	}
	route := "from " + m.Source
	if m.Dest != "" {
		route += " to " + m.Dest
	}
	return fmt.Sprintf("%s %d of %s %s", kind, m.ID, describeServer(m.Server), route)
}

// closingAdvice says how to close a record that a failure has left behind. No API does that. A source that starts also
// destroys its guest of an evacuated instance, which must not happen if the instance is there.
func (m Move) closingAdvice() string {
	status := nova.StatusError
	if m.Status == nova.StatusFinished {
		status = nova.StatusConfirmed
	}
	update := fmt.Sprintf("in the database of its cell: UPDATE migrations SET status='%s' WHERE id=%d;", status, m.ID)
	if m.Evacuation && m.Server.Host != m.Source {
		return fmt.Sprintf("Nova closes it at the next start of nova-compute on %s. Only if that host is gone "+
			"for good, run %s", m.Source, update)
	}
	return "Make sure that only " + m.Server.Host + " has a guest of it. Then run " + update
}

// checkMoves refuses for a move that needs the host's nova-compute. A record that a failure has left behind needs
// none, and stands only in the way of the service's deletion.
func (r *HostRemoval) checkMoves(h OldHost) {
	host := h.Nova.Service.Host
	for _, m := range h.Moves {
		isNamed := slices.ContainsFunc(h.Instances, func(s nova.Server) bool { return s.ID == m.Instance })
		switch {
		case isNamed && m.mayBeUnderWay():
		case m.awaitsUser() && h.Nova.Service.Up:
			r.refuse(HasMigrations, "The %s is not confirmed, and nobody could confirm or revert it without %s. "+
				"Have its user decide first: openstack server resize confirm %s", m.describe(), host, m.Instance)
		case m.awaitsUser():
			r.refuse(HasMigrations, "The %s is not confirmed. Start nova-compute on %s, and have its user decide: "+
				"openstack server resize confirm %s. Only if that host is gone for good: "+
				"openstack server set --state active %[3]s", m.describe(), host, m.Instance)
		case m.mayBeUnderWay():
			r.refuse(HasMigrations, "The %s has the status %s. Wait for its end. To see what Nova does: "+
				"openstack server event list %s", m.describe(), m.Status, m.Instance)
		case h.DeletesService:
			r.refuse(HasMigrations, "The %s was left in the status %s, so Nova would not delete the service of %s. %s",
				m.describe(), m.Status, host, m.closingAdvice())
		default:
			r.leave("the %s in the status %s, which keeps Nova from deleting the service. %s",
				m.describe(), m.Status, m.closingAdvice())
		}
	}
}
