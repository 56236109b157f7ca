package operator

import (
	"context"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decides whether a host may be forgotten. That opens its gate, and a nova-compute that starts then deletes
// the disks of instances that are under way, and executes the stale requests in its queue.

// Forget has the supervisors delete the records of hosts, and waits for the results. Each host remains forced down and
// disabled in Nova, but the Nova marker is replaced, so that no supervisor restores the record. The guests that a boot
// has left off are marked as stopped.
//
// Forget refuses a host whose evacuation has begun and not ended, one that keeps the old disk of an unproven instance,
// and one that awaits a purge unless PurgeConfirmed has it.
func (o Commands) Forget(ctx context.Context, hosts ...string) error {
	return o.request(ctx, record.RequestForget, hosts, o.checkForget)
}

// CheckForget returns the error with which Forget would refuse a host, whatever the operator confirms. It changes
// nothing.
func (o Commands) CheckForget(ctx context.Context, h Host) error {
	records := h.records()
	if !h.Recorded && h.Service.Marked() {
		records = []record.Stored{{Record: newRecord(h.Service, "", o.Now())}}
	}
	for _, r := range records {
		hasBegun, err := o.hasEvacuationBegun(ctx, r, h.Service)
		if err != nil {
			return err
		}
		if hasBegun {
			return beingEvacuatedError(h.Name, r, h.Recorded)
		}
	}
	return o.checkOldDisks(ctx, h)
}

func (o Commands) checkForget(ctx context.Context, host string, f lookupResult) (target, error) {
	h, err := f.host(host)
	hasGuestsOff := h.Service.Up && o.Rebooted[h.Service.Host].Off > 0
	t := target{host, f, h.Service, h.Recorded || h.Service.Marked() || hasGuestsOff}
	if err == nil {
		err = o.CheckForget(ctx, h)
	}
	for _, r := range h.records() {
		if err == nil {
			err = o.checkRecord(t, r, record.RequestForget)
		}
	}
	return t, err
}

// hasEvacuationBegun reports whether r's evacuation is unfinished, and has an owner or has left traces. Those count
// only for a host that Nova has: the evacuation of any other could never end.
func (o Commands) hasEvacuationBegun(ctx context.Context, r record.Stored, service nova.Service) (bool, error) {
	switch {
	case r.Err == nil && !r.Unfinished():
		return false, nil
	case hasEvacuator(r):
		return true, nil
	case service.Host == "":
		return false, nil
	case r.Done+r.Failed > 0:
		return true, nil
	}
	// The counts start over with each fencing, and may lag behind Nova.
	return nova.IsPartlyEvacuated(ctx, o.Nova, service.Host)
}

// hasEvacuator reports whether r's owner may request evacuations. One that carries out a forget requests none.
func hasEvacuator(r record.Stored) bool {
	return r.Err == nil && r.Unfinished() && r.Owner != "" && r.Request != record.RequestForget
}

// beingEvacuatedError says how r's evacuation can end. isStored is false if only Nova's marker remains of r.
func beingEvacuatedError(host string, r record.Stored, isStored bool) error {
	advice := "Wait for its end, which 'nova-evac status " + host + "' shows"
	switch {
	case r.Err != nil || !isStored:
		advice = "Finish it with 'nova-evac host " + host + "'"
	case r.OnHold():
		advice = "Finish it with 'nova-evac resume " + r.Host + "'"
	}
	return fmt.Errorf("host %s: its evacuation has not ended, and a boot without its record could delete disks or "+
		"start second guests. %s. To keep the remaining instances on the host instead: nova-evac admit %[1]s",
		host, advice)
}
