// Package verify finds out whether the guests work that nova-evac has started, without an agent in the guest. Nova's
// ACTIVE only means that QEMU has started: the guest's disk may be locked, or its port down.
//
// Probe collects the Evidence, Assess interprets it, and a Tracker repeats both until each evacuated instance has a
// Result. Restarts does so for all other starts. A Prover gathers the facts by which package disks decides whether an
// evacuated guest has its old disk. The package only reads from the cloud, and only a proof decides anything about a
// host.
package verify

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// State is how far an instance's verification has come. Its values are a public interface, and never change.
type State string

// The states of an instance that has arrived on another host.
const (
	// Starting: it has started, and has not shown every sign of life yet.
	Starting State = "starting"
	// Working: its ports and volumes are bound to the new host, and its guest has written and exchanged packets.
	Working State = "working"
	// NeedsLook: there is a finding. It is rechecked until it is resolved, dismissed or a day old.
	NeedsLook State = "needs_look"
	// Unverified: some evidence is unavailable, and the rest shows no problem.
	Unverified State = "not_verified"
	// Exempt: there is nothing to verify.
	Exempt State = "exempt"
)

// Open reports whether an instance in this state is still probed. The other states are final.
func (s State) Open() bool { return s == Starting || s == NeedsLook }

// progress orders the states, for merging the results of two supervisors.
func (s State) progress() int {
	switch s {
	case Starting:
		return 0
	case NeedsLook:
		return 1
	case Exempt: // it may replace a final result: see trackedHost.reopen
		return 3
	}
	return 2
}

// Cause explains a State other than Starting and Working. Its values are a public interface, and never change.
type Cause string

// The causes of NeedsLook. The first seven are certain, the next is being repaired, and the others are suspicions.
const (
	InError         Cause = "in_error"
	PortUnbound     Cause = "port_unbound"
	PortDown        Cause = "port_down"
	SubportDown     Cause = "subport_down"
	VolumeDetached  Cause = "volume_detached"
	VolumeElsewhere Cause = "volume_elsewhere"
	SecondGuest     Cause = "second_guest"

	// ArrivedInError is InError while the instance's reset is pending or held: see errors.go.
	ArrivedInError Cause = "arrived_in_error"

	NotRunning Cause = "not_running"
	DiskErrors Cause = "disk_errors"
	NoWrites   Cause = "no_writes"
	NoPackets  Cause = "no_packets"
)

// The causes of Unverified: the source that was unavailable, or a task that did not end.
const (
	NoNova        Cause = "no_nova"
	NoDiagnostics Cause = "no_diagnostics"
	NoNeutron     Cause = "no_neutron"
	NoCinder      Cause = "no_cinder"
	Busy          Cause = "busy"
)

// The causes of Exempt.
const (
	// Inactive: the instance is stopped, paused, suspended or shelved.
	Inactive Cause = "inactive"
	// Gone: the instance was deleted or is on its old host, or its evacuation is more than a day old.
	Gone Cause = "gone"
	// Dismissed: an operator has dismissed the finding.
	Dismissed Cause = "dismissed"
	// Disabled: verify_timeout is 0.
	Disabled Cause = "disabled"
)

// Certain reports whether a cause is a fault in Nova, Neutron or Cinder that needs an operator. The suspicions rest on
// a guest's counters, and a healthy guest may never write or send.
func (c Cause) Certain() bool {
	return slices.Contains([]Cause{InError, PortUnbound, PortDown, SubportDown, VolumeDetached, VolumeElsewhere,
		SecondGuest}, c)
}

// ProvesDown reports whether a guest with this fault serves nobody. With any other fault, it may.
func (c Cause) ProvesDown() bool { return c == PortUnbound || c == PortDown || c == NotRunning }

func (c Cause) isOfPort() bool { return c == PortUnbound || c == PortDown || c == SubportDown }

// Result is the verification of one instance after one evacuation or restart.
type Result struct {
	// Evacuation is the ID of Nova's migration record. After a restart, it is a hash of the instance's ID.
	Evacuation int
	State      State
	Cause      Cause
	// Disk is independent of State: a guest works on a blank disk, too.
	Disk  Disk
	Proof disks.Proof
	// Instance and Name identify the instance, Host is where it runs, and Subject is the port, volume or host that
	// Cause is about. They are stored only for the first findings and disks at risk; see Verification.Encode.
	Instance, Name, Host, Subject string
	// LackedOn is the host that has rebuilt the instance, if its proof is missing there, and the instance has moved on.
	// It is stored with Host.
	LackedOn string
	// The first sign of life, which is the guest's first write, came after SilentAt and no later than AliveAt, by Nova's
	// clock. SilentAt is zero if the first probe already found it, and AliveAt while no probe has.
	SilentAt, AliveAt time.Time
	// Project is the ID of the instance's project. DownAt is when the last probe began whose cause ProvesDown, by
	// Nova's clock. Neither is stored, so only a supervisor that has probed the instance has them.
	Project string
	DownAt  time.Time
}

// equal compares what is stored of two results, with their times in whole seconds.
func (r Result) equal(other Result) bool {
	r.Project, r.DownAt = other.Project, other.DownAt
	sameTimes := r.SilentAt.Unix() == other.SilentAt.Unix() && r.AliveAt.Unix() == other.AliveAt.Unix()
	r.SilentAt, r.AliveAt = other.SilentAt, other.AliveAt
	return sameTimes && r == other
}

// Verification holds the results for the instances that were evacuated from one host. It is stored beside the host's
// record, and outlives it while any result is open or warns of a disk.
type Verification struct {
	// Host is the key of the host's record, and Source the host's name in Nova.
	Host, Source string
	// Since is the earliest start of an evacuation that belongs here, by Nova's clock.
	Since time.Time
	// Results are ordered by Evacuation. They are shared between copies, and must not be modified.
	Results []Result
	// OfRestarts is true if the results are instead those of the guests that were started on the host itself, without an
	// evacuation. Host is then the name in Nova too, and Since the time of the newest finding.
	OfRestarts bool

	hosts int // see Among
	size  int // of the value that it was parsed from
}

// Equal reports whether two verifications have the same host, time and results.
func (v Verification) Equal(other Verification) bool {
	return v.Key() == other.Key() && v.Source == other.Source && v.Since.Equal(other.Since) &&
		slices.EqualFunc(v.Results, other.Results, Result.equal)
}

// Count returns how many instances are in a state.
func (v Verification) Count(s State) int {
	n := 0
	for _, r := range v.Results {
		if r.State == s {
			n++
		}
	}
	return n
}

// Open reports whether any instance is still probed.
func (v Verification) Open() bool { return v.Count(Starting)+v.Count(NeedsLook) > 0 }

// Findings returns the results that need a look, the certain ones first.
func (v Verification) Findings() []Result {
	var certain, suspected []Result
	for _, r := range v.Results {
		switch {
		case r.State != NeedsLook:
		case r.Cause.Certain():
			certain = append(certain, r)
		default:
			suspected = append(suspected, r)
		}
	}
	return append(certain, suspected...)
}

// minSilentGuests is how many guests without a write are more than a suspicion, if no other guest has written.
const minSilentGuests = 5

// NoneHasWritten reports whether minSilentGuests or more are suspects without a write, and no guest has been seen to
// write. Some guests never write, but hardly all of a host. That is what the dead host's locks in Ceph look like.
func (v Verification) NoneHasWritten() bool {
	silent := 0
	for _, r := range v.Results {
		switch {
		case r.State == Working, !r.AliveAt.IsZero():
			return false
		case r.State == NeedsLook && slices.Contains([]Cause{NoWrites, DiskErrors, NotRunning}, r.Cause):
			silent++
		}
	}
	return silent >= minSilentGuests
}

// Find returns the result for an evacuation, and whether there is one.
func (v Verification) Find(evacuation int) (Result, bool) {
	n, found := slices.BinarySearchFunc(v.Results, evacuation, func(r Result, id int) int { return r.Evacuation - id })
	if !found {
		return Result{}, false
	}
	return v.Results[n], true
}

// Dismiss returns the verification with its findings closed, and without warnings about disks. It waives no Proof.
func (v Verification) Dismiss() Verification {
	findings := v.Findings()
	for n := range findings {
		findings[n].State, findings[n].Cause = Exempt, Dismissed
	}
	v = v.with(findings)
	warnings := v.DiskWarnings()
	for n := range warnings {
		warnings[n].Disk = DiskAccepted
	}
	return v.with(warnings)
}

// Merge returns v combined with a verification of the same host that was just read from the store. The result that has
// progressed further wins, and on a tie the stored one. So supervisors converge whatever the order of their writes, and
// need neither an owner nor compare-and-swap. Missing evidence does not replace a stored finding, which may be newer: the
// instance is probed again.
func (v Verification) Merge(stored Verification) Verification {
	var newer []Result
	for _, theirs := range stored.Results {
		ours, known := v.Find(theirs.Evacuation)
		disk, proof := ours.Disk.later(theirs.Disk), ours.Proof.Later(theirs.Proof)
		ours.LackedOn = cmp.Or(theirs.LackedOn, ours.LackedOn)
		theirs.LackedOn = ours.LackedOn
		if known && ours.State.progress() > theirs.State.progress() &&
			(ours.State != Unverified || theirs.State != NeedsLook) {
			ours.Disk, ours.Proof = disk, proof
			newer = append(newer, ours)
			continue
		}
		theirs.Disk, theirs.Proof = disk, proof
		theirs.Project, theirs.DownAt = cmp.Or(theirs.Project, ours.Project), timing.Later(theirs.DownAt, ours.DownAt)
		if theirs.Instance == "" {
			theirs.Instance, theirs.Name, theirs.Host, theirs.Subject = ours.Instance, ours.Name, ours.Host, ours.Subject
		}
		if theirs.AliveAt.IsZero() && known {
			theirs.SilentAt, theirs.AliveAt = cmp.Or(ours.SilentAt, theirs.SilentAt), ours.AliveAt
		}
		newer = append(newer, theirs)
	}
	// Supervisors may date the fencing differently. With the later time, the first evacuations would count as gone.
	if v.Since.IsZero() || stored.Since.Before(v.Since) {
		v.Since = stored.Since
	}
	v.Host, v.Source = stored.Host, stored.Source
	return v.with(newer)
}

// with returns the verification with results added or replaced.
func (v Verification) with(results []Result) Verification {
	if len(results) == 0 {
		return v
	}
	all := slices.Concat(results, v.Results)
	slices.SortStableFunc(all, func(a, b Result) int { return a.Evacuation - b.Evacuation })
	v.Results = slices.CompactFunc(all, func(a, b Result) bool { return a.Evacuation == b.Evacuation })
	return v
}
