package hostmonitor

import (
	"context"
	"errors"
	"maps"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file gathers the Facts.

// freshness is how old the facts of a poll may be.
type freshness int

const (
	// cached: all is well, and nothing has happened. The view may be a minute old.
	cached freshness = iota
	// changed: all was well, but something has happened. The last listing of Nova's services still serves.
	changed
	// current: a host is in doubt.
	current
	// fresh: no cache is used, because an action follows.
	fresh
)

const (
	// listingMaxAge is longer than the interval at which a supervisor lists Nova's services for other reasons.
	listingMaxAge = 45 * time.Second
	// cachedViewMaxAge limits the load on a cluster whose alerts do not arrive.
	cachedViewMaxAge = time.Minute
	// queryTime limits the queries about single hosts in one poll. A request to a dead nova-compute takes a minute.
	queryTime = 8 * time.Second
	// queryConcurrency is the number of hosts that are queried concurrently.
	queryConcurrency = 8
)

// observe renews the facts, except for what queryHosts adds. It returns the fencing history.
func (m *Monitor) observe(ctx context.Context, age freshness) ([]cluster.Fencing, error) {
	if err := m.readConfiguration(ctx, age); err != nil {
		return nil, err
	}
	fencings, err := m.Fencings(ctx)
	if err != nil {
		return nil, err
	}
	before := m.facts.View
	if err := m.readState(ctx, age); err != nil {
		return nil, err
	}
	if err := m.renewViewAfter(ctx, fencings); err != nil {
		return nil, err
	}
	// Only the connection shows whether a remote node has failed or left, and only one controller gets its alert.
	if age != fresh && hasLostRemoteNode(before, m.facts.View) {
		m.coverageStale.Store(true)
		if err := m.readConfiguration(ctx, age); err != nil {
			return nil, err
		}
	}
	m.facts.Health, err = m.readHealth(ctx) // after Nova, which may have taken a while
	if err != nil {
		return nil, err
	}
	m.State.OnFencings(fencings, m.facts.Coverage)
	m.facts.ControllerLoss = m.State.ControllerLoss()
	m.forgetRemovedNodes()
	m.findIronic(ctx)
	for _, h := range m.facts.nodes() {
		h.noteDevices(m.coverageReadAt)
	}
	hosts := m.facts.hosts()
	var doubted []host
	for _, h := range hosts {
		h.noteFencings(fencings, m.facts.Began)
		h.noteLoss()
		h.noteBeat()
		if h.needsProbe() {
			doubted = append(doubted, h)
		} else {
			h.noteProbe(cluster.NotProbed)
		}
	}
	if err := m.probe(ctx, doubted); err != nil {
		return nil, err
	}
	m.readVerdicts(ctx, hosts)
	m.noteLateHosts(ctx, hosts)
	for _, h := range hosts {
		h.settleFencings(m.facts.Began)
		h.noteSparing()
		h.noteHeartbeats(m.facts.Directory.Services)
		h.noteSession(m.facts.Began)
		h.noteAbsence()
	}
	m.readBoots(ctx, hosts)
	m.readMounts(ctx, hosts)
	m.facts.noteHealth(hosts)
	return fencings, nil
}

// renewViewAfter queries the cluster again if the view shows the target of a new fencing as live. A cached view may be
// from before the node's loss, and settleFencings would then drop that fencing for good.
func (m *Monitor) renewViewAfter(ctx context.Context, fencings []cluster.Fencing) error {
	latest, isInDoubt := map[string]time.Time{}, false
	for _, f := range fencings {
		latest[f.Target] = timing.Later(latest[f.Target], f.Completed)
		if f.Completed.After(m.lastFencings[f.Target]) && m.facts.View.Nodes[f.Target].Live() {
			isInDoubt = true
		}
	}
	if isInDoubt {
		view, err := m.State.View(ctx, 0)
		if err != nil {
			return err
		}
		m.facts.View = view
	}
	m.lastFencings = latest
	return nil
}

func hasLostRemoteNode(before, now cluster.View) bool {
	for name, node := range now.Nodes {
		if node.Remote && !node.Online && before.Nodes[name].Online {
			return true
		}
	}
	return false
}

// readConfiguration rereads the cluster's configuration if it may have changed. If the maintenance windows cannot be
// read, the last ones count; but no action follows then.
func (m *Monitor) readConfiguration(ctx context.Context, age freshness) error {
	stale := m.coverageStale.Swap(false)
	maxAge := idleInterval
	if m.facts.hasFailingDevices() {
		maxAge = watchInterval
	}
	if m.facts.hasSparedHosts() {
		maxAge = busyInterval
	}
	if !stale && age != fresh && !m.coverageReadAt.IsZero() && m.Now().Sub(m.coverageReadAt) < maxAge {
		return nil
	}
	coverage, err := m.Coverage(ctx)
	if err != nil {
		m.coverageStale.Store(true)
		return err
	}
	if !m.coverageReadAt.IsZero() && coverage.LastHealthFencing != m.facts.Coverage.LastHealthFencing {
		m.facts.HealthFencingSeenAt = m.Now()
	}
	m.facts.Coverage, m.coverageReadAt = coverage, m.Now()
	disarmed, err := m.Records.Disarmed(ctx)
	if err == nil {
		m.facts.Disarmed = disarmed
		return nil
	}
	m.coverageStale.Store(true)
	if age == fresh {
		return err
	}
	return nil
}

// readState reads the cluster's view, Nova's services and the records concurrently. An error of Nova is one of the facts.
func (m *Monitor) readState(ctx context.Context, age freshness) error {
	view, records := m.facts.View, m.State.CachedRecords()
	group, groupCtx := errgroup.WithContext(ctx)
	if age != cached || m.Now().Sub(m.viewReadAt) >= cachedViewMaxAge {
		maxAge := busyInterval
		if age == fresh {
			maxAge = 0
		}
		m.viewReadAt = m.Now()
		group.Go(func() (err error) { view, err = m.State.View(groupCtx, maxAge); return err })
	}
	if age == fresh {
		group.Go(func() (err error) { records, err = m.Records.Query(groupCtx); return err })
	}
	last := m.lastListing()
	if age == current || age == fresh || m.Now().Sub(last.at) > listingMaxAge {
		group.Go(func() error { last = m.list(groupCtx); return nil })
	}
	if err := group.Wait(); err != nil {
		m.viewReadAt = time.Time{}
		return err
	}
	if age != fresh { // Nova may have taken a while
		records = m.State.CachedRecords()
	}
	f := &m.facts
	f.Now, f.View, f.Records, f.Unparked = m.Now(), view, records, m.Unparked()
	f.LastWrites = m.LastWrites()
	f.Directory, f.NovaErr, f.NovaFailedAt = m.State.Directory(last.services), last.err, last.failedAt
	return nil
}

func (m *Monitor) lastListing() listing {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.listing
}

// list lists Nova's services. A survey does not wait for a Nova that hangs.
func (m *Monitor) list(ctx context.Context) listing {
	if m.facts.Final {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, queryTime)
		defer cancel()
	}
	services, err := m.Nova.Services(ctx)
	failedAt := m.Now()
	if last := m.lastListing(); last.err != nil {
		failedAt = last.failedAt
	}
	return listing{services: services, err: err, failedAt: failedAt}
}

// forgetRemovedNodes gives each node of the configuration a Memory, and drops all others.
func (m *Monitor) forgetRemovedNodes() {
	known := map[string]*Memory{}
	for _, node := range m.facts.nodeNames() {
		known[node] = m.facts.memoryOf(node)
	}
	maps.DeleteFunc(m.facts.Memory, func(node string, _ *Memory) bool { return known[node] == nil })
	maps.Copy(m.facts.Memory, known)
}

// findIronic notes the controllers whose nova-compute manages bare-metal nodes. Nova's client caches the answers.
func (m *Monitor) findIronic(ctx context.Context) {
	for _, h := range m.facts.hosts() {
		if h.cover.Member && !h.cover.Hooked && h.nova.State == hostname.Unique && !h.wasComputeHost {
			hypervisor, _ := m.Nova.Hypervisor(ctx, h.novaName()) // in doubt it is a compute host
			h.runsIronic = hypervisor.Type == nova.Ironic
		}
	}
}

func (m *Monitor) probe(ctx context.Context, hosts []host) error {
	nodes := map[string]string{}
	for _, h := range hosts {
		nodes[h.name] = ""
		if h.nova.State == hostname.Unique {
			nodes[h.name] = h.nova.Service.Host
		}
	}
	results, err := m.State.Probe(ctx, nodes)
	if err != nil {
		return err
	}
	for _, h := range hosts {
		h.noteProbe(results[h.name])
	}
	return nil
}

// queryHosts counts the instances and inspects the guests of the hosts whose condition depends on that. The next poll
// continues with what remains after queryTime.
func (m *Monitor) queryHosts(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	hosts := m.facts.hosts()
	errs := make([]error, len(hosts))
	group := parallel.Limited(queryConcurrency)
	for n, h := range hosts {
		if h.isHealthy() && h.guests.complete && !h.disabledByOperator() && len(h.fencings) == 0 && h.fault() == nil {
			h.count = instanceCount{}
		}
		if !h.needsCount() && !h.needsInspection() {
			continue
		}
		group.Go(func() {
			if h.needsCount() {
				errs[n] = m.countInstances(ctx, h)
			}
			if h.needsInspection() && errs[n] == nil {
				errs[n] = m.inspect(ctx, h)
			}
		})
	}
	group.Wait()
	return errors.Join(errs...)
}

// recordHostsThatAreOff records the hosts that are certainly off, as the hook would. It first observes them again,
// because the facts may be stale and another supervisor may have been faster.
func (m *Monitor) recordHostsThatAreOff(ctx context.Context) error {
	off := map[string]condition{}
	for _, h := range m.facts.hosts() {
		if c := h.judgeFencing(); c.off() {
			off[h.name] = c
		}
	}
	if len(off) == 0 {
		return nil
	}
	if _, err := m.observe(ctx, fresh); err != nil {
		return err
	}
	var errs []error
	for _, h := range m.facts.hosts() {
		if c := h.judgeFencing(); c.off() && c == off[h.name] {
			errs = append(errs, m.recordAsFenced(ctx, h, c))
		}
	}
	return errors.Join(errs...)
}

func (m *Monitor) recordAsFenced(ctx context.Context, h host, c condition) error {
	stamp := record.Stamp{At: m.Now(), By: m.Machine}
	found, proof := record.ConfirmedOff, "an operator has confirmed that the host is off"
	if c == resetOff {
		found, proof = record.FoundUnknown, "the watchdog timeout has expired"
	}
	var stored record.Stored
	var err error
	if h.record == nil {
		stored, err = m.Records.Create(ctx, record.NewlyFenced(h.cover.Plug, h.nodeUnlessPlug(), stamp).WithFound(found))
	} else {
		next, _ := h.record.FencedAgain(h.record.Node, stamp)
		stored, err = m.Records.Replace(ctx, *h.record, next.WithFound(h.record.FoundAfter(found)))
	}
	if errors.Is(err, store.ErrExists) || errors.Is(err, store.ErrConflict) {
		return nil
	}
	if err != nil {
		return err
	}
	m.Log.WithField("host", h.cover.Plug).Warn(proof + ", and it is unreachable: recorded as fenced")
	m.noteRecord(stored)
	return m.Ban(ctx, h.name)
}

// noteRecord adds a record that the monitor has written to the facts of this poll.
func (m *Monitor) noteRecord(stored record.Stored) {
	m.facts.Records = append([]record.Stored{stored}, m.facts.Records...)
	m.State.Reread()
}

// nodeUnlessPlug returns the value of record.Record.Node for the host.
func (h host) nodeUnlessPlug() string {
	if h.name == h.cover.Plug {
		return ""
	}
	return h.name
}
