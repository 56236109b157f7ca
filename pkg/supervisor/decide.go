package supervisor

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/identity"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides what is done for a host, from its fencing until it is back in service. Its evacuation is held, or
// begins; then the host is powered on; then it is let in. decide asks nobody and changes nothing. It returns one
// step, or a question. The caller carries out the step, or answers the question and calls decide again.

const (
	// powerEvery is the pause between two tries to power a host on.
	powerEvery = 30 * time.Second
	// powerAgain is how long a host that is on by its record may be silent, before it is powered on once more. When
	// Pacemaker reboots a host, it ignores that a power device fails to switch the host on, and goes on to the hook,
	// which notes that the host is on (seen on 2.1.5).
	powerAgain = 5 * time.Minute
	// landTime is how long a live migration to a dead host can go on. Nova ends it after rpc_response_timeout, which is
	// a minute by default.
	landTime = 5 * time.Minute
	// stillOff is the pause between two looks at the instances that stayed on a host that is off. Somebody may have
	// made room for them, or a user may have changed their state.
	stillOff = 10 * time.Minute
	// computeStartTime is how long the nova-compute of a host may be silent after the host has joined the cluster, before
	// forced_down is cleared for it. One that starts with its host is seen alive well within that time.
	computeStartTime = 2 * time.Minute
	// forceUpRetry is the pause between two such attempts. Since Xena, Nova refuses them until nova-compute has started.
	forceUpRetry = 10 * time.Minute
)

// decide returns the next step for a host, or the question that the step depends on.
func decide(h host) step {
	if s := h.decide(); h.unanswered == "" {
		return s
	}
	return step{ask: h.unanswered}
}

func (h *host) decide() step {
	evacuated := h.Phase == record.Evacuated || h.wanted()
	off := evacuated && h.Power == record.PowerOff && !h.awake
	switch {
	case h.claimed, h.owner.state == busy:
		return step{}
	case h.owner.state == orphaned:
		gone := "the evacuation is held, and the controller that had it is gone: "
		return step{next: h.Disowned(h.now), log: gone + h.owner.why}
	case h.Request == record.RequestForget && (!h.Unfinished() || h.Hold == record.HeldByName):
		return h.forgotten()
	case h.Unfinished() && h.Hold == record.HeldByName:
		return h.holds(record.HeldByName, h.answer(itsName).because)
	case h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == "" && h.awake && h.Gen == 1:
		return h.letsIn() // the host is back with its instances: none was ever sent from it
	case h.Unfinished() && h.Hold == record.HeldByGuard && h.Request == "":
		return h.holds(record.HeldByGuard, h.advice.against(h.Record, h.match.Service.Host))
	case h.Unfinished():
		return h.evacuates()
	case h.match.State != identity.Unique:
		return endsWish(h.waits(notListed(h.Host)))
	case h.goesFirst != "":
		return h.waits(sameHost(h.Host, h.goesFirst))
	case off && !h.wanted() && h.now.Sub(h.asked) >= stillOff && h.now.Sub(h.Updated) >= stillOff &&
		h.answer(whoCanLeave).yes:
		return step{next: h.Reopened(h.now)}
	case off && h.options.Power != nil && h.isNode():
		return h.powersOn()
	case h.staysSilent() && !h.fresh:
		return step{ask: theCluster}
	case h.staysSilent() && h.answer(sentByOther).yes:
		return h.followsOthers()
	case h.staysSilent():
		return step{next: h.WithOwner(h.options.Owner, h.now), do: powerOn,
			log: "the host is on by its record, and does not answer: powering it on again"}
	}
	return h.letsIn()
}

// evacuates claims the host for its evacuation. If no owner has looked at Nova yet, the evacuation begins, and
// the guard is asked first.
func (h *host) evacuates() step {
	s := step{do: goOn, log: fmt.Sprintf("%s evacuates the host (fencing no. %d)", h.options.Owner, h.Gen)}
	if h.Owner != "" {
		s.log += fmt.Sprintf(", and continues for %s: %s", h.Owner, h.owner.why)
	}
	if (h.Phase == record.Fenced || h.Total == 0) && h.Hold != record.Resumed && h.Request == "" {
		s.do = begin
	}
	s.next = h.Claimed(h.options.Owner, h.owner.doubt, h.now)
	return s
}

// powersOn powers on an evacuated host. When its nova-compute starts, it carries out all requests that wait in its
// queue, even outdated ones. So the host stays off while one of them would do harm.
func (h *host) powersOn() step {
	switch {
	case h.wanted(): // the operator overrules all of this
	case h.options.KeepOff:
		return h.stays(powerOnByHand(h.NodeName()))
	case h.view.Maintenance:
		return h.stays(powerInMaintenance())
	case !h.answer(sentBefore).because.IsZero():
		return h.stays(h.answer(sentBefore).because)
	}
	switch {
	case h.now.Sub(h.tried) < powerEvery, !h.answer(ourTurn).yes:
		return step{}
	case !h.fresh:
		return step{ask: theCluster}
	case h.Phase == record.Returning: // an operator wants the host back, and nobody has had it evacuated
		if on := h.answer(onTheirWay).because; !on.IsZero() {
			return h.waits(on)
		}
	case h.answer(sentByOther).yes:
		return h.followsOthers()
	case h.answer(whoCame).yes:
		return step{next: h.Reopened(h.now), warn: true,
			log: "instances have come to the host since it was evacuated: they are evacuated, too"}
	}
	switch {
	case !h.coming().IsZero():
		return h.waits(h.coming())
	case h.mayHaveMessages() && !h.answer(itsMessages).because.IsZero():
		return endsWish(h.waits(h.answer(itsMessages).because))
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: powerOn}
}

// followsOthers reopens the record of a host from which Nova shows evacuations that no owner follows: somebody else has
// requested them, or Nova's database was restored. A start of the host's nova-compute would destroy those instances.
func (h *host) followsOthers() step {
	return step{next: h.Reopened(h.now), warn: true, log: "somebody else evacuates instances that were left on the host: " +
		"they are followed before it is powered on"}
}

// coming returns an obstacle while Nova may still end a move to the host that the host's death has cut off. Nova has
// the instance on this host then, and its guest is gone.
func (h *host) coming() obstacle {
	if h.now.Sub(h.fenced) > landTime {
		return obstacle{}
	}
	return h.answer(whoWasComing).because
}

// staysSilent returns whether the host is on by its record, and its machine has been silent since before that, or an
// operator wants the host back. Each supervisor powers such a host on once. Any other silent host is left alone:
// somebody may be at work on the machine.
func (h *host) staysSilent() bool {
	return h.isSilent() && (h.silent.Before(h.Updated) || h.wanted()) && !h.view.Maintenance &&
		(!h.options.KeepOff || h.wanted()) && h.now.Sub(h.Updated) >= powerAgain && h.retried != fencingOf(h.Record)
}

// isSilent returns whether the host is on by its record, and its machine has not answered for long.
func (h *host) isSilent() bool {
	return h.Power == record.PowerOn && !h.awake && !h.silent.IsZero() && h.now.Sub(h.silent) >= powerAgain
}

// mayHaveMessages returns whether a user's request may wait in the host's queue. The operator's command
// after_evacuation may have emptied the queue. An operator who admits the host has emptied it, if the record asked for that.
func (h *host) mayHaveMessages() bool {
	if h.wanted() {
		return !h.asksToPurge()
	}
	return !h.QueuePurged()
}

// asksToPurge returns whether the record asks an operator to empty the host's queue. The record goes on to say that
// while the host is off, whatever else the host waits for.
func (h *host) asksToPurge() bool { return h.Power == record.PowerOff && asksToPurge(h.Status) }

// letsIn returns the host to service if it is on, and if nothing speaks against it. A host that was on again before
// Nova was told of its death has never left service. Its evacuation deletes the record, so letsIn does not see it.
func (h *host) letsIn() step {
	name := h.match.Service.Host
	switch {
	case h.match.Service.Partial:
		return h.stays(cellDown(name))
	case !h.wanted() && h.isNode() && !h.view.Nodes[h.NodeName()].Live():
		return h.stays(notMember(h.NodeName()))
	case h.wanted() && !h.answer(onTheirWay).because.IsZero(): // the start of its nova-compute destroys their guests
		return h.waits(h.answer(onTheirWay).because)
	case !h.awake && h.wanted() && h.Power == record.PowerOff && h.answer(stillSilent).yes:
		return endsWish(h.stays(notStarted(name)))
	case h.mayAwaitForceUp() && h.answer(computeOverdue).yes && h.now.Sub(h.forcedUp) >= forceUpRetry:
		return h.planForceUp()
	case !h.awake:
		return h.stays(notStarted(name))
	case h.Failed > 0 && !h.match.Service.ForcedDown: // the host is in service, with instances that are off
		return h.restartsRest()
	case len(h.unfinished()) > 0:
		return endsWish(h.stays(evacuationsOpen(name, h.Power, h.unfinished())))
	case !h.answer(headedHere).because.IsZero() && (h.answer(headedHere).yes || !h.wanted()):
		return h.stays(h.answer(headedHere).because)
	case h.tried.Before(h.fenced) && !h.coming().IsZero(): // otherwise powersOn has waited for that
		return h.waits(h.coming())
	case h.wanted(): // the operator overrules what follows
		return h.admitted()
	case h.options.ManualReturn:
		return h.stays(admitByHand(h.Host))
	case !h.options.Flapping.bound(h.Host, name, h.answer(evacuations).evacuations).IsZero():
		return h.stays(h.options.Flapping.bound(h.Host, name, h.answer(evacuations).evacuations))
	case h.answer(notWellLong).yes:
		return h.stays(notWellYet(h.Host, h.options.HealthyDelay))
	}
	return h.admitted()
}

// mayAwaitForceUp returns whether the host's nova-compute may be waiting for forced_down to be cleared, as it does behind
// TripleO's check-run-nova-compute. The host has to be disabled: then the scheduler ignores it until letIn enables it.
func (h *host) mayAwaitForceUp() bool {
	booted := h.Power != record.PowerOff && h.silent.IsZero() && h.view.Nodes[h.NodeName()].Live()
	return booted && !h.awake && h.Failed == 0 && h.match.Service.ForcedDown && !h.match.Service.Enabled
}

// planForceUp clears forced_down before nova-compute runs. That may start nova-compute, so it waits for whatever a start
// would harm, as powersOn does. It also waits for the evacuations to the host, which count as over only while the host
// is forced down.
func (h *host) planForceUp() step {
	purged := h.QueuePurged() || h.wanted() && asksToPurge(h.Status)
	switch {
	case !h.answer(onTheirWay).because.IsZero():
		return h.waits(h.answer(onTheirWay).because)
	case !h.wanted() && !h.answer(sentBefore).because.IsZero():
		return h.waits(h.answer(sentBefore).because)
	case !h.answer(headedHere).because.IsZero() && (h.answer(headedHere).yes || !h.wanted()):
		return h.waits(h.answer(headedHere).because)
	case !h.coming().IsZero():
		return h.waits(h.coming())
	case !purged && !h.answer(itsMessages).because.IsZero():
		return endsWish(h.waits(h.answer(itsMessages).because))
	case !h.answer(ourTurn).yes:
		return step{}
	case !h.fresh:
		return step{ask: theCluster}
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: clearForcedDown,
		log: "the host is on, and its nova-compute is silent: clearing forced_down, for which it may wait; the host stays disabled"}
}

// restartsRest looks after a host that is in service, with instances that were down. It is let in once more if that
// starts one of them, or ends the record.
func (h *host) restartsRest() step {
	off := h.answer(whatIsOff)
	switch {
	case off.count == 0, off.yes, h.wanted():
		return h.admitted()
	case off.because.IsZero():
		return step{}
	}
	s := h.waits(off.because)
	s.next.Failed = off.count
	return s
}

// admitted lets the host in: nothing speaks against it.
func (h *host) admitted() step {
	switch {
	case !h.answer(ourTurn).yes:
		return step{}
	case !h.fresh:
		return step{ask: theCluster}
	}
	return step{next: h.Returned(h.options.Owner, h.now), do: letIn}
}

// forgotten drops the record of a host that nobody evacuates. A host that somebody evacuates is forgotten by its owner.
func (h *host) forgotten() step {
	if !h.answer(ourTurn).yes {
		return step{}
	}
	return step{next: h.WithOwner(h.options.Owner, h.now), do: forget}
}

// wanted returns whether an operator wants the host let in.
func (h *host) wanted() bool { return h.Request == record.RequestAdmit }

func (h *host) isNode() bool {
	_, known := h.view.Nodes[h.NodeName()]
	return known
}

// unfinished returns the instances whose evacuations from the host are not completed in Nova. When the host's
// nova-compute starts, it destroys their guests there, even the guest of an instance that has come back since.
func (h *host) unfinished() (instances []string) {
	open := []nova.Status{nova.StatusAccepted, nova.StatusPreMigrating, nova.StatusDone}
	for _, m := range h.answer(evacuations).evacuations {
		if m.Source == h.match.Service.Host && slices.Contains(open, m.Status) {
			instances = append(instances, m.Instance)
		}
	}
	return instances
}

// holds keeps the evacuation from beginning if there is an obstacle, and has it begin otherwise.
func (h *host) holds(by record.Hold, because obstacle) step {
	if !because.IsZero() {
		return step{next: held(h.Record, by, because, h.now), turn: because}
	}
	s := step{turn: by, log: "the evacuation is not held any more"}
	if by == record.HeldByName {
		s.log = "it is clear now which host this is: the evacuation is not held any more"
	}
	if by = ""; h.Power != record.PowerOff { // its instances may run there
		by = record.HeldBySource
	}
	s.next = h.Held(by, record.AwaitingOwner, h.now)
	return s
}

// held returns a record that says why its evacuation is held.
func held(r record.Record, by record.Hold, because obstacle, now time.Time) record.Record {
	if by == record.HeldByGuard {
		because = resumable(because, r.Host)
	}
	return r.Held(by, record.Join(because), now)
}

// stays has the record say what the host waits for, unless the record says why instances stayed on the
// host. That text is worth more while the host is off, or boots.
func (h *host) stays(because obstacle) step {
	if h.Skipped > 0 && !h.awake && !h.isSilent() && h.Request == "" {
		return step{}
	}
	return h.waits(because)
}

// waits has the record say what the host waits for. If the nova-compute of the host runs, the record
// says that the host returns.
func (h *host) waits(because obstacle) step {
	next, wait := h.Record, record.Join(because)
	switch {
	case h.awake:
		next = next.Returned("", h.now)
	case h.asksToPurge() && !asksToPurge(wait) && h.Owner == "" && h.Request == "":
		return step{}
	}
	next.Status, next.Owner, next.Updated = wait, "", h.now
	return step{next: next, turn: because}
}

// endsWish takes an operator's wish off the record, because only the operator can remove the obstacle. The operator's
// command shows the text of the record, and ends.
func endsWish(s step) step {
	s.next.Request = ""
	return s
}

type host struct {
	record.Record
	options *Options
	snapshot
	// match is the host in Nova.
	match identity.Match
	// goesFirst is the name of another record of the same host, which has to be finished before this one; empty:
	// there is none.
	goesFirst string
	hostMemory
	now time.Time
	// claimed is true if this supervisor works on the host. owner says whether another one does.
	claimed bool
	owner   ownership
	awake   bool      // its nova-compute runs
	silent  time.Time // since when its machine does not answer; zero: the machine answers, or nobody asks it
	fenced  time.Time // the earliest moment at which it can have been fenced

	facts map[question]fact
	// unanswered is the first question without an answer that the decision depends on.
	unanswered question
}

// hostMemory is what the watch remembers of a host from one look to the next.
type hostMemory struct {
	// tried is when this supervisor last tried to power the host on. retried is the fencing after which it has done so
	// although the host was on by its record.
	tried   time.Time
	retried fencing
	// forcedUp is when this supervisor last tried to clear forced_down for a silent nova-compute.
	forcedUp time.Time
	// asked is when Nova was last asked whether instances that stayed on the host can leave it now.
	asked time.Time
	// since is when each question was first asked, if every look since then has asked it, too (see lasts).
	since map[question]time.Time
	// off is the answer to whatIsOff as of lookedOff. startable identifies the instances that a supervisor could start
	// then, and restarted those for which this one has last let the host in.
	off                  fact
	lookedOff            time.Time
	startable, restarted string
	// followed is the ID of the newest evacuation by somebody else for which the record was opened again.
	followed int
	// empty is the host's newest evacuation when its queue was last found to have no users' requests.
	empty nova.Migration
}

// lasts returns for how long every look has asked a question. decide asks some questions only while a condition
// holds. For these, lasts tells how long the condition has held without a break.
func (m *hostMemory) lasts(q question, now time.Time) time.Duration {
	if m.since[q].IsZero() {
		m.since[q] = now
	}
	return now.Sub(m.since[q])
}

// question is something that decide needs to know only for some hosts, because the answer costs a request.
type question string

const (
	ourTurn      question = "is it this supervisor that acts?"
	theCluster   question = "what does the cluster say at this moment?"
	itsName      question = "what keeps it from being known which of Nova's hosts it is?"
	whoCanLeave  question = "can instances leave it now that could not before?"
	sentBefore   question = "which evacuation of another host may wait for it as a message?"
	sentByOther  question = "does somebody else evacuate instances that were left there?"
	whoCame      question = "have instances come to it since?"
	whoWasComing question = "which instance was being moved to it when it died?"
	itsMessages  question = "which message of a user's waits for it?"
	evacuations  question = "which evacuations from it or to it does Nova know?"
	headedHere   question = "which instance of another host is still headed for it, and is that host evacuated?"
	notWellLong  question = "has it been well for less than healthy_delay?"
	onTheirWay   question = "how many of its instances are on their way elsewhere?"
	whatIsOff    question = "which of its instances are off, although it is in service, and can one be started now?"
	stillSilent  question = "is its nova-compute silent long after an operator has wanted it let in?"

	computeOverdue question = "is its nova-compute silent long after the host has joined the cluster?"
)

// fact is the answer to a question. Each question uses some of the fields.
type fact struct {
	because     obstacle
	yes         bool
	count       int
	evacuations []nova.Migration
}

// answer returns the answer to a question. If there is none yet, decide returns the question instead of a step.
func (h *host) answer(q question) fact {
	a, known := h.facts[q]
	if !known && h.unanswered == "" {
		h.unanswered = q
	}
	return a
}

// step is what is to be done for a host next. The zero step is nothing.
type step struct {
	// ask is a question that has to be answered before anything is done.
	ask question
	// next is the record as it has to be, and do what is done for the host under a claim.
	next record.Record
	do   act
	// turn is what the supervisors take turns for (see turns); nil: each does it at once.
	turn any
	// log is the line for the log. It is a warning if warn is true.
	log  string
	warn bool
}

// undecided returns whether there is nothing to do, or nothing before a question is answered.
func (s step) undecided() bool { return s.next == (record.Record{}) }

// act is something that is done for a host under a claim.
type act int

const (
	write act = iota // write the record, and nothing else: no claim is needed
	begin            // begin the evacuation, if operators and the guard let it
	goOn             // go on with the evacuation
	powerOn
	letIn
	forget
	clearForcedDown
)
