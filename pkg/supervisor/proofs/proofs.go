// Package proofs has the disks of a host's arrivals proven, and keeps that host's old disks until then. Three loops call
// the one verify.Prover:
//
//	the owner       right after each arrival, before a vanished mount can return
//	the watch       before the host's nova-compute may start, whatever the owner has done
//	the verifier    for as long as a proof is open, also after the host's return
package proofs

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// Patience is how long the owner and the watch wait for the monitors. The verifier waits longer.
const Patience = 3 * time.Second

// Prover is the part of *verify.Prover that a Keeper uses.
type Prover interface {
	Prove(ctx context.Context, s verify.Subject) (unproven []verify.Result, err error)
}

// Findings is the part of *findings.Latest that a Keeper uses.
type Findings interface {
	StorageOf(r record.Record) record.Storage
	AwaitMonitors(ctx context.Context)
	Verifications() (all []verify.Verification, areRead bool)
}

// Keeper says what there is to prove, and answers the watch's queries. It is safe for concurrent use.
type Keeper struct {
	Prover Prover
	// ProvesDisks is false if the supervisor leaves that duty out.
	ProvesDisks bool
	Policy      settings.Policy
	Facts       *facts.Facts
	Findings    Findings
	Now         func() time.Time

	// checks has the watch's last check, by the name of each record.
	checks sync.Map
}

// StorageToProve returns what is known of the storage of r's host, or nothing if this supervisor proves no disks.
func (k *Keeper) StorageToProve(r record.Record) record.Storage {
	if !k.ProvesDisks {
		return record.Storage{}
	}
	return k.Findings.StorageOf(r)
}

// KeepsOldDisks reports whether r's host waits for the proofs. No returning host deletes an image in Ceph.
func (k *Keeper) KeepsOldDisks(r record.Record) bool {
	return k.StorageToProve(r).Kind == string(instancemonitor.Files)
}

// Subject returns the evacuation of r's host, which has the given service in Nova.
func (k *Keeper) Subject(r record.Record, service nova.Service) verify.Subject {
	since := k.Facts.FencingTime(r, service).ArrivalsSince().UTC().Truncate(time.Second)
	return verify.Subject{
		Host: r.Host, Source: service.Host, Since: since,
		Storage: k.StorageToProve(r), Rules: k.Policy.For(r).Rules, Patience: Patience,
	}
}

// check is a result of QueryUnprovenDisks.
type check struct {
	unproven []verify.Result
	at       time.Time
	of       occasion
}

// occasion changes whenever instances may have arrived, or the host is about to start.
type occasion struct {
	fencing facts.Fencing
	claim   string
	power   record.PowerSeen
	request record.OperatorRequest
}

func occasionOf(r record.Record) occasion {
	return occasion{facts.FencingOf(r), r.Claim, r.Power, r.Request}
}

// Unproven runs QueryUnprovenDisks. A host may be off for months, so Nova is asked again only for a new occasion,
// or while a proof is lacking.
func (k *Keeper) Unproven(ctx context.Context, h *lifecycle.State) (lifecycle.Result, error) {
	if !h.Storage.HasMarked() && h.Claim != "" && !h.IsColdStart() {
		k.Findings.AwaitMonitors(ctx) // the owner may have been too old, or too young, to know
	}
	if !k.KeepsOldDisks(h.Record) {
		return lifecycle.Result{}, nil
	}
	last := k.lastCheck(h.Host)
	lacksProofs := func(v verify.Verification) bool { return v.Key() == h.Host && len(v.Unproven()) > 0 }
	verifications, _ := k.Findings.Verifications()
	isLacking := len(last.unproven) > 0 || slices.ContainsFunc(verifications, lacksProofs)
	// A request that has been refused may be repeated, after a waiver.
	isDue := isLacking && (h.Request != "" || k.Now().Sub(last.at) >= verify.PollInterval)
	if last.of == occasionOf(h.Record) && !isDue {
		return lifecycle.Result{OK: true, Unproven: last.unproven}, nil
	}
	return k.prove(ctx, h, false)
}

// Lapsed runs QueryLapsedProofs.
func (k *Keeper) Lapsed(ctx context.Context, h *lifecycle.State) (lifecycle.Result, error) {
	if !k.KeepsOldDisks(h.Record) {
		return lifecycle.Result{}, nil
	}
	return k.prove(ctx, h, true)
}

func (k *Keeper) prove(ctx context.Context, h *lifecycle.State, isAboutToStart bool) (lifecycle.Result, error) {
	subject := k.Subject(h.Record, h.Match.Service)
	subject.IsOver, subject.IsAboutToStart = true, isAboutToStart
	unproven, err := k.Prover.Prove(ctx, subject)
	if err == nil && !h.Match.Service.Partial {
		k.checks.Store(h.Host, check{unproven, k.Now(), occasionOf(h.Record)})
	}
	return lifecycle.Result{OK: true, Unproven: unproven}, err
}

func (k *Keeper) lastCheck(host string) check {
	stored, _ := k.checks.Load(host)
	last, _ := stored.(check)
	return last
}

// IsAwaited reports whether the watch has last found that r's host waits for a proof.
func (k *Keeper) IsAwaited(r record.Record) bool {
	last := k.lastCheck(r.Host)
	return len(last.unproven) > 0 && last.of.fencing == facts.FencingOf(r) && last.of.claim == r.Claim
}
