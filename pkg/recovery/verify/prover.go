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
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// ProofTimeout is how long a new host may not answer before an operator is called.
const ProofTimeout = 2 * time.Minute

// Prover asks the new hosts of evacuated instances for the marks of their old ones. Any supervisor may do so at any
// time: proofs only advance, and merge in any order. A proof that the store loses is lacking, and is asked for again. A
// Prover is safe for concurrent use.
type Prover struct {
	Nova  Nova
	Store Store
	Ask   instancemonitor.AskDisks
	// IsOutside reports whether a host, by its name in Nova, is known to be no node of the cluster.
	IsOutside func(host string) bool
	// EnsureQuorum returns an error unless this node may write.
	EnsureQuorum func(context.Context) error
	Now          func() time.Time

	mu sync.Mutex
	// found has only the proofs, by the key of the old host's record. awaitedSince is by that key and the evacuation.
	found        map[string]Verification
	awaitedSince map[string]map[int]time.Time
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
	// files if its present host does not see them then, even on a shared storage, and under a running guest.
	IsAboutToStart bool
	// Patience, unless zero, limits the wait for the monitors.
	Patience time.Duration
}

// Prove seeks the proofs that a subject lacks. It returns those of Verification.Unproven whose old disks a start of the
// old host's nova-compute would delete. With an error, there may be more.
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
	due := slices.DeleteFunc(slices.Clone(v.Results), func(r Result) bool {
		m, isListed := listed[r.Evacuation]
		mayBeDeleted := r.Proof == ProofMissing && r.Instance != "" && !isListed
		mayHaveLapsed := r.Proof == Proven && s.IsAboutToStart && m.AwaitsSource()
		return !r.isToBeProven(s.Storage.HasMarked()) && !mayBeDeleted && !mayHaveLapsed
	})
	judged, judgeErr := p.judge(ctx, s, due, evacuations)
	found := p.remember(s.Verification, judged)
	err = errors.Join(judgeErr, p.save(ctx, s, stored, found))
	return v.WithProofs(found).atStake(evacuations), err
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

// judge asks the present hosts of some results' instances. It returns the results that it has got a Proof for, also
// with an error.
func (p *Prover) judge(ctx context.Context, s Subject, due []Result, evacuations []nova.Migration) ([]Result, error) {
	arrivals := make([]arrival, len(due))
	cloud, judge := p.listing(ctx, due, evacuations), &DiskJudge{API: p.Nova}
	var reading errgroup.Group
	reading.SetLimit(Concurrency)
	for n, r := range due {
		reading.Go(func() (err error) {
			arrivals[n], err = readArrival(ctx, cloud, r)
			arrivals[n].rebuiltOn = destinationOf(r, evacuations)
			return err
		})
	}
	readErr := reading.Wait()
	looks := p.askHosts(ctx, s, arrivals)
	if ctx.Err() != nil { // the hosts had no time to answer
		return nil, context.Cause(ctx)
	}
	var judging errgroup.Group
	judging.SetLimit(Concurrency)
	for n := range arrivals {
		judging.Go(func() (err error) {
			a := &arrivals[n]
			a.Result, err = p.proofOf(ctx, s, *a, a.decisiveLook(looks), judge)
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

// arrival is a result with its instance, which is zero if Nova has not shown it.
type arrival struct {
	Result
	server    nova.Server
	isDeleted bool
	// rebuiltOn is the destination of its evacuation, while its proof is open.
	rebuiltOn string
}

// destinationOf returns the value of arrival.rebuiltOn.
func destinationOf(r Result, evacuations []nova.Migration) string {
	n := slices.IndexFunc(evacuations, func(m nova.Migration) bool { return m.ID == r.Evacuation })
	if n < 0 || !r.Proof.isOpen() {
		return ""
	}
	return evacuations[n].Dest
}

// decisiveLook returns what the instance's present host has said, unless the host that has rebuilt it lacks the mark. A
// migration has then taken a blank disk along.
func (a arrival) decisiveLook(looks map[string]look) look {
	if first := looks[a.rebuiltOn]; first.hasAnswered && first.mark.IsZero() {
		return first
	}
	return looks[a.server.Host]
}

func readArrival(ctx context.Context, cloud API, r Result) (arrival, error) {
	server, err := timed(ctx, cloud.Server, r.Instance)
	switch {
	case errors.Is(err, nova.ErrNotFound):
		return arrival{Result: r, isDeleted: true}, nil
	case err != nil:
		return arrival{Result: r}, err
	}
	return arrival{Result: r, server: server}, nil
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

// look is what a host has said about the old host's mark, which is zero if it has none.
type look struct {
	hasAnswered bool
	mark        time.Time
}

// askHosts asks each host once on which an arrival may have a disk, or may have got one.
func (p *Prover) askHosts(ctx context.Context, s Subject, arrivals []arrival) map[string]look {
	var hosts []string
	for _, a := range arrivals {
		mayHaveDisk, _ := rules.HostFacts{}.HasDiskOf(a.server)
		if mayHaveDisk && a.Proof != ProofMissing && a.server.Host != "" && a.server.Host != s.Source {
			hosts = append(hosts, a.server.Host, a.rebuiltOn)
		}
	}
	slices.Sort(hosts)
	hosts = slices.DeleteFunc(slices.Compact(hosts), func(host string) bool { return host == "" })
	if s.Patience > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.Patience)
		defer cancel()
	}
	answers := make([]look, len(hosts))
	var asking sync.WaitGroup
	for n, host := range hosts {
		asking.Go(func() {
			answer, err := p.Ask(ctx, host, instancemonitor.DiskQuestion{Source: s.Source})
			if err == nil {
				answers[n] = look{true, answer.Mark}
			}
		})
	}
	asking.Wait()
	looks := map[string]look{}
	for n, host := range hosts {
		looks[host] = answers[n]
	}
	return looks
}

// proofOf returns an arrival's result, given what its present host has said.
func (p *Prover) proofOf(ctx context.Context, s Subject, a arrival, said look, judge *DiskJudge) (Result, error) {
	r := a.Result
	switch {
	case r.Proof == Proven && !said.hasAnswered: // Nova keeps the files if that host does not answer it either
		return r, nil
	case a.isDeleted:
		r.Disk = r.Disk.expired()
		return r.withProof(ProofWaived), nil
	case r.Proof == ProofMissing, a.server.ID == "":
		return r, nil
	case a.server.Partial:
		return p.awaiting(s.Host, r), nil
	case a.server.Host == s.Source && r.Proof == "": // its evacuation is open, and it has not left
		return r, nil
	}
	r.Name, r.Host = a.server.Name, a.server.Host
	// A host on Ceph returns without the proofs, and its record takes the time of its last mark along.
	if disks.IsFresh(said.mark, cmp.Or(s.Storage.LastMark, s.Since)) {
		return r.withProof(Proven), nil
	}
	hasDisk, err := judge.hasDisk(ctx, a.server)
	if err == nil && !hasDisk {
		r.Disk = r.Disk.later(DiskKept)
		return r.withProof(ProofNeedless), nil
	}
	isDeclared := false
	if err == nil {
		isDeclared, err = judge.isDeclared(ctx, s.Source)
	}
	// local_disks=evacuate gives up no disk that is believed to be shared. A later waiver concerns no earlier arrival.
	isGivenUp := s.Rules.GivesUpDisks || s.Rules.GivesUpDiskOf(a.server) && !isDeclared && !s.Storage.IsShared
	// An old mark may be in a copy beneath a mount that has vanished. It counts as it does for a destination: under a
	// declaration. But a storage in which a host has found a fresh one is the true one.
	isOldMarkEnough := isDeclared && !s.Storage.IsShared
	switch {
	case err != nil:
		return r, err
	case !said.mark.IsZero() && isOldMarkEnough:
		return r.withProof(Proven), nil
	case isGivenUp && r.Proof == "":
		return r.withProof(ProofNeedless), nil
	case said.hasAnswered:
		return r.withProof(ProofMissing), nil
	case isDeclared && r.Host != "" && p.IsOutside(r.Host):
		return r.withProof(ProofNeedless), nil
	}
	return p.awaiting(s.Host, r), nil
}

// awaiting returns a result for which no answer has come.
func (p *Prover) awaiting(host string, r Result) Result {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.awaitedSince == nil {
		p.awaitedSince = map[string]map[int]time.Time{}
	}
	if p.awaitedSince[host] == nil {
		p.awaitedSince[host] = map[int]time.Time{}
	}
	since := cmp.Or(p.awaitedSince[host][r.Evacuation], p.Now())
	p.awaitedSince[host][r.Evacuation] = since
	if p.Now().Sub(since) >= ProofTimeout {
		return r.withProof(ProofUnanswered)
	}
	return r.withProof(ProofAwaited)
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
	return slices.ContainsFunc(found.Results, func(r Result) bool { return r.Proof == Proven })
}

// Forget drops what was found about a host.
func (p *Prover) Forget(host string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.found, host)
	delete(p.awaitedSince, host)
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
		isNews := theirs.Proof.later(r.Proof) != theirs.Proof
		// Unless it has replaced another, a needless proof costs only a query if it is lost.
		matters := r.Proof != ProofNeedless || theirs.Proof != ""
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
