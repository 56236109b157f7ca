package bmcproof

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// Fault is why a proof has failed. Its values are stored.
type Fault string

// The faults.
const (
	NoFault Fault = ""
	// OtherHost: a BMC has the UUID of another node of the cluster.
	OtherHost Fault = "other_host"
	// SaysOff: a fencing level has said "off" between two answers of one boot.
	SaysOff Fault = "says_off"
	// NoLongerMatches: the UUIDs differ, and one of them has matched before.
	NoLongerMatches Fault = "no_longer_matches"
	// Mismatch: the UUIDs differ. The BMCs of some vendors have UUIDs of their own.
	Mismatch Fault = "mismatch"
)

// IsCritical reports whether the fault shows that the device is wrong.
func (f Fault) IsCritical() bool { return f == OtherHost || f == SaysOff || f == NoLongerMatches }

// Finding is a failed proof. The zero value is none.
type Finding struct {
	Fault Fault
	// Other is the node of OtherHost.
	Other string
}

// verdict is the result of a proof. With a finding, there is no standing.
type verdict struct {
	Standing
	Finding
}

// evidence is an answer of a host's devices that lies between two equal answers of its monitor.
type evidence struct {
	bmc.Answer
	// own is the host's machine, and others are those of the other nodes. matched is the one for which its BMC has matched.
	own, matched bmc.UUID
	others       map[string][]bmc.UUID
	hasBootID    bool
	// earlier is the last verdict on the same devices.
	earlier verdict
}

// judge returns the verdict, and whether the matter is open enough for another proof soon.
func (e evidence) judge() (v verdict, isOpen bool) {
	found := e.finding()
	switch {
	case found.Fault == Mismatch && e.earlier.Fault == OtherHost: // only a controller itself knows its UUID
		return verdict{Finding: e.earlier.Finding}, false
	case found.Fault != NoFault:
		return verdict{Finding: found}, found.Fault.IsCritical()
	case e.has(cluster.ReportedOff): // a monitor of 0.9.0 does not tell its boot
		return verdict{Finding: e.earlier.Finding}, true
	case e.has(cluster.PowerSilent):
		return e.earlier, true
	case !e.isComplete():
		return verdict{Finding: e.earlier.Finding}, true
	}
	v.HasSaidOn = e.has(cluster.ReportedOn)
	v.IsProven = v.HasSaidOn && !slices.ContainsFunc(e.Levels, e.isUnproven)
	hasLostUUID := e.matched != bmc.UUID{} && len(e.machines()) == 0
	return v, hasLostUUID
}

// isComplete reports whether the answer could have shown the earlier fault again. The request for a UUID may be lost.
func (e evidence) isComplete() bool {
	wasAboutUUID := e.earlier.Fault != NoFault && e.earlier.Fault != SaysOff
	lacksUUID := wasAboutUUID && len(e.machines()) == 0
	return !e.has(cluster.PowerSilent) && !lacksUUID
}

// finding returns the most telling fault that the answer shows.
func (e evidence) finding() Finding {
	var strangers []bmc.UUID
	for _, machine := range e.machines() {
		switch identity, holders := bmc.Identify(machine, e.own, e.others); identity {
		case bmc.OtherNode:
			return Finding{OtherHost, holders[0]}
		case bmc.Stranger:
			strangers = append(strangers, machine)
		}
	}
	ownIdentity, _ := bmc.Identify(e.own, e.own, e.others)
	// A new mainboard changes both UUIDs. Only one changes with another BMC, or with another machine beside the old BMC.
	hasMatched := e.matched.IsSameMachine(e.own) || slices.ContainsFunc(strangers, e.matched.IsSameMachine)
	switch {
	case e.has(cluster.ReportedOff) && e.hasBootID:
		return Finding{Fault: SaysOff}
	case len(strangers) == 0, ownIdentity == bmc.Shared:
		return Finding{}
	case hasMatched:
		return Finding{Fault: NoLongerMatches}
	}
	return Finding{Fault: Mismatch}
}

func (e evidence) has(power cluster.PowerStatus) bool {
	return slices.ContainsFunc(e.Levels, func(l bmc.Level) bool { return l.Power == power })
}

func (e evidence) machines() (all []bmc.UUID) {
	for _, level := range e.Levels {
		all = append(all, level.Machines...)
	}
	return all
}

// isUnproven reports whether a level may succeed without cutting the host's power. It needs all its devices to succeed.
func (e evidence) isUnproven(level bmc.Level) bool {
	return !slices.ContainsFunc(level.Machines, func(machine bmc.UUID) bool {
		identity, _ := bmc.Identify(machine, e.own, e.others)
		return identity == bmc.OwnMachine
	})
}
