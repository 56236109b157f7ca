package evacuate

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file writes the owner's claim to Nova, and compares it with the one that Nova has.

// ServiceList is a result of Nova.Services, with the times of its request and its response on this machine's clock.
type ServiceList struct {
	Services            []nova.Service
	Requested, Received time.Time
}

// isCurrent reports whether the list is about as good as a new one. That would be outdated by up to the time of its
// request when it arrives.
func (l ServiceList) isCurrent(now time.Time) bool {
	return l.Services != nil && now.Sub(l.Received) <= max(time.Second, l.Received.Sub(l.Requested))
}

// novaClaim is how far the owner's claim has got in Nova.
type novaClaim struct {
	forceDownSent       bool // forced_down and our claim were written
	forcedDownConfirmed bool // both were read back
	compared            bool // the Nova marker was compared with the claim
}

// disabledReason returns the disabled_reason that names this owner's claim.
func (e *Engine) disabledReason() string { return e.reader.fencing.AddTo(e.Marker).DisabledReason() }

// claimEarly writes the claim without a poll, if Engine.Listed suffices for that. The first poll repeats what fails.
func (e *Engine) claimEarly(ctx context.Context) {
	if !e.Listed.isCurrent(e.Now()) {
		return
	}
	snapshot, err := e.reader.snapshotOf(e.Listed)
	if err == nil {
		_, err = e.claim(ctx, snapshot)
	}
	var superseded *SupersededError
	if err != nil && ctx.Err() == nil && !errors.As(err, &superseded) {
		e.reportError(err)
	}
}

// claim forces the host down with this owner's claim, if Decide would do that whatever the instances are: the host
// cannot have returned. Nothing is submitted before the claim is read back, so Nova need not list them twice. snapshot
// has only the services.
func (e *Engine) claim(ctx context.Context, snapshot history.Snapshot) (sent bool, err error) {
	service, _ := history.ServiceOf(snapshot.Services, e.Host)
	disable, needed := service.ForceDownUpdate(e.disabledReason())
	if !needed || service.Partial || e.forceDownSent || e.forcedDownConfirmed {
		return false, nil
	}
	if service.Up && !service.ForcedDown { // the hook has not reached Nova, or somebody has returned the host to service
		if snapshot.Evacuations, err = e.Nova.Evacuations(ctx, e.Host, snapshot.Fenced.RecordsSince()); err != nil {
			return false, err
		}
	}
	snapshot.Now, snapshot.Clock = e.Now(), e.reader.clock()
	if h := history.Read(snapshot); backInService(h) || h.HeartbeatAfterFencing {
		return false, nil
	}
	if err = e.observeServices(ctx, &snapshot); err == nil {
		err = e.act(ctx, Plan{Service: service, ForceDown: true, Disable: disable})
	}
	e.forceDownSent = err == nil
	return err == nil, err
}

// compareMarker compares this owner's claim with the Nova marker on the host's service. It returns a SupersededError if
// the marker is later, and opens the in-flight window if the record has lost an earlier claim.
func (e *Engine) compareMarker(ctx context.Context, service nova.Service) error {
	found, _ := record.ParseMarker(service.DisabledReason)
	superseded, lost := e.compareClaim(found)
	if superseded {
		return &SupersededError{e.Host, found}
	}
	var err error
	switch {
	case lost:
		err = e.openInFlightWindow(ctx, "the record has lost an earlier owner's claim ("+found.Claim+"), which Nova "+
			"still shows: that owner may have requested evacuations")
	case e.compared, e.Unconfirmed:
	case service.ForcedDown && service.DisabledReason == nova.MasakariReason:
		err = e.openInFlightWindow(ctx, "Masakari has overwritten the disabled_reason, so Nova no longer shows an "+
			"earlier owner's claim: waiting as after a failover")
	case !service.CanStore(e.disabledReason()):
		err = e.openInFlightWindow(ctx, "the operator's disabled_reason is too long to append a claim to it, so Nova "+
			"would not show an earlier owner's: waiting as after a failover")
	}
	e.compared = e.compared || err == nil
	return err
}

// openInFlightWindow makes the engine wait for the requests of an earlier owner of which the record does not know.
func (e *Engine) openInFlightWindow(ctx context.Context, why string) error {
	if err := e.Owner.MarkUnconfirmed(ctx); err != nil {
		return err
	}
	e.Log.Warn(why)
	e.Unconfirmed, e.inFlight = true, history.InFlightWindow{Since: e.Now()}
	return nil
}

// compareClaim compares this owner's claim with a marker read from Nova. superseded is true if the marker names a later
// fencing or claim. lost is true if it names an earlier claim that the record has lost.
func (e *Engine) compareClaim(marker record.NovaMarker) (superseded, lost bool) {
	another := marker.Claim != "" && marker.Claim != e.Marker.Claim
	switch {
	case e.Marker.LaterThan(marker): // the hook of the later fencing has kept a claim that the record lacks
	case marker.LaterThan(e.Marker), another && e.forcedDownConfirmed: // Nova has named our claim before
		return true, false
	}
	return false, another && !e.compared && marker.Claim != e.PriorClaim
}
