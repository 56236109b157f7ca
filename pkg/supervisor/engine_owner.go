package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file implements the interfaces of package evacuate, for the owner of a host and for an observer.

// recordedHost is the evacuate.Cluster of a host with a record.
type recordedHost struct {
	s *Supervisor
	// record returns the record as it is now.
	record func() record.Record
}

func (h recordedHost) FencingTime(clock history.Clock, marker record.NovaMarker) history.FencingTime {
	return h.s.facts.FencingTimeBy(h.record(), clock, marker)
}

func (h recordedHost) OnPoll(services []nova.Service) evacuate.FencedHosts {
	return h.s.destinations.Fenced(h.s.facts.Directory(services))
}

func (h recordedHost) Gap(services []nova.Service) history.Gap { return h.s.facts.Gap(services) }

func (h recordedHost) LastMark() (time.Time, bool) {
	known := h.s.findings.StorageOf(h.record())
	return known.LastMark, known.HasMarked()
}

func (h recordedHost) KnownGroup(ctx context.Context, host string) ([]string, error) {
	return h.s.sharing.GroupOf(ctx, host)
}

func (h recordedHost) MuteHosts(host string, asked []string) map[string]bool {
	return h.s.findings.MuteHosts(host, asked)
}

func (h recordedHost) IsFullMember() bool { return h.s.findings.IsFullMember(h.record()) }

func (h recordedHost) Vetoes(host string) permit.Vetoes { return h.s.findings.HostState(host).Vetoes }

// observation returns the means to judge a recorded host's instances as its owner does. host is its name in Nova.
func (s *Supervisor) observation(r record.Record, host string) evacuate.Observation {
	return evacuate.Observation{
		Host: host, Record: r, Cluster: recordedHost{s, func() record.Record { return r }}, CanReturn: s.vetoes.CanReturn(r),
		Monitors: s.monitors, AsksMonitors: s.does(AskingMonitors), RemovesGuests: s.does(RemovingGuests),
	}
}

// engineOwner is the evacuate.Owner of a claimed host.
type engineOwner struct {
	recordedHost
	e      *evacuator
	engine *evacuate.Engine
	// forgets is true if an operator had asked to forget the host before the engine began.
	forgets, hasPolled bool
	beforeFirstPoll    func()
}

// newEngine returns the engine that evacuates the host, whose name in Nova is host.
func (e *evacuator) newEngine(host string, ledger *evacuate.Ledger, beforeFirstPoll func()) *evacuate.Engine {
	s, claimed := e.s, e.stored()
	engine := &evacuate.Engine{
		Host: host, Marker: claimed.NovaMarker(), PriorClaim: e.prior, Unconfirmed: claimed.Unconfirmed || e.unconfirmed,
		AdmitRequested: claimed.Request == record.RequestAdmit, Listed: e.listed,
		Earlier: evacuate.DiskHistory{HasHadYes: e.claimed.Storage.IsShared, WasSilent: e.claimed.Silent > 0},

		Nova:     &groupedNova{Nova: s.Nova, first: s.unsharedNova, spacing: s.claims.listSpacing, now: s.Now},
		Monitors: notingMonitors{s.monitors, e.noteSharing}, AsksMonitors: s.does(AskingMonitors),
		RemovesGuests: s.does(RemovingGuests), Policy: s.Policy.For(e.claimed),
		Ledger: ledger, Throttle: &s.throttle, Now: s.Now, Log: e.log,
	}
	engine.Owner = &engineOwner{
		recordedHost: recordedHost{s, func() record.Record { return e.stored().Record }},
		e:            e, engine: engine, forgets: claimed.Request == record.RequestForget, beforeFirstPoll: beforeFirstPoll,
	}
	return engine
}

func (o *engineOwner) OnPoll(services []nova.Service) evacuate.FencedHosts {
	// The unconfirmed flag is deleted with the record, and the host may be recorded again immediately. So the in-flight
	// window has to close first. The engine also gets one round to force the host down: without that mark, a forgotten
	// host would count as lost, and be fenced again.
	host := o.engine.Host
	service, _ := history.ServiceOf(services, host)
	if o.forgets && o.engine.InFlightWindowClosed() && (service.ForcedDown || o.hasPolled) {
		o.e.cancel(errForgotten)
	}
	if !o.hasPolled {
		o.e.suspectBoot(service, services)
	}
	o.hasPolled = true
	directory := o.s.facts.Directory(services)
	o.e.mergeDuplicates(directory, host)
	hosts := o.s.destinations.Fenced(directory)
	hosts.MaybeRunning[host] = o.e.neverOff()
	return hosts
}

// LastMark goes by the record for hasMarked, so that the engine has a mark noted there.
func (o *engineOwner) LastMark() (lastMark time.Time, hasMarked bool) {
	r := o.record()
	return o.s.findings.StorageOf(r).LastMark, r.Storage.HasMarked()
}

func (o *engineOwner) Share(destinations int) (slots, burst int) {
	if o.forgets {
		return 0, 0
	}
	return share(o.s.facts.CachedRecords(), o.s.Policy, o.e.claimed.Host, destinations)
}

// BeforeFirstRequest ignores the result: the engine notices a canceled claim by itself.
func (o *engineOwner) BeforeFirstRequest() (hasActed bool) {
	if o.s.Commands.Before == nil {
		return false
	}
	o.e.runUntilSuccess("before_evacuation", o.s.Commands.Before, o.engine.Host)
	return true
}

func (o *engineOwner) Forecast(ctx context.Context) (evacuate.Forecast, error) {
	if !o.s.does(Forecasting) {
		return nil, nil
	}
	return o.s.Forecast(ctx, o.engine.Host)
}

func (o *engineOwner) OnRemoval(r evacuate.Removal) {
	o.e.log.WithField("instance", r.ID).WithField("project", r.Project).
		Warnf("its leftover guest on %s is shut down: Nova cannot adopt it", r.Host)
	o.s.Observer.OnRemoval(o.record(), r)
}

func (o *engineOwner) PurgeQueues(ctx context.Context, host string) error {
	return o.s.queues.Purge(ctx, host)
}

func (o *engineOwner) ReadVetoes(ctx context.Context, host string) (permit.Vetoes, error) {
	return o.s.vetoes.ReadOfHost(ctx, host)
}

func (o *engineOwner) NoteMark(_ context.Context, kind instancemonitor.StorageKind) error {
	return o.e.storeStorage(record.Storage{Kind: string(kind)})
}

func (o *engineOwner) MarkUnconfirmed(context.Context) error {
	return o.e.update(sameGeneration, func(r *record.Record) { r.Unconfirmed = true })
}

func (o *engineOwner) Source(l history.Liveness) evacuate.SourceState { return o.e.source(l) }
func (o *engineOwner) LostHosts(services []nova.Service) []string {
	return o.s.destinations.Lost(services)
}
func (o *engineOwner) CheckQuorum() error          { return o.s.facts.CheckQuorum() }
func (o *engineOwner) MachineOff() bool            { return o.e.machineOff() }
func (o *engineOwner) CanReturn() bool             { return o.s.vetoes.CanReturn(o.record()) }
func (o *engineOwner) AbandonedUpTo() int          { return o.record().AbandonedUpTo }
func (o *engineOwner) PollInterval() time.Duration { return o.s.claims.novaPoll() }
func (o *engineOwner) BeforeFirstPoll()            { o.beforeFirstPoll() }
func (o *engineOwner) AwaitMark(ctx context.Context) {
	o.s.marks.AwaitReading(ctx, o.engine.Host)
}
func (o *engineOwner) OnProgress(p evacuate.Progress)    { o.e.report(p) }
func (o *engineOwner) StoreProgress(ctx context.Context) { o.e.storeProgress(ctx) }
