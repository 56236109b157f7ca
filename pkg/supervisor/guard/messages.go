package guard

import (
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Blockers of a new evacuation. A held record shows them with the command that lifecycle.Resumable adds.

func inMaintenanceMode() record.Message {
	return record.Message{Reason: record.ReasonMaintenance,
		Problem: "The cluster is in maintenance mode.", Next: "Evacuation starts when that ends."}
}

func tooLargeShare(o downCount, share int) record.Message {
	return tooManyDown(o, fmt.Sprintf("%d%% (storm_share)", share))
}

func tooManyHosts(o downCount, hosts int) record.Message {
	return tooManyDown(o, fmt.Sprintf("%d (storm_hosts)", hosts))
}

// tooManyDown reports a storm: so many compute hosts are down that something else may be broken.
func tooManyDown(o downCount, limit string) record.Message {
	names := ""
	if len(o.hosts()) > 0 {
		names = " (" + hostname.Few(o.hosts()) + ")"
	}
	return record.Message{
		Reason:  record.ReasonStorm,
		Problem: fmt.Sprintf("%d of %d compute hosts are down%s; the limit is %s.", o.down(), o.all, names, limit),
		Next: "Check the network. If they only lost power, run nova-evac admit --all. " +
			"Evacuation starts automatically when fewer are down.",
	}
}

func stormCooldown(cooldown time.Duration) record.Message {
	return record.NoActionNeeded(record.ReasonStorm, "Too many compute hosts were down a moment ago.",
		fmt.Sprintf("Evacuation starts %s after the storm has ended (storm_delay).", record.FormatDuration(cooldown)))
}

// serviceMissing reports that Nova services are down without which no evacuation succeeds.
func serviceMissing(names []string) record.Message {
	return record.Message{Reason: record.ReasonNovaUnavailable,
		Problem: fmt.Sprintf("No %s is running, so Nova cannot evacuate.", strings.Join(names, " and no ")),
		Next:    "Evacuation starts automatically when one is.", Action: "On a controller, start " + names[0] + "."}
}

// otherHostsUnreachable reports that hosts may have died without the cluster or Nova having detected it yet.
func otherHostsUnreachable(others undetectedFailures, until time.Time) record.Message {
	by := until.UTC().Format("15:04:05Z")
	switch {
	case others.unreachable == 0:
		return record.NoActionNeeded(record.ReasonStorm,
			fmt.Sprintf("Evacuation starts in %s, unless more hosts fail.", record.FormatDuration(SettleTime)), "")
	case others.storm:
		return record.NoActionNeeded(record.ReasonStorm,
			fmt.Sprintf("%d more hosts are unreachable; if they have failed, "+
				"too many are down to start (storm_share, storm_hosts).", others.unreachable),
			fmt.Sprintf("nova-evac decides by %s.", by),
		)
	}
	return record.NoActionNeeded(record.ReasonStorm,
		fmt.Sprintf("Other hosts are unreachable (%d), and Nova would still schedule instances there.",
			others.unreachable),
		fmt.Sprintf("Evacuation starts when they respond or are fenced, by %s at the latest.", by),
	)
}
