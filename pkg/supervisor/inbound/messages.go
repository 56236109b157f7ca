package inbound

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// rebuildQueuedOnHost reports that a request to rebuild another host's instance may be in this host's RPC queue.
func rebuildQueuedOnHost(instance, source, host string) record.Message {
	return record.NoActionNeeded(record.ReasonInboundInstance,
		fmt.Sprintf("%s stays out of service until instance %s has moved from %s.", host, instance, source),
		"Do not start it manually: it would rebuild that instance a second time.",
	).WithCommand("start it sooner", "nova-evac admit "+host)
}

// migrationToHost reports that an instance was being migrated to the host when the host died.
func migrationToHost(instance, from, host string) record.Message {
	return record.NoActionNeeded(record.ReasonInboundInstance,
		fmt.Sprintf("Instance %s was migrating from %s to %s when the destination failed.", instance, from, host),
		"The host stays out of service until Nova has ended that migration, which usually takes a minute or two.")
}

// evacuationTargetsHost reports that an open evacuation from another host has this host as its destination.
func evacuationTargetsHost(instance, source string) record.Message {
	return record.NoActionNeeded(record.ReasonInboundInstance, inboundProblem(instance, source),
		fmt.Sprintf("The host returns to service when that instance has been evacuated elsewhere, "+
			"or after %.0f minutes.", EvacuationTimeout.Minutes()),
	)
}

func inboundProblem(instance, source string) string {
	return fmt.Sprintf("Nova still shows an unfinished evacuation of instance %s from %s to this host.",
		instance, source)
}

// stalledEvacuationTargetsHost is like evacuationTargetsHost for a source that is not being evacuated now: its
// evacuation is held, or it was forgotten.
func stalledEvacuationTargetsHost(instance, source, host string) record.Message {
	return record.Message{
		Reason:  record.ReasonInboundInstance,
		Problem: inboundProblem(instance, source),
		Next: fmt.Sprintf("nova-evac does not retry it, because %s is held or has no record. "+
			"So this host stays out of service for up to %d minutes.", source, int(EvacuationTimeout.Minutes())),
		Action: "To return it to service now: nova-evac admit " + host,
	}
}
