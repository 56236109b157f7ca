package hostmonitor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// manyHosts is the number of hosts with one cause from which they share one message.
const manyHosts = 3

// messenger words the message of a condition.
type messenger interface {
	// about returns the message for h, which is one of the hosts in the condition c.
	about(c condition, h host, alike []host) record.Message
}

// subjectMessage is a message that many hosts share.
type subjectMessage func(subject) record.Message

func (m subjectMessage) about(_ condition, h host, alike []host) record.Message {
	return m(subjectOf(alike, h))
}

// hostMessage is a message that chooses its subject itself.
type hostMessage func(h host, alike []host) record.Message

func (m hostMessage) about(_ condition, h host, alike []host) record.Message { return m(h, alike) }

// silenceMessage is about all silent hosts, even if they are only two.
func (host) silenceMessage(alike []host) record.Message { return subject(alike).areSilent() }

func (h host) ownHealthMessage([]host) record.Message { return h.healthMessage() }

// fencingMessage is a message about one host that the cluster has lost.
type fencingMessage func(unfenced) record.Message

func (m fencingMessage) about(c condition, h host, _ []host) record.Message {
	message := h.withFencingOffer(c, m(unfenced{h.name, h.novaName(), h.instances(), h.whyNotOff()}))
	if c == unconfirmed && h.stillWrites() {
		message.Action = record.Steps("Repair its network.", "Or evacuate it. "+message.Action)
	}
	return message
}

// entries returns the entries of status for hosts that are all in the condition c.
func (c condition) entries(hosts []host) []status.Host {
	var all []status.Host
	for _, h := range hosts {
		entry := status.Host{
			Host: h.novaName(), Phase: status.Unprotected, Cause: conditions[c].cause, Condition: c.String(),
			Since: h.now, Updated: h.now,
		}
		if h.name != entry.Host {
			entry.Node = h.name
		}
		if c == h.condition {
			entry.Since, entry.Updated = h.conditionSince, h.conditionSince
		}
		if c.pages() {
			entry.Phase, entry.Total = status.Unfenced, h.count.total
		}
		message := conditions[c].message.about(c, h, hosts)
		switch {
		case c == lostWithoutQuorum && h.clusterStarts:
			message = clusterIsStarting()
		case c.isFailedFencing(), c.isUnrecorded():
			entry.Since = cmp.Or(h.since(), entry.Since)
			entry.Updated = entry.Since
			if len(h.fencings) > 0 {
				entry.Updated = h.fencings[0].Completed
			}
		case h.isExplainedByMount(c):
			message = h.mountMessage(message)
		case c == rebooted:
			entry.Power, entry.Total, entry.Instances = "running", len(h.guests.off), h.guests.offInstances()
			entry.Outage = h.guests.outage.stored()
		}
		if h.sharesPower() && c.awaitsProofOfPowerOff() {
			message = h.sharedPowerMessage(c, message.Reason)
		}
		all = append(all, withMessage(entry, message))
	}
	return all
}

func entryForAll(cause status.Cause, since time.Time, message record.Message) status.Host {
	entry := status.Host{Host: record.AllHosts, Phase: status.Unprotected, Cause: cause, Since: since, Updated: since}
	return withMessage(entry, message)
}

// withMessage returns the entry with its text. A warning names a command, but must not page anybody.
func withMessage(entry status.Host, message record.Message) status.Host {
	entry = entry.WithStatus(record.Join(message))
	if entry.Phase == status.Unprotected {
		entry.Urgency = record.Deferred
	}
	return entry
}

// instances returns the number of instances on the host, or -1 if it is unknown.
func (h host) instances() int {
	if !h.count.known() {
		return -1
	}
	return h.count.total
}

// instancesOn returns a sentence without its period about n instances on a host. A negative n is unknown.
func instancesOn(n int) string {
	switch {
	case n < 0:
		return "It may have instances"
	case n == 1:
		return "1 instance is on it"
	}
	return fmt.Sprintf("%d instances are on it", n)
}

// subject is the hosts that one message is about.
type subject []host

// subjectOf returns the subject of the message for h, which is one of the hosts with a condition.
func subjectOf(hosts []host, h host) subject {
	if len(hosts) >= manyHosts {
		return hosts
	}
	return subject{h}
}

func (s subject) names() (names []string) {
	for _, h := range s {
		names = append(names, h.novaName())
	}
	return names
}

// String names the hosts in a sentence.
func (s subject) String() string { return hostname.Abridged(s.names(), manyHosts) }

// arguments names the hosts in a command.
func (s subject) arguments() string { return argumentsOr("HOST...", s.names()) }

// argumentsOr returns the names for a command, or the placeholder if they would make it too long for a status.
func argumentsOr(placeholder string, names []string) string {
	const longest = 60
	if all := strings.Join(names, " "); len(names) == 1 || len(all) <= longest {
		return all
	}
	return placeholder
}

// message returns a message whose problem is a format, in which %s names the hosts.
func (s subject) message(reason record.Reason, problem, next, action string) record.Message {
	return record.Message{Reason: reason, Problem: fmt.Sprintf(problem, s), Next: next, Action: action}
}

const checkCompute = "Check RabbitMQ and nova-conductor, and on the host: systemctl status nova-compute"

func (s subject) shutDownMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "Shut down with running instances: %s.",
		s.outlook(), s.waitOrEvacuate(s[0].mayBePoweredOn()))
}

func (s subject) notBackMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "Announced a reboot, and not back: %s.", s.outlook(),
		record.Steps("Check its console.", s.waitOrEvacuate(false)))
}

func (s subject) lostMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "Unreachable, and not fenced: %s.",
		s.outlook(), s.waitOrEvacuate(s[0].mayBePoweredOn()))
}

func (s subject) computeDownAfterBootMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "nova-compute is down after a possible reboot of %s.",
		"Guests may be off. nova-evac inspects them when nova-compute runs.", checkCompute)
}

func (s subject) awaitsBootRecordMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "Booted, and the gate holds nova-compute until that is recorded: %s.",
		fmt.Sprintf("A supervisor records it once Nova answers, and then starts the guests. "+
			"The gate waits %d minutes at most.", int(timing.BootRecordWait.Minutes())),
		"To see what fails: nova-evac check")
}

func (s subject) guestsMayBeOffMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "Up again after a possible reboot: %s.",
		"Guests may be off. nova-evac inspects them as soon as Nova answers.",
		"If this lasts, check the logs of the supervisor and of nova-compute.")
}

func (s subject) unexplainedMessage() record.Message {
	return s.message(record.ReasonNotRecorded, "Down in Nova for an unknown reason: %s.",
		"The machine cannot be probed, and Pacemaker shows no failure.",
		"Check its console. If it has failed: nova-evac host --fence "+s.arguments())
}

func (s subject) notMonitoredMessage() record.Message {
	return s.message(record.ReasonUnprotected, "Not monitored by Pacemaker: %s.", "A failure would not be detected in time.",
		s.howToMonitor())
}

func (s subject) withoutQuorumMessage() record.Message {
	return s.message(record.ReasonUnprotected, "Without quorum, the cluster cannot fence %s.",
		"A host that fails is not evacuated.", "Start the controllers that are down. To list them: crm_mon -1")
}

func (s subject) computeDownMessage() record.Message {
	if s[0].nova.Service.ForcedDown {
		return s.message(record.ReasonUnprotected, "Forced down in Nova, although the machine is on: %s.",
			"nova-evac has no record, and changes nothing.",
			"To return it to service: nova-evac admit "+s.arguments())
	}
	return s.message(record.ReasonUnprotected, "nova-compute is down on %s.",
		"The machine is on, and no instance is known to be down.", checkCompute)
}

func (s subject) emptyAndDownMessage() record.Message {
	return s.message(record.ReasonUnprotected, "Down, without running instances: %s.",
		"There is nothing to evacuate.", record.Steps(s.howToPowerOn(),
			"If it is meant to be down: openstack compute service set --disable "+s[:1].arguments()+" nova-compute"))
}

func (s subject) unknownToNovaMessage() record.Message {
	return s.message(record.ReasonUnprotected, "No single host in Nova matches %s.", "If it fails, it is not evacuated.",
		"To see what is missing: nova-evac check")
}

func (s subject) cellDownMessage() record.Message {
	return s.message(record.ReasonNovaUnavailable, "Nova does not reach the cell of %s.",
		"It is unknown whether instances are down.", "Check the cell's database and message queue.")
}

func (s subject) uninspectedMessage() record.Message {
	return s.message(record.ReasonUnprotected, "The guests of %s could not be inspected.",
		"Nothing shows a reboot, and nova-evac retries.", "Check the logs of the supervisor and of nova-compute.")
}

// outlook says whether nova-evac will fence hosts that are gone.
func (s subject) outlook() string {
	for _, h := range s {
		if v := cmp.Or(h.fencingVeto(), h.attempt.veto); v != noVeto {
			return "nova-evac does not fence " + h.novaName() + ", because " + string(v) + "."
		}
	}
	condition := "unless too many are down"
	if s[0].mayHaveLeft() {
		condition = "if its power is off"
	}
	return fmt.Sprintf("After %d minutes it is fenced and evacuated, %s.", int(goneTimeout.Minutes()), condition)
}

// waitOrEvacuate returns an operator's choices for hosts that are down, the safest first. disarm starts a transition, in
// which Pacemaker fences a remote node that has left and is not parked. So those connections are stopped first.
func (s subject) waitOrEvacuate(offerPowerOn bool) string {
	wait := "nova-evac disarm " + s.arguments() + " --until 2h --reason REASON"
	if connections := s.connectionsToStop(); len(connections) > 0 {
		wait = record.Steps("crm resource stop "+argumentsOr("NODE...", connections)+" && "+wait,
			"With pcs: 'pcs resource disable'. Start each connection after the boot.")
	}
	steps := []string{"To wait: " + wait, "Once it is back: nova-evac arm " + s.arguments()}
	if offerPowerOn {
		steps = append(steps, s.powerOnAdvice())
	}
	return record.Steps(append(steps,
		"To evacuate, cutting its power even in firmware: nova-evac host --fence "+s.arguments())...)
}

// mayBePoweredOn reports whether admit would power the host on, and its power devices have not reported it as on.
func (h host) mayBePoweredOn() bool {
	return (h.isParked() || !h.node.Remote) && h.attempt.veto != vetoPowerOn
}

// howToPowerOn returns the advice for hosts that are off, as after a maintenance, or "" if admit would not follow it.
func (s subject) howToPowerOn() string {
	if slices.ContainsFunc(s, func(h host) bool { return !h.mayBePoweredOn() }) {
		return ""
	}
	return s.powerOnAdvice()
}

func (s subject) powerOnAdvice() string { return "To power it on: nova-evac admit " + s.arguments() }

// isParked reports that hosts are parked, while no instance is known to be down.
func (s subject) isParked() record.Message {
	m := record.Message{Reason: record.ReasonUnprotected, Problem: fmt.Sprintf("Parked, and not protected: %s.", s),
		Next:   "A host that leaves the cluster cleanly is parked until its pacemaker_remote runs again.",
		Action: "If it is neither rebooting nor shut down, run there: systemctl start pacemaker_remote"}
	if !slices.ContainsFunc(s, func(h host) bool { return !h.reboots }) {
		m.Problem = fmt.Sprintf("Rebooting, and parked meanwhile: %s.", s)
		m.Next = "Its guests are started after the boot. A failure would not be detected until then."
		m.Action = fmt.Sprintf("If that takes more than %d minutes, check its console.", int(timing.NormalBoot.Minutes()))
	}
	return m
}

// connectionsToStop returns the hosts' own connections, and those of all other nodes that have left, unless they are
// parked: stopping a connection starts a transition, too. A full member has no connection.
func (s subject) connectionsToStop() []string {
	nodes := slices.Clone(s[0].departed)
	for _, h := range s {
		if h.node.Remote && !h.cover.Connection.Stopped && !h.isParked() {
			nodes = append(nodes, h.name)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (s subject) howToMonitor() string {
	all := func(is func(host) bool) bool { return !slices.ContainsFunc(s, func(h host) bool { return !is(h) }) }
	switch {
	case len(s) == 1 && s[0].cover.Connection.Stopped:
		return "Start its connection: crm resource start " + s[0].name
	case len(s) == 1 && s[0].cover.Connection.Unmanaged:
		return "Manage its connection again: crm resource manage " + s[0].name
	case all(host.isHeard):
		return "Only Nova hears from it. Check the cluster's network, and on the host: systemctl status pacemaker_remote"
	case all(func(h host) bool { return h.cover.Member }):
		return "Start Pacemaker on the host: systemctl start pacemaker"
	}
	return "Check that pacemaker_remote runs on the host, and that its connection is started: crm_mon -1r"
}

// guestsAreOff reports that hosts have rebooted without a record.
func (s subject) guestsAreOff() record.Message {
	off, hosts := 0, "--all"
	next := "nova-evac starts them once the cluster monitors the host."
	for _, h := range slices.Backward(s) {
		off += len(h.guests.off)
		objection := veto(h.vetoes.Against(permit.StartGuests).String())
		if v := cmp.Or(h.startVeto(), objection, h.attempt.veto); v != noVeto {
			next = "nova-evac does not start those of " + h.novaName() + ", because " + string(v) + "."
		}
	}
	if len(s) == 1 {
		hosts = s.arguments()
	}
	return record.Message{
		Reason: record.ReasonInstancesDown,
		Problem: fmt.Sprintf("Rebooted without a fencing: %s. "+
			"Instances that are off although no user stopped them: %d.", s, off),
		Next: next,
		Action: record.Steps("To start them all: nova-evac admit "+hosts,
			"To leave them off: nova-evac forget "+s.arguments()),
	}
}

// levelHasNoHook reports that fencing the hosts may not create a record.
func (s subject) levelHasNoHook() record.Message {
	problem := fmt.Sprintf("A fencing level without the hook, or none at all: %s.", s)
	if len(s) == 1 {
		problem = hookProblem(s[0].name, s[0].cover)
	}
	return record.Message{Reason: record.ReasonUnprotected,
		Problem: problem, Next: "If it fails, it may not be evacuated.", Action: "To see what is missing: nova-evac check"}
}

func hookProblem(node string, cover cluster.Cover) string {
	if cover.Level == 0 {
		return node + " has no fencing level with the hook."
	}
	if cover.RemoteWatchdog {
		return "The fencing of " + node + " relies on a watchdog, which does not reset a remote node that is cut off."
	}
	return fmt.Sprintf("Fencing level %d of %s does not record the host.", cover.Level, node)
}

// fencingIsOff reports that no host is evacuated because fencing is disabled. option is the name of stonith-enabled.
func fencingIsOff(option string) record.Message {
	return record.Message{
		Reason:  record.ReasonUnprotected,
		Problem: "Fencing is disabled (" + option + "=false).",
		Next:    "A host that fails is not evacuated.",
		Action:  "To review what is missing and enable fencing, run: nova-evac setup --apply",
	}
}

func novaIsUnavailable(err error) record.Message {
	m := record.Message{
		Reason:  record.ReasonNovaUnavailable,
		Problem: "Nova does not list its compute services.",
		Next:    "A host that fails is fenced, and evacuated when Nova answers again.",
		Action:  "To see what fails: nova-evac check",
	}
	if d, isUnusable := nova.Diagnose(err); isUnusable && d.Step != "" {
		m.Problem, m.Action = d.Problem+".", d.Action()
	}
	return m
}

func clusterIsStarting() record.Message {
	return record.Message{
		Reason:  record.ReasonNotRecorded,
		Problem: "The cluster is starting, and does not know the host's state yet.",
		Next:    "It fences nothing until it has quorum.",
		Action:  "If that takes more than a minute, check the controllers: crm_mon -1",
	}
}

func clusterIsUnavailable() record.Message {
	return record.Message{
		Reason:  record.ReasonClusterUnavailable,
		Problem: "The supervisor cannot read the state of the cluster.",
		Next:    "It is unknown whether the hosts are protected.",
		Action:  "Check the supervisor's log, and run: nova-evac check",
	}
}
