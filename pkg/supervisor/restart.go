package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	// restartWait is how long a return to service waits for the host's guests to run, and restartPoll is its poll
	// interval. restartWait is shorter than the timeout of 'nova-evac admit'. After it the record is kept, and the
	// watch polls every downPoll.
	restartWait, restartPoll = 90 * time.Second, 2 * time.Second
	downPoll                 = time.Minute
)

// restart starts the guests that are off on a returned host, and waits until they run. It returns the instances that are
// still down then. Each instance gets one request: a second reboot could hit a guest that is booting.
func (c *claim) restart(host string, fencing history.FencingTime) (down []downInstance, err error) {
	in := c.s.inspect(c.stored().Record, host, fencing, c.stored().Failed == 0)
	healthy, results := map[string]bool{}, map[string]error{}
	order, end := c.s.newStartOrder(c.stored().Record), c.s.Now().Add(restartWait)
	for range loop.Every(c.ctx, restartPoll, loop.Immediately) {
		if down, err = in.down(c.ctx, healthy); err != nil {
			return nil, err
		}
		next, delayed := order.next(down, results)
		requests := len(results)
		for n, i := range down {
			result, tried := results[i.ID]
			switch {
			case !i.remedy.automatic():
			case tried && result == nil:
				down[n].remedy, down[n].why = byOperator, offAgain(i.Server)
			case tried:
				down[n].remedy, down[n].why = byOperator, startRefused(i.Server, result)
			case slices.Contains(next, i.ID):
				if err := c.s.CheckQuorum(); err != nil {
					return nil, err
				}
				switch err := c.apply(i); {
				case nova.IsUnreachable(err):
					return nil, err
				case err == nil, nova.IsRefusal(err) && !nova.IsConflict(err): // after any other error the next poll decides
					results[i.ID] = err
				}
			}
		}
		if order.paced && (delayed || len(results) > requests) {
			end = c.s.Now().Add(restartWait)
		}
		pending := func(i downInstance) bool { return i.remedy.automatic() || i.remedy == byWaiting }
		if !slices.ContainsFunc(down, pending) || c.s.Now().After(end) {
			return byUrgency(down), nil
		}
	}
	return nil, context.Cause(c.ctx)
}

// apply carries out an automatic remedy. It first resets a task that would never end, because Nova does not reboot an
// instance that is being rebuilt. A hard reboot also starts a stopped instance and, unlike a start, records a fault if
// it fails.
func (c *claim) apply(i downInstance) error {
	ctx := context.WithoutCancel(c.ctx)
	if i.TaskState != "" {
		state := "error" // if this process dies now, the next inspection reports the instance
		if i.remedy == byReset {
			state = "active"
		}
		if err := c.s.Nova.Reset(ctx, i.ID, state); err != nil {
			return err
		}
		c.log.WithField("instance", i.ID).Infof("its task '%s' would never have ended, and is reset", i.TaskState)
	}
	if i.remedy == byReset {
		return nil
	}
	request, became := c.s.Nova.Reboot, "is being started on "+i.Host
	if i.remedy == byStop {
		request, became = c.s.Nova.Stop, "is stopped, as its user wants"
	}
	err := request(ctx, i.ID)
	if err == nil {
		c.log.WithField("instance", i.ID).Info("it " + became)
	}
	return err
}

// stillDown returns the instances that are down on a host which is in service again. It changes nothing.
func (s *Supervisor) stillDown(ctx context.Context, r record.Record, service nova.Service) ([]downInstance, error) {
	return s.inspect(r, service.Host, s.serviceFencingTime(r, service), false).down(ctx, map[string]bool{})
}

// downInstances runs queryDownInstances, and caches the result for downPoll. Its ok is true if a supervisor can start
// an instance now, for example after an operator has bound its ports, and this supervisor has not already tried the
// same instances.
func (w *watch) downInstances(ctx context.Context, h *hostState) (result, error) {
	m := w.memoryOf(h.Host)
	if w.s.Now().Sub(m.downCheckedAt) < downPoll {
		return m.down, nil
	}
	down, err := w.s.stillDown(ctx, h.Record, h.match.Service)
	if err != nil {
		return result{}, err
	}
	startable := ""
	for _, i := range down {
		if i.remedy.automatic() {
			startable += i.ID + i.Updated.String()
		}
	}
	m.down = result{blocker: instancesOff(h.Host, down), ok: startable != m.restarted && startable != "", count: len(down)}
	if startable != "" && !m.down.ok {
		m.down.blocker = blocker{} // the record has Nova's refusal, which only another request would show
	}
	m.startable, m.downCheckedAt = startable, w.s.Now()
	return m.down, nil
}
