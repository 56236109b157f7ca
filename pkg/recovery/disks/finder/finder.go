// Package finder finds the hosts with a disks.Trouble that has lasted, and that concerns an instance. Its disk is local
// and nobody has chosen what happens to it, or the disk is not shared as it was or is declared to be. Such an instance
// waits for its host, and that must not surprise an operator at night.
package finder

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// concurrency is the number of hosts that are examined at once.
const concurrency = 4

// Nova is what a Finder reads. *nova.Client implements it.
type Nova interface {
	Aggregates(ctx context.Context) ([]nova.Aggregate, error)
	CanEvacuateStopped(ctx context.Context) (bool, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	ServersChangedSince(ctx context.Context, since time.Time) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	RootOnVolume(ctx context.Context, server nova.Server) (bool, error)
	Image(ctx context.Context, id string) (nova.Image, error)
	Skew() nova.Skew
}

// Finder finds such hosts. It lists a host's instances only if they would have no destination, and only once. After
// that, it follows one waiting instance of a host that has any, and Nova's changes for all others. It is not safe for
// concurrent use.
type Finder struct {
	Nova   Nova
	Policy settings.Policy
	Now    func() time.Time

	// cloud and aggregates are from the last query that has succeeded. hasFailed is true if the latest one has not.
	cloud      rules.CloudFacts
	aggregates []nova.Aggregate
	hasFailed  bool
	// since has the time from which each trouble has lasted, or zero once it is reported.
	since map[suspect]time.Time
	known map[suspect]finding
	// judgedFrom is the time of the first request for which Nova has answered.
	judgedFrom time.Time
	// isJudged is the last value of Findings.IsJudged.
	isJudged map[string]bool
}

// suspect is a host with a kind of trouble.
type suspect struct {
	host string
	kind disks.TroubleKind
}

// finding is what was found on a host whose disks have no destination. The zero value says nothing.
type finding struct {
	// witness is the ID of one instance that would wait, or empty.
	witness string
	// at is the time by Nova's clock up to which the host's instances are judged.
	at time.Time
}

func (f finding) isClear() bool { return f.witness == "" && !f.at.IsZero() }

// Request is the input of Find.
type Request struct {
	disks.Site
	// Hosts are those to judge. Unsettled names those of them that are down or just back: their monitors cannot look.
	Hosts     []nova.Service
	Unsettled map[string]bool
	// IsFinal is true if no later request follows, so that each trouble counts at once.
	IsFinal bool
	// OnlyMarks is true if what Nova said for an earlier request still serves. It is then asked only about a new
	// suspect.
	OnlyMarks bool
}

// Findings is the result of Find.
type Findings struct {
	// Troubles are by Nova's name of the host.
	Troubles map[string]disks.Trouble
	Groups   []disks.Group
	// IsComplete is false after a failed query, and while a trouble is still waited out that the Finder has found from
	// the start. Such a trouble may have been reported before a restart.
	IsComplete bool
	// IsJudged has the hosts that have had their first verdict. A later doubt does not take that back.
	IsJudged map[string]bool
}

// Find returns the troubles that have lasted. A host whose query fails keeps its last result, so the findings are valid
// with an error too.
func (f *Finder) Find(ctx context.Context, r Request) (Findings, error) {
	var err error
	if !r.OnlyMarks && len(r.Hosts) > 0 {
		err = f.renewCloud(ctx)
		f.hasFailed = err != nil
	}
	a := disks.Assess(r.Site, f.aggregates, f.cloud, f.Policy)
	now := f.Now()
	if !f.hasFailed && !r.OnlyMarks {
		f.judgedFrom = cmp.Or(f.judgedFrom, now)
	}
	lasting := f.lasting(a, r, now)
	facts := map[suspect]rules.HostFacts{} // of those that need an instance
	hasNewSuspect := false
	for _, h := range r.Hosts {
		for _, t := range lasting[h.Host] {
			if s := (suspect{h.Host, t.Kind}); t.Kind.NeedsInstance() {
				facts[s], hasNewSuspect = f.cloud.Of(h), hasNewSuspect || f.known[s] == finding{}
			}
		}
	}
	if !f.hasFailed && (!r.OnlyMarks || hasNewSuspect) {
		err = f.renewWitnesses(ctx, facts)
		f.hasFailed = err != nil
	}
	found := Findings{Troubles: map[string]disks.Trouble{}, Groups: a.Groups(), IsComplete: f.isComplete()}
	found.IsJudged = f.noteVerdicts(r)
	for host, troubles := range lasting {
		counts := func(t disks.Trouble) bool {
			return !t.Kind.NeedsInstance() || f.known[suspect{host, t.Kind}].witness != ""
		}
		if n := slices.IndexFunc(troubles, counts); n >= 0 {
			found.Troubles[host] = troubles[n]
		}
	}
	return found, err
}

func (f *Finder) isComplete() bool {
	for _, since := range f.since {
		if !since.IsZero() && !since.After(f.judgedFrom) {
			return false
		}
	}
	return !f.hasFailed && !f.judgedFrom.IsZero()
}

// noteVerdicts adds the hosts that are up, and of which no trouble is still waited out.
func (f *Finder) noteVerdicts(r Request) map[string]bool {
	if f.hasFailed || f.judgedFrom.IsZero() {
		return f.isJudged
	}
	isInDoubt := map[string]bool{}
	for s, since := range f.since {
		isInDoubt[s.host] = isInDoubt[s.host] || !since.IsZero()
	}
	isJudged := map[string]bool{} // callers keep the earlier map
	maps.Copy(isJudged, f.isJudged)
	for _, h := range r.Hosts {
		if !isInDoubt[h.Host] && !r.Unsettled[h.Host] {
			isJudged[h.Host] = true
		}
	}
	f.isJudged = isJudged
	return isJudged
}

// lasting returns, by host, the troubles that have outlasted their patience, and notes since when the others last.
func (f *Finder) lasting(a disks.Assessment, r Request, now time.Time) map[string][]disks.Trouble {
	before, lasting := f.since, map[string][]disks.Trouble{}
	f.since = map[suspect]time.Time{}
	for _, h := range r.Hosts {
		for _, t := range a.TroublesOf(h) {
			s, patience := suspect{h.Host, t.Kind}, a.PatienceFor(h.Host, t)
			if r.Unsettled[h.Host] && patience > 0 {
				continue
			}
			since, isKnown := before[s]
			if !isKnown {
				since = now
			}
			if r.IsFinal || since.IsZero() || now.Sub(since) >= patience {
				since, lasting[h.Host] = time.Time{}, append(lasting[h.Host], t)
			}
			f.since[s] = since
		}
	}
	return lasting
}

func (f *Finder) renewCloud(ctx context.Context) error {
	aggregates, err := f.Nova.Aggregates(ctx)
	if err != nil {
		return err
	}
	cloud := rules.CloudFacts{}.WithAggregates(aggregates)
	if cloud.CanEvacuateStopped, err = f.Nova.CanEvacuateStopped(ctx); err != nil {
		return err
	}
	f.cloud, f.aggregates = cloud, aggregates
	return nil
}

// renewWitnesses looks for an instance that would wait on the host of each suspect.
func (f *Finder) renewWitnesses(ctx context.Context, facts map[suspect]rules.HostFacts) error {
	suspects := slices.SortedFunc(maps.Keys(facts), func(a, b suspect) int { return cmp.Compare(a.host, b.host) })
	// A change is stamped before Nova's database shows it, and by the clock of another machine.
	began := f.Now().Add(f.Nova.Skew().Min - timing.ServiceDownTime)
	changed, err := f.changes(ctx, suspects)
	if err != nil {
		return err
	}
	found, errs := make([]finding, len(suspects)), make([]error, len(suspects))
	parallel.Each(suspects, concurrency, func(n int, s suspect) {
		found[n].at = began
		found[n].witness, errs[n] = f.examine(ctx, s, facts[s], changed[s.host])
		if errs[n] != nil {
			found[n] = f.known[s]
		}
	})
	f.known = map[suspect]finding{}
	for n, s := range suspects {
		f.known[s] = found[n]
	}
	return cmp.Or(errs...) // the others mostly say the same
}

// changes returns, by host, the instances that have changed since the hosts without a witness were judged.
func (f *Finder) changes(ctx context.Context, suspects []suspect) (map[string][]nova.Server, error) {
	var judgedAt []time.Time
	for _, s := range suspects {
		if last := f.known[s]; last.isClear() {
			judgedAt = append(judgedAt, last.at)
		}
	}
	if len(judgedAt) == 0 {
		return nil, nil
	}
	servers, err := f.Nova.ServersChangedSince(ctx, slices.MinFunc(judgedAt, time.Time.Compare))
	byHost := map[string][]nova.Server{}
	for _, s := range servers {
		byHost[s.Host] = append(byHost[s.Host], s)
	}
	return byHost, err
}

// examine returns a host's witness, or "". changed are its instances among the result of changes.
func (f *Finder) examine(
	ctx context.Context, of suspect, facts rules.HostFacts, changed []nova.Server,
) (string, error) {
	facts.Images, facts.RootOnVolume = map[string]nova.Image{}, map[string]bool{}
	last := f.known[of]
	if last.isClear() {
		return f.firstToWait(ctx, of.kind, changed, facts)
	}
	if last.witness != "" {
		s, err := f.Nova.Server(ctx, last.witness)
		if err != nil && !errors.Is(err, nova.ErrNotFound) {
			return "", err
		}
		if s.Host == of.host {
			if witness, err := f.firstToWait(ctx, of.kind, []nova.Server{s}, facts); witness != "" || err != nil {
				return witness, err
			}
		}
	}
	all, err := f.Nova.Servers(ctx, of.host)
	if err != nil {
		return "", err
	}
	return f.firstToWait(ctx, of.kind, all, facts)
}

// firstToWait returns the ID of the first instance that would wait, or "". It adds to facts what the rules need.
func (f *Finder) firstToWait(
	ctx context.Context, k disks.TroubleKind, servers []nova.Server, facts rules.HostFacts,
) (string, error) {
	for _, s := range servers {
		if k == disks.Unreachable { // the disk is shared, so that no choice about local disks applies to it
			facts.Looks = rules.Looks{WasFound: map[string]bool{s.ID: true}}
		}
		err := f.complete(ctx, s, facts)
		switch {
		case errors.Is(err, nova.ErrNotFound): // it was deleted meanwhile
		case err != nil:
			return "", err
		case k == disks.Unreachable && needsPeer(s, facts, f.Policy),
			k == disks.NotChosen && evacuate.WaitsUnchosen(s, facts, f.Policy):
			return s.ID, nil
		}
	}
	return "", nil
}

// needsPeer reports whether a running instance would be evacuated, but only to a host that has its disk.
func needsPeer(s nova.Server, facts rules.HostFacts, p settings.Policy) bool {
	isShared, _ := facts.SharesDiskOf(s)
	return s.Running() && isShared && evacuate.SkipReason(s, facts, p) == evacuate.NoReason
}

// complete adds the facts that the rules need about an instance.
func (f *Finder) complete(ctx context.Context, s nova.Server, facts rules.HostFacts) error {
	if f.Policy.Rules.Missing(s, facts) == rules.Image {
		image, err := f.Nova.Image(ctx, s.Image)
		if err != nil {
			return err
		}
		facts.Images[s.Image] = image
	}
	if f.Policy.Rules.Missing(s, facts) == rules.RootDisk {
		isOnVolume, err := f.Nova.RootOnVolume(ctx, s)
		if err != nil {
			return err
		}
		facts.RootOnVolume[s.ID] = isOnVolume
	}
	return nil
}
