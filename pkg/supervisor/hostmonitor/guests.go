package hostmonitor

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file detects a boot that no gate has reported, and has package remedy find the guests that it has left off. A
// host is inspected when a monitor starts, and whenever its connection or its nova-compute has been interrupted. A
// machine that has not booted costs one request.

const (
	// oldestBoot is how long before a monitor's start a boot is still inspected. Nobody waits for guests that have been
	// off for longer.
	oldestBoot = 24 * time.Hour
	// unseenOutage takes its place if Nova does not provide the uptime. A guest that has shut itself down then looks
	// like one that a boot has left off.
	unseenOutage = time.Hour
	// powerSyncTime is how long after an inspection Nova has stopped all guests that are off. It does so within a minute
	// of the start of nova-compute (nova/service.py, periodic_fuzzy_delay).
	powerSyncTime = 2 * time.Minute
	// reinspectInterval is the interval between inspections of a host with guests that are off.
	reinspectInterval = 30 * time.Second
)

// inspection is what is known about a host's guests since the last interruption.
type inspection struct {
	// session is the state of the host to which the other fields belong, and began is when it was first seen.
	session session
	began   time.Time
	// dueSince is since when Nova has had the host up without a complete inspection.
	dueSince time.Time
	// unseenSince is the earliest start of an outage that nobody has seen.
	unseenSince time.Time
	// clearedAt is when the host's guests were last proven to be as they should be. An earlier boot does not matter.
	clearedAt time.Time
	// interruptedAt is the last poll that began with nothing to inspect or to start, or the last heartbeat before that.
	interruptedAt time.Time

	// inspectedAt is when the last inspection began.
	inspectedAt time.Time
	// inspectedUnder is the start of the cluster's connection to the host at the last inspection; zero if unknown.
	inspectedUnder time.Time

	// recordID identifies the host's record at the last poll; it is empty if there was none.
	recordID string
	// recorded is the outage of the last record of a boot since the cluster last connected to the host; zero if none.
	recorded record.Outage

	// complete is true if off is valid. next is when the inspection is repeated; zero if never.
	complete bool
	next     time.Time
	off      []nova.Server
	outage   outage
	// offFoundAt is when guests were first found off.
	offFoundAt time.Time
	// boot is that of outage, while an inspection is in progress or is repeated.
	boot *remedy.Boot
}

// session changes whenever a host may have rebooted.
type session struct {
	up, connected, unreachable bool
	// listens is true if a probe has found pacemaker_remote. Nothing else shows a quick reboot of a parked host.
	listens     bool
	connectedAt time.Time
}

// outage is the interval in which a host's guests went off, on Nova's clock.
type outage struct {
	from, to history.Time
	// booted is true if the machine's uptime proves that it booted between earliestBoot and to.
	booted       bool
	earliestBoot history.Time
}

// follows reports whether the machine has certainly booted again since a recorded outage.
func (o outage) follows(recorded record.Outage) bool {
	return o.booted && !recorded.IsZero() && o.earliestBoot.After(history.Stamp(recorded.To))
}

// hasReconnected reports whether the cluster has connected to the host anew since its last inspection. Unlike the order
// of that time and the last heartbeat, this holds whatever the controllers' clocks show.
func (g inspection) hasReconnected() bool {
	return !g.inspectedUnder.IsZero() && !g.inspectedUnder.Equal(g.session.connectedAt)
}

// wasRecorded reports whether the last boot has had a record.
func (g inspection) wasRecorded() bool { return !g.recorded.IsZero() && !g.outage.follows(g.recorded) }

func (o outage) stored() record.Outage {
	return record.Outage{From: o.from.Timestamp(), To: o.to.Timestamp()}
}

// noteSession discards the inspection if the host may have rebooted since. While the host is out of service, its record
// takes care of the guests.
func (h host) noteSession(monitorBegan time.Time) {
	g := &h.guests
	now := session{up: g.session.up, connected: h.isConnected(), unreachable: h.unreachable(),
		listens:     !h.isConnected() && h.probe == cluster.Connectable,
		connectedAt: cmp.Or(h.cover.Connection.Began, g.session.connectedAt)}
	if h.novaKnows() {
		now.up = h.isUp()
	}
	if g.began.IsZero() {
		*g = inspection{session: now, began: h.now, interruptedAt: monitorBegan,
			unseenSince: monitorBegan.Add(-unseenOutage), clearedAt: monitorBegan.Add(-oldestBoot)}
	}
	if g.complete { // the next session must not inherit the time from before the last poll's inspection
		g.dueSince = time.Time{}
	}
	wasFine := g.complete && len(g.off) == 0
	if wasFine {
		g.interruptedAt = h.now
	}
	if h.isDownInNova() && h.lastHeartbeat().Before(g.interruptedAt) {
		g.interruptedAt = h.lastHeartbeat()
	}
	switch {
	case h.isOutOfService():
		*g = inspection{session: now, began: h.now, complete: true,
			unseenSince: h.now, clearedAt: h.now, interruptedAt: h.now}
	case now != g.session:
		if wasFine && !h.healthyAt.IsZero() {
			g.unseenSince = h.healthyAt
		}
		began := h.now
		if now.connected && now.connectedAt.After(g.began) && now.connectedAt.Before(began) { // it is noticed late
			began = now.connectedAt
		}
		if now.connected != g.session.connected || !now.connectedAt.Equal(g.session.connectedAt) {
			g.recorded = record.Outage{}
		}
		g.session, g.began, g.complete, g.next, g.boot = now, began, false, time.Time{}, nil
	}
	if !h.isOutOfService() {
		h.noteRecordChange()
	}
	if g.complete || !h.canBeInspected() {
		g.dueSince = time.Time{}
	} else {
		g.dueSince = cmp.Or(g.dueSince, h.now)
	}
}

// noteRecordChange hands the guests that are off over to a new record. The end of a record proves nothing: it may have
// been lost, or have missed a boot.
func (h host) noteRecordChange() {
	g, id := &h.guests, ""
	if h.record != nil {
		id = h.record.Host + "/" + h.record.ID
	}
	if id == g.recordID {
		return
	}
	isReboot := h.record != nil && h.record.IsReboot()
	if isReboot {
		g.recorded = h.record.Outage
	}
	g.complete = g.complete && isReboot && g.wasRecorded()
	g.recordID, g.next, g.off, g.boot = id, time.Time{}, nil, nil
}

// needsInspection reports whether the guests can and must be inspected now. A heartbeat from before the session may
// predate a reboot.
func (h host) needsInspection() bool {
	g := h.guests
	due := !g.complete || !g.next.IsZero() && !h.now.Before(g.next)
	// Without a connection, nothing else shows a reset that is over before Nova has the host as down.
	due = due || h.heard && g.next.IsZero() && h.now.Sub(g.inspectedAt) >= timing.ServiceDownTime
	return due && h.canBeInspected() && (h.final || !h.lastHeartbeat().Before(g.began.Truncate(time.Second)))
}

// canBeInspected reports whether the host is up, and neither being evacuated nor on its way back from a fencing.
func (h host) canBeInspected() bool { return h.isUp() && (h.record == nil || h.isInService()) }

// awaitsInspection reports whether an inspection is due, now or later.
func (h host) awaitsInspection() bool {
	return !h.guests.next.IsZero() || !h.guests.complete && h.canBeInspected()
}

// inspect finds out which guests of a host are off because it has booted.
func (m *Monitor) inspect(ctx context.Context, h host) error {
	g := &h.guests
	g.inspectedAt = h.now
	if g.boot == nil {
		o, err := m.outageOf(ctx, h)
		if err != nil {
			return err
		}
		g.inspectedUnder = g.session.connectedAt
		if o.booted && o.to.Before(h.clock.Time(g.clearedAt)) {
			g.complete, g.next, g.off = true, time.Time{}, nil
			return nil
		}
		if !g.recorded.IsZero() && !o.follows(g.recorded) { // the record has dated this boot more exactly
			o.to = earliest(o.to, history.Stamp(g.recorded.To))
		}
		g.outage, g.boot = o, m.boot(h, history.Outage(o.from, o.to))
	}
	servers, err := m.Nova.Servers(ctx, h.novaName())
	if err != nil {
		return err
	}
	off, err := g.boot.LeftOff(ctx, servers, g.off)
	if len(off) > 0 && h.record != nil {
		off, err = m.beyondRecord(ctx, h, off)
	}
	if err != nil {
		return err
	}
	if len(g.off) == 0 {
		g.offFoundAt = h.now
	}
	first := !g.complete
	g.complete, g.off, g.next = true, off, time.Time{}
	switch {
	case len(off) > 0:
		g.next = h.now.Add(reinspectInterval)
	case first && (g.outage.booted || h.left): // a guest may have had a task, or was not asked
		g.next = h.now.Add(powerSyncTime)
	case h.record != nil && h.record.IsReboot():
		g.boot = nil // Nova has no marker from which this record could be restored, so it clears no boot
	default:
		g.clearedAt, g.boot = h.now, nil
	}
	return nil
}

func (m *Monitor) boot(h host, outage history.FencingTime) *remedy.Boot {
	return remedy.NewBoot(m.Nova, h.novaName(), outage, func() history.Time { return h.clock.Time(m.Now()) })
}

// recordedBoot returns the boot that the host's record covers.
func (m *Monitor) recordedBoot(h host) *remedy.Boot {
	return m.boot(h, m.State.FencingTime(h.record.Record, h.nova.Service).Assumed())
}

// beyondRecord returns off if the host has booted again since the boot that its record covers, and otherwise nil. A
// fencing's record does not date that boot, and the uptime cannot tell two boots within two minutes apart. A guest that
// ran in between can. Any record reports the instances that are in error.
func (m *Monitor) beyondRecord(ctx context.Context, h host, off []nova.Server) ([]nova.Server, error) {
	g, isReboot, recorded := &h.guests, h.record.IsReboot(), m.recordedBoot(h)
	bootedAgain := len(g.off) > 0 || isReboot && g.outage.follows(h.record.Outage)
	for _, i := range off {
		// The uptime is also too coarse to show that a start in the first minute followed the boot.
		stoppedEarlier := i.VMState == "stopped" && history.Stamp(i.Updated).Before(h.clock.Time(g.began.Add(-powerSyncTime)))
		if bootedAgain || i.VMState == "error" || isReboot && g.outage.booted && stoppedEarlier {
			continue
		}
		covered, err := recorded.HasLeftOff(ctx, i)
		if err != nil {
			return nil, err
		}
		bootedAgain = !covered
	}
	if !bootedAgain {
		return nil, nil
	}
	from, err := m.inheritedStart(ctx, h, g.outage.from)
	g.outage.from, g.recorded = from, record.Outage{}
	return off, err
}

// inheritedStart extends the start of a new outage back to the guests that the host's record has yet to start.
func (m *Monitor) inheritedStart(ctx context.Context, h host, from history.Time) (history.Time, error) {
	if h.record == nil || !h.record.StartsAllGuests() {
		return from, nil
	}
	first, err := m.recordedBoot(h).FirstStop(ctx)
	if first.IsZero() {
		return from, err
	}
	return earliest(from, first), err
}

func earliest(a, b history.Time) history.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// outageStart returns from when Nova may have stopped guests because the host was going down. A nova-compute that is
// stopping still records the end of each guest, and sends heartbeats.
func (h host) outageStart() history.Time {
	from := h.clock.Time(h.guests.interruptedAt.Add(-timing.ComputeShutdown))
	if len(h.guests.off) > 0 { // they have been off since an earlier boot
		return earliest(from, h.guests.outage.from)
	}
	return from
}

// outageOf returns when the host's guests went off, if they did.
func (m *Monitor) outageOf(ctx context.Context, h host) (outage, error) {
	uptime, err := m.Nova.Uptime(ctx, h.novaName())
	switch {
	case nova.IsDenied(err), errors.Is(err, nova.ErrNotFound):
		return outage{from: earliest(h.clock.Time(h.guests.unseenSince), h.outageStart()), to: h.clock.Time(h.guests.began)}, nil
	case err != nil:
		return outage{}, err
	}
	o := outage{earliestBoot: h.clock.Time(h.now.Add(-uptime - nova.UptimeResolution)), booted: true}
	o.from, o.to = earliest(o.earliestBoot, h.outageStart()), h.clock.Time(m.Now().Add(-uptime)).Add(h.clock.Spread)
	return o, nil
}

// offInstances returns the guests that are off, as status lists them.
func (g inspection) offInstances() (all []status.Instance) {
	for _, i := range g.off {
		all = append(all, status.Instance{ID: i.ID, Name: i.Name, State: record.InstanceSkipped})
	}
	return all
}
