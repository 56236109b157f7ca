// Package silence decides whether a compute host that Pacemaker wants to fence loses its power. Silence is not death: the
// host may only have lost its network, and its guests may be running.
//
// Decide is pure, and has one ordered table for remote nodes and one for full members. Await gathers their evidence for
// the fence agents. Neither asks Nova, or keeps a clock between two fencings: package losthosts has the long wait for a
// host that stays silent.
package silence

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// Outcome is what becomes of a fencing. Its values are stored in a Verdict.
type Outcome string

const (
	// Undecided: the agent keeps asking.
	Undecided Outcome = ""
	// Cut: the host is passed on to its power devices.
	Cut Outcome = "cut"
	// SparedBack: the host keeps its power, and is reachable again.
	SparedBack Outcome = "back"
	// SparedSilent: the host keeps its power, although nothing shows that it runs.
	SparedSilent Outcome = "silent"
)

// Facts are what the cluster knows about the host.
type Facts struct {
	// Member is true for a full member.
	Member bool
	// Requested is true if an operator or a program has asked for the fencing, rather than Pacemaker itself.
	Requested bool
	// NoQuorum is true if corosync has no quorum on the controller that runs the agent.
	NoQuorum bool
	// StopFailed is true if a stop, or another action with on-fail=fence, has failed on the host.
	StopFailed bool

	// The following fields apply to a remote node.

	// MustStayOff is true if the host has a ban, or a record and is not returning.
	MustStayOff bool
	// RunsSingleton is true if Pacemaker would start one of the host's resources elsewhere.
	RunsSingleton bool
	// NeverReached is true if the cluster has not been connected to the host since its own start.
	NeverReached bool
	// Connected is true if the host's connection runs, and has not failed.
	Connected bool
	// SparedBefore is true if the host was spared as silent, and has not been connected since.
	SparedBefore bool
	// Others are the other remote compute hosts, except those that are parked, in maintenance, stopped or recorded.
	Others []string

	// The following fields apply to a full member.

	// NoLevels is true if the member has no fencing level, so that Pacemaker would call no device after the agent.
	NoLevels bool
	// InCorosync is true if the member is in this controller's partition.
	InCorosync bool
	// UncleanOnline is true if Pacemaker knows that, and wants the member fenced nevertheless.
	UncleanOnline bool
}

// Evidence is the input of Decide.
type Evidence struct {
	Facts
	// Power is the last answer of the host's power devices. PowerAsked is false until the first query has ended.
	Power      cluster.PowerStatus
	PowerAsked bool
	// Probe is the last result of cluster.ProbeDaemon.
	Probe cluster.ProbeResult
	// Silent is the number of silent hosts, including this one. It is 0 until each has had time to answer.
	Silent int
	// UncleanFor is how long UncleanOnline has been true.
	UncleanFor time.Duration
	// TimedOut is true once silence_timeout has passed.
	TimedOut bool
}

const (
	// manyHosts is the number of silent hosts that suggests a network failure. Two may share a chassis.
	manyHosts = 3
	// rejoinTime is how long Pacemaker may still have a member as unclean that has just rejoined corosync.
	rejoinTime = 10 * time.Second
)

// Rule is one row of a table. docs/network.md is generated from the tables.
type Rule struct {
	holds   func(Evidence) bool
	Outcome Outcome
	// Reason describes the evidence, as a clause about the host.
	Reason string
}

// remoteRules is ordered: the first rule that holds decides. The quorum precedes a failed stop, because the stops of an
// isolated controller hang, and can fail.
var remoteRules = []Rule{
	{Evidence.isRequested, Cut, "an operator or nova-evac has asked for the fencing"},
	{Evidence.mustStayOff, Cut, "it has an open record or a ban"},
	{Evidence.runsSingleton, Cut, "it runs a resource that may run only once"},
	{Evidence.wasNeverReached, Cut, "the cluster has not reached it since its own start"},
	{Evidence.lacksQuorum, SparedSilent, "this controller has no quorum"},
	{Evidence.isReportedOff, Cut, "its BMC reports the power as off"},
	{Evidence.refuses, Cut, "its port refuses connections, as after a reset"},
	{Evidence.hasFailedWhileConnected, Cut, "a stop has failed on it, and its connection has not"},
	{Evidence.answers, SparedBack, "its pacemaker_remote answers"},
	{Evidence.awaitsPower, Undecided, "the first query of its BMC has not ended"},
	{Evidence.isStillSilent, SparedSilent, "it is silent, and was spared as silent since it was last connected"},
	{Evidence.isOneOfMany, SparedSilent,
		"it is one of three or more silent hosts, or of two that are more than half of all"},
	{Evidence.hasTimedOut, Cut, "it has been silent for silence_timeout"},
}

// memberRules is like remoteRules. A member is spared by a failure of its fencing.
var memberRules = []Rule{
	{Evidence.hasNoLevels, SparedSilent, "it has no fencing level, so no power device would follow"},
	{Evidence.isRequested, Cut, "an operator or nova-evac has asked for the fencing"},
	{Evidence.lacksQuorum, SparedSilent, "this controller has no quorum"},
	{Evidence.hasRejoined, SparedBack, "it is in corosync again, and Pacemaker has no other cause"},
	{Evidence.hasAnotherCause, Cut, "it is in corosync, and a stop has failed on it or it stays unclean for 10 seconds"},
	{Evidence.isInCorosync, Undecided, "it is in corosync, and still unclean"},
	{Evidence.isReportedOff, Cut, "its BMC reports the power as off"},
	{Evidence.hasTimedOut, Cut, "it has been out of corosync for silence_timeout"},
}

// Decide returns the first rule that holds. If none does, the outcome is Undecided.
func Decide(e Evidence) Rule {
	rules := remoteRules
	if e.Member {
		rules = memberRules
	}
	for _, rule := range rules {
		if rule.holds(e) {
			return rule
		}
	}
	return Rule{}
}

func (e Evidence) isRequested() bool             { return e.Requested }
func (e Evidence) mustStayOff() bool             { return e.MustStayOff }
func (e Evidence) runsSingleton() bool           { return e.RunsSingleton }
func (e Evidence) wasNeverReached() bool         { return e.NeverReached }
func (e Evidence) lacksQuorum() bool             { return e.NoQuorum }
func (e Evidence) isReportedOff() bool           { return e.Power == cluster.ReportedOff }
func (e Evidence) refuses() bool                 { return e.Probe == cluster.Reachable }
func (e Evidence) hasFailedWhileConnected() bool { return e.StopFailed && e.Connected }
func (e Evidence) answers() bool                 { return e.Probe == cluster.Connectable }
func (e Evidence) awaitsPower() bool             { return !e.PowerAsked && !e.TimedOut }
func (e Evidence) isStillSilent() bool           { return e.SparedBefore && e.Silent > 0 }
func (e Evidence) hasNoLevels() bool             { return e.NoLevels }
func (e Evidence) isInCorosync() bool            { return e.InCorosync }
func (e Evidence) hasRejoined() bool             { return e.InCorosync && !e.UncleanOnline }

// hasTimedOut awaits the count of the silent hosts, however short the timeout is.
func (e Evidence) hasTimedOut() bool { return e.TimedOut && (e.Member || e.Silent > 0) }

func (e Evidence) isOneOfMany() bool {
	isMajority := 2*e.Silent > len(e.Others)+1
	return e.Silent >= manyHosts || e.Silent > 1 && isMajority
}

func (e Evidence) hasAnotherCause() bool {
	return e.InCorosync && (e.StopFailed || e.UncleanFor >= rejoinTime)
}

// isAlone reports whether the host is known to be silent, and would lose its power at the timeout.
func (e Evidence) isAlone() bool {
	e.TimedOut = true
	return Decide(e).Outcome == Cut
}
