package evacuate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// act carries out a plan: it tells Nova that the host is down, or sends the instances.
func (e *Engine) act(ctx context.Context, plan Plan) error {
	if plan.ForceDown {
		if err := e.CheckQuorum(); err != nil {
			return err
		}
		e.Log.Infof("telling Nova that %s is down", plan.Service.Host)
		err := e.Nova.ForceDown(ctx, plan.Service, plan.Disable)
		if errors.Is(err, nova.ErrUnknownOutcome) {
			e.lateUntil = e.Now().Add(e.Policy.APITimeout)
		}
		return err
	}
	for _, id := range plan.MarkError {
		if err := e.CheckQuorum(); err != nil {
			return err
		}
		if err := e.Nova.Reset(ctx, id, "error"); err != nil && !errors.Is(err, nova.ErrNotFound) {
			return err
		}
	}
	var away error
	for _, send := range plan.Send {
		if send.CheckCrashStop || send.CheckStopped && !send.Stop && !send.Stopped {
			power, known := e.power(ctx, send.ID, &away)
			if !known {
				continue // whether it was stopped is not known yet
			}
			send = send.withPower(power)
		}
		if err := e.CheckQuorum(); err != nil {
			return err
		}
		if !e.source().Safe() {
			return nil // the next look says why
		}
		e.send(send)
	}
	return nil
}

// send sends one evacuation in the background, unless a request for the instance may still be under way.
// The request outlives Run's context, because its answer is worth waiting for. What has not left this
// process when Run returns is not sent any more. Login, reset and evacuation have one time limit together.
func (e *Engine) send(send Send) {
	if !e.Ledger.maySend(send.ID) {
		return
	}
	e.Ledger.send(send.ID, send.Stop, e.Now())
	answers := e.Ledger.answers
	go func() {
		ctx, cancel := context.WithTimeout(e.sending, e.Policy.APITimeout)
		defer cancel()
		if len(send.PreviousHosts) > 0 {
			send.Dest = cmp.Or(e.previousDestination(ctx, send), send.Dest)
		}
		got := reply{id: send.ID, dest: send.Dest}
		got.err = e.post(ctx, send, &got.request)
		answers <- got
	}()
}

// previousDestination returns the host of Send.PreviousHosts on which placement has set room aside for an instance, or nothing.
// Placement gets a tenth of the request's time. Without its answer the instance is sent all the same: in some clouds
// only Nova can reach placement.
func (e *Engine) previousDestination(ctx context.Context, send Send) string {
	ctx, cancel := context.WithTimeout(ctx, e.Policy.APITimeout/10)
	defer cancel()
	log := e.Log.WithField("instance", send.ID)
	hosts, err := e.Nova.AllocatedHosts(ctx, send.ID)
	if err != nil {
		log.Warnf("%v; it is sent without that", err)
		return ""
	}
	for _, host := range hosts {
		if slices.Contains(send.PreviousHosts, host) {
			log.Warnf("the instance may run on %s already, where placement has it: it is sent there", host)
			return host
		}
	}
	return ""
}

// post sends the requests for one instance. A login or a reset takes time, so post asks
// May again right before the evacuation. request gets Nova's id of the evacuation request.
func (e *Engine) post(ctx context.Context, send Send, request *string) error {
	if err := e.Nova.Ready(ctx); err != nil {
		return err
	}
	if send.Reset != "" {
		if err := e.Nova.Reset(ctx, send.ID, send.Reset); err != nil {
			return err
		}
	}
	if err := cmp.Or(ctx.Err(), e.CheckQuorum()); err != nil {
		return &nova.Error{Op: "evacuate instance " + send.ID, Kind: nova.ErrNotSent, Message: err.Error()}
	}
	ctx = nova.WithRequestID(ctx, request)
	if send.Stopped {
		return e.Nova.EvacuateStopped(ctx, send.ID, send.Dest)
	}
	return e.Nova.Evacuate(ctx, send.ID, send.Dest)
}

const (
	// minSlotPollInterval is the least pause between two glances. slotPollsPerSnapshot is how many
	// glances there are between two looks. After a slow glance, the pause is slotPollBackoffFactor
	// times as long as the glance took: a busy Nova has instances to bring back.
	minSlotPollInterval   = 400 * time.Millisecond
	slotPollsPerSnapshot  = 12
	slotPollBackoffFactor = 4
)

// fillSlots fills the slots that become free between two looks. A look lists everything; a glance asks only
// which instances of the host Nova is rebuilding. An instance that is not among them has left its slot, and
// the next look tells what became of it. fillSlots returns when a look is due, with the pause until then.
func (e *Engine) fillSlots(ctx context.Context, pause time.Duration) time.Duration {
	if !e.Ledger.more() {
		return pause
	}
	interval := max(min(e.Ledger.typicalDuration/12, pause*5), minSlotPollInterval, e.PollInterval()/2)
	due := e.Now().Add(max(pause, slotPollsPerSnapshot*interval))
	for rest := interval; e.Ledger.more(); {
		if left := due.Sub(e.Now()); left < rest {
			return max(left, 0)
		}
		if !e.wait(ctx, rest) {
			return 0
		}
		began := e.Now()
		rebuilding, err := e.Nova.Rebuilding(ctx, e.Host)
		rest = max(interval, slotPollBackoffFactor*e.Now().Sub(began))
		if err != nil || len(rebuilding) == 0 && len(e.Ledger.slots) > 0 {
			break // the look tells: the list is also empty if Nova's database has lost a query
		}
		e.Ledger.observeRebuilding(rebuilding, began)
		sent := false
		for {
			send, found := e.Ledger.next(rebuilding)
			if !found {
				break
			}
			if e.CheckQuorum() != nil || !e.source().Safe() {
				return 0 // the look will say why
			}
			e.send(send)
			sent = true
		}
		if p := e.last; sent {
			p.InFlight = len(e.Ledger.slots)
			e.emit(p)
		}
	}
	return max(min(pause, due.Sub(e.Now())), 0)
}
