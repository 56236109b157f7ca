package hostmonitor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file follows the hosts that the fence agents have spared. Pacemaker counts such a remote node as fenced, but it is
// neither off nor has it left. If it stays silent, the rule for a host that is gone has it fenced.

const (
	// gatherTime is how long after its sparing a silent host is named. Pacemaker fences the hosts of one network failure
	// in two transitions, each of which may wait for silent BMCs, and they are to share one message.
	gatherTime = 45 * time.Second
	// stragglerTime is how long no spared host is fenced after another has returned. Ports come up one after another.
	stragglerTime = 2 * time.Minute
	// joinTime is how long a spared member may take to show as online. Until then its fencing looks like a failed one.
	joinTime = 30 * time.Second
)

// sparing is what a Monitor has observed of the sparings of one node.
type sparingMemory struct {
	// sparedAt is the first poll that found the remote node spared; zero once it is connected or recorded.
	sparedAt time.Time
	// returnedAt is when its machine last answered again while it was spared, or was back within its wait.
	returnedAt time.Time
	// answersSince is since when it has answered while it was spared, and the cluster was free to connect to it.
	answersSince time.Time
	// lastSparing is the end of the last fencing that is known to have cut no power.
	lastSparing time.Time
	// verdict is the last one that a fence agent has published.
	verdict sparing.Verdict
	// lastWithDevices is the end of the last sparing at which the power devices were not silent.
	lastWithDevices time.Time
	// heard is true while the host is spared, and its heartbeats show that it runs.
	heard bool
}

func (h host) isSpared() bool { return !h.sparedAt.IsZero() }

// canBeSpared reports whether the host is a remote node whose fencing the rules of package sparing decide.
func (h host) canBeSpared() bool {
	return h.cover.SparesSilent && !h.cover.Member && !h.cover.RemoteWatchdog
}

// mayBeCutOff reports whether the host is spared, or has fallen silent and awaits its agent's verdict. When maintenance
// mode ends, it may be gone before Pacemaker has asked that agent.
func (h host) mayBeCutOff() bool {
	return h.isSpared() || h.canBeSpared() && !h.mayHaveLeft() && !h.isLate()
}

// noteSparing follows a sparing. Pacemaker's history shows its beginning, and the node's state in the CIB shows a new
// supervisor that it lasts. It has to follow settleFencings: the history also has the fencings of earlier outages.
func (h host) noteSparing() {
	c := h.cover.Connection
	last, fenced := h.fenced()
	wasCutWithoutHook := h.cover.Gap && h.verdict.Outcome == sparing.Cut
	isConnected := c.State == cluster.Connected && h.node.Live() && h.probe != cluster.Unreachable
	wasConnectedSince := !c.Fenced && len(h.fencings) == 0
	switch {
	case !h.canBeSpared(), h.recorded(), h.isOutOfService(), h.handledByOperator(), wasCutWithoutHook:
		h.sparedAt = time.Time{}
	case isConnected, wasConnectedSince:
		h.sparedAt = time.Time{}
	case c.Banned: // its power was cut, or is about to be
	case fenced && !last.Confirmed, c.Fenced && len(h.fencings) == 0:
		h.sparedAt = cmp.Or(h.sparedAt, h.now)
	}
	mayConnect := h.quorum && h.vetoes.Allow(permit.Reconnect) && !h.mayHaveLeft()
	if h.isSpared() && h.machineIsOn() && mayConnect {
		h.answersSince = cmp.Or(h.answersSince, h.now)
	} else {
		h.answersSince = time.Time{}
	}
	h.heard = h.isSpared() && h.isStillHeard()
}

// isStillHeard returns the next value of heard. The last one stands while Nova cannot tell.
func (h host) isStillHeard() bool {
	if !h.isUp() {
		return h.heard && !h.novaAnswered
	}
	return h.verdict.Outcome == sparing.SparedAlive || sparing.IsHeardSince(h.nova.Service, h.clock, h.sparedAt)
}

func (h host) isHeard() bool { return h.heard }

// awaitsConfirmation reports whether the host's sparings stand for fencings that would have failed. Status then asks for
// a confirmation for a single host, and one is accepted for any.
func (h host) awaitsConfirmation() bool {
	isConfirmed := slices.ContainsFunc(h.fencings, func(f cluster.Fencing) bool { return f.Confirmed })
	isSingle := h.verdict.Outcome == sparing.SparedNoDevice && !h.machineIsOn()
	return h.isSpared() && !h.heard && h.verdict.Power == cluster.PowerSilent && (isSingle || isConfirmed)
}

// isSilentAndSpared reports whether the host belongs in the message about a network failure.
func (h host) isSilentAndSpared() bool {
	return h.isSpared() && !h.machineIsOn() && !h.heard && !h.isLate() && !h.disarmed && !h.isUnused()
}

// wasSparedAsDisarmed reports whether the agent would have cut the host's power, and nothing is heard of it since.
func (h host) wasSparedAsDisarmed() bool {
	return h.isSpared() && h.verdict.Outcome == sparing.SparedDisarmed && !h.machineIsOn() && !h.heard
}

// wouldBeFenced reports whether the host keeps its power only because it is disarmed.
func (h host) wouldBeFenced() bool { return h.wasSparedAsDisarmed() && h.vetoes.Has(permit.Disarmed) }

func (h host) judgeSpared() condition {
	switch {
	case !h.final && !h.wasOverdue && h.now.Sub(h.sparedAt) < gatherTime:
		return pending
	case h.count.provesNoneDown() && !h.isUp():
		return emptyAndDown
	}
	return silent
}

// isJoining reports whether fence_nova_rejoin has just failed the member's fencing in order to spare it.
func (h host) isJoining() bool {
	return h.cover.Member && h.verdictSpares() && h.verdict.Outcome != sparing.SparedNoDevice &&
		h.now.Sub(h.failed()) < joinTime
}

// wasSparedByLastFailure reports whether a member's last fencing has failed because it was back, and it has had time to
// join. If it is offline now, that is another outage.
func (h host) wasSparedByLastFailure() bool {
	last := h.fencings[0]
	isOfVerdict := last.Failed && last.Completed.Sub(h.verdict.At).Abs() < joinTime
	return h.cover.Member && h.verdict.Outcome == sparing.SparedBack && isOfVerdict && !h.isJoining()
}

func (h host) verdictSpares() bool {
	return h.verdict.Outcome == sparing.SparedBack || h.verdict.Outcome.LeavesUnreached()
}

// hasRejoinedBefore reports whether a host's failed fencings precede a time, and it has been back since. Pacemaker would
// otherwise still have a member as unclean, and a remote node would not be parked.
func (h host) hasRejoinedBefore(at time.Time) bool {
	last := h.fencings[0]
	isOver := last.Completed.Before(at) && !h.node.Unclean && h.heartbeatAfter(last)
	return (h.cover.Member || h.isParked()) && last.Failed && !last.Requested && isOver
}

// answersInVain reports whether a spared host has answered for goneTimeout, and the cluster still cannot connect to it.
func (h host) answersInVain() bool {
	return !h.answersSince.IsZero() && h.now.Sub(h.answersSince) >= goneTimeout
}

// mayBeStraggler reports whether the host is spared, and another one has just returned.
func (h host) mayBeStraggler() bool { return h.isSpared() && h.now.Sub(h.lastReturn) < stragglerTime }

// hasSparedHosts reports whether the CIB has to be watched. The alert of a new connection reaches only one controller.
func (f Facts) hasSparedHosts() bool {
	return slices.ContainsFunc(f.nodeNames(), func(node string) bool { return !f.memoryOf(node).sparedAt.IsZero() })
}

// readVerdicts reads the agents' verdicts after a fencing, and reports each host that was back within its wait. No
// fencing depends on them, so an error leaves the last ones.
func (m *Monitor) readVerdicts(ctx context.Context, hosts []host) {
	wasJudged := func(h host) bool { return h.cover.SparesSilent && (len(h.fencings) > 0 || h.isSpared()) }
	if !slices.ContainsFunc(hosts, wasJudged) {
		return
	}
	values, err := m.Attribute(ctx, string(sparing.VerdictAttribute))
	if err != nil {
		return
	}
	verdicts := sparing.ParseVerdicts(values)
	for _, h := range hosts {
		v := verdicts[h.name]
		isNews := v != h.verdict && v.At.After(m.facts.Began) && !m.facts.Final
		h.verdict = v
		last, fenced := h.fenced()
		if fenced && h.verdictSpares() { // an agent publishes its verdict before the fencing ends
			h.lastSparing = last.Completed
			if v.Power != cluster.PowerSilent {
				h.lastWithDevices = last.Completed
			}
		}
		if !isNews || v.Outcome != sparing.SparedBack || v.Repeated || h.isSpared() {
			continue
		}
		h.returnedAt = h.now
		if !h.wasOverdue { // otherwise its guests may have been off for long, and its page must not pause
			h.graceRenewedAt = h.now
		}
		m.Log.WithField("host", h.novaName()).Warnf("the host was silent, and is back after a wait of %v: it keeps its power",
			v.At.Sub(v.Since))
		m.Observer.OnSpared(h.novaName(), h.nodeUnlessPlug(), v.Since)
	}
}

// silentSince returns when the cluster first wanted to fence one of the hosts, or its later heartbeats ended.
func (s subject) silentSince() time.Time {
	since := s[0].now
	for _, h := range s {
		began := h.sparedAt
		switch {
		case h.verdict.Outcome == sparing.SparedAlive && h.novaKnows():
			began = h.lastHeartbeat()
		case h.verdict.Outcome.LeavesUnreached():
			began = h.verdict.Since
		}
		if began.Before(since) {
			since = began
		}
	}
	return since
}

// areSilent reports a failure of the network, or of the hosts' power and their BMCs'. It offers to declare a host off
// only if that host's own BMC is known to be silent.
func (s subject) areSilent() record.Message {
	signs, writers := "The guests may well be running.", s.countWriters()
	if writers > 0 {
		signs = fmt.Sprintf("On, and writing to the storage: %d of %d.", writers, len(s))
	}
	m := record.Message{
		Reason: record.ReasonNotRecorded, Next: s.sparedOutlook(),
		Problem: fmt.Sprintf("Silent since %s UTC: %s. %s", s.silentSince().UTC().Format(time.TimeOnly), s, signs),
	}
	m.Action = "Check the network. To cut the power and evacuate now: nova-evac host --fence " + s.arguments()
	if s[0].isInTrial() { // the evacuation is then held, and status names the command that resumes it
		m.Action = "Check the network. To cut the power now: nova-evac host --fence " + s.arguments()
	}
	withoutBMC := slices.DeleteFunc(s.withPower(cluster.PowerSilent), host.stillWrites)
	switch {
	case len(withoutBMC) > 0:
		which := "BMCs"
		if len(withoutBMC) < len(s) {
			which = "Some BMCs"
		}
		m.Problem += " " + which + " are silent too: this may be a power failure."
		m.Action = withoutBMC.howToDeclareOff()
	case len(s.withPower(cluster.PowerSilent)) > 0: // no fencing would reach them
		m.Action = "Check the network."
	case len(s.withPower(cluster.ReportedOn)) == len(s) && writers < len(s):
		m.Problem += s.powerWasOn()
	}
	return m
}

// powerWasOn dates the oldest of the BMCs' reports, which may be minutes old. It returns "" if a host was last spared for
// its heartbeats, because that report precedes the host's silence.
func (s subject) powerWasOn() string {
	if slices.ContainsFunc(s, func(h host) bool { return h.verdict.Outcome == sparing.SparedAlive }) {
		return ""
	}
	oldest := slices.MinFunc(s, func(a, b host) int { return a.verdict.At.Compare(b.verdict.At) })
	return " The power was on at " + oldest.verdict.At.UTC().Format(time.TimeOnly) + "."
}

const noCutWithoutDevices = "No host is fenced while its power devices are silent."

func (s subject) howToDeclareOff() string {
	return "If you have seen the machines off: nova-evac host --i-have-powered-it-off " + s.arguments()
}

// countWriters returns how many hosts have a mark that advances.
func (s subject) countWriters() int {
	return len(s) - len(lists.Without(s, host.stillWrites))
}

// withPower returns the hosts that were spared with this answer of their BMCs.
func (s subject) withPower(power cluster.PowerStatus) subject {
	return lists.Without(s, func(h host) bool {
		return !h.verdict.Outcome.LeavesUnreached() || h.verdict.Power != power
	})
}

// sparedOutlook is like outlook. It names a veto only once that matters, since a rack often has an empty or disabled
// host.
func (s subject) sparedOutlook() string {
	switch {
	case slices.ContainsFunc(s, host.wouldBeFenced):
		return "nova-evac would have cut the power and evacuated, but is disarmed for its trial."
	case s[0].isInTrial():
		return "nova-evac would wait as for a network failure. During its trial, it fences no silent host."
	}
	overdue := lists.Without(s, func(h host) bool { return !h.isOverdue() || h.count.provesNoneDown() })
	if len(overdue) > 0 {
		return overdue.outlook()
	}
	getsLongWait := func(h host) bool {
		return h.verdict.Outcome == sparing.SparedSilent || !h.verdict.Outcome.LeavesUnreached()
	}
	switch {
	case len(s.withPower(cluster.PowerSilent)) == len(s):
		return noCutWithoutDevices
	case !slices.ContainsFunc(s, getsLongWait):
		return "A single host that stays silent is normally fenced within five minutes."
	case s.countWriters() > 0:
		return fmt.Sprintf("A host is fenced %d minutes after its last write.", int(goneTimeout.Minutes()))
	}
	return fmt.Sprintf("After %d minutes without a heartbeat a host is fenced, unless too many are down.",
		int(goneTimeout.Minutes()))
}
