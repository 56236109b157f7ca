package lifesign

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// The pauses between two rounds for one host: while its mark may hold an evacuation, usually, and once the mark has
	// stopped and nobody evacuates the host. Each question starts a process on the neighbour.
	holdPause, usualPause, restPause = instancemonitor.SilentMarkInterval, 5 * time.Second, time.Minute
	// headStart is how long the first neighbour has before the others are asked too.
	headStart = time.Second
	// maxAsked is how many neighbours a round asks at most. When a switch fails, it is that many for each of its hosts.
	maxAsked = 8
)

// Site is what a supervisor has last heard. All names are Nova's. In a shell it has only the services.
type Site struct {
	// Silent are the hosts whose marks are read although this supervisor does not evacuate them.
	Silent []string
	// Connected are the hosts to which the cluster is connected. Their silence has ended.
	Connected []string
	// Reports and Services tell which neighbours are likely to answer.
	Reports  disks.Reports
	Services []nova.Service
}

// Options are the dependencies of a Reader.
type Options struct {
	Monitors instancemonitor.Monitors
	// Known returns the groups that share a storage. With an error, it returns the last ones that it knew.
	Known func(context.Context) (disks.Known, error)
	// Site sends no query.
	Site func() Site
	Now  func() time.Time
}

// Reader has the marks of silent hosts read. Create one with New, and call Run once. It is safe for concurrent use.
// Hosts have their names in Nova.
type Reader struct {
	Options
	wake loop.Wakeup

	mu    sync.Mutex
	hosts map[string]*host
}

// host is one silence of a host.
type host struct {
	trail
	// evacuations are the contexts of Follow: a host may have records under two names. read is closed once the last of
	// them awaits no reading.
	evacuations []context.Context
	read        chan struct{}
	// endRound is nil between two rounds. roundEndedAt is zero if one is due at once.
	endRound     context.CancelFunc
	roundEndedAt time.Time
	// neighbour has given the last reading.
	neighbour string
}

// New returns a Reader that is ready to Run.
func New(o Options) *Reader {
	return &Reader{Options: o, wake: make(loop.Wakeup, 1), hosts: map[string]*host{}}
}

// Follow has a host's mark read at once, and then until the context of its evacuation ends. Call it after the claim that
// the host is off, and as early as possible. It does not block. Another call with the same context changes nothing.
func (r *Reader) Follow(evacuation context.Context, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.host(name)
	if slices.Contains(h.evacuations, evacuation) {
		return
	}
	if h.endRound != nil { // its answer may be from before the claim
		h.endRound()
	}
	h.evacuations = append(slices.DeleteFunc(h.evacuations, hasEnded), evacuation)
	h.read, h.sinceClaim = make(chan struct{}), sinceClaim{began: r.Now()}
	h.endRound, h.roundEndedAt = nil, time.Time{}
	r.wake.Signal()
}

// Verdict judges the claim that a followed host is off. It is Unread for any other host. It sends no query.
func (r *Reader) Verdict(name string, claim Claim) Verdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.hosts[name]
	if h == nil || !h.isFollowed() {
		return Unread
	}
	return decide(facts{h.trail, claim, r.Now()})
}

// AwaitReading returns when a followed host's first reading is no longer awaited, or ctx ends.
func (r *Reader) AwaitReading(ctx context.Context, name string) {
	r.mu.Lock()
	read := r.host(name).read
	r.mu.Unlock()
	select {
	case <-read:
	case <-ctx.Done():
	}
}

// Note takes a neighbour's answer to somebody else's question about a host. An evacuation notes those on which it moves
// disks, so that none moves on an answer that also shows life.
func (r *Reader) Note(name string, answer instancemonitor.DiskAnswer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.host(name)
	h.trail = h.after(answer, r.Now())
	h.announce()
}

// LastWrites returns the hosts that have been seen to write in their present silence. It sends no query.
func (r *Reader) LastWrites() map[string]Write {
	r.mu.Lock()
	defer r.mu.Unlock()
	writes, now := map[string]Write{}, r.Now()
	for name, h := range r.hosts {
		if write := h.lastWrite(now); !write.At.IsZero() {
			writes[name] = write
		}
	}
	return writes
}

// host returns a host's entry, which it creates if need be. The caller holds r.mu.
func (r *Reader) host(name string) *host {
	if r.hosts[name] == nil {
		r.hosts[name] = &host{}
	}
	return r.hosts[name]
}

func hasEnded(evacuation context.Context) bool { return evacuation.Err() != nil }

func (h *host) isFollowed() bool {
	return slices.ContainsFunc(h.evacuations, func(e context.Context) bool { return !hasEnded(e) })
}

// announce ends AwaitReading, unless the first reading is still awaited.
func (h *host) announce() {
	if h.read == nil || (facts{trail: h.trail}).awaitsReading() {
		return
	}
	select {
	case <-h.read:
	default:
		close(h.read)
	}
}

// pause returns the time between two rounds.
func (h *host) pause(now time.Time) time.Duration {
	switch {
	case h.isFollowed() && decide(facts{h.trail, Fenced, now}) != NoObjection:
		return holdPause
	case !h.isFollowed() && h.hasStopped():
		return restPause
	}
	return usualPause
}

// Run reads until ctx ends.
func (r *Reader) Run(ctx context.Context) {
	var rounds sync.WaitGroup
	defer rounds.Wait()
	for ctx.Err() == nil {
		delay := r.startRounds(ctx, &rounds)
		select {
		case <-time.After(delay):
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}

// startRounds starts those that are due, and returns the time until it has to look again.
func (r *Reader) startRounds(ctx context.Context, rounds *sync.WaitGroup) time.Duration {
	site, now, delay := r.Site(), r.Now(), usualPause
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range site.Silent {
		r.host(name)
	}
	for _, name := range slices.Sorted(maps.Keys(r.hosts)) {
		h, isConnected := r.hosts[name], slices.Contains(site.Connected, name)
		if isConnected {
			h.advances = 0 // it was not silent
		}
		wait := h.pause(now) - now.Sub(h.roundEndedAt)
		switch {
		case isConnected && !h.isFollowed():
			delete(r.hosts, name)
		case h.endRound != nil:
		case !h.isFollowed() && !slices.Contains(site.Silent, name): // a reopened evacuation still needs the trail
		case !h.roundEndedAt.IsZero() && wait > 0:
			delay = min(delay, wait)
		default:
			round, end := context.WithCancel(ctx)
			h.endRound = end
			last := h.neighbour
			rounds.Go(func() {
				defer end()
				r.finish(round, h, r.round(round, name, site, last))
			})
		}
	}
	return delay
}

// result is the outcome of a question, or of a round.
type result struct {
	neighbour string
	answer    instancemonitor.DiskAnswer
	// mayAnswerLater is true if the storage hangs, or if it is unknown who shares it.
	mayAnswerLater bool
}

func (res result) isReading() bool { return !res.answer.Mark.IsZero() }

func (r *Reader) finish(round context.Context, h *host, res result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if round.Err() != nil {
		return
	}
	h.endRound, h.roundEndedAt, h.neighbour = nil, r.Now(), res.neighbour
	if res.answer.Mark.Before(h.mark) { // it may have only a copy of the storage
		h.neighbour = ""
	}
	h.trail = h.after(res.answer, r.Now())
	h.sinceClaim.lacksNeighbours = !res.isReading() && !res.mayAnswerLater
	h.announce()
	r.wake.Signal()
}

// round returns the first reading of a host's mark. It asks one neighbour, and others if that one fails or is slow.
func (r *Reader) round(ctx context.Context, name string, site Site, last string) result {
	known, err := r.Known(ctx)
	failure, unasked := result{mayAnswerLater: err != nil}, site.neighbours(name, known, last)
	results, open := make(chan result, len(unasked)), 0
	ask := func(count int) {
		for _, neighbour := range unasked[:count] {
			go func() {
				answer, err := r.Monitors.Disks(ctx, neighbour, instancemonitor.DiskQuestion{Source: name})
				results <- result{neighbour, answer, errors.Is(err, instancemonitor.ErrStorageHangs)}
			}()
		}
		unasked, open = unasked[count:], open+count
	}
	ask(min(1, len(unasked)))
	for isLate := time.After(headStart); open > 0; ask(len(unasked)) {
		select {
		case res := <-results:
			if res.isReading() {
				return res
			}
			open--
			failure.mayAnswerLater = failure.mayAnswerLater || res.mayAnswerLater
		case <-isLate:
		case <-ctx.Done():
			return failure
		}
	}
	return failure
}

// neighbours returns those to ask for a host's mark, the most promising first. last has given the last reading.
func (s Site) neighbours(name string, known disks.Known, last string) []string {
	isUp := map[string]bool{}
	for _, service := range s.Services {
		isUp[service.Host] = service.Up && !service.ForcedDown
	}
	rank := func(neighbour string) int {
		return slices.Index([]bool{neighbour == last, s.Reports.IsCurrent(neighbour), isUp[neighbour], true}, true)
	}
	// A neighbour that has lost its mount may find an old mark in a copy.
	seen := func(neighbour string) time.Time { return s.Reports[neighbour].Marks.Seen[name] }
	all := lists.Without(known.Of(name), func(other string) bool { return other == name })
	slices.SortStableFunc(all, func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), seen(b).Compare(seen(a)))
	})
	return all[:min(len(all), maxAsked)]
}
