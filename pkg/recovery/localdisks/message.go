package localdisks

import (
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Choices are the steps of which each ends the warning, the harmless ones first.
var Choices = record.Steps(
	"If the disks are on Ceph or NFS, declare that: "+rules.DeclareShared,
	"If they are local, confirm the wait, or accept BLANK disks with "+rules.Evacuate+": "+
		"nova-evac setup --apply --set local_disks="+rules.Leave)

// Warning returns the message about the result of Finder.Find. hosts names them in a sentence.
func Warning(hosts string) record.Message {
	return record.Message{
		Reason:  record.ReasonUnprotected,
		Problem: "Running instances of " + hosts + " would not be evacuated.",
		Next:    "Their disks may be local, so they would wait for their host.",
		Action:  Choices,
	}
}
