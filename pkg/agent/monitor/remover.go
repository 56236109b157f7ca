package monitor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file decides on the host which guest may be removed.

const (
	// maxClockStep is how far in the future a guest's time may lie. Beyond that, the clock says nothing about its age.
	maxClockStep = 5 * time.Second
	// maxInspections is how many domains one request inspects at once. libvirtd has 20 workers, which Nova needs too.
	maxInspections = 4
)

// Hypervisor is what a Remover needs of libvirt. Each method returns when its context ends, and may be called
// concurrently. Those that take an instance's ID return ErrNoDomain if it has none.
type Hypervisor interface {
	// Domains and Inspect only read.
	Domains(ctx context.Context) ([]protocol.Domain, error)
	Inspect(ctx context.Context, id string) (Inspection, error)
	// CheckAccess changes nothing, and fails if the next three would not be allowed.
	CheckAccess(ctx context.Context) error
	// PressPowerButton does not wait for the guest to obey.
	PressPowerButton(ctx context.Context, id string) error
	// Destroy cuts the guest's power. Its domain is then ShutOff.
	Destroy(ctx context.Context, id string) error
	// Undefine deletes a domain that is ShutOff, and none of its disks.
	Undefine(ctx context.Context, id string) error
}

// ErrNoDomain means that an instance has no domain on a Hypervisor.
var ErrNoDomain = errors.New("there is no such domain")

// Inspection is what a Hypervisor knows of one domain.
type Inspection struct {
	// Created is as in Guest. It is zero if the domain is not Nova's.
	Created time.Time
	State   protocol.State
	// IsBusy is true if the domain migrates or has another job, or if that is unknown because its QEMU hangs.
	IsBusy bool
	// HasBlockDevice is true if one of the domain's disks is a block device of the host.
	HasBlockDevice bool
}

// RemoverOptions connect a Remover to its host. None is optional.
type RemoverOptions struct {
	Hypervisor Hypervisor
	// Host returns Nova's name of this host, or "" while that is unknown.
	Host func() string
	// KeepsGuests refuses every removal.
	KeepsGuests bool
	// Now is the clock with which Nova has dated the guests. Waits use package time, and work under testing/synctest.
	Now func() time.Time
	Log *logrus.Entry
}

// Remover answers GuestRequests. It is safe for concurrent use.
type Remover struct {
	options RemoverOptions
	// lifetime ends the removals, which outlast their requests.
	lifetime context.Context

	mu sync.Mutex
	// attempts has, by instance, the removal that is under way or has come to nothing.
	attempts map[string]attempt
}

// attempt is a removal of the guest that was created at a time.
type attempt struct {
	created time.Time
	// failure is NoAccess or RemovalFailed, or empty while it is under way.
	failure protocol.Refusal
}

func (a attempt) isUnderWay() bool { return !a.created.IsZero() && a.failure == "" }

// NewRemover returns a Remover whose removals are abandoned when ctx ends. That leaves a guest running or shut off,
// with its domain and its Created, so the same request to the next monitor finishes the removal.
func NewRemover(ctx context.Context, options RemoverOptions) *Remover {
	return &Remover{options: options, lifetime: ctx, attempts: map[string]attempt{}}
}

// Answer answers a GuestRequest for this host, and the value of Server.Guests. It returns within five seconds.
func (r *Remover) Answer(ctx context.Context, request protocol.GuestRequest) (map[string]protocol.Guest, error) {
	guests, err := r.answer(ctx, request)
	if err != nil && len(request.Remove) > 0 {
		r.options.Log.Warnf("refused a request to remove guests of %q: %v", protocol.Printable(request.Host), err)
	}
	return guests, err
}

func (r *Remover) answer(ctx context.Context, request protocol.GuestRequest) (map[string]protocol.Guest, error) {
	if err := request.Check(); err != nil {
		return nil, err
	}
	if err := protocol.CheckHost(request.Host, r.options.Host()); err != nil {
		return nil, err
	}
	ctx, cancel := withLibvirtTimeout(ctx)
	defer cancel()
	earlier := r.currentAttempts()
	domains, err := r.options.Hypervisor.Domains(ctx)
	if err != nil {
		return nil, fmt.Errorf("its libvirt fails: %w", err)
	}
	var accessErr error
	if len(request.Remove) > 0 && !r.options.KeepsGuests {
		accessErr = r.options.Hypervisor.CheckAccess(ctx)
	}
	if ctx.Err() != nil { // a libvirt that is slow has denied nothing
		return nil, fmt.Errorf("its libvirt fails: %w", context.Cause(ctx))
	}
	inspections := r.inspectAll(ctx, domains, setOf(request.Instances))

	r.mu.Lock()
	defer r.mu.Unlock()
	guests := make(map[string]protocol.Guest, len(inspections))
	for id, inspection := range inspections {
		last, isKnown := r.attempts[id]
		if !isKnown {
			last = earlier[id] // it may have ended since the inspection, which must not look like a failure
		}
		guests[id] = r.describe(inspection, last)
	}
	for _, id := range slices.Sorted(maps.Keys(request.Remove)) {
		guest, exists := guests[id]
		if !exists {
			r.logOf(id, request.Remove[id]).Info("refused to remove a guest: its instance has no domain here")
			continue
		}
		guests[id] = r.begin(id, request.Remove[id], guest, accessErr)
	}
	return guests, nil
}

// currentAttempts returns a copy of the attempts. It forgets the failures of guests that are too old for another.
func (r *Remover) currentAttempts() map[string]attempt {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.attempts, func(_ string, a attempt) bool { return !a.isUnderWay() && !r.isYoung(a.created) })
	return maps.Clone(r.attempts)
}

// inspectAll inspects those of the domains that are asked for. One that cannot be inspected is busy, and of unknown
// age: it must neither pass for absent, nor cost the answer about the others.
func (r *Remover) inspectAll(ctx context.Context, domains []protocol.Domain,
	isAsked map[string]bool) map[string]Inspection {
	var mu sync.Mutex
	inspections := map[string]Inspection{}
	group := parallel.Limited(maxInspections)
	for _, domain := range domains {
		if !isAsked[domain.ID] {
			continue
		}
		group.Go(func() {
			inspection, err := r.options.Hypervisor.Inspect(ctx, domain.ID)
			if errors.Is(err, ErrNoDomain) {
				return
			}
			if err != nil {
				r.options.Log.Debugf("inspect the domain of %s: %v", domain.ID, err)
				inspection = Inspection{State: domain.State, IsBusy: true}
			}
			mu.Lock()
			defer mu.Unlock()
			inspections[domain.ID] = inspection
		})
	}
	group.Wait()
	return inspections
}

// describe returns a domain's Guest, given the last attempt for its instance. The first case that applies decides.
func (r *Remover) describe(domain Inspection, last attempt) protocol.Guest {
	guest := protocol.Guest{Created: domain.Created, State: domain.State}
	isUnread := domain.IsBusy && domain.Created.IsZero()
	isOfThisGuest := isUnread || last.created.Equal(domain.Created)
	switch {
	case isOfThisGuest && last.isUnderWay():
		guest.Created, guest.IsBeingRemoved = last.created, true
	case domain.HasBlockDevice: // before the other refusals, because it also concerns a removal by hand
		guest.Refusal = protocol.BlockDevice
	case r.options.KeepsGuests:
		guest.Refusal = protocol.KeepsGuests
	case isUnread:
		guest.Refusal = protocol.Busy
	case !r.isYoung(domain.Created):
		guest.Refusal = protocol.TooOld
	case isOfThisGuest && last.failure == protocol.RemovalFailed:
		guest.Refusal = protocol.RemovalFailed
	case domain.IsBusy:
		guest.Refusal = protocol.Busy
	case isOfThisGuest && last.failure == protocol.NoAccess:
		guest.Refusal = protocol.NoAccess
	}
	return guest
}

func (r *Remover) isYoung(created time.Time) bool {
	age := r.options.Now().Sub(created)
	return age >= -maxClockStep && age < protocol.MaxGuestAge
}

// begin starts the removal of the guest that was created at a time, unless that is refused, and returns what the
// instance's guest is then. accessErr is the result of this request's CheckAccess. The caller holds the lock.
func (r *Remover) begin(id string, created time.Time, guest protocol.Guest, accessErr error) protocol.Guest {
	log := r.logOf(id, created)
	switch {
	case guest.Refusal != "" && guest.Refusal != protocol.NoAccess:
		log.Warnf("refused to remove a guest: %s", guest.Refusal.Explain())
	case !guest.Created.Equal(created):
		log.Warnf("refused to remove a guest: its instance has another, created at %s",
			guest.Created.UTC().Format(time.RFC3339))
	case guest.IsBeingRemoved:
		log.Debug("the guest is already being removed")
	case accessErr != nil:
		log.Warnf("refused to remove a guest: %s: %v", protocol.NoAccess.Explain(), accessErr)
		r.attempts[id] = attempt{created, protocol.NoAccess}
		guest.Refusal = protocol.NoAccess
	default:
		log.Warn("removing a leftover guest, at the request of an evacuation")
		r.attempts[id] = attempt{created: created}
		guest.Refusal, guest.IsBeingRemoved = "", true
		go r.remove(id, created)
	}
	return guest
}

func (r *Remover) logOf(id string, created time.Time) *logrus.Entry {
	return r.options.Log.WithFields(logrus.Fields{"instance": id, "created": created.UTC().Format(time.RFC3339)})
}

// remove carries out an attempt, and notes its result.
func (r *Remover) remove(id string, created time.Time) {
	log := r.logOf(id, created)
	err := (&removal{hypervisor: r.options.Hypervisor, id: id, created: created, log: log}).run(r.lifetime)
	switch {
	case err == nil:
	case r.lifetime.Err() != nil:
		log.Warn("abandoned the removal of a guest, because the monitor stops")
	default:
		log.Errorf("failed to remove a guest: %v", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.attempts[id].created.Equal(created): // that of a later guest
	case err == nil:
		delete(r.attempts, id)
	default:
		r.attempts[id] = attempt{created, protocol.RemovalFailed}
	}
}
