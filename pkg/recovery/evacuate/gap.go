package evacuate

import (
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Nothing is submitted while a history.Gap is open. Nova then has healthy hosts as down, so that is no reason to give an
// instance up, or to ask an operator to fence its destination.

// isAwaited reports whether a host's heartbeats have yet to resume after the recent loss of a controller.
func (s Situation) isAwaited(host string) bool {
	return s.Gap.Age < history.MaxGap && slices.Contains(s.Gap.Unheard, host)
}

// GapMessage explains why evacuations wait while a gap is open.
func GapMessage(g history.Gap) record.Message {
	return record.NoActionNeeded(record.ReasonControllerLost,
		"The cluster has lost a controller, and Nova may lose requests until RabbitMQ has recovered.",
		fmt.Sprintf("The evacuation continues after steady heartbeats from %s, in %d minutes at most.",
			hostname.Few(g.Unheard), int(history.MaxGap.Minutes())))
}

// messagingMessage is GapMessage, or asks for an operator if no destination has recovered from the gap. A service with
// oslo.messaging before 14.0.3 may retry the dead node of RabbitMQ until that returns.
func messagingMessage(plan Plan, s Situation) record.Message {
	switch {
	case len(plan.Instances) == plan.Count(record.InstanceSkipped), len(s.Gap.Unheard) == 0:
	case s.Gap.IsOpen():
		return GapMessage(s.Gap)
	case len(s.Gap.Steady) == 0 && len(s.History.Destinations()) == 0:
		return record.Message{
			Reason:  record.ReasonControllerLost,
			Problem: "Nova's messaging has not recovered from the loss of a controller: no compute host is up.",
			Next:    "nova-evac keeps retrying.",
			Action:  "Check RabbitMQ. Then restart Nova's services on the controllers, and each nova-compute that stays down.",
		}
	}
	return record.Message{}
}
