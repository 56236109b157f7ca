package event

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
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
	// Hosts are the hosts that Host stands for, if several share one notification. Host is record.AllHosts then.
	Hosts []string `json:"hosts,omitempty"`
	// PartOf is the ID of the notification that has this one's host among its Hosts, if there is one.
	PartOf string `json:"part_of,omitempty"`
	// Phase is that of the host's entry in `nova-evac status`, for the notifications of an Announcer. Cause says why
	// the host has no record, or why its record is gone.
	Phase record.Phase `json:"phase,omitempty"`
	Cause status.Cause `json:"cause,omitempty"`
	// BootCause says why a host with the cause status.Rebooted has booted.
	BootCause record.BootCause `json:"boot_cause,omitempty"`
	// Instance is the id of the instance that the event is about.
	Instance     string `json:"instance,omitempty"`
	InstanceName string `json:"instance_name,omitempty"`
	// Project is the ID of that instance's project. ProjectName is empty if Keystone does not tell it.
	Project     string `json:"project_id,omitempty"`
	ProjectName string `json:"project_name,omitempty"`
	// Owner is the controller that evacuates the host now.
	Owner string `json:"owner,omitempty"`
	// Reason is for people, and ReasonCode for programs.
	Reason     string        `json:"reason,omitempty"`
	ReasonCode record.Reason `json:"reason_code,omitempty"`
	// BMCEntries are the entries that Reason lists, for BMCLogged.
	BMCEntries []status.BMCEntry `json:"bmc_entries,omitempty"`
	// Urgency says whether an operator has to act.
	Urgency record.Urgency `json:"urgency"`
	// Done and Total count the instances of the host.
	Done  int `json:"done"`
	Total int `json:"total"`
	// By is the machine that sends the notification.
	By string `json:"by,omitempty"`
	// Late is true if the notification describes a state that began earlier. The receiver may have it already.
	Late bool `json:"late,omitempty"`
	// Text is a one-line summary, for chat services. Whatever a tenant may have written is in a code span.
	Text string `json:"text"`

	// parts are the IDs of the notifications of Hosts.
	parts []string
	// ended is the name of the notification that a Cleared ends.
	ended Name
	// down is how many instances of the host are down, or may be, for the notifications of an Announcer.
	down int
	// restarted is as in Event.
	restarted bool
	// announced is true if an Announcer has made the notification.
	announced bool
	// localOnly is true if no other supervisor observes the event.
	localOnly bool
}

// Notifications converts events to notifications, and suppresses duplicates. It is not safe for concurrent use.
type Notifications struct {
	// seen maps the id of each notification to its host, until the host's record is deleted.
	seen map[string]string
}

// Of returns the notification for an event. It returns false if the event has none, is preexisting, or was notified
// before. Hosts without a record are left to the Announcer.
func (n *Notifications) Of(e Event) (Notification, bool) {
	notification, wanted := notificationOf(e)
	if n.seen == nil {
		n.seen = map[string]string{}
	}
	if e.Name == Claimed && (e.PreviousOwner != "" || e.Total > 0) {
		n.seen[e.notificationID(Begun, "")] = e.Host // the previous owner has sent Begun
	}
	if !wanted || e.Name.IsOneOff() { // no deletion of a record would forget it
		return notification, wanted && !e.Preexisting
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
		Done: e.Done, Total: e.Total, Reason: e.Why, Cause: e.HostCause, BootCause: e.BootCause,
		ReasonCode: cmp.Or(e.Reason, e.Concern.Reason), Urgency: e.Concern.Urgency,
	}
	discriminator := "" // separates events of one name within a fencing; equal on all controllers
	switch e.Name {
	case Fenced, Evacuated, Returning:
	case RecordDeleted:
		n.Name, n.Urgency = ReturnedToService, record.NoAction
		if n.Cause == RecordLost || n.Cause == status.Unknown { // the record may be restored, and the host return later
			discriminator = string(n.Cause)
		}
	case Held:
		discriminator = e.Claim + " " + string(e.Hold)
		if e.Hold == record.HeldByGuard && e.Reason == record.ReasonMaintenance { // it may follow a storm
			discriminator += " " + string(e.Reason)
		}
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
		n.Name, n.ReasonCode, n.Urgency, n.localOnly = Begun, record.ReasonInProgress, record.NoAction, true
	case Failed:
		n.Instance, n.InstanceName, n.localOnly, discriminator = e.Instance, e.InstanceName, true, e.Instance+" "+e.Why
	case NeedsLook, Working:
		if e.Repeated || e.Name == Working && !e.Resolved {
			return n, false
		}
		n.Instance, n.InstanceName, discriminator = e.Instance, e.InstanceName, fmt.Sprint(e.Evacuation, " ", e.Finding)
		if e.Restarted {
			discriminator = fmt.Sprintln(e.Instance, e.Since.Unix(), e.Finding)
		}
		n.Urgency, n.restarted = record.NoAction, e.Restarted
		if e.Name == NeedsLook && e.Finding.Certain() {
			n.Urgency = record.ActionRequired
		}
	case DiskReplaced:
		if e.Accepted {
			return n, false
		}
		n.Instance, n.InstanceName, discriminator = e.Instance, e.InstanceName, fmt.Sprint(e.Evacuation)
		n.Urgency = record.NoAction
		if e.Proof != "" {
			n.Urgency, discriminator = record.ActionRequired, fmt.Sprint(e.Evacuation, " ", e.Proof)
		}
	case GuestCrashed, GuestHung, GuestRestarted, GuestRemoved:
		n.Instance, n.InstanceName, discriminator = e.Instance, e.InstanceName, e.Instance+" "+e.Run
		n.Urgency, n.localOnly = record.NoAction, e.Name == GuestRestarted || e.Name == GuestRemoved
	case BMCLogged:
		if e.Repeated {
			return n, false
		}
		n.BMCEntries, n.Reason = e.BMCLog.Entries, status.ListBMCEntries(e.BMCLog.Entries, status.MaxBMCEntries)
		n.Urgency, discriminator = record.NoAction, identifyBMCEntries(n.BMCEntries)
	case Spared:
		n.Urgency, discriminator = record.NoAction, fmt.Sprint(e.Since.Unix())
	case NotVerified:
		if e.Repeated {
			return n, false
		}
		n.Urgency, discriminator = record.NoAction, fmt.Sprint(e.Since.Round(maxClockSkew).Unix(), " ", e.Finding)
	default:
		return n, false
	}
	if n.Instance != "" {
		n.Project, n.ProjectName = e.Project, e.ProjectName
	}
	n.ID = e.notificationID(n.Name, discriminator)
	return n.withText(), true
}

// notificationID returns the id of a notification about the event's fencing.
func (e Event) notificationID(name Name, discriminator string) string {
	return digest(fmt.Sprintf("%s %s %d %s %s", e.Host, e.ID, e.Gen, name, discriminator))
}

// digest makes an ID of a text.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}
