package status

import (
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// Sources is what a reader of the status has collected. A field that it cannot fill stays empty, and adds no entry.
type Sources struct {
	// Records, Disarmed and Verifications are the content of the store.
	Records       []record.Stored
	Disarmed      []record.Disarmed
	Verifications []verify.Verification
	// Known and Census are the answer of this machine's supervisor, or the result of a survey.
	Known  []Host
	Census *Census
	// KnownHasRecords is true inside of a supervisor, whose entries in Known stand in for Records.
	KnownHasRecords bool
	// Asked are the hosts in their grace period before fencing.
	Asked       []Host
	Controllers Controllers
	// View must be fresh: an old one would show a member that has just been fenced as on.
	View     cluster.View
	NoQuorum bool
	// Unread and Warnings add no entry.
	Unread   Unread
	Warnings Warnings
}

// sources is the order of precedence, with one row for each kind of entry. A row gets the entries of the rows above
// it. A host that those list keeps its entry, except as the row says.
var sources = []func(Sources, []Host) []Host{
	Sources.records,
	Sources.heldCounts,     // adds to the record of a held host
	Sources.unfenced,       // replaces the record of an evacuated or returning host
	Sources.asked,          // likewise, and replaces the entry of a lost host
	Sources.windows,        // marks a listed host as in maintenance
	Sources.waiting,        // adds to a window's entry
	Sources.trial,          // raises the urgency of a record whose instances wait for the trial's end
	Sources.guests,         // puts its text and urgency before those of a listed host
	Sources.unprotected,    // replaces a cause in the setting of disks
	Sources.drains,         // replaces nothing
	Sources.verifications,  // adds the arrivals to a listed host
	Sources.failedAgain,    // takes from those the findings about instances on hosts that are off
	Sources.wrongBMCs,      // adds its text and urgency to a listed host, and replaces the cause of a mere warning
	Sources.unstable,       // adds its warning to a listed host
	Sources.stoppedMembers, // replaces a cause in the setting of disks, and a mere verification
	Sources.maintenances,   // adds its maintenance to each entry of a host
	Sources.bmcEntries,     // adds to the record of a failure
	Sources.noSupervisor,   // is listed first
	Sources.membership,     // only corrects the power of a listed member
}

// Build returns the status that the command, the metrics, the page and the webhook show. It does not modify s.
func Build(s Sources) Snapshot {
	hosts := []Host{} // in JSON, no entries are an empty list
	for _, add := range sources {
		hosts = add(s, hosts)
	}
	return Snapshot{Hosts: hosts, Census: s.Census, NoQuorum: s.NoQuorum, Unread: s.Unread, Warnings: s.Warnings}
}
