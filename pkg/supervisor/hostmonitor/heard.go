package hostmonitor

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file names the spared hosts of which only Nova hears. A heartbeat proves that nova-compute runs, and nothing about
// the guests. Health attributes and the instance monitors' warnings need the cluster's connection, so they are mute too.

// judgeHeard classifies a spared host of which only Nova hears.
func (h host) judgeHeard() condition {
	mayHaveGuests := !h.count.provesNoneDown()
	switch {
	case mayHaveGuests && h.wasOverdue && !h.guests.complete:
		return guestsMayBeOff
	case h.machineIsOn() && h.isStarting(): // the cluster is about to connect
		return pending
	case mayHaveGuests && h.isGraceOver():
		return onlyHeard
	}
	return notMonitored
}

// areOnlyHeard reports one host whose guests may hang, or many that have lost the cluster's network.
func (s subject) areOnlyHeard() record.Message {
	m := record.Message{Reason: record.ReasonNotRecorded, Problem: fmt.Sprintf("Only Nova hears from %s.", s)}
	if len(s) >= manyHosts {
		m.Next = "They keep their power, and their guests are probably running. A failure would be detected late."
		m.Action = "Check the cluster's network, and on the hosts: systemctl status pacemaker_remote"
		return m
	}
	m.Next = "It keeps its power. Its guests may hang, as after a failed disk."
	m.Action = "Check its guests, its network and its pacemaker_remote. " +
		"If the guests hang, cut its power and evacuate: nova-evac host --fence " + s.arguments()
	return m
}
