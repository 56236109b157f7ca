package event

import (
	"cmp"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// minGroup is the number of hosts from which they share one notification.
const minGroup = 3

// isGroup reports whether n hosts with one cause share a notification. Two that are silent or have a bad health
// attribute already do, because their message blames the storage or the network.
func isGroup(n int, cause status.Cause) bool {
	return n >= minGroup || n > 1 && (cause == status.Unhealthy || cause == status.Silent)
}

// grouped adds one notification for each group of an Announcer's notifications that differ only in their host. A
// failure of the network or of RabbitMQ then needs one message, however many hosts it concerns. The group's parts are
// kept for receivers that read only Host. They come last, so that they crowd nothing else out of a queue.
func grouped(all []Notification) []Notification {
	keyOf := func(n Notification) [6]string {
		return [6]string{string(n.Name), string(n.ended), string(n.Phase), string(n.Cause), string(n.ReasonCode),
			n.Reason}
	}
	groups := map[[6]string][]Notification{}
	for _, n := range all {
		groups[keyOf(n)] = append(groups[keyOf(n)], n)
	}
	var result, parts []Notification
	for _, n := range all {
		switch group := groups[keyOf(n)]; {
		case !n.announced || !isGroup(len(group), n.Cause):
			result = append(result, n)
		case group[0].ID == n.ID:
			whole := merge(group)
			result = append(result, whole)
			for _, part := range group {
				part.PartOf = whole.ID
				parts = append(parts, part)
			}
		}
	}
	return append(result, parts...)
}

func merge(group []Notification) Notification {
	n := group[0]
	n.Host, n.Node, n.Generation, n.Done, n.Total, n.down = record.AllHosts, "", 0, 0, 0, 0
	for _, part := range group {
		n.Hosts, n.parts = append(n.Hosts, part.Host), append(n.parts, part.ID)
		n.Done, n.Total, n.down = n.Done+part.Done, n.Total+part.Total, n.down+part.down
	}
	n.ID = digest(strings.Join(n.parts, " "))
	return n.withText()
}

// hosts returns the hosts that the notification is about.
func (n Notification) hosts() []string {
	if len(n.Hosts) > 0 {
		return n.Hosts
	}
	return []string{n.Host}
}

func (n Notification) isPart() bool { return n.PartOf != "" }

// coverage records in which form notifications were queued or sent, by their IDs.
type coverage map[string]forms

// forms are the forms of one notification.
type forms struct {
	// alone and asPart are true for the notification itself, without and with PartOf.
	alone, asPart bool
	// group is the ID of a notification that has it among its parts.
	group string
}

func (c coverage) add(n Notification) {
	for _, id := range n.parts {
		c[id] = c[id].with(forms{group: n.ID})
	}
	if len(n.parts) == 0 {
		c[n.ID] = c[n.ID].with(forms{alone: !n.isPart(), asPart: n.isPart()})
	}
}

func (f forms) with(newer forms) forms {
	return forms{alone: f.alone || newer.alone, asPart: f.asPart || newer.asPart, group: cmp.Or(newer.group, f.group)}
}

// reachEveryone reports whether both a receiver that ignores parts and one that ignores groups get the notification.
func (f forms) reachEveryone() bool { return f.alone || f.group != "" && f.asPart }
