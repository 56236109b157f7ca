package verify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// ProofTimeout is how long a proof may be awaited before an operator is called. Time without Nova counts.
	ProofTimeout = 2 * time.Minute
	// leastProofTime is how much of that a host gets that could not be asked before Nova was back.
	leastProofTime = 30 * time.Second
)

// Prover asks the new hosts of evacuated instances for the marks of their old ones. Any supervisor may do so at any
// time: proofs only advance, and merge in any order. A proof that the store loses is lacking, and is asked for again. A
// Prover is safe for concurrent use.
type Prover struct {
	Nova  Nova
	Store Store
	// Monitors is used only if AsksMonitors. Otherwise a record may still await proofs, and all hosts count as silent.
	Monitors     instancemonitor.Monitors
	AsksMonitors bool
	// PeersOf returns the hosts that have last reported a source's mark, all by their names in Nova.
	PeersOf func(source string) []string
	// IsOutside reports whether a host, by its name in Nova, is known to be no node of the cluster.
	IsOutside func(host string) bool
	// EnsureQuorum returns an error unless this node may write.
	EnsureQuorum func(context.Context) error
	Now          func() time.Time

	mu sync.Mutex
	// found has only the proofs, by the key of the old host's record. waits is by that key and the evacuation.
	found map[string]Verification
	waits map[string]map[int]proofWait
	// blockedSince has, by that key, since when the polls have failed.
	blockedSince map[string]time.Time
}

// proofWait is the wait for the answer that decides about an arrival.
type proofWait struct {
	since time.Time
	// isInDoubt is as in disks.Verdict.
	isInDoubt bool
}

// Subject is an evacuation whose arrivals are to be proven.
type Subject struct {
	// Verification names the old host and the time. Its results, if any, are proven too.
	Verification
	// Storage is the old host's. Unless it has marked, only the proofs that are lacking already are sought.
	Storage record.Storage
	// Rules are those of the host's record: see settings.Policy.For.
	Rules rules.Set
	// IsOver is true if no owner requests evacuations any more. All proofs are stored then. Otherwise only a failed one
	// is, because each write delays Pacemaker's scheduler.
	IsOver bool
	// IsAboutToStart has the proven instances' hosts asked again. A nova-compute that starts deletes an instance's
	// files if its rebuilder or its present host does not see them then.
	IsAboutToStart bool
	// Patience, unless zero, limits the wait for the monitors. It does not apply to a doubt, which a slow storage would
	// otherwise turn into an alert.
	Patience time.Duration
}

// Prove seeks the proofs that a subject lacks. It returns those of Verification.Unproven whose old disks a start of the
// old host's nova-compute would delete. A proven instance that is in doubt is among them, as awaited. With an error,
// there may be more.
func (p *Prover) Prove(ctx context.Context, s Subject) ([]Result, error) {
	stored, _, err := p.load(ctx, s.Host)
	if err != nil {
		return nil, err
	}
	remembered, since := p.remember(s.Verification, nil), s.Since
	for _, other := range []Verification{stored, remembered} { // they may also have the results of an earlier outage
		since = timing.Earlier(since, cmp.Or(other.Since, since))
	}
	v := s.Verification.WithProofs(stored).WithProofs(remembered)
	evacuations, err := p.Nova.Evacuations(ctx, s.Source, since)
	if err != nil {
		return nil, err
	}
	evacuations = slices.DeleteFunc(evacuations, func(m nova.Migration) bool { return m.Source != s.Source })
	listed := map[int]nova.Migration{}
	for _, m := range evacuations {
		listed[m.ID] = m
	}
	v = v.withArrivals(evacuations, s.IsOver)
	due := lists.Without(v.Results, func(r Result) bool {
		m, isListed := listed[r.Evacuation]
		mayBeDeleted := r.Proof == disks.ProofMissing && r.Instance != "" && !isListed
		isAskedAgain := s.IsAboutToStart || p.isInDoubt(s.Host, r)
		mayHaveLapsed := r.Proof == disks.Proven && isAskedAgain && m.AwaitsSource()
		return !r.isToBeProven(s.Storage.HasMarked()) && !mayBeDeleted && !mayHaveLapsed
	})
	judged, judgeErr := p.judge(ctx, s, due, evacuations)
	found := p.remember(s.Verification, judged)
	err = errors.Join(judgeErr, p.save(ctx, s, stored, found))
	v = v.WithProofs(found)
	var doubted []Result
	for _, r := range due {
		r, _ = v.Find(r.Evacuation)
		if r.Proof == disks.Proven && p.isInDoubt(s.Host, r) {
			r.Proof = disks.ProofAwaited
			doubted = append(doubted, r)
		}
	}
	return v.with(doubted).atStake(evacuations), err
}

// withArrivals adds a result for each instance whose evacuation has ended, and that the old host has yet to complete.
// If isOver, an open evacuation counts too: Nova changes an instance's host before it closes the record.
func (v Verification) withArrivals(evacuations []nova.Migration, isOver bool) Verification {
	chosen, isCompleted := map[string]nova.Migration{}, map[string]bool{}
	for _, m := range evacuations { // newest first, as for a Tracker
		other, hasOther := chosen[m.Instance]
		isNewestDone := m.Status == nova.StatusDone && other.Status != nova.StatusDone
		mayHaveArrived := isOver && m.AwaitsSource() && !hasOther && !isCompleted[m.Instance]
		if isNewestDone || mayHaveArrived {
			chosen[m.Instance] = m
		}
		isCompleted[m.Instance] = isCompleted[m.Instance] || m.Status == nova.StatusCompleted
	}
	var arrivals []Result
	for _, m := range evacuations {
		r, isKnown := v.Find(m.ID)
		if isKnown || chosen[m.Instance].ID == m.ID {
			r.Evacuation, r.State, r.Instance = m.ID, cmp.Or(r.State, Starting), m.Instance
			arrivals = append(arrivals, r)
		}
	}
	return v.with(arrivals)
}

// atStake returns the unproven results whose old disks still exist. Nova lists no evacuation of a deleted instance, but
// neither one in a cell that is down.
func (v Verification) atStake(evacuations []nova.Migration) []Result {
	isCompleted := map[int]bool{}
	for _, m := range evacuations {
		isCompleted[m.ID] = m.Status == nova.StatusCompleted
	}
	return slices.DeleteFunc(v.Unproven(), func(r Result) bool {
		isNamelessAndGone := r.Instance == "" && len(evacuations) > 0
		return isCompleted[r.Evacuation] || isNamelessAndGone
	})
}

// judge asks the hosts of some results' instances. It returns the results that it has got a Proof for, also
// with an error.
func (p *Prover) judge(ctx context.Context, s Subject, due []Result, evacuations []nova.Migration) ([]Result, error) {
	arrivals := make([]arrival, len(due))
	cloud, judge := p.listing(ctx, due, evacuations), &DiskJudge{API: p.Nova}
	var reading errgroup.Group
	reading.SetLimit(Concurrency)
	for n, r := range due {
		reading.Go(func() error {
			arrivals[n] = arrival{r, s.arrivalOf(r, evacuations)}
			arrivals[n].facts.WasInDoubt = p.isInDoubt(s.Host, r)
			return arrivals[n].read(ctx, cloud)
		})
	}
	readErr := reading.Wait()
	answers := p.askHosts(ctx, s, arrivals)
	if ctx.Err() != nil { // the hosts had no time to answer
		return nil, context.Cause(ctx)
	}
	var judging errgroup.Group
	judging.SetLimit(Concurrency)
	for n := range arrivals {
		judging.Go(func() (err error) {
			a := &arrivals[n]
			a.facts.Answers = answers
			a.Result, err = p.proofOf(ctx, s.Host, *a, judge)
			return err
		})
	}
	err := cmp.Or(readErr, judging.Wait())
	var judged []Result
	for _, a := range arrivals {
		if a.Proof != "" {
			judged = append(judged, a.Result)
		}
	}
	return judged, err
}

// arrival is a result with the facts by which it is judged.
type arrival struct {
	Result
	facts disks.Arrival
}

// arrivalOf returns what is known of a result's instance before any query about it.
func (s Subject) arrivalOf(r Result, evacuations []nova.Migration) disks.Arrival {
	a := disks.Arrival{Source: s.Source, Since: s.Since, Storage: s.Storage, Rules: s.Rules, Proof: r.Proof}
	if n := slices.IndexFunc(evacuations, func(m nova.Migration) bool { return m.ID == r.Evacuation }); n >= 0 {
		a.RebuiltOn = evacuations[n].Dest
	}
	return a
}

// read adds what Nova shows of the instance.
func (a *arrival) read(ctx context.Context, cloud API) error {
	server, err := timed(ctx, cloud.Server, a.Instance)
	switch {
	case errors.Is(err, nova.ErrNotFound):
		a.facts.IsDeleted = true
	case err != nil:
		return err
	default:
		a.facts.Server = server
	}
	return nil
}

// listing returns the cloud from which the instances of some results are read. Beyond a few, one list costs Nova less.
func (p *Prover) listing(ctx context.Context, due []Result, evacuations []nova.Migration) API {
	var earliest time.Time
	for _, m := range slices.Backward(evacuations) {
		if earliest.IsZero() && slices.ContainsFunc(due, func(r Result) bool { return r.Evacuation == m.ID }) {
			earliest = m.Created
		}
	}
	isRecent := novaTime(p.Nova, p.Now()).Sub(earliest) < timing.MaxBoot // otherwise the list has many bystanders
	if len(due) <= 2*Concurrency || !isRecent {
		return p.Nova
	}
	servers, _ := timed(ctx, p.Nova.ServersChangedSince, earliest.Add(-timing.ClockMargin))
	cloud := listedAPI{p.Nova, map[string]nova.Server{}}
	for _, s := range servers {
		cloud.servers[s.ID] = s
	}
	return cloud
}

// askHosts asks each host once whose answer an arrival needs.
func (p *Prover) askHosts(ctx context.Context, s Subject, arrivals []arrival) map[string]disks.MarkAnswer {
	if !p.AsksMonitors {
		return nil
	}
	var hosts []string
	q := instancemonitor.DiskQuestion{Source: s.Source}
	for _, a := range arrivals {
		toAsk := a.facts.HostsToAsk()
		hosts = append(hosts, toAsk...)
		if len(toAsk) > 0 && a.facts.HasMovedOn() {
			q.Instances = append(q.Instances, a.Instance)
		}
		if a.facts.WasInDoubt && a.Proof == disks.Proven {
			s.Patience = 0
		}
	}
	answers := p.ask(ctx, s.Patience, hosts, q)
	needsWitness := func(a arrival) bool {
		a.facts.Answers = answers
		return a.facts.NeedsWitness()
	}
	if slices.ContainsFunc(arrivals, needsWitness) {
		isAsked := func(host string) bool { return slices.Contains(hosts, host) }
		maps.Copy(answers, p.ask(ctx, s.Patience, slices.DeleteFunc(p.PeersOf(s.Source), isAsked), q))
	}
	return answers
}

// ask asks some hosts at once, and returns their answers by host. patience is as in Subject.
func (p *Prover) ask(
	ctx context.Context, patience time.Duration, hosts []string, q instancemonitor.DiskQuestion,
) map[string]disks.MarkAnswer {
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	if patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	answers := make([]disks.MarkAnswer, len(hosts))
	var asking sync.WaitGroup
	for n, host := range hosts {
		asking.Go(func() {
			answer, err := p.Monitors.Disks(ctx, host, q)
			if err == nil {
				answers[n] = disks.MarkAnswerOf(q, answer)
			}
		})
	}
	asking.Wait()
	byHost := map[string]disks.MarkAnswer{}
	for n, host := range hosts {
		byHost[host] = answers[n]
	}
	return byHost
}

// proofOf returns an arrival's result after its verdict. It runs the queries that the verdict needs. host is the key of
// the old host's record.
func (p *Prover) proofOf(ctx context.Context, host string, a arrival, judge *DiskJudge) (Result, error) {
	r, facts := a.Result, a.facts
	verdict := facts.Judge()
	switch {
	case verdict == disks.Verdict{}:
		return r, nil
	case facts.IsDeleted:
		r.Disk = r.Disk.expired()
	case !facts.Server.Partial:
		r.Name, r.Host = facts.Server.Name, facts.Server.Host
	}
	for ; verdict.Needs != rules.Nothing; verdict = facts.Judge() {
		if err := p.addFact(ctx, &facts, verdict.Needs, judge); err != nil {
			return r, err
		}
	}
	if hasOnlyVolumes := facts.HasDisk != nil && !*facts.HasDisk; hasOnlyVolumes {
		r.Disk = r.Disk.later(DiskKept)
	}
	r = r.withProof(p.timeVerdict(host, r, verdict))
	if r.Proof == disks.ProofMissing {
		r.LackedOn = facts.LackingRebuilder()
	}
	return r, nil
}

// addFact queries the fact that a verdict needs.
func (p *Prover) addFact(ctx context.Context, a *disks.Arrival, needed rules.Fact, judge *DiskJudge) error {
	if needed == rules.RootDisk {
		hasDisk, err := judge.hasDisk(ctx, a.Server)
		a.HasDisk = &hasDisk
		return err
	}
	isDeclared, err := judge.isDeclared(ctx, a.Source)
	a.IsDeclared, a.IsOutside = &isDeclared, a.Server.Host != "" && p.IsOutside(a.Server.Host)
	return err
}

// timeVerdict returns the proof of a verdict, after the time for which its result has been awaited. A doubt about a
// proven instance ends as ProofMissing: only that replaces Proven in the store, where an operator can waive it.
func (p *Prover) timeVerdict(host string, r Result, verdict disks.Verdict) disks.Proof {
	p.mu.Lock()
	defer p.mu.Unlock()
	isProven := r.Proof == disks.Proven
	switch {
	case verdict.Proof != disks.ProofAwaited:
		delete(p.waits[host], r.Evacuation)
		return verdict.Proof
	case isProven && !verdict.IsInDoubt:
		return disks.Proven
	}
	if p.waits == nil {
		p.waits = map[string]map[int]proofWait{}
	}
	if p.waits[host] == nil {
		p.waits[host] = map[int]proofWait{}
	}
	wait := p.waits[host][r.Evacuation]
	if isProven && !wait.isInDoubt { // another supervisor has ended that wait
		wait = proofWait{}
	}
	began := p.Now()
	if blocked := p.blockedSince[host]; !blocked.IsZero() && !verdict.IsInDoubt {
		began = timing.Later(blocked, began.Add(leastProofTime-ProofTimeout))
	}
	wait = proofWait{since: cmp.Or(wait.since, began), isInDoubt: wait.isInDoubt || verdict.IsInDoubt}
	p.waits[host][r.Evacuation] = wait
	switch {
	case p.Now().Sub(wait.since) < ProofTimeout:
		return disks.ProofAwaited
	case isProven:
		return disks.ProofMissing
	}
	return disks.ProofUnanswered
}

// NotePoll takes the result of a poll for v's arrivals, including that of Prove. No host is asked while Nova or the store
// fails those polls, and a guest may be writing to a blank disk meanwhile. So the waits run on, and Found has those that
// end.
func (p *Prover) NotePoll(v Verification, err error) {
	p.noteBlocked(v.Host, err != nil)
	if err == nil {
		return
	}
	var waited []Result
	for _, r := range v.Results {
		if r.Proof == disks.ProofAwaited {
			waited = append(waited, r.withProof(p.timeVerdict(v.Host, r, disks.Verdict{Proof: disks.ProofAwaited})))
		}
	}
	p.remember(v, waited)
}

func (p *Prover) noteBlocked(host string, isBlocked bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !isBlocked {
		delete(p.blockedSince, host)
		return
	}
	if p.blockedSince == nil {
		p.blockedSince = map[string]time.Time{}
	}
	p.blockedSince[host] = cmp.Or(p.blockedSince[host], p.Now())
}

// isInDoubt returns the value of disks.Arrival.WasInDoubt.
func (p *Prover) isInDoubt(host string, r Result) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waits[host][r.Evacuation].isInDoubt
}

// remember adds the proofs in some results to those of v's host, and returns all.
func (p *Prover) remember(v Verification, results []Result) Verification {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(results) == 0 {
		return p.found[v.Host]
	}
	if p.found == nil {
		p.found = map[string]Verification{}
	}
	v.Results = results
	p.found[v.Host] = p.found[v.Host].WithProofs(v)
	return p.found[v.Host]
}

// Found returns the proofs that this Prover has found, ordered by host. Verification.WithProofs takes them.
func (p *Prover) Found() []Verification {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(maps.Values(p.found), func(a, b Verification) int { return cmp.Compare(a.Host, b.Host) })
}

// HasProven reports whether this Prover has found a proof of an instance from a host.
func (p *Prover) HasProven(host string) bool {
	found := p.remember(Verification{Host: host}, nil)
	return slices.ContainsFunc(found.Results, func(r Result) bool { return r.Proof == disks.Proven })
}

// Forget drops what was found about a host.
func (p *Prover) Forget(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.found, host)
	delete(p.waits, host)
	delete(p.blockedSince, host)
}

// load returns a host's stored verification, which is zero if there is none, and the number of all.
func (p *Prover) load(ctx context.Context, host string) (Verification, int, error) {
	all, err := Load(ctx, p.Store)
	if n := slices.IndexFunc(all, func(v Verification) bool { return v.Key() == host }); n >= 0 {
		return all[n], len(all), err
	}
	return Verification{}, len(all) + 1, err
}

// save stores the proofs that were found, if the store lacks one that cannot wait.
func (p *Prover) save(ctx context.Context, s Subject, stored, found Verification) error {
	isDue := func(r Result) bool {
		theirs, _ := stored.Find(r.Evacuation)
		isNews := theirs.Proof.Later(r.Proof) != theirs.Proof
		// Unless it has replaced another, a needless proof costs only a query if it is lost.
		matters := r.Proof != disks.ProofNeedless || theirs.Proof != ""
		return isNews && (r.Proof.HasFailed() || s.IsOver && matters)
	}
	if !slices.ContainsFunc(found.Results, isDue) {
		return nil
	}
	if err := p.EnsureQuorum(ctx); err != nil {
		return err
	}
	stored, hosts, err := p.load(ctx, s.Host) // the questions may have taken seconds
	if err != nil || !slices.ContainsFunc(found.Results, isDue) {
		return err
	}
	return Save(ctx, p.Store, []Verification{stored.WithProofs(found).Among(hosts)})
}
