package guests

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file asks Nova about what is new in the reports.

// Nova is the part of the Nova API that a Watcher uses. *nova.Client implements it.
type Nova interface {
	Skew() nova.Skew
	InstanceIDsOn(ctx context.Context, host string) ([]string, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
	EvacuationsOf(ctx context.Context, id string) ([]nova.Migration, error)
	LiveMigrations(
		ctx context.Context, host string, servers []nova.Server, died time.Time,
	) (map[string]nova.Migration, error)
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	Image(ctx context.Context, id string) (nova.Image, error)
	Start(ctx context.Context, id string) error
}

const (
	// novaConcurrency is how many hosts or instances are queried at once.
	novaConcurrency = 4
	// listFrom is the number of a host's new domains from which one list is cheaper than fetching each instance.
	listFrom = 4
	// maxSuspectsPerRound and maxCrashesPerRound, which is per host, bound the load that reports can put on Nova.
	maxSuspectsPerRound, maxCrashesPerRound = 100, 10
	// startReserve is the end of a round in which no further crash of a host is taken up. It is left for the queries in
	// progress, for the host's restarts, and for a start.
	startReserve = maxReportAge * 2 / 3
)

var errCellUnreachable = errors.New("its cell is unreachable")

// querySuspects finds out where Nova has the instances of the new active domains.
func (w *Watcher) querySuspects(ctx context.Context) error {
	m := &w.memory
	lists, errs := make([][]string, len(m.hosts)), make([]error, len(m.hosts))
	parallel.Each(m.hosts, novaConcurrency, func(n int, h *host) {
		if len(m.unplacedOn(h)) >= listFrom {
			lists[n], errs[n] = w.Nova.InstanceIDsOn(ctx, h.name)
		}
	})
	for n, h := range m.hosts {
		m.place(h, lists[n])
	}
	for n, h := range m.hosts {
		if errs[n] == nil {
			m.suspectAll(h)
		}
	}
	due := slices.Sorted(maps.Keys(m.suspects))
	due = slices.DeleteFunc(due, func(id string) bool { return !m.isDue(id) })
	slices.SortStableFunc(due, func(a, b string) int { return m.suspects[a].askedAt.Compare(m.suspects[b].askedAt) })
	parallel.Each(due[:min(len(due), maxSuspectsPerRound)], novaConcurrency, func(_ int, id string) {
		s := m.suspects[id]
		server, err := w.Nova.Server(ctx, id)
		s.noteServer(server, err, m.now)
		if s.err != nil {
			return
		}
		s.wasLeftover = m.leftoverOf(id) != nil
		if s.rounds > 0 && m.runsAtHome(server) {
			s.evacuatedFrom = w.evacuatedFrom(ctx, server)
		}
	})
	return cmp.Or(errs...)
}

// queryPauses finds out whether Nova knows that guests are paused. It has its own time, and takes none from a start.
func (w *Watcher) queryPauses(ctx context.Context) {
	m := &w.memory
	ctx, cancel := context.WithTimeout(ctx, roundInterval)
	defer cancel()
	due := m.pausesWhere(m.needsServer)
	slices.SortStableFunc(due, func(a, b *pause) int { return a.askedAt.Compare(b.askedAt) })
	parallel.Each(due[:min(len(due), maxSuspectsPerRound)], novaConcurrency, func(_ int, p *pause) {
		if ctx.Err() == nil {
			server, err := w.Nova.Server(ctx, p.domain.ID)
			p.noteServer(server, err, m.now)
		}
	})
}

// evacuatedFrom returns the value of suspect.evacuatedFrom, or "" if a query fails.
func (w *Watcher) evacuatedFrom(ctx context.Context, server nova.Server) string {
	evacuations, err := w.Nova.EvacuationsOf(ctx, server.ID)
	if err != nil || len(evacuations) == 0 {
		return ""
	}
	actions, err := w.Nova.Actions(ctx, server.ID)
	if err != nil {
		return ""
	}
	return lastEvacuationSource(server, actions, evacuations)
}

// queryCrashes renews the facts of a host's crashes that are due, and returns those that are news. It changes only the
// host's own memory. If Nova is slow, the next round continues with the crashes that this one has left out.
func (w *Watcher) queryCrashes(ctx context.Context, h *host) (news []*crash) {
	m := &w.memory
	due := slices.DeleteFunc(h.openCrashes(), func(c *crash) bool { return !m.needsFacts(h, c) })
	slices.SortStableFunc(due, func(a, b *crash) int { return a.askedAt.Compare(b.askedAt) })
	due = due[:min(len(due), maxCrashesPerRound)]
	needsRestarts := false
	deadline, _ := ctx.Deadline()
	for n, c := range due {
		if n > 0 && time.Until(deadline) < startReserve {
			due = due[:n]
			break
		}
		var f facts
		f, c.err = w.gather(ctx, h, c.id)
		if c.askedAt = m.now; c.err != nil {
			continue
		}
		if c.noteFacts(f, h, m.now) {
			news = append(news, c)
		}
		c.settled = c.settled || !w.Rules.SelectsAny()
		stoppedAt, isStopped := f.stopByNova()
		needsRestarts = needsRestarts || !c.settled && isStopped && stoppedAt.After(m.windowBegin())
	}
	var err error
	if needsRestarts {
		err = w.queryRestarts(ctx, h)
	}
	for _, c := range due {
		c.err, c.ranOutOfTime = cmp.Or(c.err, err), ctx.Err() != nil
	}
	return news
}

// gather returns the facts about a crashed guest of a host.
func (w *Watcher) gather(ctx context.Context, h *host, id string) (f facts, err error) {
	f.server, err = w.Nova.Server(ctx, id)
	switch {
	case errors.Is(err, nova.ErrNotFound):
		return facts{isGone: true}, nil
	case err != nil:
		return f, err
	case f.server.Partial:
		return f, errCellUnreachable
	}
	actions, err := w.Nova.Actions(ctx, id)
	if err != nil {
		return f, err
	}
	f.actions = withoutLocks(actions)
	f.selected, err = new(rules.CloudFacts).Select(ctx, w.Nova, w.Rules, f.server, h.Service)
	if err != nil || !f.selected || f.server.VMState != "stopped" {
		return f, err
	}
	if f.watchdogPowersOff, err = w.watchdogPowersOff(ctx, f.server); err != nil {
		return f, err
	}
	f.guestMayBeOn, err = w.guestMayBeOn(ctx, f.server)
	return f, err
}

// watchdogPowersOff follows nova/virt/libvirt/driver.py, _add_watchdog_action: the image overrides the flavor.
func (w *Watcher) watchdogPowersOff(ctx context.Context, server nova.Server) (bool, error) {
	var image nova.Image
	var err error
	if server.Image != "" {
		image, err = w.Nova.Image(ctx, server.Image)
	}
	return cmp.Or(image.Properties["hw_watchdog_action"], server.ExtraSpecs["hw:watchdog_action"]) == "poweroff", err
}

// guestMayBeOn returns the value of facts.guestMayBeOn.
func (w *Watcher) guestMayBeOn(ctx context.Context, server nova.Server) (string, error) {
	evacuations, err := w.Nova.EvacuateActions(ctx, server.ID, time.Time{})
	if err != nil {
		return "", err
	}
	evacuations = history.DiscountRefusals(evacuations, w.memory.guestReports().IsIdle(server.ID))
	now := w.memory.clock.Time(w.memory.now).Timestamp()
	migrations, err := w.Nova.LiveMigrations(ctx, server.Host, []nova.Server{server}, now)
	return cmp.Or(history.GuestElsewhere(server.Host, evacuations), migrations[server.ID].Dest), err
}

// queryRestarts renews host.restarts. A restart updates its instance, so only recently updated ones need their actions.
func (w *Watcher) queryRestarts(ctx context.Context, h *host) error {
	servers, err := w.Nova.Servers(ctx, h.name)
	if err != nil {
		return err
	}
	since := w.memory.windowBegin()
	if h.restarts == nil {
		h.restarts = map[string]restartLog{}
	}
	for _, s := range servers {
		log, known := h.restarts[s.ID]
		if !history.Stamp(s.Updated).After(since) || known && s.IsUnchangedSince(log.server) {
			continue
		}
		actions, err := w.Nova.Actions(ctx, s.ID)
		if err != nil && !errors.Is(err, nova.ErrNotFound) {
			return err
		}
		h.restarts[s.ID] = restartLog{s, restartsSince(withoutLocks(actions), since)}
	}
	return nil
}
