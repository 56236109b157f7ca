package hangs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// listFrom is the number of a host's guests from which one list is cheaper than fetching each instance.
	listFrom = 4
	// settleTime is how long after a guest's choice its pulse has arrived: after a request, and the next report.
	settleTime = 3 * instancemonitor.PulseInterval
)

var errCellUnreachable = errors.New("an instance's cell is unreachable")

// Nova is the part of the Nova API that a Watcher uses. *nova.Client implements it.
type Nova interface {
	rules.FactSource
	Server(ctx context.Context, id string) (nova.Server, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
}

// Options are the dependencies of a Watcher. None is optional.
type Options struct {
	Rules    rules.Hangs
	Nova     Nova
	Monitors instancemonitor.Monitors
	Now      func() time.Time
	Log      *logrus.Entry
}

// Watcher watches for hangs. If its rules select nothing, it sends no request at all. It is safe for concurrent use.
type Watcher struct {
	options Options

	mu sync.Mutex
	// hosts are by name in Nova. The map is nil before the first reports.
	hosts map[string]*host
	// firstChosenAt is when Nova had first answered for all guests.
	firstChosenAt time.Time
}

// New returns a Watcher that is ready to Run.
func New(o Options) *Watcher { return &Watcher{options: o} }

// Observe takes the reports of all hosts that Nova has listed, and returns their findings by name. It sends no query.
func (w *Watcher) Observe(reports []Report) map[string]Findings {
	if !w.options.Rules.SelectsAny() {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	hosts, findings := map[string]*host{}, map[string]Findings{}
	for _, r := range reports {
		h := cmp.Or(w.hosts[r.Service.Host], &host{})
		hosts[r.Service.Host], findings[r.Service.Host] = h, h.observe(r, w.options.Now())
	}
	w.hosts = hosts
	return findings
}

// IsSettled is false after the Watcher's start, while the findings may lack a hang that a monitor knows of.
func (w *Watcher) IsSettled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	hasPulses := !w.firstChosenAt.IsZero() && w.options.Now().Sub(w.firstChosenAt) >= settleTime
	return hasPulses || !w.options.Rules.SelectsAny()
}

// Run selects the guests and has them sampled, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	if !w.options.Rules.SelectsAny() {
		return
	}
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() {
		var failures loop.FailureLog
		for range loop.Every(ctx, instancemonitor.PulseInterval, loop.AfterInterval) {
			if err := w.choose(ctx); ctx.Err() == nil {
				failures.Observe(err, w.options.Log, "find the instances that hang_rules selects")
			}
		}
	})
	for range loop.Every(ctx, instancemonitor.PulseInterval, loop.AfterInterval) {
		w.ask(ctx, &background)
	}
}

// task is some guests of one host.
type task struct {
	service nova.Service
	ids     []string
}

// tasks returns the guests that satisfy a condition, ordered by host. hasReports is false before the first Observe.
func (w *Watcher) tasks(satisfies func(guest) bool) (tasks []task, hasReports bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(w.hosts)) {
		if ids := w.hosts[name].guestsWhere(satisfies); len(ids) > 0 {
			tasks = append(tasks, task{w.hosts[name].Service, ids})
		}
	}
	return tasks, len(w.hosts) > 0
}

// ask sends each host its request, and does not wait, so that a slow host causes no gap on the others. Package guests
// reports a monitor that does not answer.
func (w *Watcher) ask(ctx context.Context, requests *sync.WaitGroup) {
	tasks, _ := w.tasks(func(g guest) bool { return g.isSelected })
	for _, t := range tasks {
		requests.Go(func() {
			err := w.options.Monitors.Sample(ctx, t.service.Host, instancemonitor.PulseRequest{Instances: t.ids})
			if err != nil {
				w.options.Log.WithField("host", t.service.Host).Debugf("have the guests sampled: %v", err)
			}
		})
	}
}

// choose renews the choices that are due, with one query at a time. After a failure, a guest's last choice counts.
func (w *Watcher) choose(ctx context.Context) (firstErr error) {
	now := w.options.Now()
	tasks, _ := w.tasks(func(g guest) bool { return g.needsChoice(now) })
	var cloud rules.CloudFacts
	for _, t := range tasks {
		firstErr = cmp.Or(firstErr, w.chooseOn(ctx, t, &cloud))
	}
	unchosen, hasReports := w.tasks(func(g guest) bool { return g.madeAt.IsZero() })
	w.mu.Lock()
	defer w.mu.Unlock()
	if hasReports && len(unchosen) == 0 {
		w.firstChosenAt = cmp.Or(w.firstChosenAt, w.options.Now())
	}
	return firstErr
}

// chooseOn renews the choices of one host. An instance whose image cannot be read holds up no other.
func (w *Watcher) chooseOn(ctx context.Context, t task, cloud *rules.CloudFacts) (firstErr error) {
	listed := map[string]nova.Server{}
	if len(t.ids) >= listFrom {
		servers, err := w.options.Nova.Servers(ctx, t.service.Host)
		if err != nil {
			for _, id := range t.ids {
				w.store(t.service.Host, id, choice{}, err)
			}
			return err
		}
		for _, server := range servers {
			listed[server.ID] = server
		}
	}
	for _, id := range t.ids {
		c, err := w.choiceOf(ctx, id, listed, t.service, cloud)
		w.store(t.service.Host, id, c, err)
		firstErr = cmp.Or(firstErr, err)
	}
	return firstErr
}

// choiceOf applies the rules to a guest. It fetches the instance unless that is listed.
func (w *Watcher) choiceOf(
	ctx context.Context, id string, listed map[string]nova.Server, service nova.Service, cloud *rules.CloudFacts,
) (c choice, err error) {
	server, isListed := listed[id]
	if !isListed {
		server, err = w.options.Nova.Server(ctx, id)
	}
	c.madeAt = w.options.Now()
	switch {
	case errors.Is(err, nova.ErrNotFound): // the domain is no instance
		return c, nil
	case err != nil:
		return c, err
	case server.Partial:
		return c, errCellUnreachable
	case !strings.EqualFold(server.Host, service.Host):
		c.isElsewhere = true
		return c, nil
	}
	c.isSelected, err = cloud.Select(ctx, w.options.Nova, w.options.Rules, server, service)
	if c.isSelected {
		c.server = server
	}
	return c, err
}

// store keeps a choice or the time of its failure, unless the guest has ended meanwhile.
func (w *Watcher) store(name, id string, c choice, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := cmp.Or(w.hosts[name], &host{})
	g, runs := h.guests[id]
	switch {
	case !runs:
		return
	case err != nil:
		g.failedAt = w.options.Now()
	default:
		g.choice = c
	}
	h.guests[id] = g
}
