package supervisor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/supervisor/proofs"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file has an owner prove the disks of its arrivals.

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
	subject.IsOver, subject.IsAboutToStart = true, !e.s.role.outlastsBoots() && e.s.proofs.KeepsOldDisks(e.current())
	ctx, cancel := context.WithTimeout(e.ctx, proofs.Patience+writeTimeout)
	defer cancel()
	unproven, err := e.s.prover.Prove(ctx, subject) // after an error, the watch and the verifier ask again
	return err == nil && len(unproven) == 0 || !e.s.proofs.KeepsOldDisks(e.current())
}

func (e *evacuator) proofSubject(host string) verify.Subject {
	services := e.s.findings.Services()
	service := nova.Service{Host: host}
	if n := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host }); n >= 0 {
		service = services[n]
	}
	return e.s.proofs.Subject(e.current(), service)
}
