package supervisor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file has the arrivals from a host proven. Three loops call the one verify.Prover:
//
//	the owner       right after each arrival, before a vanished mount can return
//	the watch       before the host's nova-compute may start, whatever the owner has done
//	the verifier    for as long as a proof is open, also after the host's return

// proofPatience is how long the owner and the watch wait for the monitors. The verifier waits longer.
const proofPatience = 3 * time.Second

func (s *Supervisor) newProver() *verify.Prover {
	return &verify.Prover{
		Nova: s.Nova, Store: s.Records, Monitors: s.monitors, PeersOf: s.peersOf, IsOutside: s.isOutside,
		EnsureQuorum: s.facts.EnsureQuorum, Now: s.Now,
	}
}

// peersOf returns the hosts that have last reported the mark of a source.
func (s *Supervisor) peersOf(source string) (peers []string) {
	for host, marks := range s.guestFindings().LastMarks {
		if host != source && !marks.Seen[source].IsZero() {
			peers = append(peers, host)
		}
	}
	return peers
}

// isOutside reports whether a host is known to be no node of the cluster. Only the account knows the nodes that a host
// map has renamed, and only while it has Nova's names.
func (s *Supervisor) isOutside(host string) bool {
	hasNames := false
	for _, h := range s.account().Hosts {
		hasNames = hasNames || h.Service.Host != ""
	}
	nodes := slices.Collect(maps.Keys(s.facts.Views.Last().Nodes))
	return hasNames && s.hostState(host).Node == "" && hostname.NodeOf(nodes, host) == ""
}

// storageToProve returns storageOf, or nothing if this supervisor proves no disks.
func (s *Supervisor) storageToProve(r record.Record) record.Storage {
	if !s.does(ProvingDisks) {
		return record.Storage{}
	}
	return s.storageOf(r)
}

// keepsOldDisks reports whether r's host waits for the proofs. No returning host deletes an image in Ceph.
func (s *Supervisor) keepsOldDisks(r record.Record) bool {
	return s.storageToProve(r).Kind == string(instancemonitor.Files)
}

// proofSubject returns the evacuation of r's host, which has the given service in Nova.
func (s *Supervisor) proofSubject(r record.Record, service nova.Service) verify.Subject {
	since := s.facts.FencingTime(r, service).ArrivalsSince().UTC().Truncate(time.Second)
	return verify.Subject{
		Host: r.Host, Source: service.Host, Since: since,
		Storage: s.storageToProve(r), Rules: s.Policy.For(r).Rules, Patience: proofPatience,
	}
}

// proveArrivals seeks the proofs whenever instances have arrived, until ctx ends. host is the name in Nova.
func (e *evacuator) proveArrivals(ctx context.Context, host string) {
	var failures loop.FailureLog
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.arrived:
		}
		if subject := e.proofSubject(host); subject.Storage.HasMarked() {
			if _, err := e.s.prover.Prove(ctx, subject); ctx.Err() == nil {
				failures.Observe(err, e.log, "prove the disks of the instances that have arrived")
			}
		}
	}
}

// proveAll stores the proofs at the end of an evacuation, so that the watch need not ask. It reports whether the host's
// nova-compute would delete no disk that lacks one.
func (e *evacuator) proveAll(host string) bool {
	subject := e.proofSubject(host)
	if !subject.Storage.HasMarked() {
		return true
	}
	// A command in a shell releases the host itself. Otherwise the watch asks again, right before the start.
	subject.IsOver, subject.IsAboutToStart = true, !e.s.role.outlastsBoots() && e.s.keepsOldDisks(e.current())
	ctx, cancel := context.WithTimeout(e.ctx, proofPatience+writeTimeout)
	defer cancel()
	unproven, err := e.s.prover.Prove(ctx, subject) // after an error, the watch and the verifier ask again
	return err == nil && len(unproven) == 0 || !e.s.keepsOldDisks(e.current())
}

func (e *evacuator) proofSubject(host string) verify.Subject {
	services, _ := e.s.listing.get()
	service := nova.Service{Host: host}
	if n := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host }); n >= 0 {
		service = services[n]
	}
	return e.s.proofSubject(e.current(), service)
}

// proofCheck is a result of QueryUnprovenDisks.
type proofCheck struct {
	unproven []verify.Result
	at       time.Time
	of       proofOccasion
}

// proofOccasion changes whenever instances may have arrived, or the host is about to start.
type proofOccasion struct {
	fencing facts.Fencing
	claim   string
	power   record.PowerSeen
	request record.OperatorRequest
}

func occasionOf(r record.Record) proofOccasion {
	return proofOccasion{facts.FencingOf(r), r.Claim, r.Power, r.Request}
}

// unprovenDisks runs QueryUnprovenDisks. A host may be off for months, so Nova is asked again only for a new occasion,
// or while a proof is lacking.
func (w *watch) unprovenDisks(ctx context.Context, h *lifecycle.State) (lifecycle.Result, error) {
	if !h.Storage.HasMarked() && h.Claim != "" && !h.IsColdStart() && w.s.monitors != nil {
		w.s.awaitMonitors(ctx) // the owner may have been too old, or too young, to know
	}
	if !w.s.keepsOldDisks(h.Record) {
		return lifecycle.Result{}, nil
	}
	last := w.s.lastProofCheck(h.Host)
	lacksProofs := func(v verify.Verification) bool { return v.Key() == h.Host && len(v.Unproven()) > 0 }
	isLacking := len(last.unproven) > 0 || slices.ContainsFunc(*w.s.verifications.Load(), lacksProofs)
	// A request that has been refused may be repeated, after a waiver.
	isDue := isLacking && (h.Request != "" || w.s.Now().Sub(last.at) >= verify.PollInterval)
	if last.of == occasionOf(h.Record) && !isDue {
		return lifecycle.Result{OK: true, Unproven: last.unproven}, nil
	}
	return w.prove(ctx, h, false)
}

// lapsedProofs runs QueryLapsedProofs.
func (w *watch) lapsedProofs(ctx context.Context, h *lifecycle.State) (lifecycle.Result, error) {
	if !w.s.keepsOldDisks(h.Record) {
		return lifecycle.Result{}, nil
	}
	return w.prove(ctx, h, true)
}

func (w *watch) prove(ctx context.Context, h *lifecycle.State, isAboutToStart bool) (lifecycle.Result, error) {
	subject := w.s.proofSubject(h.Record, h.Match.Service)
	subject.IsOver, subject.IsAboutToStart = true, isAboutToStart
	unproven, err := w.s.prover.Prove(ctx, subject)
	if err == nil && !h.Match.Service.Partial {
		w.s.proofChecks.Store(h.Host, proofCheck{unproven, w.s.Now(), occasionOf(h.Record)})
	}
	return lifecycle.Result{OK: true, Unproven: unproven}, err
}

func (s *Supervisor) lastProofCheck(host string) proofCheck {
	stored, _ := s.proofChecks.Load(host)
	last, _ := stored.(proofCheck)
	return last
}

// awaitsProofs reports whether the watch has last found that r's host waits for a proof.
func (s *Supervisor) awaitsProofs(r record.Record) bool {
	last := s.lastProofCheck(r.Host)
	return len(last.unproven) > 0 && last.of.fencing == facts.FencingOf(r) && last.of.claim == r.Claim
}
