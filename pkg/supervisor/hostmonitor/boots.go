package hostmonitor

import (
	"context"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file records boots without a fencing, and answers the gates that wait for that: see gate.BootWait.

// readBoots notes the boots that gates report. If the cluster does not tell, they wait for the next poll.
func (m *Monitor) readBoots(ctx context.Context, hosts []host) {
	var reported map[string]string
	var answered map[string][]string
	if m.Recovery != nil && slices.ContainsFunc(hosts, host.mayHaveJustBooted) {
		reported, _ = m.Attribute(ctx, string(cluster.BootAttribute))
	}
	if len(reported) > 0 {
		answered, _ = m.Published(ctx, cluster.AnsweredBoots)
	}
	for _, h := range hosts {
		h.boot = reported[h.name]
		h.gateWaits = h.boot != "" && !cluster.IsListed(answered, h.boot)
	}
}

func (h host) mayHaveJustBooted() bool { return h.isConnected() && (!h.isUp() || !h.guests.complete) }

// canAnswerGate reports whether the host's gate waits, and Nova and the record show what its boot needs.
func (h host) canAnswerGate() bool {
	switch r := h.record; {
	case !h.gateWaits, !h.acts, !h.novaAnswered, h.nova.Service.Partial:
		return false
	case r == nil:
		return !h.nova.Service.Fenced() // the record of that fencing is lost, and is about to be restored
	default:
		return r.Owner == "" && r.Request != record.RequestForget
	}
}

// needsBootRecord reports whether no record would start the guests of a host whose gate waits.
func (h host) needsBootRecord() bool {
	if h.record == nil {
		return h.novaKnows() && !h.nova.Service.ForcedDown
	}
	// No guest can have run or stopped since a recorded boot if nova-compute has not.
	return h.isInService() && (!h.record.IsReboot() || h.nova.Service.Updated.After(h.record.Outage.To))
}

// answerGates records the boots that need it, and lets their gates open. The next poll continues after queryTime.
func (m *Monitor) answerGates(ctx context.Context) error {
	if !slices.ContainsFunc(m.facts.hosts(), host.canAnswerGate) {
		return nil
	}
	if _, err := m.observe(ctx, fresh); err != nil {
		return err
	}
	var errs []error
	var answered []string
	hosts := m.facts.hosts()
	for _, h := range hosts {
		if h.canAnswerGate() && m.Now().Sub(h.now) < queryTime {
			done, err := m.recordReportedBoot(ctx, h)
			h.gateWaits, errs = !done, append(errs, err)
		}
		if h.boot != "" && !h.gateWaits {
			answered = append(answered, h.boot)
		}
	}
	return errors.Join(append(errs, m.Publish(ctx, cluster.AnsweredBoots, answered))...)
}

// recordReportedBoot reports whether the boot now has a record, or needs none.
func (m *Monitor) recordReportedBoot(ctx context.Context, h host) (done bool, err error) {
	if !h.needsBootRecord() {
		return true, nil
	}
	if err := m.countInstances(ctx, h); err != nil {
		return false, err
	}
	beat := history.Stamp(h.nova.Service.Updated)
	o := outage{from: earliest(h.outageStart(), beat.Add(-timing.ComputeShutdown)), to: h.clock.Time(m.Now())}
	if o.to.Before(beat) {
		o.to = beat
	}
	// An empty host's record serves only to report its failure. One that was never in order may have just been added.
	isFailure := h.wasInOrder && !h.isBootExcused()
	if h.count.provesNoneDown() && !isFailure {
		return true, nil
	}
	if o.from, err = m.inheritedStart(ctx, h, o.from); err != nil {
		return false, err
	}
	return m.recordAsRebooted(ctx, h, o, h.count.running+h.count.stoppedByNova)
}

// recordAsRebooted creates the record under which one supervisor starts a host's guests, unless another supervisor is
// faster. Once the guests have been started, their actions in Nova show that, so no inspection finds the same boot again.
func (m *Monitor) recordAsRebooted(ctx context.Context, h host, o outage, off int) (written bool, err error) {
	now, cause := record.Stamp{At: m.Now(), By: m.Machine}, h.bootCause(o)
	var stored record.Stored
	if h.record == nil {
		first := record.NewlyRebooted(h.cover.Plug, h.nodeUnlessPlug(), o.stored(), off, now)
		stored, err = m.Records.Create(ctx, first.WithBootCause(cause))
	} else {
		stored, err = m.Records.Replace(ctx, *h.record, h.record.RebootedAgain(o.stored(), off, now).WithBootCause(cause))
	}
	if errors.Is(err, store.ErrExists) || errors.Is(err, store.ErrConflict) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	m.Log.WithField("host", h.novaName()).Warnf("the host has rebooted without a fencing; guests that are off: %d", off)
	m.noteRecord(stored)
	return true, nil
}
