package record

import (
	"strconv"
	"strings"
)

// DiskWaiver is an operator's decision that no instance of a host waits for its disk: 'resume --give-up-disks'. It
// lasts until the host's nova-compute runs again.
type DiskWaiver struct {
	// Given is false if there is no such decision.
	Given bool
	// Under is the record's claim when it was given. Only a later claim carries it out.
	Under string
}

// waiverKey stores Record.Waiver as ID/GENERATION/CLAIM. It counts only while the ID and the generation are the
// record's own.
const waiverKey = "give_up_disks"

func (r Record) encodeWaiver() string {
	if !r.Waiver.Given {
		return ""
	}
	return r.waiverPrefix() + r.Waiver.Under
}

func (r Record) parseWaiver(value string) DiskWaiver {
	if claim, isOurs := strings.CutPrefix(value, r.waiverPrefix()); isOurs {
		return DiskWaiver{Given: true, Under: claim}
	}
	return DiskWaiver{}
}

func (r Record) waiverPrefix() string { return r.ID + "/" + strconv.Itoa(r.Gen) + "/" }

// GivingUpDisks returns the record with a waiver that the next owner has to carry out.
func (r Record) GivingUpDisks() Record {
	r.Waiver = DiskWaiver{Given: true, Under: r.Claim}
	return r
}

// WithoutWaiver returns the record of a host that is back, so that its disks are not lost after all.
func (r Record) WithoutWaiver() Record {
	r.Waiver = DiskWaiver{}
	return r
}

// HasPendingWaiver reports whether instances wait for disks that were given up after the last owner had begun.
func (r Record) HasPendingWaiver() bool {
	return r.Waiver.Given && r.Waiver.Under == r.Claim && r.Skipped > 0
}

// IsKnownToRun reports whether the host's nova-compute has run since its fencing, as far as the record shows.
func (r Record) IsKnownToRun() bool { return r.Power == ComputeRunning || r.AwaitsGuests() }

// AsFailed returns the record of a host that had shut down or was late, and that an operator treats as failed.
func (r Record) AsFailed() Record {
	r.ShutDown, r.Late = false, false
	return r
}
