package losthosts

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file finds the guests that a boot has left off. Nova starts them only with resume_guests_state_on_host_boot, and
// otherwise stops them at its first power sync. It puts those in error that it fails to start. A host is inspected when
// a monitor starts, and whenever its connection or its nova-compute has been interrupted. A machine that has not booted
// costs one request.
//
// That includes a host that is in service and still has a record, because the record covers only its own boot.

const (
	// oldestBoot is how long before a monitor's start a boot is still inspected. Nobody waits for guests that have been
	// off for longer.
	oldestBoot = 24 * time.Hour
	// unseenOutage takes its place if Nova does not provide the uptime. A guest that has shut itself down then looks
	// like one that a boot has left off.
	unseenOutage = time.Hour
	// shutdownTime is how long before a boot its shutdown can have stopped guests, if the host was seen to leave by then.
	shutdownTime = 15 * time.Minute
	// powerSyncTime is how long after an inspection Nova has stopped all guests that are off. It does so within a minute
	// of the start of nova-compute (nova/service.py, periodic_fuzzy_delay).
	powerSyncTime = 2 * time.Minute
	// reinspectInterval is the interval between inspections of a host with guests that are off.
	reinspectInterval = 30 * time.Second
	// countMaxAge is how long the number of instances on a host is cached.
	countMaxAge = time.Minute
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
	// interruptedAt is the last poll that began with nothing to inspect or to start; zero if there was none.
	interruptedAt time.Time

	// inspectedUnder is the start of the cluster's connection to the host at the last inspection; zero if unknown.
	inspectedUnder time.Time

	// recordID identifies the host's record at the last poll; it is empty if there was none.
	recordID string
	// recorded is the outage of the last record of a boot that this session has had; zero if none.
	recorded record.Outage

	// complete is true if off is valid. next is when the inspection is repeated; zero if never.
	complete bool
	next     time.Time
	off      []status.Instance
	outage   outage
	// offFoundAt is when guests were first found off. migrating is true if one may run on another host.
	offFoundAt time.Time
	migrating  bool
	// states caches the state of each guest, so that an inspection can take several polls.
	states map[guestVersion]guestState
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

type guestVersion struct {
	id      string
	updated time.Time
}

// guestState is what an outage has done to a guest.
type guestState int

const (
	// unaffected: the instance's user has stopped it, it came after the outage, or Nova is working on it.
	unaffected guestState = iota
	// crashed: the guest has been off since the outage, and no user has stopped it.
	crashed
	// crashedAgain: the same, and it has run since the outage of the host's record, which therefore does not cover it.
	crashedAgain
	// started: the guest runs, and was started or has arrived since the outage.
	started
	// survived: the guest runs although nothing has started it. There was no boot, or Nova resumes guests after one.
	survived
)

// instanceCount is how many instances Nova had on a host at a given time.
type instanceCount struct {
	// running are those that Nova has as running. stoppedByNova are those that it has stopped or put in error since the
	// host was interrupted.
	total, running, stoppedByNova int
	at                            time.Time
}

func (c instanceCount) known() bool { return !c.at.IsZero() }

// provesNoneDown reports whether the host's failure has left no instance down.
func (c instanceCount) provesNoneDown() bool { return c.known() && c.running+c.stoppedByNova == 0 }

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
		*g = inspection{session: now, began: h.now,
			unseenSince: monitorBegan.Add(-unseenOutage), clearedAt: monitorBegan.Add(-oldestBoot)}
	}
	wasFine := g.complete && len(g.off) == 0
	if wasFine {
		g.interruptedAt = h.now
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
		g.session, g.began, g.complete, g.next, g.states = now, began, false, time.Time{}, nil
		g.recorded = record.Outage{}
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
	g.recordID, g.next, g.off, g.states = id, time.Time{}, nil, nil
}

// needsInspection reports whether the guests can and must be inspected now. A heartbeat from before the session may
// predate a reboot.
func (h host) needsInspection() bool {
	g := h.guests
	due := !g.complete || !g.next.IsZero() && !h.now.Before(g.next)
	return due && h.canBeInspected() && (h.final || !h.lastHeartbeat().Before(g.began.Truncate(time.Second)))
}

// canBeInspected reports whether the host is up, and neither being evacuated nor on its way back from a fencing.
func (h host) canBeInspected() bool { return h.isUp() && (h.record == nil || h.isInService()) }

// awaitsInspection reports whether an inspection is due, now or later.
func (h host) awaitsInspection() bool {
	return !h.guests.next.IsZero() || !h.guests.complete && h.canBeInspected()
}

// needsCount reports whether the host's condition depends on its instances, and their number has to be read.
func (h host) needsCount() bool {
	age := h.now.Sub(h.count.at)
	switch {
	case !h.novaKnows(), h.wasForgotten(), age < countMaxAge:
		return false
	case h.fault() != nil && !h.isOutOfService():
		return true
	case h.isRecovering() && h.judgeFencing() == noFencingProblem:
		return false
	case h.isUnused(): // no instance arrives on a host that is disabled and down
		return h.isUp() && h.cover.Gap && age >= idleInterval
	case len(h.fencings) > 0, !h.lost.at.IsZero():
		return true
	case h.disabledByOperator():
		return !h.isHealthy() || h.cover.Gap
	case h.isDownWhileDisarmed(): // that may last for weeks
		return age >= idleInterval || h.count.at.Before(h.lastHeartbeat())
	}
	return !h.isUp() && !h.disarmed && (!h.machineIsOn() || h.mayHaveRebooted())
}

func (m *Monitor) countInstances(ctx context.Context, h host) error {
	servers, err := m.Nova.Servers(ctx, h.novaName())
	if err != nil {
		return err
	}
	count := instanceCount{total: len(servers), at: h.now}
	since := cmp.Or(h.guests.interruptedAt, h.guests.unseenSince)
	if h.left && h.leftAt.Before(since) {
		since = h.leftAt
	}
	leaving := outage{from: h.clock.Time(since.Add(-nova.UptimeResolution)), to: h.clock.Time(h.now)}
	for _, i := range servers {
		switch {
		case i.Running():
			count.running++
		case i.VMState == "error" && leaving.from.Before(history.Stamp(i.Updated)):
			count.stoppedByNova++ // nova-compute tries to resume guests before its first heartbeat, and cannot be asked yet
		case i.VMState == "stopped":
			state, err := m.guestState(ctx, i, leaving, nil)
			if err != nil {
				return err
			}
			if state == crashed {
				count.stoppedByNova++
			}
		}
	}
	h.count = count
	return nil
}

// inspect finds out which guests of a host are off because it has booted.
func (m *Monitor) inspect(ctx context.Context, h host) error {
	g := &h.guests
	if g.states == nil {
		o, err := m.outageOf(ctx, h)
		if err != nil {
			return err
		}
		g.inspectedUnder = g.session.connectedAt
		if o.booted && o.to.Before(h.clock.Time(g.clearedAt)) {
			g.complete, g.next, g.off = true, time.Time{}, nil
			return nil
		}
		if len(g.off) > 0 && g.outage.from.Before(o.from) { // they have been off since an earlier boot
			o.from = g.outage.from
		}
		g.outage, g.states = o, map[guestVersion]guestState{}
	}
	servers, err := m.Nova.Servers(ctx, h.novaName())
	if err != nil {
		return err
	}
	g.includeUnseenBoots(servers, h.clock.Time(cmp.Or(g.interruptedAt, m.facts.Began).Add(-nova.UptimeResolution)))
	off, err := m.guestsOff(ctx, h, servers)
	if err != nil {
		return err
	}
	if len(off) > 0 && h.record != nil {
		if off, err = m.beyondRecord(ctx, h, servers, off); err != nil {
			return err
		}
	}
	if len(off) > 0 {
		if g.migrating, err = m.hasOpenMigrations(ctx, h, servers); err != nil {
			return err
		}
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
		g.states = nil // Nova has no marker from which this record could be restored, so it clears no boot
	default:
		g.clearedAt, g.states = h.now, nil
	}
	return nil
}

// includeUnseenBoots extends the outage back to the host's first interruption, if an instance was stopped in between. The
// uptime shows only the last boot, and Nova may have stopped the guests after one that no inspection has followed.
func (g *inspection) includeUnseenBoots(servers []nova.Server, interrupted history.Time) {
	if slices.ContainsFunc(servers, func(i nova.Server) bool {
		changed := history.Stamp(i.Updated)
		return i.VMState == "stopped" && interrupted.Before(changed) && changed.Before(g.outage.from)
	}) {
		g.outage.from = interrupted
		clear(g.states)
	}
}

// recordedOutage returns the outage of the host's record, or nil if it has none.
func (m *Monitor) recordedOutage(h host) *history.FencingTime {
	if h.record == nil {
		return nil
	}
	return new(m.State.FencingTime(h.record.Record, h.nova.Service).Assumed())
}

// beyondRecord returns nil if the host's record takes care of off. Otherwise the host has booted again and needs a new
// record. That inherits the guests which the old one has yet to start, so they extend both the result and the outage.
func (m *Monitor) beyondRecord(
	ctx context.Context, h host, servers []nova.Server, off []status.Instance,
) ([]status.Instance, error) {
	g := &h.guests
	if len(g.off) == 0 && !h.hasBootedAgain(servers) {
		return nil, nil
	}
	g.recorded = record.Outage{}
	if !h.record.StartsAllGuests() {
		return off, nil
	}
	recorded := *m.recordedOutage(h)
	for _, i := range servers {
		if i.VMState != "stopped" || isAmong(off, i) || !recorded.MayExplainStop(history.Stamp(i.Updated)) {
			continue
		}
		actions, err := m.Nova.Actions(ctx, i.ID)
		if err != nil && !errors.Is(err, nova.ErrNotFound) {
			return nil, err
		}
		if !history.LeftOff(i, actions, recorded) || history.ReadPower(actions, recorded).Wanted != history.Running {
			continue
		}
		off = append(off, offInstance(i))
		if stopped := history.LastStopByNova(actions); stopped.Before(g.outage.from) {
			g.outage.from = stopped
		}
	}
	return off, nil
}

// hasBootedAgain reports whether the host has booted since the boot that its record covers. A fencing's record does not
// date that boot, and the uptime cannot tell two boots within two minutes apart. A guest that ran in between can.
func (h host) hasBootedAgain(servers []nova.Server) bool {
	g, isReboot := h.guests, h.record.IsReboot()
	if isReboot && g.outage.follows(h.record.Outage) {
		return true
	}
	interrupted := h.clock.Time(g.began.Add(-powerSyncTime))
	return slices.ContainsFunc(servers, func(i nova.Server) bool {
		// The uptime is also too coarse to show that a start in the first minute followed the boot.
		stoppedEarlier := i.VMState == "stopped" && history.Stamp(i.Updated).Before(interrupted)
		mayBeSameBoot := isReboot && g.outage.booted && stoppedEarlier
		return g.states[guestVersion{i.ID, i.Updated}] == crashedAgain && !mayBeSameBoot
	})
}

func offInstance(i nova.Server) status.Instance {
	return status.Instance{ID: i.ID, Name: i.Name, State: evacuate.Skipped}
}

func isAmong(off []status.Instance, i nova.Server) bool {
	return slices.ContainsFunc(off, func(one status.Instance) bool { return one.ID == i.ID })
}

// hasOpenMigrations reports whether the outage may have interrupted a live migration or an evacuation from the host.
// An earlier live migration concerns only its own instance, which package remaining reports instead of starting it.
func (m *Monitor) hasOpenMigrations(ctx context.Context, h host, servers []nova.Server) (bool, error) {
	o := h.guests.outage
	died := history.Outage(o.from, o.to).LiveMigrationsSince()
	moving, err := m.Nova.LiveMigrations(ctx, h.novaName(), servers, died)
	if err != nil {
		return true, err
	}
	for _, migration := range moving {
		if migration.InterruptedAt(died) {
			return true, nil
		}
	}
	evacuations, err := m.Nova.Evacuations(ctx, h.novaName(), time.Time{})
	return slices.ContainsFunc(evacuations, func(e nova.Migration) bool {
		return e.Source == h.novaName() && e.AwaitsSource()
	}), err
}

// outageOf returns when the host's guests went off, if they did.
func (m *Monitor) outageOf(ctx context.Context, h host) (outage, error) {
	left := h.clock.Time(h.leftAt.Add(-nova.UptimeResolution))
	var uptime time.Duration
	var err error
	if m.Uptime != nil {
		uptime, err = m.Uptime(ctx, h.novaName())
	}
	switch {
	case m.Uptime == nil, nova.IsDenied(err), errors.Is(err, nova.ErrNotFound):
		o := outage{from: h.clock.Time(h.guests.unseenSince), to: h.clock.Time(h.guests.began)}
		if h.left && left.Before(o.from) && !h.healthyAt.IsZero() {
			o.from = left
		}
		return o, nil
	case err != nil:
		return outage{}, err
	}
	o := outage{from: h.clock.Time(h.now.Add(-uptime - nova.UptimeResolution)), booted: true}
	o.earliestBoot, o.to = o.from, h.clock.Time(m.Now().Add(-uptime)).Add(h.clock.Spread)
	if h.left && left.Before(o.from) && o.from.Sub(left) <= shutdownTime {
		o.from = left
	}
	return o, nil
}

// guestsOff returns the instances that the outage has left off. A boot spares no guest, so it asks the hypervisor only
// until one runs. Nova's power sync shows the others later. If Nova resumes guests, only those in error have failed.
func (m *Monitor) guestsOff(ctx context.Context, h host, servers []nova.Server) (off []status.Instance, err error) {
	g := &h.guests
	oneRuns, resumes := false, false
	failed := func(i nova.Server) bool { return i.VMState == "error" }
	foundStopped := slices.ContainsFunc(servers, func(i nova.Server) bool { return isAmong(g.off, i) && !failed(i) })
	var unresumed []status.Instance
	// A guest that was started or has arrived since the boot must not end the search before an untouched one was asked.
	byLastChange := func(a, b nova.Server) int { return a.Updated.Compare(b.Updated) }
	for _, i := range slices.SortedStableFunc(slices.Values(servers), byLastChange) {
		known := isAmong(g.off, i)
		if oneRuns && i.VMState == "active" && !known || resumes && !failed(i) {
			continue
		}
		version := guestVersion{i.ID, i.Updated}
		state, cached := g.states[version]
		if !cached || i.TaskState != "" || known {
			if state, err = m.guestState(ctx, i, g.outage, m.recordedOutage(h)); err != nil {
				return nil, err
			}
			g.states[version] = state
		}
		switch {
		case state == survived && !foundStopped:
			resumes = true
		case state == survived, state == started:
			oneRuns = true
		case state == crashed, state == crashedAgain,
			known && i.TaskState == "powering-off": // Nova's power sync is stopping it
			off = append(off, offInstance(i))
			if failed(i) {
				unresumed = append(unresumed, offInstance(i))
			}
		}
	}
	if resumes {
		return unresumed, nil
	}
	return off, nil
}

// guestState returns what an outage has done to an instance's guest. recorded is that of the host's record, or nil.
func (m *Monitor) guestState(
	ctx context.Context, i nova.Server, o outage, recorded *history.FencingTime,
) (guestState, error) {
	outage, runs := history.Outage(o.from, o.to), false
	switch {
	case i.Partial:
		return unaffected, errors.New("Nova does not show instance " + i.ID)
	case i.TaskState != "":
		return unaffected, nil
	case i.VMState == "active":
		var err error
		runs, err = m.Nova.IsGuestRunning(ctx, i.ID)
		if nova.IsDenied(err) || errors.Is(err, nova.ErrNotFound) {
			return unaffected, nil
		}
		if err != nil {
			return unaffected, err
		}
	case o.booted && outage.MayExplainError(i):
	case i.VMState != "stopped" && i.VMState != "error", !outage.FirstPossiblyBefore(history.Stamp(i.Updated)):
		return unaffected, nil
	}
	actions, err := m.Nova.Actions(ctx, i.ID)
	if err != nil && !errors.Is(err, nova.ErrNotFound) {
		return unaffected, err
	}
	if err == nil && history.FailedToResume(i, actions, outage) { // only now: Nova overwrites an instance's fault
		runs, err := m.Nova.IsGuestRunning(ctx, i.ID)
		if runs || nova.IsDenied(err) || errors.Is(err, nova.ErrNotFound) {
			return unaffected, nil
		}
		if err != nil {
			return unaffected, err
		}
	}
	switch {
	case runs && history.Survived(i, actions, outage):
		return survived, nil
	case runs:
		return started, nil
	case err != nil, !history.LeftOff(i, actions, outage):
		return unaffected, nil
	case recorded == nil, history.FailedToRebuild(i, actions):
	case history.HandledSince(actions, *recorded),
		history.StartedAsItEnded(actions, *recorded) && !history.StartedAsItEnded(actions, outage):
		return crashedAgain, nil
	}
	return crashed, nil
}
