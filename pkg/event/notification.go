package event

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

// Notification is an event in the form that operators receive. Its JSON is the body of a webhook request.
type Notification struct {
	// ID is the same on every supervisor and for every delivery, so that receivers can deduplicate.
	ID   string    `json:"id"`
	Name Name      `json:"event"`
	Time time.Time `json:"time"`
	// Host is the name in the record. Node is the cluster's name, if it differs. Generation is the number of the
	// fencing.
	Host       string `json:"host"`
	Node       string `json:"node,omitempty"`
	Generation int    `json:"generation"`
	// Instance is the id of the instance that the event is about.
	Instance     string `json:"instance,omitempty"`
	InstanceName string `json:"instance_name,omitempty"`
	// Owner is the controller that evacuates the host now.
	Owner string `json:"owner,omitempty"`
	// Reason is for people, and ReasonCode for programs.
	Reason     string        `json:"reason,omitempty"`
	ReasonCode record.Reason `json:"reason_code,omitempty"`
	// Done and Total count the instances of the host.
	Done  int `json:"done"`
	Total int `json:"total"`
	// By is the machine that sends the notification.
	By string `json:"by,omitempty"`
	// Text is a one-line summary, for chat services.
	Text string `json:"text"`

	// localOnly is true if no other supervisor observes the event.
	localOnly bool
}

// Notifications converts events to notifications, and suppresses duplicates. It is not safe for concurrent use.
type Notifications struct {
	// seen maps the id of each notification to its host, until the host's record is deleted.
	seen map[string]string
}

// Of returns the notification for an event. It returns false if the event has none, is preexisting, or was notified
// before.
func (n *Notifications) Of(e Event) (Notification, bool) {
	notification, wanted := notificationOf(e)
	if n.seen == nil {
		n.seen = map[string]string{}
	}
	if e.Name == Claimed && (e.PreviousOwner != "" || e.Total > 0) {
		n.seen[e.notificationID(Begun, "")] = e.Host // the previous owner has sent Begun
	}
	if !wanted {
		return notification, false
	}
	_, duplicate := n.seen[notification.ID]
	n.seen[notification.ID] = e.Host
	if e.Name == RecordDeleted {
		maps.DeleteFunc(n.seen, func(_, host string) bool { return host == e.Host })
	}
	return notification, !duplicate && !e.Preexisting
}

// maxClockSkew is how far the clocks of two controllers may differ when both record the same failed fencing.
const maxClockSkew = 10 * time.Minute

// notificationOf builds the notification for an event, or returns false if the event has none.
func notificationOf(e Event) (n Notification, wanted bool) {
	n = Notification{
		Name: e.Name, Time: e.Time, Host: e.Host, Node: e.Node, Generation: e.Gen, By: e.Machine,
		Done: e.Done, Total: e.Total, Reason: e.Why, ReasonCode: e.Reason,
	}
	discriminator := "" // separates events of one name within a fencing; equal on all controllers
	switch e.Name {
	case Fenced, Evacuated:
	case RecordDeleted:
		n.Name = ReturnedToService
	case Held:
		discriminator = e.Claim + " " + string(e.Hold)
	case Resumed:
		discriminator = e.Claim
	case Claimed:
		if e.PreviousOwner == "" {
			return n, false
		}
		n.Name, n.Owner, n.Reason, discriminator = TakenOver, e.Owner, e.PreviousOwner+" is gone", e.Claim
		if e.PreviousOwner == e.Owner {
			n.Reason = "its supervisor has restarted"
		}
	case Sent, Moved: // a fast evacuation can end before its request is observed
		n.Name, n.localOnly = Begun, true
	case Failed:
		n.Instance, n.InstanceName, n.localOnly, discriminator = e.Instance, e.InstanceName, true, e.Instance+" "+e.Why
	case Unfenced, Unprotected: // the host has no record, and each controller has stamped the failure by its own clock
		discriminator = e.Since.Round(maxClockSkew).UTC().Format(time.RFC3339) + " " + e.Why
	case NeedsLook, Working:
		if e.Repeated || e.Name == Working && !e.Resolved {
			return n, false
		}
		n.Instance, n.InstanceName, discriminator = e.Instance, e.InstanceName, fmt.Sprint(e.Evacuation, " ", e.Finding)
	case NotVerified:
		if e.Repeated {
			return n, false
		}
		discriminator = fmt.Sprint(e.Since.Round(maxClockSkew).Unix(), " ", e.Finding)
	default:
		return n, false
	}
	n.ID = e.notificationID(n.Name, discriminator)
	// Sanitize text from Nova: chats display it, and journalctl hides any message that has an escape character.
	for _, text := range []*string{&n.Host, &n.Node, &n.InstanceName, &n.Owner, &n.Reason} {
		*text = screen.OneLine(*text)
	}
	n.Text = screen.OneLine("nova-evac: " + n.text())
	return n, true
}

// notificationID returns the id of a notification about the event's fencing.
func (e Event) notificationID(name Name, discriminator string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %s %s", e.Host, e.ID, e.Gen, name, discriminator))
	return hex.EncodeToString(sum[:16])
}

// text returns what happened, why, and what to do, in whole sentences. A final command has no period after it, so that
// it can be pasted.
func (n Notification) text() string {
	what := n.Host + " was fenced."
	switch n.Name {
	case Begun:
		what = "The evacuation of " + n.Host + " has begun."
	case Held:
		what = "The evacuation of " + n.Host + " is held."
	case Resumed:
		what = "The evacuation of " + n.Host + " has resumed."
	case TakenOver:
		return n.Owner + " has taken over the evacuation of " + n.Host + ", because " + n.Reason + "."
	case Failed:
		what = fmt.Sprintf("Instance %s of %s could not be evacuated. nova-evac retries.",
			record.QuoteName(cmp.Or(n.InstanceName, n.Instance)), n.Host)
	case Evacuated:
		what = fmt.Sprintf("%s is evacuated: %d of its %d instances are on other hosts.", n.Host, n.Done, n.Total)
	case NeedsLook:
		what = n.evacuatedInstance() + " needs a look."
	case Working:
		what = n.evacuatedInstance() + " works now."
	case NotVerified:
		return "The instances evacuated from " + n.Host + " cannot be verified: " + n.Reason + "."
	case Unfenced, Unprotected:
		return n.Reason
	case ReturnedToService:
		what = n.Host + " is back in service, or an operator has deleted its record."
	}
	return strings.TrimSpace(what + " " + n.Reason)
}

// evacuatedInstance names the instance of a verification's event, which a supervisor may not know.
func (n Notification) evacuatedInstance() string {
	if n.Instance == "" {
		return "An instance that was evacuated from " + n.Host
	}
	return fmt.Sprintf("Instance %s, evacuated from %s,", record.QuoteName(cmp.Or(n.InstanceName, n.Instance)), n.Host)
}
