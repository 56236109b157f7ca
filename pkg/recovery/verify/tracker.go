package verify

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// Nova is what a Tracker and Restarts read. *nova.Client implements it.
type Nova interface {
	API
	DiskAPI
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	Operations(ctx context.Context, id string) ([]nova.Operation, error)
	ServersChangedSince(ctx context.Context, since time.Time) ([]nova.Server, error)
	ServersInError(ctx context.Context, since time.Time) ([]nova.Server, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Skew() nova.Skew
}

const (
	// PollInterval is the interval between the probes of an instance that is Starting. It sets how exactly the first sign
	// of life is known.
	PollInterval = 10 * time.Second
	// RecheckInterval is the interval between the probes of a finding.
	RecheckInterval = time.Minute
	// Retention is how long after its evacuation an instance is probed at most.
	Retention = 24 * time.Hour
	// ConfirmTime is how long a certain fault has to last before it pages. A busy Neutron agent wires a port up only after
	// the guest has started, and a user may be attaching a volume.
	ConfirmTime = time.Minute
)

// Tracker follows the instances that arrive from evacuated hosts. Its memory only holds timers and results that are not
// stored yet; everything else is in Nova and in the stored verifications. It is not safe for concurrent use.
type Tracker struct {
	Nova Nova
	// Timeout is how long a guest may show no sign of life. It counts from the first poll that sees the instance.
	// With zero, no guest is probed, and only the disks are judged.
	Timeout time.Duration
	// Rules are the operator's. GaveUpDisks reports whether an operator has given up the disks of a followed host, and
	// may be nil.
	Rules       rules.Set
	GaveUpDisks func(host string) bool
	// HasMarked reports whether the arrivals from a followed host get a Proof, and may be nil.
	HasMarked func(host string) bool
	// Reset makes an instance active that has arrived from a followed host in error, if only a lost write has caused
	// that. It is called concurrently, also with a Timeout of zero.
	Reset func(ctx context.Context, host, instance string) ResetState
	Now   func() time.Time
	// OnUnverified, if not nil, receives the error for which an instance of a host has become Unverified.
	OnUnverified func(host string, err error)

	hosts map[string]*trackedHost
	// bystanders is how many other instances the last list of the starting ones had.
	bystanders int
}

type trackedHost struct {
	Verification
	timers map[int]*timers // by evacuation
	// retried is the last result of retriedInstances.
	retried          map[string][]nova.Migration
	retriedCheckedAt time.Time
	// begun is the last result of begunEvacuations, newest first. erred are their instances that were in error on
	// their destinations at errorsListedAt.
	begun          []nova.Migration
	erred          map[string]*erredArrival
	errorsListedAt time.Time
	// sourceListedAt is when addOpenRecords last listed the host's instances.
	sourceListedAt time.Time
}

// timers are the times that a Tracker has measured for one open result, on its own clock.
type timers struct {
	// seen is when the result was first seen, and probed when the instance was last probed.
	seen, probed time.Time
	// fault is the cause that the probes have found since faultSince.
	fault      Cause
	faultSince time.Time
	// hung is true if the last request for the guest's diagnostics got no response.
	hung bool
}

// note updates the timers after a probe.
func (times *timers) note(a Assessment, e Evidence, now time.Time) {
	if !e.Asked.IsZero() {
		times.hung = nova.IsUnreachable(e.GuestErr)
	}
	if a.Cause != times.fault && (a.Cause.Certain() || !a.Incomplete) {
		times.fault, times.faultSince = a.Cause, now
	}
}

// Track begins to follow a host, or merges a stored verification into what is known of it.
func (t *Tracker) Track(v Verification) {
	if t.hosts == nil {
		t.hosts = map[string]*trackedHost{}
	}
	if t.hosts[v.Host] == nil {
		t.hosts[v.Host] = &trackedHost{timers: map[int]*timers{}}
	}
	t.hosts[v.Host].Verification = t.hosts[v.Host].Merge(v)
}

// TrackProofs adds the proofs in a verification to what is known of its host, and begins to follow that.
func (t *Tracker) TrackProofs(v Verification) {
	if t.hosts[v.Host] == nil {
		t.Track(Verification{Host: v.Host, Source: v.Source, Since: v.Since})
	}
	t.hosts[v.Host].Verification = t.hosts[v.Host].WithProofs(v)
}

// Forget stops following a host.
func (t *Tracker) Forget(host string) { delete(t.hosts, host) }

// Get returns the verification of a host, which is zero if the host is not followed.
func (t *Tracker) Get(host string) Verification {
	if h := t.hosts[host]; h != nil {
		return h.Verification
	}
	return Verification{}
}

// All returns the verifications of the hosts that are followed, ordered by host.
func (t *Tracker) All() []Verification {
	var all []Verification
	for _, host := range slices.Sorted(maps.Keys(t.hosts)) {
		all = append(all, t.hosts[host].Verification)
	}
	return all
}

// Poll lists the evacuations of hosts that are followed, and probes their open instances. An instance is left alone for
// delay after it was first seen, which gives another supervisor the first turn, and for longer while Nova is saturated.
// Poll returns the error for each host whose evacuations could not be listed, or whose disks could not be judged.
func (t *Tracker) Poll(ctx context.Context, hosts []string, delay time.Duration) map[string]error {
	arrivals, errs := make([]map[int]string, len(hosts)), make([]error, len(hosts))
	saturated := make([]bool, len(hosts))
	parallel.Each(hosts, Concurrency, func(n int, host string) {
		arrivals[n], saturated[n], errs[n] = t.arrivals(ctx, t.hosts[host])
	})
	t.checkErrors(ctx, hosts)
	var yield time.Duration
	if slices.Contains(saturated, true) {
		yield = t.yieldTime()
	}
	failed := map[string]error{}
	due := make([][]Result, len(hosts))
	var instances, hung []string
	starting := map[string]time.Time{}
	for n, host := range hosts {
		h := t.hosts[host]
		if errs[n] != nil {
			failed[host] = errs[n]
		} else {
			h.addErred(arrivals[n])
			t.addOpenRecords(ctx, h, arrivals[n])
			h.reconcile(arrivals[n], novaTime(t.Nova, t.Now()))
		}
		if t.Timeout == 0 {
			h.exemptAll()
			continue
		}
		if errs[n] == nil {
			t.checkRetried(ctx, h)
		}
		due[n] = h.due(t.Now(), delay, yield)
		for _, r := range due[n] {
			if errs[n] == nil && r.State == Starting {
				starting[r.Instance] = h.timers[r.Evacuation].seen
			}
			switch {
			case errs[n] != nil:
			case h.timers[r.Evacuation].hung: // last, or it would hide the other guests of its host each time
				hung = append(hung, r.Instance)
			default:
				instances = append(instances, r.Instance)
			}
		}
	}
	evidence := Probe(ctx, t.listing(ctx, starting, PollInterval+delay), append(instances, hung...), t.Now)
	if ctx.Err() != nil {
		return failed
	}
	for n, host := range hosts {
		h := t.hosts[host]
		for i, r := range due[n] {
			e := &Evidence{ServerErr: errs[n]}
			if errs[n] == nil {
				e = evidence[r.Instance]
			}
			due[n][i] = t.update(h, r, *e)
		}
		h.Verification = h.with(due[n])
	}
	judge := &DiskJudge{API: t.Nova, Rules: t.Rules}
	for n, host := range hosts {
		if errs[n] != nil {
			continue
		}
		if err := t.judgeDisks(ctx, judge, t.hosts[host], evidence); err != nil {
			failed[host] = err
		}
	}
	return failed
}

// arrivals returns the instances that have left a host within Retention, by the ID of one evacuation each. It also
// reports whether the evacuations show that Nova is saturated, and renews h.retried and h.begun.
func (t *Tracker) arrivals(ctx context.Context, h *trackedHost) (arrivals map[int]string, saturated bool, err error) {
	began, v := t.Now(), h.Verification
	since := novaTime(t.Nova, began).Add(-Retention)
	if since.Before(v.Since) {
		since = v.Since
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	evacuations, err := t.Nova.Evacuations(ctx, v.Source, since)
	if err == nil {
		h.retried, h.begun = retriedInstances(evacuations, v.Source), begunEvacuations(evacuations, v.Source)
	}
	chosen := map[string]nova.Migration{}
	for _, m := range evacuations { // newest first
		if m.Source == v.Source && h.preference(m) > h.preference(chosen[m.Instance]) {
			chosen[m.Instance] = m
		}
	}
	arrivals = map[int]string{}
	for instance, m := range chosen {
		arrivals[m.ID] = instance
	}
	return arrivals, isSaturated(evacuations, t.Now().Sub(began), novaTime(t.Nova, began)), err
}

// preference ranks an instance's evacuations, and is 0 for one that has not succeeded. When a host returns, its
// nova-compute also completes the abandoned evacuations. Such a one must not replace the one that has a result.
func (h *trackedHost) preference(m nova.Migration) int {
	r, known := h.Find(m.ID)
	switch {
	case r.State.Open() && h.retried[m.Instance] != nil: // whatever a late request has written into the record
		return 3
	case m.Status == nova.StatusDone, m.Status == nova.StatusCompleted && known:
		return 2
	case m.Status == nova.StatusPreMigrating && known: // the instance has arrived, and Nova has lost the last write
		return 2
	case m.Status == nova.StatusCompleted:
		return 1
	}
	return 0
}

// novaTime converts a local time to Nova's clock.
func novaTime(cloud Nova, local time.Time) time.Time {
	skew := cloud.Skew()
	return local.Add((skew.Min + skew.Max) / 2).UTC()
}

// reconcile adds a result for each new arrival, and closes the results whose evacuation Nova no longer lists.
func (h *trackedHost) reconcile(arrivals map[int]string, now time.Time) {
	// An empty list may come from a cell that is down. That must not end a warning, or prevent one.
	isListWhole := len(arrivals) > 0 || now.Sub(h.Since) >= Retention
	var changed []Result
	for id, instance := range arrivals {
		r, known := h.Find(id)
		if !known {
			r = Result{Evacuation: id, State: Starting}
		}
		r.Instance = instance
		changed = append(changed, r)
	}
	for _, r := range h.Results {
		if arrivals[r.Evacuation] != "" {
			continue
		}
		if r.State.Open() {
			r.State, r.Cause = Exempt, Gone
		}
		if isListWhole && r.Proof != disks.ProofAwaited {
			r.Disk = r.Disk.expired()
		}
		changed = append(changed, r)
	}
	h.Verification = h.with(changed)
}

// due returns the results whose instances have to be probed now. None is until delay after it was first seen. A first
// probe also waits until yield after that moment.
func (h *trackedHost) due(now time.Time, delay, yield time.Duration) []Result {
	var due []Result
	for _, r := range h.Results {
		if !r.State.Open() {
			delete(h.timers, r.Evacuation)
			continue
		}
		if h.timers[r.Evacuation] == nil {
			h.timers[r.Evacuation] = &timers{seen: now}
		}
		times := h.timers[r.Evacuation]
		if r.State == Starting && times.probed.IsZero() && now.Sub(times.seen) < yield {
			continue
		}
		if now.Sub(times.seen) >= delay && (r.State == Starting || now.Sub(times.probed) >= RecheckInterval-PollInterval) {
			times.probed = now
			due = append(due, r)
		}
	}
	return due
}

// update returns a result after a probe.
func (t *Tracker) update(h *trackedHost, r Result, e Evidence) Result {
	a, times, now := Assess(e, h.Source), h.timers[r.Evacuation], t.Now()
	if e.Server.VMState == "stopped" && a.Cause == Inactive && (times.fault == NotRunning || r.Cause == NotRunning) {
		// No user has stopped it: Nova has noticed that the guest is off, which it does within seconds.
		r.State, r.Cause, r.Subject = NeedsLook, NotRunning, ""
		return r
	}
	if a.Cause == InError && r.Cause != InError && h.erred[r.Instance].awaitsReset(now) {
		a.Cause = ArrivedInError
	}
	times.note(a, e, now)
	if e.ServerErr == nil {
		r.Name, r.Host, r.Project = e.Server.Name, e.Server.Host, e.Server.Project
	}
	if a.Cause.ProvesDown() {
		r.DownAt = novaTime(t.Nova, times.probed).Truncate(time.Second)
	}
	if r.AliveAt.IsZero() && !e.Asked.IsZero() && e.GuestErr == nil {
		if e.Guest.Writes > 0 {
			r.AliveAt = novaTime(t.Nova, e.Answered).Add(time.Second).Truncate(time.Second)
		} else {
			r.SilentAt = novaTime(t.Nova, e.Asked).Truncate(time.Second)
		}
	}
	if !believe(a, r, e.Covers(r.Cause), now.Sub(times.seen), now.Sub(times.faultSince), t.Timeout) {
		return r
	}
	r.State, r.Cause, r.Subject = a.State, a.Cause, a.Subject
	if a.Err != nil && t.OnUnverified != nil {
		t.OnUnverified(h.Host, a.Err)
	}
	return r
}

// believe reports whether an assessment replaces an open result. covered is true if the evidence includes the source of
// the result's cause. waited is the time since the instance was first seen, and lasted for how long the probes have found
// the assessment's cause.
func believe(a Assessment, r Result, covered bool, waited, lasted, timeout time.Duration) bool {
	// A supervisor that is cut off from the cloud gives up last, so that another one can conclude first.
	deadline := 2 * timeout
	switch {
	case r.Cause == SecondGuest: // Nova does not learn of that guest's end
		return a.Cause == Gone
	case a.State == Working, a.State == Exempt, a.Cause == ArrivedInError:
		return true
	case a.Cause.Certain():
		return lasted >= min(ConfirmTime, timeout) || r.State == Starting && waited >= deadline
	case r.State == NeedsLook && !covered: // missing evidence does not resolve a finding
		return false
	case a.State == NeedsLook:
		return r.State == NeedsLook || waited >= timeout
	}
	return !a.Incomplete || waited >= deadline
}
