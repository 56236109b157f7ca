package supervisor

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// instancesWait reports the instances that remain on an evacuated host, if nothing more is known about them. It returns
// the zero blocker if there are none.
func instancesWait(r record.Record) blocker {
	if !r.InstancesWait() {
		return blocker{}
	}
	return record.NoActionNeeded(record.ReasonInstancesSkipped,
		fmt.Sprintf("Instances that are down until %s returns: %d.", r.Host, r.Skipped), "",
	).WithCommand("see them", fmt.Sprintf("nova-evac status %s --instances", r.Host))
}

// awaitsBoot announces the fencing.
func awaitsBoot(r record.Record) blocker {
	return record.NoActionNeeded(record.ReasonBooting, fmt.Sprintf("%s was powered on, and does not respond yet.", r.NodeName()),
		fmt.Sprintf("After %s it is fenced again, and its instances are retried; 'nova-evac hold %s' prevents that.",
			formatDuration(evacuate.BootTimeout), r.Host))
}

func fencingForNoBoot(node string) blocker {
	return record.NoActionNeeded(record.ReasonBooting, node+" has not booted.", "It is being fenced again, and its instances are then retried.")
}

// notFencedForNoBoot reports why a host that has not booted is not fenced again.
func notFencedForNoBoot(r record.Record, why, action string) blocker {
	return blocker{Reason: record.ReasonPowerOn, Problem: r.NodeName() + " has not booted.",
		Next: "It is not fenced again, because " + why + ".", Action: action}
}

func noBootFencingFailed(r record.Record, err error) blocker {
	return blocker{
		Reason:  record.ReasonPowerOn,
		Problem: fmt.Sprintf("%s has not booted, and could not be fenced again (%s).", r.NodeName(), record.Foreign(err.Error())),
		Next:    fmt.Sprintf("nova-evac retries every %s, and evacuates nothing until then.", formatDuration(noBootRetryInterval)),
		Action:  "Check its fence device. If you have verified that the host is off: nova-evac host --i-have-powered-it-off " + r.Host,
	}
}

// staysOff reports that instances are retried without end, because their host has not booted.
func staysOff(r record.Record) blocker {
	return blocker{
		Reason:  record.ReasonInstancesFailed,
		Problem: r.NodeName() + " did not boot, and was fenced again.",
		Next:    "It stays off while its instances are retried.",
		Action:  "If you have repaired it, and they cannot move: nova-evac admit " + r.Host,
	}
}
