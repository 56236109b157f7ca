package disks

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has the facts of waitRules and timeoutRules.

const (
	// answerTimeout is how long an instance waits for a host that may yet say yes, such as a reserved one.
	answerTimeout = 1 * time.Minute
	// sharedTimeout is how long it waits out a silence if its disk is known to be shared. Its own host's boot would take
	// as long, and a host that is on again can no longer be evacuated.
	sharedTimeout = timing.NormalBoot
)

// IsKnownShared reports whether a source's disks are known to be shared: by earlier marks, a declaration or a yes.
func IsKnownShared(source rules.HostFacts) bool {
	return source.Looks.IsKnownShared() || source.SharesDisks() || source.Looks.HasHadYes
}

// HasLookError reports whether a monitor has said why it cannot look for a source's disks.
func HasLookError(source rules.HostFacts) bool {
	for _, look := range source.Looks.By {
		if instancemonitor.IsLookError(look.Err) {
			return true
		}
	}
	return false
}

// MaySeemLocal reports whether a message may take a source's disks for local, and so advise to give them up.
func MaySeemLocal(source rules.HostFacts) bool {
	return !IsKnownShared(source) && !HasLookError(source)
}

// IsAnswerPending reports whether a host is still looking for an instance's disk. That ends within the client's limit.
func IsAnswerPending(source rules.HostFacts, id string) bool {
	for host, look := range source.Looks.By {
		if look.IsPending && answerOf(source.Looks, id, host, false).isStillLooking() {
			return true
		}
	}
	return false
}

// SilentHosts returns the hosts that may have an instance's disk, and have said neither yes nor no. reach is that of
// the usable hosts. down are those whose nova-compute is down although nobody has fenced them, as during a reboot.
func SilentHosts(source rules.HostFacts, reach Reach, down []string) []string {
	isStranger := func(host string) bool { return !slices.Contains(source.Looks.KnownGroup, host) }
	downPeers := lists.Without(down, isStranger)
	silent := slices.Concat(reach.Hosts[Unknown], reach.Hosts[Declared], downPeers)
	return slices.DeleteFunc(silent, func(host string) bool { return source.Looks.Mute[host] })
}

// Wait is what an evacuation knows while no host can be chosen for the disk of an instance.
type Wait struct {
	// Source has the looks, ID is the instance, and Reach is that of the usable hosts.
	Source rules.HostFacts
	ID     string
	Reach  Reach
	// IsSilent is true if there are SilentHosts.
	IsSilent bool
	// Since is when the wait has begun, or begun again. Each silence begins it again.
	Since, Now time.Time
	// AsksMonitors is false if nobody is asked. LacksFirstAnswers is true until each host has answered, has failed or is
	// late, and what was known before has been read.
	AsksMonitors, LacksFirstAnswers bool
	// IsSourceOn is true if the source is powered on again. IsSourceFullMember is false for a remote node.
	IsSourceOn, IsSourceFullMember bool
	// IsInGap is true while Nova does not hear all hosts, so that those that have the disk may merely seem to be down.
	IsInGap bool
}

// Deadline returns when the instance stops waiting for a yes.
func (w Wait) Deadline() time.Time { return w.Since.Add(timeoutRules.first(waitingDisk{w})) }

// IsOverdue reports whether the Deadline has come.
func (w Wait) IsOverdue() bool { return !w.Now.Before(w.Deadline()) }

// AwaitsYes reports whether a host may yet say that it has the disk, and the instance has to wait for that.
func (w Wait) AwaitsYes() bool { return waitRules.first(waitingDisk{w}) }

// waitingDisk has the conditions of the rules.
type waitingDisk struct{ Wait }

func (d waitingDisk) lacksFirstAnswers() bool  { return d.LacksFirstAnswers }
func (d waitingDisk) isNobodyAsked() bool      { return !d.AsksMonitors }
func (d waitingDisk) isSourceOn() bool         { return d.IsSourceOn }
func (d waitingDisk) isAnswerPending() bool    { return IsAnswerPending(d.Source, d.ID) }
func (d waitingDisk) isOverdue() bool          { return d.IsOverdue() }
func (d waitingDisk) isInGap() bool            { return d.IsInGap }
func (d waitingDisk) isSourceFullMember() bool { return d.IsSourceFullMember }
func (d waitingDisk) isSharedInSilence() bool  { return d.IsSilent && IsKnownShared(d.Source) }

func (d waitingDisk) haveAllSaidNo() bool {
	return len(d.Reach.Hosts[No]) > 0 && len(d.Reach.Hosts[Yes]) == 0 && !d.IsSilent
}
