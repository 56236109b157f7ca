package evacuate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// act executes a plan: it sets forced_down, or submits the evacuation requests.
func (e *Engine) act(ctx context.Context, plan Plan) error {
	if plan.ForceDown {
		if err := e.Owner.CheckQuorum(); err != nil {
			return err
		}
		e.Log.Infof("forcing %s down in Nova", plan.Service.Host)
		err := e.Nova.ForceDown(ctx, plan.Service, plan.Disable)
		if errors.Is(err, nova.ErrUnknownOutcome) {
			e.liveness.lateUntil = e.Now().Add(e.Policy.APITimeout)
		}
		return err
	}
	for _, id := range plan.MarkError {
		if err := e.Owner.CheckQuorum(); err != nil {
			return err
		}
		if err := e.Nova.Reset(ctx, id, "error"); err != nil && !errors.Is(err, nova.ErrNotFound) {
			return err
		}
	}
	var unreachable error
	for _, send := range plan.Send {
		if send.CheckCrashStop || send.CheckStopped && !send.Stop && !send.Stopped {
			power, known := e.reader.power(ctx, send.ID, true, &unreachable)
			if !known {
				continue // whether it was stopped is not known yet
			}
			send = send.withPower(power)
		}
		if err := e.Owner.CheckQuorum(); err != nil {
			return err
		}
		if !e.maySubmit() {
			return nil // the next poll reports why
		}
		e.send(send)
	}
	return nil
}

// send submits one evacuation in the background, unless a request for the instance may still be in flight. The request
// outlives Run's context, because its response is worth waiting for. A request that has not been transmitted when Run
// returns is dropped. Login, reset and evacuation share one timeout.
func (e *Engine) send(send Send) {
	if !e.Ledger.maySend(send.ID) {
		return
	}
	e.Ledger.send(send, e.Now())
	answers, log := e.Ledger.answers, e.log.about(send.ID)
	mayRebuild := e.Ledger.mayHaveForgottenRebuild(send.ID, e.Now())
	go func() {
		ctx, cancel := context.WithTimeout(e.sending, e.Policy.APITimeout)
		defer cancel()
		if len(send.PreviousHosts) > 0 {
			switch previous := e.previousDestination(ctx, send, log); {
			case previous == "":
			case mayRebuild && !e.hasDomain(ctx, previous, send.ID, false):
				answers <- reply{id: send.ID, isAllocated: true, err: notSent(send.ID, fmt.Errorf(
					"placement has it on %s, where a rebuild that Nova has forgotten may still be under way", previous))}
				return
			default:
				log.Warnf("the instance may already be running on %s, where placement has allocated it: "+
					"it is evacuated to that host", previous)
				send.Dest, send.IsBound = previous, true
			}
		}
		response := reply{id: send.ID, dest: send.Dest, guestOn: e.findDomain(ctx, send)}
		if response.guestOn == "" {
			response.err = e.post(ctx, send, &response.request, log)
		} else {
			response.err = notSent(send.ID, fmt.Errorf("its failed rebuild has left a domain on %s", response.guestOn))
		}
		answers <- response
	}()
}

// previousDestination returns the host among Send.PreviousHosts on which the instance has an allocation, or "".
// Placement gets a tenth of the request's timeout. If it does not respond, the instance is submitted anyway: in some
// clouds only Nova can reach placement.
func (e *Engine) previousDestination(ctx context.Context, send Send, log *logrus.Entry) string {
	ctx, cancel := context.WithTimeout(ctx, e.Policy.APITimeout/10)
	defer cancel()
	hosts, err := e.Nova.AllocatedHosts(ctx, send.ID)
	if err != nil {
		log.Warnf("%v; its evacuation is requested without that", err)
		return ""
	}
	for _, host := range hosts {
		if slices.Contains(send.PreviousHosts, host) {
			return host
		}
	}
	return ""
}

// post makes the API requests for one instance, and stores Nova's id of the evacuation request in *request. A login or
// a reset takes time, so each request is preceded by a recheck.
func (e *Engine) post(ctx context.Context, send Send, request *string, log *logrus.Entry) error {
	if send.Resize != "" {
		return e.postResized(ctx, send, request, log)
	}
	if err := e.Nova.Ready(ctx); err != nil {
		return err
	}
	if err := e.reader.confirmDisk(ctx, send); err != nil {
		return notSent(send.ID, err)
	}
	if send.Retry != nil {
		if err := e.confirmLost(ctx, *send.Retry); err != nil {
			return notSent(send.ID, err)
		}
	}
	if send.Reset != "" {
		if err := e.recheck(ctx); err != nil {
			return notSent(send.ID, err)
		}
		if err := e.Nova.Reset(ctx, send.ID, send.Reset); err != nil {
			return err
		}
	}
	if err := e.recheck(ctx); err != nil {
		return notSent(send.ID, err)
	}
	ctx = nova.WithRequestID(ctx, request)
	switch {
	case send.HasDiskCheck():
		return e.Nova.EvacuateWithDisk(ctx, send.ID)
	case send.Stopped:
		return e.Nova.EvacuateStopped(ctx, send.ID, send.Dest)
	}
	return e.Nova.Evacuate(ctx, send.ID, send.Dest)
}

// recheck returns an error if a request for an instance is no longer allowed: its time is up, quorum is lost, or a guest
// may be running on the host.
func (e *Engine) recheck(ctx context.Context) error {
	err := cmp.Or(ctx.Err(), e.Owner.CheckQuorum())
	if err == nil && !e.source().Safe() {
		err = errors.New("its host may be on again")
	}
	return err
}

func notSent(id string, cause error) error {
	return &nova.Error{Op: "evacuate instance " + id, Kind: nova.ErrNotSent, Message: cause.Error()}
}

const (
	// minSlotPollInterval is the minimum interval between slot polls (see fillSlots). slotPollsPerSnapshot is the
	// number of slot polls between two full polls. After a slow slot poll, the interval is slotPollBackoffFactor times
	// its duration, so that a busy Nova can spend its time on the rebuilds.
	minSlotPollInterval   = 400 * time.Millisecond
	slotPollsPerSnapshot  = 12
	slotPollBackoffFactor = 4
	// beginTime is how long after a request its destination has usually begun it. An earlier poll would be wasted.
	beginTime = 1500 * time.Millisecond
)

// fillSlots refills the slots that become free between two full polls. It uses slot polls, which list only the host's
// instances that Nova is rebuilding. Any other instance has released its slot, and the next full poll shows its result.
// fillSlots returns the delay until that poll is due.
func (e *Engine) fillSlots(ctx context.Context, delay time.Duration) time.Duration {
	if !e.Ledger.more() {
		return delay
	}
	interval := max(min(e.Ledger.typicalDuration/12, delay*5), minSlotPollInterval, e.Owner.PollInterval()/2)
	earliest, due := e.Now().Add(delay), e.Now().Add(max(delay, slotPollsPerSnapshot*interval))
	for sleep := interval; e.Ledger.more(); {
		if e.Ledger.awaitsProgress() {
			return max(delay, beginTime, e.followInterval())
		}
		if remaining := due.Sub(e.Now()); remaining < sleep {
			return max(remaining, 0)
		}
		if !e.wait(ctx, sleep) {
			return 0
		}
		began := e.Now()
		rebuilding, err := e.Nova.Rebuilding(ctx, e.Host)
		sleep = max(interval, slotPollBackoffFactor*e.Now().Sub(began))
		if err != nil {
			break
		}
		if len(rebuilding) == 0 && len(e.Ledger.slots) > 0 {
			// Only the full poll frees the slots: the list is also empty if Nova's database has lost a query.
			return max(earliest.Sub(e.Now()), 0)
		}
		e.Ledger.observeRebuilding(rebuilding, began)
		sent := false
		for {
			send, found := e.Ledger.next(rebuilding)
			if !found {
				break
			}
			if e.Owner.CheckQuorum() != nil || !e.maySubmit() {
				return 0 // the full poll reports why
			}
			e.send(send)
			sent = true
		}
		if p := e.last; sent {
			p.InFlight = len(e.Ledger.slots)
			e.emit(p)
		}
	}
	return max(min(delay, due.Sub(e.Now())), 0)
}

// maySubmit repeats, right before a request, the checks of a plan whose inputs change between two polls.
func (e *Engine) maySubmit() bool {
	services := e.capacity.services
	return e.source().Safe() && len(e.Owner.LostHosts(services)) == 0 && !e.Owner.Gap(services).IsOpen()
}
