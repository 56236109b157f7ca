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

// DiskHistory is what the owners of a record have learned about the host's disks.
type DiskHistory struct {
	// HasHadYes is true once a host has said yes. WasSilent is true while a silence goes on for which an earlier owner
	// has called an operator.
	HasHadYes, WasSilent bool
}

// diskFacts is what a reader keeps of the host's storage.
type diskFacts struct {
	DiskHistory
	// looker is nil unless the monitors are asked. looking is the context of its questions.
	looker  *looker
	looking context.Context
	known   knownGroup
	// silences is Situation.Silences. Unless timesSilences, each counts as having lasted for long.
	silences      map[string]time.Time
	timesSilences bool
}

const (
	// lookLifetime is the age, from its arrival, at which an answer is renewed. No request names a host on an older one.
	lookLifetime = 10 * time.Second
	// answerWait is how long a question may be open before its host is late. Nobody waits for a late host's first answer
	// while another host says yes, and its earlier yes no longer counts.
	answerWait = 6 * time.Second
	// firstLookWait is how long a poll waits for the first answers, if no instance could move without them.
	firstLookWait = 3 * time.Second
)

// errLate stands for the answer of a late host. Only a monitor that has got the question takes that long.
const errLate = instancemonitor.LookError("it is still looking")

// looker holds the monitors' answers about one host. It is safe for concurrent use.
type looker struct {
	monitors instancemonitor.Monitors
	now      func() time.Time
	// news gets a value when a host's look has changed, and no first answer is awaited.
	news chan struct{}

	mu       sync.Mutex
	question instancemonitor.DiskQuestion
	hosts    []string
	mute     map[string]bool
	answers  map[string]datedLook
	// open has the hosts that are being asked.
	open     map[string]*openQuestion
	wasFound map[string]bool
	// facts are those of the last poll. Only their aggregates and their looks are read.
	facts rules.HostFacts
}

type datedLook struct {
	rules.Look
	// arrived is when the question has ended, and about has its instances.
	arrived time.Time
	about   map[string]bool
}

type openQuestion struct {
	// done is closed when the answer is stored. settled is closed then too, or when the host is late.
	done, settled chan struct{}
	isLate        bool
}

func newLooker(source string, monitors instancemonitor.Monitors, now func() time.Time) *looker {
	return &looker{monitors: monitors, now: now, news: make(chan struct{}, 1),
		question: instancemonitor.DiskQuestion{Source: source}, answers: map[string]datedLook{},
		open: map[string]*openQuestion{}, wasFound: map[string]bool{}}
}

// renew has these hosts asked for the disks of these instances, unless their answers are fresh. It does not wait. mute
// is as in rules.Looks.
func (l *looker) renew(ctx context.Context, hosts, ids []string, mute map[string]bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(ids) == 0 {
		hosts = nil
	}
	l.hosts, l.question.Instances, l.mute = hosts, ids, mute
	maps.DeleteFunc(l.answers, func(host string, _ datedLook) bool { return !slices.Contains(hosts, host) })
	for _, host := range hosts {
		if !l.isFresh(host) || !l.hasAnswered(host) {
			l.begin(ctx, host)
		}
	}
}

func (l *looker) isFresh(host string) bool {
	return l.now().Sub(l.answers[host].arrived) < lookLifetime
}

func (l *looker) isLate(host string) bool { return l.open[host] != nil && l.open[host].isLate }

// hasAnswered reports whether a question about all the instances has ended, if only with an error.
func (l *looker) hasAnswered(host string) bool {
	look, hasEnded := l.answers[host]
	return hasEnded && !slices.ContainsFunc(l.question.Instances, func(id string) bool { return !look.about[id] })
}

// isAwaited reports whether no disk moves before a host's first answer.
func (l *looker) isAwaited(host string) bool {
	return !l.mute[host] && !l.isLate(host) && !l.hasAnswered(host)
}

// begin asks a host, unless it is being asked. The caller holds l.mu.
func (l *looker) begin(ctx context.Context, host string) *openQuestion {
	if open := l.open[host]; open != nil {
		return open
	}
	open, question := &openQuestion{done: make(chan struct{}), settled: make(chan struct{})}, l.question
	l.open[host] = open
	lateness := time.AfterFunc(answerWait, func() { l.noteLateness(host, open) })
	go func() {
		answer, err := l.monitors.Disks(ctx, host, question)
		lateness.Stop()
		if err != nil && context.Cause(ctx) == errLate {
			err = errLate
		}
		look := datedLook{Look: rules.LookOf(question, answer, err), arrived: l.now(), about: map[string]bool{}}
		for _, id := range question.Instances {
			look.about[id] = true
		}
		l.store(host, look)
	}()
	return open
}

func (l *looker) noteLateness(host string, open *openQuestion) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[host] != open {
		return
	}
	open.isLate = true
	close(open.settled)
	if l.lookOf(host).IsPending {
		l.announce()
	}
}

func (l *looker) store(host string, look datedLook) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.lookOf(host)
	isNews := before.IsPending
	for id, isFound := range look.Found {
		isNews = isNews || isFound != before.Found[id]
		l.wasFound[id] = l.wasFound[id] || isFound
	}
	open := l.open[host]
	l.answers[host] = look
	delete(l.open, host)
	close(open.done)
	if !open.isLate {
		close(open.settled)
	}
	if isNews {
		l.announce()
	}
}

func (l *looker) announce() {
	if len(l.news) == 0 && !slices.ContainsFunc(l.hosts, l.isAwaited) {
		l.news <- struct{}{}
	}
}

// lookOf returns what counts of a host's last answer. A no or an error stands until the next answer, so that a slow
// storage can give all its noes.
func (l *looker) lookOf(host string) rules.Look {
	look := l.answers[host].Look
	look.IsPending = !l.hasAnswered(host)
	if l.isLate(host) {
		look.Found = maps.Clone(look.Found)
		maps.DeleteFunc(look.Found, func(_ string, isFound bool) bool { return isFound })
		look.IsPending = look.IsPending || len(look.Found) < len(l.answers[host].Found)
	}
	return look
}

// await returns when no first answer is awaited, or ctx ends.
func (l *looker) await(ctx context.Context) {
	l.awaitEach(ctx, func(host string, open *openQuestion) <-chan struct{} {
		if l.isAwaited(host) {
			return open.settled
		}
		return nil
	})
}

// awaitAll returns when all open questions have ended, or ctx ends.
func (l *looker) awaitAll(ctx context.Context) {
	l.awaitEach(ctx, func(_ string, open *openQuestion) <-chan struct{} { return open.done })
}

// awaitEach waits for the channels that choose returns. It is called with l.mu held, and may return nil.
func (l *looker) awaitEach(ctx context.Context, choose func(host string, open *openQuestion) <-chan struct{}) {
	l.mu.Lock()
	var ends []<-chan struct{}
	for host, open := range l.open {
		if end := choose(host, open); end != nil {
			ends = append(ends, end)
		}
	}
	l.mu.Unlock()
	for _, end := range ends {
		select {
		case <-end:
		case <-ctx.Done():
		}
	}
}

// looks returns the answers so far. isComplete is true if no first answer is awaited.
func (l *looker) looks() (looks rules.Looks, isComplete bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.news: // the caller gets it now
	default:
	}
	looks = rules.Looks{By: map[string]rules.Look{}, WasFound: maps.Clone(l.wasFound), Mute: l.mute}
	for _, host := range l.hosts {
		looks.By[host] = l.lookOf(host)
	}
	return looks, !slices.ContainsFunc(l.hosts, l.isAwaited)
}

func (l *looker) setFacts(facts rules.HostFacts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.facts = facts
}

// sight returns whether a host has an instance's disk. It asks the host first, unless its answer is fresh. The question
// lasts until looking ends, and the wait for it until waiting ends.
func (l *looker) sight(looking, waiting context.Context, id, host string) disks.Sight {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isFresh(host) {
		open := l.begin(looking, host)
		l.mu.Unlock()
		select {
		case <-open.done:
		case <-waiting.Done():
		}
		l.mu.Lock()
	}
	if !l.isFresh(host) {
		return disks.Unknown
	}
	facts := l.facts
	facts.Looks.By = map[string]rules.Look{host: l.answers[host].Look}
	return disks.SightOf(facts, id, host)
}

// beginLooks prepares the questions of one run or one observation. Calling end abandons those that are open.
func (r *reader) beginLooks(ctx context.Context) (end func()) {
	if !r.asksMonitors {
		return func() {}
	}
	r.looker = newLooker(r.host, r.monitors, r.now)
	r.looking, end = context.WithCancel(ctx)
	return end
}

// renewLooks has all hosts that are up asked for the disks. A disabled one may be enabled at any moment.
func (r *reader) renewLooks(services []nova.Service, servers []nova.Server) {
	if r.looker == nil {
		return
	}
	var hosts, ids []string
	for _, s := range services {
		if s.Host != r.host && s.Up && !s.ForcedDown {
			hosts = append(hosts, s.Host)
		}
	}
	for _, s := range servers {
		if r.mayHaveDisk(s) {
			ids = append(ids, s.ID)
		}
	}
	var mute map[string]bool
	if len(ids) > 0 {
		mute = r.cluster.MuteHosts(r.host, hosts)
	}
	r.looker.renew(r.looking, hosts, ids, mute)
}

func (r *reader) mayHaveDisk(s nova.Server) bool {
	has, _ := rules.HostFacts{RootOnVolume: r.cloud.RootOnVolume}.HasDiskOf(s)
	return has
}

// awaitFirstLooks waits for the first answers until ctx ends, if all instances need them.
func (r *reader) awaitFirstLooks(ctx context.Context, servers []nova.Server) {
	if r.looker != nil && !slices.ContainsFunc(servers, func(s nova.Server) bool { return !r.mayHaveDisk(s) }) {
		r.looker.await(ctx)
	}
}

// addLooks adds what was known before, and the answers so far, to a situation that has its facts. noteMark is called if
// an answer shows the first mark of the host, and reports whether disks may move.
func (r *reader) addLooks(ctx context.Context, s *Situation, noteMark func(instancemonitor.StorageKind) bool) {
	if r.looker != nil {
		r.addAnswers(s, noteMark)
	}
	r.addKnownGroup(ctx, s)
	r.addSilences(s)
}

func (r *reader) addKnownGroup(ctx context.Context, s *Situation) {
	hasNowhereToGo := func(i history.Instance) bool {
		isShared, _ := s.Facts.SharesDiskOf(i.Server)
		return r.mayHaveDisk(i.Server) && (!isShared || len(s.reach(i.Server).Destinations()) == 0)
	}
	// While the hosts answer as they should, no request waits for this query.
	if !s.AwaitsLooks && !r.known.isRead && slices.ContainsFunc(s.History.Instances, hasNowhereToGo) {
		r.readKnownGroup(ctx)
		s.AwaitsLooks = !r.known.isRead
	}
	s.Facts.Looks.KnownGroup = r.known.group
}

// knownGroup is the result of Cluster.KnownGroup.
type knownGroup struct {
	group     []string
	isRead    bool
	hasFailed bool
}

func (r *reader) readKnownGroup(ctx context.Context) {
	group, err := r.cluster.KnownGroup(ctx, r.host)
	if err != nil && !r.known.hasFailed {
		r.log.Warnf("no disk is moved yet: %v; retrying", err)
	}
	r.known = knownGroup{group: group, isRead: err == nil, hasFailed: err != nil}
}

func (r *reader) addAnswers(s *Situation, noteMark func(instancemonitor.StorageKind) bool) {
	looks, isComplete := r.looker.looks()
	looks.LastMark, looks.HasMarked = r.cluster.LastMark()
	isNoted := true
	for _, host := range slices.Sorted(maps.Keys(looks.By)) {
		if look := looks.By[host]; !looks.HasMarked && !look.Mark.IsZero() {
			looks.HasMarked, isNoted = true, noteMark(look.Kind)
		}
	}
	s.Facts.Looks, s.AwaitsLooks = looks, !isComplete || !isNoted
	hasYes := func(i history.Instance) bool { return len(s.reach(i.Server).Hosts[disks.Yes]) > 0 }
	r.HasHadYes = r.HasHadYes || slices.ContainsFunc(s.History.Instances, hasYes)
	s.Facts.Looks.HasHadYes = r.HasHadYes
	r.looker.setFacts(s.Facts)
}

// lookNews returns the channel of looker.news, which is nil if nobody is asked.
func (r *reader) lookNews() <-chan struct{} {
	if r.looker == nil {
		return nil
	}
	return r.looker.news
}

// confirmDisk returns an error if the host that a request names no longer has the disk. The request may have waited long
// for a slot.
func (r *reader) confirmDisk(ctx context.Context, send Send) error {
	if r.looker == nil || !send.KeepsDisk || send.Dest == "" {
		return nil
	}
	sight := r.looker.sight(r.looking, ctx, send.ID, send.Dest)
	if sight == disks.No || sight != disks.Yes && !send.IsBound {
		return fmt.Errorf("%s no longer says that it has the disk", send.Dest)
	}
	return nil
}
