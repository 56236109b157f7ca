package evacuate

import (
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// This file tells an operator which instances wait for their disks, and how to evacuate them.

// WaitsUnchosen reports whether a running instance would wait for its host because of its disk, although nobody has
// chosen that.
func WaitsUnchosen(server nova.Server, facts rules.HostFacts, p settings.Policy) bool {
	return server.Running() && SkipReason(server, facts, p) == LocalDisk && p.Rules.Of(server, facts).NotChosen
}

// WaysOut returns the two steps of which either lets such instances move: the harmless one first. hasMarked is as in
// rules.Looks. Unless the disks may seem local, as in disks.MaySeemLocal, there is only the harmless one.
func WaysOut(host string, hasMarked, maySeemLocal bool) string {
	if !maySeemLocal {
		return "See why no host finds the disks: " + record.InstancesCommand(host)
	}
	share := "On Ceph or NFS, declare the disks as shared: " + rules.DeclareShared
	if hasMarked { // the monitors outrank a declaration
		share = "On Ceph or NFS, see why no host finds the disks: " + record.InstancesCommand(host)
	}
	return record.Steps(share, "If the host is lost, give up their data: "+giveUpDisksCommand(host))
}

func giveUpDisksCommand(host string) string { return "nova-evac resume --give-up-disks " + host }

// withWaysOut adds both ways to the message about one instance, whose host has written no mark.
func (s Situation) withWaysOut(m record.Message) record.Message {
	if m.NeedsOperator() {
		m.Next = "It waits for its host."
		return m.Requiring(record.Steps(m.Action, WaysOut(s.History.Host, false, disks.MaySeemLocal(s.Facts))))
	}
	return s.orGiveUpDisks(m, "wait for the host, or declare its storage as shared")
}

// orGiveUpDisks adds the choices to a message that needs no action: first the harmless one, which begins with a verb.
// A disk that is no local one has no choices.
func (s Situation) orGiveUpDisks(m record.Message, harmless string) record.Message {
	if !disks.MaySeemLocal(s.Facts) {
		return m
	}
	m.Action = record.Steps("to keep its data, "+harmless+".",
		"Only if the host is lost, give up that data: "+giveUpDisksCommand(s.History.Host))
	return m
}
