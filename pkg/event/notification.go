package event

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/screen"
)

// Notification is an event as operators are told of it. Its JSON is what the webhook sends.
type Notification struct {
	// ID is the same for the same event, no matter which supervisor tells it and how often.
	ID   string    `json:"id"`
	Name Name      `json:"event"`
	Time time.Time `json:"time"`
	// Host is the name in the record. Node is the cluster's name, if that is another one. Generation is the
	// number of the fencing.
	Host       string `json:"host"`
	Node       string `json:"node,omitempty"`
	Generation int    `json:"generation"`
	// Instance is the id of the instance that the event is about.
	Instance     string `json:"instance,omitempty"`
	InstanceName string `json:"instance_name,omitempty"`
	// Owner is the controller that evacuates the host now.
	Owner  string `json:"owner,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Done and Total count the instances of the host.
	Done  int `json:"done"`
	Total int `json:"total"`
	// By is the machine that tells it.
	By string `json:"by,omitempty"`
	// Text says all of it in one line, for chats.
	Text string `json:"text"`

	// own is true if only this supervisor knows of the event.
	own bool
}

// Notifications makes notifications of events, each notification once. It is not safe for concurrent use.
type Notifications struct {
	// told has the host of each notification, by its id, until the record of the host is gone.
	told map[string]string
}

// Of is the notification of an event; false if operators are not told of it, or were told before.
func (n *Notifications) Of(e Event) (Notification, bool) {
	notification, wanted := notificationOf(e)
	if n.told == nil {
		n.told = map[string]string{}
	}
	if e.Name == Claimed && (e.Before != "" || e.Total > 0) {
		n.told[e.notificationID(Begun, "")] = e.Host // the previous owner has told of Begun
	}
	if !wanted {
		return notification, false
	}
	_, again := n.told[notification.ID]
	n.told[notification.ID] = e.Host
	if e.Name == Gone {
		maps.DeleteFunc(n.told, func(_, host string) bool { return host == e.Host })
	}
	return notification, !again && !e.Late
}

// clocksApart is how far apart the clocks of two controllers may be that note the same failed fencing.
const clocksApart = 10 * time.Minute

func notificationOf(e Event) (n Notification, wanted bool) {
	n = Notification{
		Name: e.Name, Time: e.Time, Host: e.Host, Node: e.Node, Generation: e.Gen, By: e.Machine,
		Done: e.Done, Total: e.Total, Reason: e.Why,
	}
	which := "" // of several events of this name in one fencing; the same on all controllers
	switch e.Name {
	case Fenced, Evacuated:
	case Gone:
		n.Name = LetIn
	case Held:
		which = e.Claim + " " + string(e.Hold)
	case Resumed:
		which = e.Claim
	case Claimed:
		if e.Before == "" {
			return n, false
		}
		n.Name, n.Owner, n.Reason, which = TakenOver, e.Owner, e.Before+" is gone", e.Claim
	case Sent, Left: // a quick instance has left before anybody sees that it was sent
		n.Name, n.own = Begun, true
	case Failed:
		n.Instance, n.InstanceName, n.own, which = e.Instance, e.InstanceName, true, e.Instance+" "+e.Why
	case Unfenced, Unprotected: // the host has no record, and each controller has stamped the failure by its own clock
		which = e.Since.Round(clocksApart).UTC().Format(time.RFC3339) + " " + e.Why
	default:
		return n, false
	}
	n.ID = e.notificationID(n.Name, which)
	// Chats show the texts from Nova. journalctl shows no text that has an escape character.
	for _, text := range []*string{&n.Host, &n.Node, &n.InstanceName, &n.Owner, &n.Reason} {
		*text = screen.OneLine(*text)
	}
	n.Text = screen.OneLine("nova-evac: " + n.text())
	return n, true
}

// notificationID is the id of the notification of this name about the event's fencing.
func (e Event) notificationID(name Name, which string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %s %s", e.Host, e.ID, e.Gen, name, which))
	return hex.EncodeToString(sum[:16])
}

// text says in whole sentences what has happened, why, and what to do. A command may stand at the end, without a
// period, so that it can be pasted.
func (n Notification) text() string {
	what := n.Host + " was fenced."
	switch n.Name {
	case Begun:
		what = "The evacuation of " + n.Host + " has begun."
	case Held:
		what = "The evacuation of " + n.Host + " is held."
	case Resumed:
		what = "The evacuation of " + n.Host + " is not held any more."
	case TakenOver:
		return n.Owner + " evacuates " + n.Host + " now, because " + n.Reason + "."
	case Failed:
		what = fmt.Sprintf("Instance %s of %s could not be evacuated. nova-evac tries again.",
			cmp.Or(n.InstanceName, n.Instance), n.Host)
	case Evacuated:
		what = fmt.Sprintf("%s is evacuated: %d of its %d instances are on other hosts.", n.Host, n.Done, n.Total)
	case Unfenced, Unprotected:
		return n.Reason
	case LetIn:
		what = n.Host + " is back in service, or an operator had it forgotten."
	}
	return strings.TrimSpace(what + " " + n.Reason)
}
