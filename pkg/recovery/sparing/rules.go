// Package sparing decides whether a compute host that Pacemaker wants to fence loses its power. Silence is not death: the
// host may only have lost its network, and its guests may be running.
//
// Decide is pure, and has one ordered table for remote nodes and one for full members. Await gathers their evidence for
// the fence agents. Pacemaker repeats the fencing of a spared host every few minutes, and only its Verdict is kept in
// between. Package hostmonitor has the long wait for a host that stays silent.
package sparing

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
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
	// SparedAlive: the host keeps its power, because it sends heartbeats to Nova.
	SparedAlive Outcome = "alive"
	// SparedNoDevice: the host keeps its power, because its power devices are silent, or have only just returned.
	SparedNoDevice Outcome = "no-device"
	// SparedDisarmed: the host would have been cut, and keeps its power because it is disarmed. Unlike after SparedSilent,
	// its first fencing after the window has the usual wait, and not the long one.
	SparedDisarmed Outcome = "disarmed"
)

// LeavesUnreached reports whether the host keeps its power although the cluster does not reach it.
func (o Outcome) LeavesUnreached() bool {
	return o == SparedSilent || o == SparedAlive || o == SparedNoDevice || o == SparedDisarmed
}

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
	// Earlier is the last verdict that has spared the host in this outage, if its outcome LeavesUnreached.
	Earlier Verdict
	// PowerTime is cluster.PowerTime for the host.
	PowerTime time.Duration

	// The following fields apply to a remote node.

	// MustStayOff is true if the host has a ban, or a record and is not returning.
	MustStayOff bool
	// Disarmed is true while a window of disarm or maintenance keeps the host's evacuation from starting.
	Disarmed bool
	// RunsSingleton is true if Pacemaker would start one of the host's resources elsewhere. On a host that it has
	// never reached, any resource that is allowed there may run.
	RunsSingleton bool
	// NeverReached is true if the cluster has not been connected to the host since its own start.
	NeverReached bool
	// Connected is true if the host's connection runs, and has not failed.
	Connected bool
	// InGap is true for history.MaxGap after the loss of a full member, when heartbeats pause unevenly.
	InGap bool
	// Others are the other remote compute hosts, except those that are parked, in maintenance, stopped or recorded.
	Others []string
	// OthersEarlier is Earlier for those of them that are spared.
	OthersEarlier map[string]Verdict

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
	// PowerWasSilent is true if any query of this fencing has ended with cluster.PowerSilent, or has shown that the
	// devices have only just returned.
	PowerWasSilent bool
	// PowerAge is how long ago that answer arrived. PowerUnconfirmed is true after a first slow answer, until the next
	// query has shown whether the devices are slow, or were away.
	PowerAge         time.Duration
	PowerUnconfirmed bool
	// Crashed is true if the last reading of the BMC's event log has proven a crash, as in bmc.HasCrashed.
	Crashed bool
	// Heartbeat is what Nova's last answer shows.
	Heartbeat Heartbeat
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

// Rule is one row of a table.
type Rule struct {
	holds   func(Evidence) bool
	Outcome Outcome
	// Reason describes the evidence, as a clause about the host.
	Reason string
}

// remoteRules is ordered: the first rule that holds decides. The quorum precedes a failed stop, because the stops of an
// isolated controller hang, and can fail. inquiry.confirmsCut relies on the quorum being the only rule that spares a host
// before isReportedOff.
var remoteRules = []Rule{
	{Evidence.isRequested, Cut, "an operator or nova-evac has asked for the fencing"},
	{Evidence.mustStayOff, Cut, "it has an open record or a ban"},
	{Evidence.runsSingleton, Cut, "it runs a resource that may run only once"},
	{Evidence.lacksQuorum, SparedSilent, "this controller has no quorum"},
	{Evidence.isReportedOff, Cut, "its BMC reports the power as off"},
	{Evidence.hasFailedWhileConnected, Cut, "a stop has failed on it, and its connection has not"},
	{Evidence.answers, SparedBack, "its pacemaker_remote answers"},
	{Evidence.awaitsPower, Undecided, "the first query of its BMC has not ended"},
	{Evidence.sendsHeartbeats, SparedAlive, "Nova has had two heartbeats from it since its loss"},
	{Evidence.awaitsNova, Undecided, "it was spared before, and the first query of Nova has not ended"},
	{Evidence.mayStillSendHeartbeats, SparedAlive,
		"it was spared for its heartbeats, and nothing shows that they have ended"},
	{Evidence.isLate, SparedSilent, "the cluster has not reached it since its own start"},
	{Evidence.isStillSilent, SparedSilent, "it is silent, and was last spared as silent"},
	{Evidence.isStillDisarmed, SparedDisarmed, "it was spared as disarmed, and is still silent and disarmed"},
	{Evidence.isOneOfMany, SparedSilent,
		"it is one of three or more silent hosts, or of two that are more than half of all"},
	{Evidence.stillLacksDevices, SparedNoDevice, "it was spared for its silent power devices, and they are still silent"},
	{Evidence.lacksDevices, SparedNoDevice, reasonNoDevice},
	{Evidence.awaitsNextAnswer, Undecided, reasonOldAnswer},
	{Evidence.hasTimedOutDisarmed, SparedDisarmed, "it has been silent for silence_timeout, but is disarmed"},
	{Evidence.hasCrashed, Cut, reasonCrash},
	{Evidence.hasTimedOut, Cut, "it has been silent for silence_timeout"},
}

const (
	reasonNoDevice  = "silence_timeout has passed, and its power devices were silent in that time"
	reasonOldAnswer = "its power devices' last answer is over 25 seconds old, or was slow and may mark their return"
	reasonCrash     = "its BMC has logged a crash in the last minute"
)

// memberRules is like remoteRules. A member is spared by a failure of its fencing.
var memberRules = []Rule{
	{Evidence.hasNoLevels, SparedSilent, "it has no fencing level, so no power device would follow"},
	{Evidence.isRequested, Cut, "an operator or nova-evac has asked for the fencing"},
	{Evidence.lacksQuorum, SparedSilent, "this controller has no quorum"},
	{Evidence.hasRejoined, SparedBack, "it is in corosync again, and Pacemaker has no other cause"},
	{Evidence.hasAnotherCause, Cut, "it is in corosync, and a stop has failed on it or it stays unclean for 10 seconds"},
	{Evidence.isInCorosync, Undecided, "it is in corosync, and still unclean"},
	{Evidence.isReportedOff, Cut, "its BMC reports the power as off"},
	{Evidence.lacksDevices, SparedNoDevice, reasonNoDevice},
	{Evidence.awaitsNextAnswer, Undecided, reasonOldAnswer},
	{Evidence.hasCrashed, Cut, reasonCrash},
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

// fallback ends a fencing that no rule has decided in time, as on an overloaded controller. The facts that force a cut
// have been read, so a remote node is left to the long wait. A member has none, and blocks the cluster until it is
// fenced.
func (e Evidence) fallback() Rule {
	rule := Rule{Outcome: Cut, Reason: "no rule has decided in time"}
	switch {
	case !e.Member:
		rule.Outcome = SparedSilent
	case e.awaitsNextAnswer():
		rule.Outcome, rule.Reason = SparedNoDevice, reasonOldAnswer
	}
	return rule
}

func (e Evidence) isRequested() bool             { return e.Requested }
func (e Evidence) mustStayOff() bool             { return e.MustStayOff }
func (e Evidence) runsSingleton() bool           { return e.RunsSingleton }
func (e Evidence) lacksQuorum() bool             { return e.NoQuorum }
func (e Evidence) isReportedOff() bool           { return e.Power == cluster.ReportedOff && !e.isAnswerOld() }
func (e Evidence) isAnswerOld() bool             { return e.PowerAge > MaxAnswerAge }
func (e Evidence) awaitsNextAnswer() bool        { return e.isAnswerOld() || e.PowerUnconfirmed }
func (e Evidence) hasFailedWhileConnected() bool { return e.StopFailed && e.Connected }
func (e Evidence) answers() bool                 { return e.Probe == cluster.Connectable }
func (e Evidence) awaitsPower() bool             { return !e.PowerAsked }
func (e Evidence) isStillSilent() bool           { return e.Earlier.Outcome == SparedSilent && e.Silent > 0 }
func (e Evidence) sendsHeartbeats() bool         { return e.Heartbeat == Advancing }
func (e Evidence) stillLacksDevices() bool {
	return e.Earlier.Outcome == SparedNoDevice && e.PowerWasSilent
}
func (e Evidence) hasNoLevels() bool  { return e.NoLevels }
func (e Evidence) isInCorosync() bool { return e.InCorosync }
func (e Evidence) hasRejoined() bool  { return e.InCorosync && !e.UncleanOnline }

// hasFirstAnswers reports whether the power devices have been asked, and the silent hosts counted. The count begins only
// after the host itself has had time to answer.
func (e Evidence) hasFirstAnswers() bool { return e.PowerAsked && (e.Member || e.Silent > 0) }

// hasTimedOut awaits the first answers, however short the timeout is.
func (e Evidence) hasTimedOut() bool { return e.TimedOut && e.hasFirstAnswers() }

// hasCrashed ends only a wait that would end in a cut. The rules that spare a disarmed host, or one whose devices were
// silent, hold only after the timeout, so their place in the table does not suffice.
func (e Evidence) hasCrashed() bool {
	isSparedLater := e.Disarmed || e.PowerWasSilent
	return e.Crashed && e.hasFirstAnswers() && !isSparedLater
}

// hasTimedOutDisarmed lets a disarmed host have its wait too, so that the verdict shows what would have happened to it.
func (e Evidence) hasTimedOutDisarmed() bool { return e.Disarmed && e.hasTimedOut() }

// isStillDisarmed saves that wait in the repetitions of the fencing, during which Pacemaker recovers nothing else.
func (e Evidence) isStillDisarmed() bool {
	return e.Disarmed && e.Earlier.Outcome == SparedDisarmed && e.Silent > 0 && !e.PowerWasSilent
}

// lacksDevices also holds if the devices have returned. Their host gets a whole wait in Pacemaker's next attempt.
func (e Evidence) lacksDevices() bool { return e.hasTimedOut() && e.PowerWasSilent }

// isLate excludes a host that has been heard from. That one has booted, and gets the short wait if it then hangs.
func (e Evidence) isLate() bool { return e.NeverReached && e.Earlier.Outcome != SparedAlive }

func (e Evidence) awaitsNova() bool {
	return e.Earlier.Outcome.LeavesUnreached() && e.Heartbeat == NotAsked && !e.TimedOut
}

// mayStillSendHeartbeats lets the wait begin when heartbeats lag. It ends in a cut only if Nova has the host as down by
// then, because only Nova knows the cloud's report_interval.
func (e Evidence) mayStillSendHeartbeats() bool {
	haveEnded := e.Heartbeat == Ended || e.Heartbeat == Lagging && !e.TimedOut
	return e.Earlier.Outcome == SparedAlive && (!haveEnded || e.InGap)
}

func (e Evidence) isOneOfMany() bool {
	isMajority := 2*e.Silent > len(e.Others)+1
	return e.Silent >= manyHosts || e.Silent > 1 && isMajority
}

func (e Evidence) hasAnotherCause() bool {
	return e.InCorosync && (e.StopFailed || e.UncleanFor >= rejoinTime)
}

// isAlone reports whether the host is known to be silent, and that only the timeout is missing for a decision.
func (e Evidence) isAlone() bool {
	e.TimedOut, e.PowerAsked, e.PowerWasSilent = true, e.PowerAsked || e.Earlier.Outcome != SparedNoDevice, false
	e.PowerAge, e.PowerUnconfirmed = 0, false
	return Decide(e).Outcome == Cut
}
