package inspection

import (
	"context"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// This file resets the instances that have arrived in error while their old host is away. The verifier finds them, and
// package remedy decides, as it does at that host's return. It needs no claim: the reset touches no guest, rests only
// on what Nova shows, and does nothing if two supervisors send it.

// errHeld means that an operator holds the host.
var errHeld = errors.New("the host is held")

// ResetArrival implements verify.Tracker.Reset. host is the name of the old host's record.
func (in *Inspector) ResetArrival(ctx context.Context, host, id string) verify.ResetState {
	r, isRecorded := in.cachedRecord(host)
	if !isRecorded { // the host was inspected at its return, or an operator has had it forgotten
		return verify.ResetRuledOut
	}
	log := in.Log.WithField("host", host).WithField("instance", id)
	i, err := in.inspectArrival(ctx, r, id)
	switch {
	case err != nil:
		log.Debugf("inspect the instance, which is in error: %v", err)
		return verify.ResetUnknown
	case i.Remedy == remedy.ByWaiting, i.IsHeldByMonitors:
		return verify.ResetPending
	case i.Remedy != remedy.ByReset && i.Remedy != remedy.ByStop:
		return verify.ResetRuledOut
	}
	log = log.WithField("project", i.Project)
	switch err := in.endError(ctx, host, i); {
	case errors.Is(err, errHeld):
		return verify.ResetHeld
	case err != nil:
		log.Warnf("the instance has arrived in error, and is not reset yet: %v", err)
		return verify.ResetPending
	}
	log.Warn(i.Why.Description())
	return verify.ResetDone
}

func (in *Inspector) inspectArrival(ctx context.Context, r record.Record, id string) (remedy.Instance, error) {
	service, err := in.Facts.ServiceOf(ctx, r)
	if err != nil {
		return remedy.Instance{}, err
	}
	in.Findings.AwaitMonitors(ctx)
	return in.Of(r, service.Host, in.Facts.FencingTime(r, service), false).Arrival(ctx, id)
}

// endError resets or stops an instance that has arrived from a recorded host. As with the other steps of an evacuation
// that has begun, only a hold prevents that. It returns errHeld then, and if the record is gone.
func (in *Inspector) endError(ctx context.Context, host string, i remedy.Instance) error {
	if err := in.Facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	r, isRecorded := in.cachedRecord(host) // the inspection may have taken a while
	if !isRecorded || lifecycle.VetoesOf(r, in.Settings, permit.None).Has(permit.Held) {
		return errHeld
	}
	if err := in.CheckUnchanged(ctx, i); err != nil {
		return err
	}
	if err := in.Facts.CheckQuorum(); err != nil {
		return err
	}
	if i.Remedy == remedy.ByStop {
		return in.Nova.Stop(ctx, i.ID)
	}
	return in.Nova.Reset(ctx, i.ID, "active")
}

// cachedRecord returns the record of a host as it was last read, and whether there is a valid one.
func (in *Inspector) cachedRecord(host string) (record.Record, bool) {
	all := in.Facts.CachedRecords()
	n := slices.IndexFunc(all, func(r record.Stored) bool { return r.Err == nil && r.Host == host })
	if n < 0 {
		return record.Record{}, false
	}
	return all[n].Record, true
}
