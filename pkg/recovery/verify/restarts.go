package verify

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has what is known of the guests that nova-evac has started without an evacuation: after their host's return,
// its reboot or a blackout, and after their own crash. restart_probes.go probes them.
//
// Nova has no record of such a start that a list would show. So the supervisor that has requested it verifies the guest,
// and stores only a finding. From then on the store is the source of truth, and every supervisor rechecks the finding.

// Restarts verifies the guests that were started without an evacuation. It is not safe for concurrent use.
type Restarts struct {
	Nova Nova
	// Timeout is how long after its start a guest may show no sign of life. With zero, no guest is verified.
	Timeout time.Duration
	Now     func() time.Time
	// OnJudged, if not nil, receives the results of the guests that were started together on a host.
	OnJudged func(Verification)
	// OnWorking, if not nil, receives the result of each guest as soon as it works, unless that resolves a finding.
	OnWorking func(Result)

	hosts    map[string]*restartHost // by Nova's names
	polledAt time.Time
}

type restartHost struct {
	name   string
	guests map[int]*guest // by restartID
	// since is the time of the newest finding, on Nova's clock.
	since  time.Time
	stored Verification
}

// guest is a guest that is being verified, or has a finding here or in the store.
type guest struct {
	Result
	// timers.seen is the time of its start.
	timers
	probes int
	// unreadyAt is when a probe last found Nova still at work on the instance, or a port that was not up.
	unreadyAt time.Time
	// isPending is true from its start until all guests that were started with it have a result.
	isPending bool
	// isUnsaved is true if it has a finding that the store has not shown yet.
	isUnsaved bool
}

// restartID returns what takes the place of an evacuation's ID in a Result. It is short, so that a finding without its
// details stays small, and a list of the host's instances leads back from it to the instance.
func restartID(instance string) int {
	hash := fnv.New32a()
	hash.Write([]byte(instance))
	return int(hash.Sum32() >> 2)
}

func (g *guest) isSuspect() bool { return g.State == NeedsLook && !g.Cause.Certain() }

// isFinding reports whether operators are told of the guest. A suspicion depends on the host's other guests.
func (g *guest) isFinding() bool { return g.State == NeedsLook && (g.Cause.Certain() || !g.isPending) }

func (t *Restarts) host(name string) *restartHost {
	if t.hosts == nil {
		t.hosts = map[string]*restartHost{}
	}
	if t.hosts[name] == nil {
		t.hosts[name] = &restartHost{name: name, guests: map[int]*guest{}}
	}
	return t.hosts[name]
}

// Add begins to verify a guest whose start on a host was requested at a time. That ends an earlier finding.
func (t *Restarts) Add(host, instance string, at time.Time) {
	if t.Timeout == 0 {
		return
	}
	r := Result{Evacuation: restartID(instance), State: Starting, Instance: instance, Host: host}
	t.host(host).guests[r.Evacuation] = &guest{Result: r, seen: at, probed: at, isPending: true}
}

// Load takes all verifications of restarts that the store has. A finding that has left the store is resolved or
// dismissed.
func (t *Restarts) Load(all []Verification) {
	for _, h := range t.hosts {
		h.stored = Verification{}
	}
	for _, v := range all {
		t.host(v.Host).stored = v
	}
	for _, h := range t.hosts {
		h.since = timing.Later(h.since, h.stored.Since)
		for _, r := range h.stored.Findings() {
			h.adopt(r, t.Now())
		}
		maps.DeleteFunc(h.guests, func(_ int, g *guest) bool { return g.isFinding() && !g.isUnsaved && !h.isStored(g) })
	}
	t.prune()
}

// adopt merges a stored finding into what is known of its guest.
func (h *restartHost) adopt(r Result, now time.Time) {
	switch g := h.guests[r.Evacuation]; {
	case g == nil:
		h.guests[r.Evacuation] = &guest{Result: r, probed: now}
	case !g.isFinding():
	case g.Cause == r.Cause:
		g.isUnsaved = false
	case !g.isUnsaved:
		g.Cause, g.Subject = r.Cause, r.Subject
	}
}

func (h *restartHost) isStored(g *guest) bool {
	r, _ := h.stored.Find(g.Evacuation)
	return r.State == NeedsLook
}

// prune forgets the guests and hosts about which there is nothing left to do.
func (t *Restarts) prune() {
	for name, h := range t.hosts {
		maps.DeleteFunc(h.guests, func(_ int, g *guest) bool { return !g.isPending && !g.isFinding() && !h.isStored(g) })
		if len(h.guests) == 0 && h.stored.Host == "" {
			delete(t.hosts, name)
		}
	}
}

// IsIdle reports whether no guest is being verified, and nothing is stored.
func (t *Restarts) IsIdle() bool { return len(t.hosts) == 0 }

// All returns the findings of each host that has any, here or in the store, ordered by host. A stored finding that is
// resolved shows as Working until it has left the store.
func (t *Restarts) All() (all []Verification) {
	for _, name := range slices.Sorted(maps.Keys(t.hosts)) {
		h := t.hosts[name]
		v := h.verification(func(g *guest) bool { return g.isFinding() || g.State == Working && h.isStored(g) })
		if len(v.Results) > 0 || h.stored.Host != "" {
			all = append(all, v)
		}
	}
	return all
}

// Stored returns what the store has for a host. It is zero if that is nothing.
func (t *Restarts) Stored(host string) Verification {
	if h := t.hosts[host]; h != nil {
		return h.stored
	}
	return Verification{}
}

// HasSameFindings reports whether two verifications have findings for the same instances and causes.
func (v Verification) HasSameFindings(other Verification) bool {
	return slices.EqualFunc(v.Findings(), other.Findings(), func(a, b Result) bool {
		return a.Evacuation == b.Evacuation && a.Cause == b.Cause
	})
}

// verification returns the results of the guests that match.
func (h *restartHost) verification(matches func(*guest) bool) Verification {
	v := Verification{Host: h.name, Source: h.name, Since: h.since, OfRestarts: true}
	for _, g := range h.where(matches) {
		v.Results = append(v.Results, g.Result)
	}
	return v
}

// where returns the guests that match, ordered like results.
func (h *restartHost) where(matches func(*guest) bool) (guests []*guest) {
	for _, g := range h.guests {
		if matches(g) {
			guests = append(guests, g)
		}
	}
	slices.SortFunc(guests, func(a, b *guest) int { return cmp.Compare(a.Evacuation, b.Evacuation) })
	return guests
}
