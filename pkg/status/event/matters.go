package event

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// How long a matter has to last before it is announced.
const (
	// pageAfter spares the operator a page for a moment between two writes of a record.
	pageAfter = time.Second
	// quorumAfter is longer than the cluster takes to re-form.
	quorumAfter = 15 * time.Second
	// waitingAfter keeps the ordinary steps of an evacuation out of the chat.
	waitingAfter = time.Minute
)

// topic is one question about a host. At most one matter answers it.
type topic struct {
	host string
	kind topicKind
}

type topicKind int

const (
	// whyListed: why status lists a host that has no record.
	whyListed topicKind = iota
	// hostNeeds and controllerNeeds: why an operator has to act.
	hostNeeds
	controllerNeeds
	// waitsFor: what a host waits for if no operator has to act.
	waitsFor
	// keepsFailing: whether a host is unstable. That outlasts its records and its other entries.
	keepsFailing
	// warnedOf: the warning that belongs to no entry, if a host has one.
	warnedOf
	// notKnown: whether sources of the status are unread.
	notKnown
)

// matter is something that status shows, and that operators are notified of.
type matter struct {
	topic
	// Notification has no ID, time or text yet.
	Notification
	// detail tells apart the matters that have the same typed fields.
	detail string
	// onset tells this occurrence from earlier ones. As far as possible, it is the same on all controllers.
	onset string
	// after is how long the matter has to last.
	after time.Duration
}

// key identifies the matter within its topic. A change of the text alone, such as a count, is no news.
func (c matter) key() string {
	if c.kind == whyListed {
		return fmt.Sprintln(c.Name, c.Cause, c.Urgency, c.detail)
	}
	return fmt.Sprintln(c.Name, c.ReasonCode, c.Urgency, c.detail)
}

// mattersOf returns the matters that status shows on a controller. degraded is why its supervisor cannot
// evacuate, if it cannot.
func mattersOf(s status.Snapshot, degraded, machine string, now time.Time) []matter {
	var all []matter
	controller := func(cause status.Cause, reason record.Reason, text string, after time.Duration) {
		all = append(all, matter{
			topic: topic{machine, controllerNeeds}, onset: now.String(), after: after,
			Name: NeedsOperator, Host: machine, Cause: cause, ReasonCode: reason, Reason: text,
			Urgency: record.ActionRequired, localOnly: true,
		})
	}
	switch {
	case s.NoQuorum:
		controller(status.NoQuorum, record.ReasonClusterUnavailable, s.Headline(now), quorumAfter)
	case degraded != "":
		controller(LoginRefused, record.ReasonNovaUnavailable,
			"Its supervisor cannot evacuate, or soon will not: "+degraded, pageAfter)
	}
	for _, h := range s.Hosts {
		all = append(all, mattersOfHost(h, now)...)
	}
	if s.Census != nil {
		for _, host := range s.Census.Maintenance {
			all = append(all, matter{
				topic: topic{host, whyListed}, onset: roughTime(now),
				Name: Maintenance, Host: host, Cause: status.NotMonitored, ReasonCode: record.ReasonMaintenance,
				Reason: "Down or not monitored during a maintenance.", Urgency: record.Deferred,
			})
		}
	}
	return append(all, mattersOfWarnings(s, now)...)
}

// eventOfPhase has the events of the entries that stand for no record.
var eventOfPhase = map[record.Phase]Name{
	status.Unfenced: Unfenced, status.Unprotected: Unprotected, status.Asked: Asked, status.Disarmed: Maintenance,
}

func mattersOfHost(h status.Host, now time.Time) []matter {
	down, _ := h.InstancesDown()
	of := func(kind topicKind, name Name, c status.Concern, after time.Duration) matter {
		return matter{
			topic: topic{h.Host, kind}, onset: onsetOf(h, c), after: after,
			Name: name, Host: h.Host, Node: h.Node, Generation: h.Gen, Phase: h.Phase, Cause: h.Cause,
			Done: h.Done, Total: h.Total, Reason: c.Text, ReasonCode: c.Reason, Urgency: c.Urgency, down: down,
		}
	}
	var all []matter
	if warning := h.RepeatedFailures(); warning != "" {
		all = append(all, matter{
			topic: topic{h.Host, keepsFailing}, onset: warning,
			Name: Unprotected, Host: h.Host, Node: h.Node, Phase: status.Unprotected, Cause: status.Unstable,
			Reason: warning, ReasonCode: record.ReasonUnprotected, Urgency: record.Deferred,
		})
	}
	name, unrecorded := eventOfPhase[h.Phase]
	if h.Condition == status.WouldBeFenced { // that is a warning, where a window alone is not
		name = Unprotected
	}
	if unrecorded && !h.IsOnlyUnstable() {
		own := h
		own.Arrivals = status.Arrivals{}
		c := of(whyListed, name, own.ConcernAt(now), 0)
		if h.Cause == status.FencingFailed || h.Cause == status.Watchdog { // only the text has the next step
			c.detail = h.WaitingFor
		}
		if name == Unfenced && c.Urgency == record.NoAction { // an operator has confirmed the fencing
			c.after = 2 * waitingAfter
		}
		if h.Cause == status.Parked { // that is part of each reboot
			c.after = timing.NormalBoot
		}
		all = append(all, c)
	}
	switch c := h.ConcernAt(now); {
	case c.Urgency == record.ActionRequired:
		all = append(all, of(hostNeeds, NeedsOperator, c, pageAfter))
	case h.Phase == status.Draining: // the host is protected, and nothing waits
	case unrecorded, h.Phase == status.Held: // these have events of their own, and so do the next
	case c.Reason == "", c.Reason == record.ReasonInProgress, c.Reason == record.ReasonInstanceSuspect:
	case c.Reason == record.ReasonDiskReplaced:
	default:
		all = append(all, of(waitsFor, Waiting, c, waitingAfter))
	}
	return all
}

// onsetOf identifies the beginning of a host's matter.
func onsetOf(h status.Host, c status.Concern) string {
	switch {
	case c.OfArrivals && len(h.Arrivals.Findings) > 0:
		f := h.Arrivals.Findings[0]
		return fmt.Sprintln(f.ID, f.On, f.Cause)
	case h.HasRecord() && !h.Updated.IsZero(), h.Phase == status.Disarmed, h.Phase == status.Asked:
		return fmt.Sprint(h.Updated.Unix())
	}
	return roughTime(h.Since) + " " + c.Text // each controller has stamped the matter by its own clock
}

func roughTime(t time.Time) string { return t.Round(maxClockSkew).UTC().Format(time.RFC3339) }
