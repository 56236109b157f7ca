package hostmonitor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file carries out the actions of plan.go.

// Recovery is what a Monitor needs of the cluster to act. cluster.Recovery implements it.
type Recovery interface {
	// Reconnect has the cluster connect to the remote nodes that have left cleanly.
	Reconnect(ctx context.Context) error
	// PowerStatus asks a node's power devices, which may take minutes. It is called concurrently.
	PowerStatus(ctx context.Context, node string) (cluster.PowerStatus, error)
	// AgentError asks a power device for a node's power, and returns its agent's error, or "".
	AgentError(ctx context.Context, device, node string) string
	// NoteHealthFencing stores the decision to fence a host for its health.
	NoteHealthFencing(ctx context.Context, f record.HealthFencing) error
}

// retryInterval is the interval between attempts of an action, and fenceRetryInterval that after a request to fence.
const retryInterval, fenceRetryInterval = 30 * time.Second, 5 * time.Minute

// attempt is the state of the action that a host needs.
type attempt struct {
	action action
	// next is when this monitor tries it.
	next time.Time
	// tried is true after the first attempt to fence the host.
	tried bool
	// devicesAnswered is true if the last try has reached the host's power devices, and has requested no fencing.
	// answerTook is how long that query took.
	devicesAnswered bool
	answerTook      time.Duration
	// query is the query of those devices whose answer has not been used yet, or nil.
	query *powerQuery
	// veto is why the last try was not made, if the facts do not show that.
	veto veto
}

// veto is a reason not to act, as a clause of a message.
type veto string

const (
	noVeto           veto = ""
	vetoNotSeen      veto = "no supervisor on this controller saw it leave"
	vetoBeingFenced  veto = "its fencing is in progress"
	vetoNoRecord     veto = "a fencing would not be recorded"
	vetoSharedPower  veto = "its fence device switches the same machine as another node's"
	vetoNova         veto = "Nova does not prove that it is down"
	vetoNoInstances  veto = "Nova has no running instance on it"
	vetoNoProbe      veto = "its machine cannot be probed"
	vetoResponds     veto = "its network still responds"
	vetoWrites       veto = "it has written to the shared storage in the last ten minutes"
	vetoReturning    veto = "other silent hosts have just returned"
	vetoNoSupervisor veto = "no supervisor runs on this controller"
	vetoNoUptime     veto = "Nova does not provide the machine's uptime"
	vetoOnce         veto = "this boot has had a record already"
	vetoPowerOn      veto = "its power is on"
	vetoPowerUnknown veto = "its fence devices do not report its power as off"
	vetoNoDevice     veto = "its power devices are silent"
	vetoNewDevice    veto = "its power devices may only just have returned"
	vetoJustArmed    veto = "it has only just been armed"
	vetoGuard        veto = "its evacuation would be held, for example because too many hosts are down"
)

// act carries out the actions that are due. It first observes the hosts again, without any cache.
func (m *Monitor) act(ctx context.Context) error {
	due := m.dueActions()
	if len(due) == 0 {
		return nil
	}
	if slices.Contains(slices.Collect(maps.Values(due)), fence) { // before the last probes, because Nova may take long
		held, err := m.GuardHolds(ctx)
		if err != nil {
			return err
		}
		for node := range due {
			if held && due[node] == fence {
				m.facts.Memory[node].attempt.veto, due[node] = vetoGuard, nothing
			}
		}
	}
	answers, err := m.askPowerDevices(ctx, due)
	if err != nil {
		return err
	}
	if _, err := m.observe(ctx, fresh); err != nil {
		return err
	}
	var errs []error
	actions, reconnected := plan(m.facts), false
	for _, h := range m.facts.hosts() {
		if due[h.name] == nothing || due[h.name] != actions[h.name] {
			continue
		}
		if err := m.State.EnsureQuorum(ctx); err != nil {
			return errors.Join(append(errs, err)...)
		}
		if answer := answers[h.name]; answer != nil && answer.isStale(m.Now()) { // the next attempt asks again
			h.attempt.devicesAnswered = answer.status == cluster.ReportedOn
			continue
		}
		h.attempt.veto = noVeto
		switch due[h.name] {
		case reconnect:
			m.Log.WithField("host", h.novaName()).Info(
				"pacemaker_remote on the host answers again: having the cluster connect to it")
			if !reconnected { // one transition serves all
				errs, reconnected = append(errs, m.Recovery.Reconnect(ctx)), true
			}
		case fence:
			m.startFencing(ctx, h)
		case fenceUnhealthy:
			errs = append(errs, m.startHealthFencing(ctx, h))
		case recordReboot:
			_, err := m.recordAsRebooted(ctx, h, h.guests.outage, len(h.guests.off))
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// dueActions returns the actions that this monitor tries now, by node, and schedules their next attempts.
func (m *Monitor) dueActions() map[string]action {
	actions, due, now := plan(m.facts), map[string]action{}, m.facts.Now
	for _, h := range m.facts.hosts() {
		a := actions[h.name]
		if a != h.attempt.action {
			h.attempt = attempt{action: a, next: now}
			if a == fence || a == fenceUnhealthy { // nothing else keeps two supervisors from requesting it
				h.attempt.next = now.Add(time.Duration(m.State.Rank(m.facts.View)) * loop.TurnDelay)
			}
		}
		if a != nothing && !now.Before(h.attempt.next) && !h.attempt.query.isRunning() {
			due[h.name], h.attempt.next = a, now.Add(retryInterval)
		}
	}
	return due
}

// startFencing has a host fenced in the background, because that may take minutes. A ban that exists already shows that
// another supervisor, or an operator, is doing the same.
func (m *Monitor) startFencing(ctx context.Context, h host) {
	first := !h.attempt.tried
	h.attempt.tried, h.attempt.next = true, m.Now().Add(fenceRetryInterval)
	if first && h.cover.Connection.Banned {
		return
	}
	log, node := m.Log.WithField("host", h.novaName()), h.name
	log.Warnf("the host has been gone for %d minutes with running instances: it is fenced, so that they can be evacuated",
		int(h.now.Sub(cmp.Or(h.series.First, h.sparedAt)).Minutes()))
	m.background.Go(func() {
		if err := m.Fence(ctx, node); err != nil && ctx.Err() == nil {
			log.Warnf("fence the host: %v", err)
		}
	})
}
