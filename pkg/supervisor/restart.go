package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/supervisor/inspection"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// restartWait is how long a return to service waits for the host's guests to run, and restartPoll is its poll
	// interval. restartWait is shorter than the timeout of 'nova-evac admit'. After it the record is kept, and the
	// watch polls every downPoll.
	restartWait, restartPoll = 90 * time.Second, 2 * time.Second
	downPoll                 = time.Minute
)

// restart starts the guests that are off on a returned host, and waits until they run. It returns the instances that are
// still down then. An instance gets another request only after Nova has put it in error: a second reboot could hit a
// guest that is booting.
func (c *claim) restart(host string, fencing history.FencingTime) (down []remedy.Instance, err error) {
	c.s.findings.AwaitMonitors(c.ctx)
	in := c.s.inspector.Of(c.stored().Record, host, fencing, c.stored().Failed == 0)
	healthy, results := map[string]bool{}, map[string]error{}
	in.StartsFirst = true // the sweep takes two requests for each instance that has left
	order, end := newStartOrder(c.s.facts, c.s.Policy, c.stored().Record), c.s.Now().Add(restartWait)
	for range loop.Every(c.ctx, restartPoll, loop.Immediately) {
		request := c.stored().Request
		in.RetryNow = in.RetryNow || request == record.RequestAdmit
		if down, err = in.Down(c.ctx, healthy); err != nil {
			return nil, err
		}
		in.StartsFirst = false
		if request == record.RequestForget {
			return remedy.ByUrgency(down), nil
		}
		if order.noteFirstGuest(down, results) && slices.ContainsFunc(down, hasFailed) {
			// The cause of the failures may be gone, and these instances may belong to an earlier tier.
			for _, i := range down {
				if hasFailed(i) {
					delete(results, i.ID)
				}
			}
			in.RetryNow = true
			continue
		}
		next, delayed := order.next(down, results)
		givesUp := order.givesUp(down, results)
		requests := len(results)
		for n, i := range down {
			result, tried := results[i.ID]
			switch {
			case !i.Remedy.Automatic():
			case tried:
				down[n] = i.AfterAttempt(result)
			case slices.Contains(next, i.ID):
				if err := c.s.facts.CheckQuorum(); err != nil {
					return nil, err
				}
				switch err := c.apply(i); {
				case errors.Is(err, errGuestRuns):
					healthy[i.ID] = true
				case nova.IsUnreachable(err):
					return nil, err
				case errors.Is(err, inspection.ErrChanged): // the next poll decides
				case err == nil, nova.IsRefusal(err) && !nova.IsConflict(err):
					// After any other error the next poll decides.
					results[i.ID] = err
				}
			}
		}
		if order.paced && (delayed || len(results) > requests) {
			end = c.s.Now().Add(restartWait)
		}
		pending := func(i remedy.Instance) bool { return i.Remedy.Automatic() || i.Remedy == remedy.ByWaiting }
		if !slices.ContainsFunc(down, pending) || givesUp || c.s.Now().After(end) {
			return remedy.ByUrgency(down), nil
		}
	}
	return nil, context.Cause(c.ctx)
}

func hasFailed(i remedy.Instance) bool { return i.FailedStarts > 0 }

func isHeldByMonitors(i remedy.Instance) bool { return i.IsHeldByMonitors }

// errGuestRuns means that an instance in error needs no start.
var errGuestRuns = errors.New("its guest runs")

// apply carries out an automatic remedy. It first resets a task that would never end, because Nova does not reboot an
// instance that is being rebuilt. A hard reboot also starts a stopped instance and, unlike a start, records a fault if
// it fails.
func (c *claim) apply(i remedy.Instance) error {
	ctx := context.WithoutCancel(c.ctx)
	if hasFailed(i) {
		runs, err := c.s.Nova.IsGuestRunning(ctx, i.ID)
		if err != nil {
			return err
		}
		if runs {
			return errGuestRuns
		}
	}
	log := c.logAbout(i.Server)
	if i.Swept {
		if err := c.s.inspector.CheckUnchanged(ctx, i); err != nil {
			return err
		}
		log.Warn(i.Why.Problem + " " + i.Why.Next)
	}
	if i.TaskState != "" || i.Remedy == remedy.ByReset {
		state := "error" // if this process dies now, the next inspection reports the instance
		if i.Remedy == remedy.ByReset {
			state = "active"
		}
		if err := c.s.Nova.Reset(ctx, i.ID, state); err != nil {
			return err
		}
	}
	if i.TaskState != "" {
		log.Infof("its task '%s' would never have ended, and is reset", i.TaskState)
	}
	if i.Remedy == remedy.ByReset {
		return nil
	}
	request, became := c.s.Nova.Reboot, "is being started on "+i.Host
	if i.Remedy == remedy.ByStop {
		request, became = c.s.Nova.Stop, "is stopped, as its user wants"
	}
	err := request(ctx, i.ID)
	if err == nil {
		log.Info("it " + became)
	}
	if i.Remedy != remedy.ByStop && (err == nil || errors.Is(err, nova.ErrUnknownOutcome)) {
		c.s.verifyStart(i.Host, i.ID)
	}
	return err
}

// downInstances runs QueryDownInstances, and caches the result for downPoll. Its OK is true if a supervisor can start
// an instance now, for example after an operator has bound its ports, and this supervisor has not already tried the
// same instances. After a failed start all instances wait a moment, since they probably share its cause.
func (w *watch) downInstances(ctx context.Context, h *lifecycle.State) (lifecycle.Result, error) {
	m := w.memoryOf(h.Host)
	if w.s.Now().Sub(m.downCheckedAt) < downPoll {
		return m.down, nil
	}
	if m.settled == nil || !m.settledAsOf.Equal(h.Updated) { // a claim may have found more
		m.settled, m.settledAsOf = map[string]bool{}, h.Updated
	}
	down, err := w.s.inspector.StillDown(ctx, h.Record, h.Match.Service, m.settled)
	if err != nil {
		return lifecycle.Result{}, err
	}
	startable, now := "", w.s.facts.NovaNow()
	pauses := slices.ContainsFunc(down, func(i remedy.Instance) bool { return i.HasJustFailed(now) })
	for _, i := range down {
		if i.Remedy.Automatic() && !pauses {
			startable += i.ID + i.Updated.String()
		}
	}
	if startable != m.triedKey && slices.ContainsFunc(down, isHeldByMonitors) {
		m.triedKey = "" // the last claim may have found that guest, and Nova does not change when it ends
	}
	m.down = lifecycle.Result{
		Blocker: remedy.Summary(h.Host, down),
		OK:      startable != m.triedKey && startable != "",
		Count:   len(down),
	}
	if startable != "" && !m.down.OK {
		m.down.Blocker = blocker{} // the record has Nova's refusal, which only another request would show
	}
	m.startableKey, m.downCheckedAt = startable, w.s.Now()
	return m.down, nil
}

// verifyStart has a guest verified that this supervisor has started without an evacuation. host is the name in Nova.
func (s *Supervisor) verifyStart(host, instance string) {
	if s.does(Verifying) {
		s.verifier.OnStart(host, instance)
	}
}
