package evacuate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// This file asks the other hosts' monitors for the disks of the host. It does so in the background, so that a silent
// monitor delays no instance that has only volumes.

// Disks is what an evacuation's caller knows and keeps of the host's storage. Each function may be nil.
type Disks struct {
	// LastMark returns the fields of rules.Looks with those names. It is called at every poll, and must not block.
	LastMark func() (lastMark time.Time, hasMarked bool)
	// Note is called when a destination shows a mark of the host while hasMarked is false. It must store that in the
	// record, from which hasMarked is then true, so that every later owner waits for the proof of each arrival. No disk is
	// moved until it returns nil.
	Note func(ctx context.Context, kind instancemonitor.StorageKind) error
	// KnownGroup returns the field of rules.Looks with that name, for Nova's name of the host. It is called if a disk
	// seems to be local, also if nobody is asked. No disk is then moved until it has succeeded once.
	KnownGroup func(ctx context.Context, host string) ([]string, error)
}

const (
	// lookLifetime is the age at which a question is repeated. No request names a host on an older answer.
	lookLifetime = 10 * time.Second
	// firstLookWait is how long a poll waits for the first answers, if no instance could move without them.
	firstLookWait = 3 * time.Second
)

// looker holds the monitors' answers about one host. It is safe for concurrent use.
type looker struct {
	monitors instancemonitor.Monitors
	now      func() time.Time
	// news gets a value when an answer differs from the host's last one, and no first answer is missing.
	news chan struct{}

	mu       sync.Mutex
	question instancemonitor.DiskQuestion
	hosts    []string
	answers  map[string]datedLook
	// open has a channel for each host that is being asked, which is closed when it has answered.
	open     map[string]chan struct{}
	wasFound map[string]bool
	// facts are those of the last poll. Only their aggregates and their looks are read.
	facts rules.HostFacts
}

type datedLook struct {
	rules.Look
	// asked is when the question was put, and about has its instances.
	asked time.Time
	about map[string]bool
}

func newLooker(source string, monitors instancemonitor.Monitors, now func() time.Time) *looker {
	return &looker{monitors: monitors, now: now, news: make(chan struct{}, 1),
		question: instancemonitor.DiskQuestion{Source: source}, answers: map[string]datedLook{},
		open: map[string]chan struct{}{}, wasFound: map[string]bool{}}
}

// renew has these hosts asked for the disks of these instances, unless their answers are fresh. It does not wait.
func (l *looker) renew(ctx context.Context, hosts, ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(ids) == 0 {
		hosts = nil
	}
	l.hosts, l.question.Instances = hosts, ids
	maps.DeleteFunc(l.answers, func(host string, _ datedLook) bool { return !slices.Contains(hosts, host) })
	for _, host := range hosts {
		if !l.isFresh(host) || !l.hasAnswered(host) {
			l.begin(ctx, host)
		}
	}
}

func (l *looker) isFresh(host string) bool { return l.now().Sub(l.answers[host].asked) < lookLifetime }

// hasAnswered reports whether a question about all the instances has ended, if only with an error.
func (l *looker) hasAnswered(host string) bool {
	look, hasEnded := l.answers[host]
	return hasEnded && !slices.ContainsFunc(l.question.Instances, func(id string) bool { return !look.about[id] })
}

func (l *looker) haveAllAnswered() bool {
	return !slices.ContainsFunc(l.hosts, func(host string) bool { return !l.hasAnswered(host) })
}

// begin asks a host, unless it is being asked. The channel is closed when the answer is stored. The caller holds l.mu.
func (l *looker) begin(ctx context.Context, host string) <-chan struct{} {
	if done, isOpen := l.open[host]; isOpen {
		return done
	}
	done, question, asked := make(chan struct{}), l.question, l.now()
	l.open[host] = done
	go func() {
		defer close(done)
		answer, err := l.monitors.Disks(ctx, host, question)
		look := datedLook{Look: rules.LookOf(question, answer, err), asked: asked, about: map[string]bool{}}
		for _, id := range question.Instances {
			look.about[id] = true
		}
		l.store(host, look)
	}()
	return done
}

func (l *looker) store(host string, look datedLook) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isNews := !l.hasAnswered(host)
	for id, isFound := range look.Found {
		isNews = isNews || isFound != l.answers[host].Found[id]
		l.wasFound[id] = l.wasFound[id] || isFound
	}
	l.answers[host] = look
	delete(l.open, host)
	if isNews && l.haveAllAnswered() && len(l.news) == 0 {
		l.news <- struct{}{}
	}
}

// await returns when each host has answered once, or ctx ends.
func (l *looker) await(ctx context.Context) {
	l.mu.Lock()
	var first []chan struct{}
	for host, done := range l.open {
		if !l.hasAnswered(host) {
			first = append(first, done)
		}
	}
	l.mu.Unlock()
	for _, done := range first {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}

// looks returns the answers so far. isComplete is true if each host has answered once.
func (l *looker) looks() (looks rules.Looks, isComplete bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.news: // the caller gets it now
	default:
	}
	looks = rules.Looks{By: map[string]rules.Look{}, WasFound: maps.Clone(l.wasFound)}
	for host, look := range l.answers {
		looks.By[host] = look.Look
	}
	return looks, l.haveAllAnswered()
}

func (l *looker) setFacts(facts rules.HostFacts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.facts = facts
}

// sight returns whether a host has an instance's disk. It asks the host first, unless its answer is fresh.
func (l *looker) sight(ctx context.Context, id, host string) disks.Sight {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isFresh(host) {
		done := l.begin(ctx, host)
		l.mu.Unlock()
		<-done
		l.mu.Lock()
	}
	facts := l.facts
	facts.Looks.By = map[string]rules.Look{host: l.answers[host].Look}
	return disks.SightOf(facts, id, host)
}

// beginLooks prepares the questions of one run or one observation. Calling end abandons those that are open.
func (e *Engine) beginLooks(ctx context.Context) (end func()) {
	if e.Monitors == nil {
		return func() {}
	}
	e.looker = newLooker(e.Host, e.Monitors, e.Now)
	e.looking, end = context.WithCancel(ctx)
	return end
}

// renewLooks has all hosts that are up asked for the disks. A disabled one may be enabled at any moment.
func (e *Engine) renewLooks(services []nova.Service, servers []nova.Server) {
	if e.looker == nil {
		return
	}
	var hosts, ids []string
	for _, s := range services {
		if s.Host != e.Host && s.Up && !s.ForcedDown {
			hosts = append(hosts, s.Host)
		}
	}
	for _, s := range servers {
		if e.mayHaveDisk(s) {
			ids = append(ids, s.ID)
		}
	}
	e.looker.renew(e.looking, hosts, ids)
}

func (e *Engine) mayHaveDisk(s nova.Server) bool {
	has, _ := rules.HostFacts{RootOnVolume: e.cloud.RootOnVolume}.HasDiskOf(s)
	return has
}

// awaitFirstLooks waits briefly for the first answers, if all instances need them. That saves a poll.
func (e *Engine) awaitFirstLooks(ctx context.Context, servers []nova.Server) {
	if e.looker != nil && !slices.ContainsFunc(servers, func(s nova.Server) bool { return !e.mayHaveDisk(s) }) {
		ctx, cancel := context.WithTimeout(ctx, firstLookWait)
		defer cancel()
		e.looker.await(ctx)
	}
}

// addLooks adds what was known before, and the answers so far, to a situation that has its facts.
func (e *Engine) addLooks(ctx context.Context, s *Situation) {
	if e.looker != nil {
		e.addAnswers(ctx, s)
	}
	if e.Disks.KnownGroup == nil { // a prediction has brought its own
		return
	}
	seemsLocal := func(i history.Instance) bool {
		isShared, _ := s.Facts.SharesDiskOf(i.Server)
		return e.mayHaveDisk(i.Server) && !isShared
	}
	// While the hosts answer as they should, no request waits for this query.
	if !s.AwaitsLooks && slices.ContainsFunc(s.History.Instances, seemsLocal) {
		e.readKnownGroup(ctx)
		s.AwaitsLooks = !e.known.isRead
	}
	s.Facts.Looks.KnownGroup = e.known.group
}

// knownGroup is the result of Disks.KnownGroup.
type knownGroup struct {
	group     []string
	isRead    bool
	hasFailed bool
}

func (e *Engine) readKnownGroup(ctx context.Context) {
	if e.known.isRead {
		return
	}
	group, err := e.Disks.KnownGroup(ctx, e.Host)
	if err != nil && !e.known.hasFailed {
		e.Log.Warnf("no disk is moved yet: %v; retrying", err)
	}
	e.known = knownGroup{group: group, isRead: err == nil, hasFailed: err != nil}
}

func (e *Engine) addAnswers(ctx context.Context, s *Situation) {
	looks, isComplete := e.looker.looks()
	if e.Disks.LastMark != nil {
		looks.LastMark, looks.HasMarked = e.Disks.LastMark()
	}
	isNoted := true
	for _, host := range slices.Sorted(maps.Keys(looks.By)) {
		if look := looks.By[host]; !looks.HasMarked && !look.Mark.IsZero() {
			looks.HasMarked, isNoted = true, e.noteMark(ctx, look.Kind)
		}
	}
	s.Facts.Looks, s.AwaitsLooks = looks, !isComplete || !isNoted
	e.looker.setFacts(s.Facts)
}

// noteMark calls Disks.Note, and reports whether disks may move.
func (e *Engine) noteMark(ctx context.Context, kind instancemonitor.StorageKind) bool {
	if e.Disks.Note == nil {
		return true
	}
	err := e.Disks.Note(ctx, kind)
	if err != nil && !e.hasNoteFailed {
		e.Log.Warnf("no disk is moved until the record has the host's mark: %v", err)
	}
	e.hasNoteFailed = err != nil
	return err == nil
}

// lookNews returns the channel of looker.news, which is nil if nobody is asked.
func (e *Engine) lookNews() <-chan struct{} {
	if e.looker == nil {
		return nil
	}
	return e.looker.news
}

// confirmDisk returns an error if the host that a request names no longer has the disk. The request may have waited long
// for a slot.
func (e *Engine) confirmDisk(ctx context.Context, send Send) error {
	if e.looker == nil || !send.KeepsDisk || send.Dest == "" {
		return nil
	}
	if sight := e.looker.sight(ctx, send.ID, send.Dest); sight == disks.No || sight != disks.Yes && !send.IsBound {
		return fmt.Errorf("%s no longer says that it has the disk", send.Dest)
	}
	return nil
}
