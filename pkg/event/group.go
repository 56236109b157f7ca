package event

import (
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// minGroup is the number of hosts from which they share one notification.
const minGroup = 3

// grouped replaces an Announcer's notifications that differ only in their host by one for all of them. A failure of the
// network or of RabbitMQ then causes one message, however many hosts it concerns.
func grouped(all []Notification) []Notification {
	keyOf := func(n Notification) [6]string {
		return [6]string{string(n.Name), string(n.ended), string(n.Phase), string(n.Cause), string(n.ReasonCode),
			n.Reason}
	}
	groups := map[[6]string][]Notification{}
	for _, n := range all {
		groups[keyOf(n)] = append(groups[keyOf(n)], n)
	}
	var result []Notification
	for _, n := range all {
		switch group := groups[keyOf(n)]; {
		case !n.announced || len(group) < minGroup:
			result = append(result, n)
		case group[0].ID == n.ID:
			result = append(result, merge(group))
		}
	}
	return result
}

func merge(group []Notification) Notification {
	n := group[0]
	n.Host, n.Node, n.Generation, n.Done, n.Total = record.AllHosts, "", 0, 0, 0
	for _, part := range group {
		n.Hosts, n.parts = append(n.Hosts, part.Host), append(n.parts, part.ID)
		n.Done, n.Total = n.Done+part.Done, n.Total+part.Total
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

// ids returns the IDs of the notifications that n stands for.
func (n Notification) ids() []string {
	if len(n.parts) > 0 {
		return n.parts
	}
	return []string{n.ID}
}
