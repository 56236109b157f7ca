package evacuate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file exchanges requests about leftover guests with the destinations' monitors. It does so in the background, so
// that a silent monitor delays no other instance.

// Sighting is what the monitor of Host has said about an instance's guest.
type Sighting struct {
	Host string
	// Guest is from the last answer, if Exists is true.
	instancemonitor.Guest
	Exists bool
	// Since is when an answer first showed this guest, or its absence. It is zero until the first answer.
	Since time.Time
	// Err is why the monitor has not shown the guest since, or nil. An owner sets it only after maxSilence.
	Err error
	// IsRequested is true if this process has asked for the removal of this guest, or is about to.
	IsRequested bool
	// Interrupted is when this process last learned that a guest of the instance is removed, or zero.
	Interrupted time.Time
	// failingSince is when the first of the last questions failed, or zero if the last one has not.
	failingSince time.Time
}

// isEnding reports whether the guest is about to be gone, so that a retry has to wait for that.
func (s Sighting) isEnding() bool { return s.IsBeingRemoved && s.Err == nil }

const (
	// maxSilence is for how long an owner bears with a monitor's errors, as during its restart.
	maxSilence = 30 * time.Second
	// removalPollInterval is the interval between two questions while a monitor removes a guest. Its user waits for the retry.
	removalPollInterval = 500 * time.Millisecond
)

// sighter holds the sightings of one run or one observation. It sends each host one request at a time, so that no answer
// overtakes a newer one. It is safe for concurrent use.
type sighter struct {
	monitors instancemonitor.Monitors
	// confirm reports whether removals on a host are still allowed. onRemoval is Owner.OnRemoval.
	confirm   func(ctx context.Context, host string, removals []Removal) bool
	onRemoval func(Removal)
	now       func() time.Time
	// patience is how long a monitor has to fail before Sighting.Err is set.
	patience time.Duration
	// news gets a value when a guest is first sighted, and when it is gone.
	news    chan struct{}
	workers sync.WaitGroup

	mu        sync.Mutex
	sightings map[string]Sighting
	// pending has the removals that are yet to be sent, and sent those that no answer has confirmed, by instance.
	pending, sent map[string]Removal
	isAsked       map[string]bool
}

func newSighter(monitors instancemonitor.Monitors, now func() time.Time, patience time.Duration) *sighter {
	return &sighter{monitors: monitors, now: now, patience: patience, news: make(chan struct{}, 1),
		sightings: map[string]Sighting{}, pending: map[string]Removal{}, sent: map[string]Removal{},
		isAsked: map[string]bool{}}
}

// track sets the instances to ask for, with the hosts of their guests, and returns their sightings.
func (s *sighter) track(hosts map[string]string) map[string]Sighting {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.sightings, func(id string, last Sighting) bool { return hosts[id] != last.Host })
	maps.DeleteFunc(s.pending, func(id string, r Removal) bool { return hosts[id] != r.Host })
	for id, host := range hosts {
		if _, isKnown := s.sightings[id]; !isKnown {
			s.sightings[id] = Sighting{Host: host}
		}
	}
	select {
	case <-s.news: // the caller gets it now
	default:
	}
	return maps.Clone(s.sightings)
}

// ask has each host asked for its tracked guests, and to remove these. It does not wait.
func (s *sighter) ask(ctx context.Context, removals []Removal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range removals {
		if last := s.sightings[r.ID]; last.Created.Equal(r.Created) && !last.IsBeingRemoved {
			last.IsRequested = true
			s.sightings[r.ID], s.pending[r.ID] = last, r
		}
	}
	for _, host := range s.hosts() {
		if !s.isAsked[host] {
			s.isAsked[host] = true
			s.workers.Go(func() { s.follow(ctx, host) })
		}
	}
}

// hosts returns those of the tracked guests. The caller holds s.mu.
func (s *sighter) hosts() (hosts []string) {
	for _, last := range s.sightings {
		hosts = append(hosts, last.Host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// askOnce asks each host for its tracked guests, and waits for the answers.
func (s *sighter) askOnce(ctx context.Context) {
	s.mu.Lock()
	for _, host := range s.hosts() {
		s.workers.Go(func() {
			request, _ := s.question(host)
			guests, err := s.monitors.Guests(ctx, host, request)
			s.store(request, guests, err)
		})
	}
	s.mu.Unlock()
	s.workers.Wait()
}

// follow asks a host once, and again for as long as it has guests to remove.
func (s *sighter) follow(ctx context.Context, host string) {
	for {
		request, pending := s.question(host)
		if len(pending) > 0 {
			request.Remove = s.release(pending, s.confirm(ctx, host, pending))
		}
		guests, err := s.monitors.Guests(ctx, host, request)
		accepted, isDone := s.store(request, guests, err)
		for _, r := range accepted {
			s.onRemoval(r)
		}
		if isDone {
			return
		}
		select {
		case <-time.After(removalPollInterval):
		case <-ctx.Done():
			return
		}
	}
}

// question returns the request for a host's tracked guests, and the removals that wait for it.
func (s *sighter) question(host string) (request instancemonitor.GuestRequest, pending []Removal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	request.Host = host
	for _, id := range slices.Sorted(maps.Keys(s.sightings)) {
		if s.sightings[id].Host != host {
			continue
		}
		request.Instances = append(request.Instances, id)
		if r, isPending := s.pending[id]; isPending {
			pending = append(pending, r)
		}
	}
	return request, pending
}

// release ends the wait of some removals. It returns the value of GuestRequest.Remove, which is empty unless they are
// still allowed.
func (s *sighter) release(removals []Removal, areAllowed bool) map[string]time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	remove := map[string]time.Time{}
	for _, r := range removals {
		delete(s.pending, r.ID)
		if areAllowed {
			s.sent[r.ID], remove[r.ID] = r, r.Created
		} else if last, isTracked := s.sightings[r.ID]; isTracked {
			_, last.IsRequested = s.sent[r.ID] // an earlier request may still arrive
			s.sightings[r.ID] = last
		}
	}
	return remove
}

// store notes the answer to a request, and returns the removals that it is the first to confirm. If isDone is true, the
// host is not asked again until the next call of ask.
func (s *sighter) store(request instancemonitor.GuestRequest, guests map[string]instancemonitor.Guest, err error,
) (accepted []Removal, isDone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	host, now := request.Host, s.now()
	isDone = true
	for id, last := range s.sightings {
		if last.Host != host || !slices.Contains(request.Instances, id) {
			continue
		}
		guest, exists := guests[id]
		if err != nil || guest.Refusal == instancemonitor.Busy {
			if last.failingSince = cmp.Or(last.failingSince, now); now.Sub(last.failingSince) >= s.patience {
				last.Err = cmp.Or(err, errors.New(guest.Refusal.Explain()))
			}
			s.sightings[id] = last
			continue
		}
		next := last.with(guest, exists, now)
		if isSettled := next.IsBeingRemoved || !next.IsRequested; isSettled {
			if r, wasSent := s.sent[id]; wasSent && next.Refusal == "" {
				accepted = append(accepted, r)
			}
			delete(s.sent, id)
			delete(s.pending, id)
		}
		if isNews := last.Exists && !exists || last.Since.IsZero() && exists; isNews && len(s.news) == 0 {
			s.news <- struct{}{}
		}
		s.sightings[id], isDone = next, isDone && !next.IsBeingRemoved
	}
	for _, r := range s.pending {
		isDone = isDone && r.Host != host
	}
	if isDone {
		delete(s.isAsked, host)
	}
	return accepted, isDone
}

// with returns the sighting after an answer.
func (s Sighting) with(guest instancemonitor.Guest, exists bool, now time.Time) Sighting {
	next := Sighting{Host: s.Host, Guest: guest, Exists: exists, Since: now, Interrupted: s.Interrupted}
	isSame := exists == s.Exists && guest.Created.Equal(s.Created)
	if isSame && !s.Since.IsZero() {
		next.Since, next.IsRequested = s.Since, s.IsRequested && guest.Refusal == ""
	}
	if !s.IsBeingRemoved && (guest.IsBeingRemoved || s.Exists && !exists) {
		next.Interrupted = now
	}
	return next
}
