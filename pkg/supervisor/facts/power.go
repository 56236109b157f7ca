package facts

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file tells from the probes, the gates and the cluster whether a fenced host is on, and may run nova-compute.

// TooEarlyToBoot reports whether a host that is recorded as off was fenced too recently to have booted since. If its
// machine is reachable anyway, it is still going down, or the fence device powered off another machine or none.
func (f *Facts) TooEarlyToBoot(r record.Record) bool {
	return r.Power == record.PowerOff && f.Now().Sub(f.FencedAt(r)) < timing.MinBoot/2
}

// IsSwitchable reports whether the supervisor can power a node on and off, and query its gate.
func (f *Facts) IsSwitchable(node string) bool {
	_, isNode := f.Views.Last().Nodes[node]
	return isNode && f.Cluster != nil
}

// IsMember reports whether a node is a full member of the cluster. Pacemaker knows whether a full member is on.
func (f *Facts) IsMember(node string) bool {
	n, known := f.Views.Last().Nodes[node]
	return known && !n.Remote
}

// MemberOnline reports whether a node is a full member that is online, which proves that it is powered on. For a remote
// node it proves nothing: Pacemaker shows one as online while it tries to connect, even if the node is off.
func (f *Facts) MemberOnline(ctx context.Context, node string) bool {
	if n, known := f.Views.Last().Nodes[node]; known && n.Remote {
		return false
	}
	view, err := f.View(ctx, BusyPollInterval)
	n, known := view.Nodes[node]
	return err == nil && known && !n.Remote && n.Online
}

// PoweredOn returns the fenced hosts that are recorded as powered on, by their names in Nova. It omits those whose
// nova-compute waits for a supervisor.
func (f *Facts) PoweredOn(directory hostname.Directory) map[string]bool {
	on := map[string]bool{}
	for _, r := range f.CachedRecords() {
		if r.Err != nil || r.Power == record.PowerOff || f.IsKeptByGate(r) {
			continue
		}
		for _, service := range ServicesOf(directory, r.Record) {
			on[service.Host] = true
		}
	}
	return on
}

// HasRejoined reports whether a fenced node is a full member that is in the cluster again. Nothing else may show that
// an operator has powered it on: it has no address to probe, and its gate holds nova-compute back.
func (f *Facts) HasRejoined(ctx context.Context, node string) bool {
	if !f.IsMember(node) || !f.Views.Last().Nodes[node].Live() {
		return false
	}
	view, err := f.ViewNow(ctx) // the last one may be from before the fencing
	return err == nil && view.Nodes[node].Live()
}

// ObserveFenced records the result of a probe of a host that is off according to its record.
func (f *Facts) ObserveFenced(r record.Record, result cluster.ProbeResult) {
	f.Probes.ObserveFenced(r, result.On(), f.Probes.IsOff(r.NodeName(), f.Now()), f.TooEarlyToBoot(r), f.Now())
}

// MayStartSoon reports whether a supervisor may be about to power a host on or to release it.
func MayStartSoon(r record.Record) bool { return r.Request != "" || !r.Unfinished() && r.Owner != "" }

// MayBeStopped reports whether, by its record, a host has been off since its fencing, or may be behind its gate.
func MayBeStopped(r record.Record) bool {
	return r.Power == record.PowerOff || r.Power == record.PowerOn && r.HoldsGate()
}

// IsComputeStopped reports whether a fenced host has been off since its fencing, or its gate holds nova-compute.
func (f *Facts) IsComputeStopped(ctx context.Context, r record.Record) bool {
	node := r.NodeName()
	if !f.IsSwitchable(node) || !MayBeStopped(r) {
		return false
	}
	if r.Power == record.PowerOn {
		waits, err := f.GateWaits(ctx, r)
		return err == nil && waits
	}
	if !f.Probes.IsOff(node, f.Now()) {
		round, err := f.SendProbes(ctx, r, cluster.MinProbes)
		if err != nil || round.Result.On() {
			return false
		}
		if round.Result == cluster.NotProbed && !f.IsMember(node) {
			return f.IsRecordedAsOff(ctx, r.Host)
		}
	}
	return !f.MemberOnline(ctx, node)
}

// IsRecordedAsOff stands in for the probe of a machine without an address. The cached record may be a minute old. A
// rollback of the CIB can bring back an older one still, so the cluster and Nova must agree with it.
func (f *Facts) IsRecordedAsOff(ctx context.Context, host string) bool {
	records, err := f.Records.Query(ctx)
	r, found := store.Find(records, host)
	if err != nil || !found || r.Err != nil || r.Power != record.PowerOff || !isStampedByFencing(r.Record) {
		return false
	}
	if view, err := f.View(ctx, BusyPollInterval); err != nil || view.Nodes[r.NodeName()].Online {
		return false
	}
	service, err := f.ServiceOf(ctx, r.Record)
	return err == nil && service.ForcedDown
}

// isStampedByFencing reports whether r was written when its host was fenced. A record that was restored later, or that
// admit has made, has the host as off without any evidence.
func isStampedByFencing(r record.Record) bool { return r.StampedBy != "" }
