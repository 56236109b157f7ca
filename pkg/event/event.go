// Package event tells people what happens to hosts and instances. An Observer compares what a supervisor
// sees with what it saw before, and makes an Event of each change. Each event goes to all sinks: the journal
// that `nova-evac report` reads, and as a Notification to systemd's journal and to a webhook. (The log and the
// metrics are sinks, too.) No decision rests on an event, and no supervisor waits for a sink.
package event

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Name says what has happened. Names never change.
type Name string

// The events that operators are told of. docs/reference/metrics.md is made of these comments.
const (
	// Fenced: a host was fenced, and is recorded.
	Fenced Name = "fenced"
	// Begun: the first instance is on its way to another host.
	Begun Name = "begun"
	// Held: no more instances are evacuated for now; the reason says why, and what to do.
	Held Name = "held"
	// Resumed: the evacuation is not held any more.
	Resumed Name = "resumed"
	// TakenOver: the controller that evacuated the host is gone, and another one goes on.
	TakenOver Name = "taken_over"
	// Failed: an instance could not be evacuated; nova-evac tries again.
	Failed Name = "failed"
	// Evacuated: every instance is on another host, or stays for a reason that is named.
	Evacuated Name = "evacuated"
	// Unfenced: the cluster has lost or fenced the host, and it has no record; the reason says why, and what to do.
	Unfenced Name = "unfenced"
	// Unprotected: under the cluster's configuration the host, or with * every host, would not be evacuated.
	Unprotected Name = "unprotected"
	// LetIn: the host is back in service, or an operator had it forgotten.
	LetIn Name = "let_in"
)

// The events that only the journal and the metrics have. A Notification has another name for some of them.
const (
	// Claimed: a supervisor has claimed the host. If the owner before is dead, the notification is TakenOver.
	Claimed Name = "claimed"
	// Released: the owner has given its claim back.
	Released Name = "released"
	// Returning: the evacuated host is on again.
	Returning Name = "returning"
	// Gone: the record of the host is gone. The notification is LetIn.
	Gone Name = "gone"
	// Sent: an instance was sent to another host. The notification of the first one is Begun.
	Sent Name = "sent"
	// Doubtful: nobody knows whether the instance was sent.
	Doubtful Name = "doubtful"
	// Skipped: the instance stays on the host.
	Skipped Name = "skipped"
	// Left: Nova has the instance on another host.
	Left Name = "left"
	// Lost: the journal lacks events, because its disk was too slow.
	Lost Name = "lost"
)

// Event is one change that a supervisor has seen. Its JSON is a line of the journal.
type Event struct {
	// Time is when the supervisor on Machine saw the change, by its clock.
	Time    time.Time `json:"time"`
	Machine string    `json:"machine,omitempty"`
	Name    Name      `json:"event"`
	// Late is true if the change happened before the supervisor's first look.
	Late bool `json:"late,omitempty"`
	// Took is how long the host or the instance was under way, for Evacuated and Left. It is 0 if the
	// supervisor has not seen the beginning.
	Took time.Duration `json:"-"`

	// Host is the name in the record. Node is the cluster's name, if that is another one.
	Host string `json:"host,omitempty"`
	Node string `json:"node,omitempty"`
	// Gen and ID are those of the record. Since is when the host was fenced, by the clock of By.
	Gen   int       `json:"gen,omitempty"`
	ID    string    `json:"id,omitempty"`
	Since time.Time `json:"since,omitzero"`
	By    string    `json:"by,omitempty"`
	// Done and Total count the instances of the host.
	Done  int `json:"done,omitempty"`
	Total int `json:"total,omitempty"`

	// Owner has claimed the host by Claim, or released it. Before is the previous owner, if that one
	// has not released the host. For Held and Resumed, Claim is the last claim before the event.
	Owner  string `json:"owner,omitempty"`
	Claim  string `json:"claim,omitempty"`
	Before string `json:"before,omitempty"`
	// Hold says who holds the host.
	Hold record.Hold `json:"hold,omitempty"`

	// Instance is the id of the instance that has changed. Dest is the host that rebuilds it.
	Instance     string `json:"instance,omitempty"`
	InstanceName string `json:"name,omitempty"`
	Dest         string `json:"dest,omitempty"`

	// Why says what is wrong, and what to do.
	Why string `json:"why,omitempty"`
	// Lost is how many events the journal lacks here.
	Lost int64 `json:"lost,omitempty"`
}
