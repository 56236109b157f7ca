package chaos

import (
	"context"
	"runtime/pprof"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// ---- the store, the cluster and the cloud of a supervisor in TestChaos

// omittedDuties returns what the supervisors of this world do not do. Detecting needs the rules for sparing, which only
// TestChaosOutages models.
func (w *world) omittedDuties() supervisor.Duties {
	omitted := supervisor.Detecting
	if !w.config.defaults {
		omitted |= recommendedDuties
	}
	if !w.config.gate {
		omitted |= supervisor.WatchingGates
	}
	if w.devices.dead == nil {
		omitted |= supervisor.Accounting
	}
	if !w.guards.areOn() { // such runs look for other harm
		omitted |= supervisor.Recovering
	}
	if w.guards.fakesMarks() {
		omitted |= supervisor.ReadingMarks
	}
	if !w.verifies() {
		omitted |= supervisor.Verifying
	}
	return omitted
}

type processStore struct {
	records
	verifications
	sharings
	store.Disarmings
	store.Notes
}

func (p *process) store() store.Store {
	if !p.w.hasDisarming() {
		return processStore{records{p}, verifications{p}, sharings{p}, &store.Memory{}, p.w.records}
	}
	return processStore{records{p}, verifications{p}, sharings{p}, disarmings{p}, p.w.records}
}

type processCluster struct{ *process }

func (c processCluster) Attribute(ctx context.Context, name string) (map[string]string, error) {
	switch cluster.Attribute(name) {
	case cluster.GateVersionAttribute:
		return c.gateVersions(ctx)
	case cluster.BootAttribute:
		return c.reportedBoots()
	case cluster.RestartWatchAttribute:
		return c.RestartWatches(ctx)
	}
	return nil, nil
}

// cloudByLoop passes the requests of the verifier and of the guests' watcher to their own checks.
type cloudByLoop struct {
	guestCloud
	*evidence
}

func (p *process) cloudByLoop() cloudByLoop {
	return cloudByLoop{guestCloud{p}, &evidence{p: p, active: map[string]string{}, probing: map[string]int{}}}
}

func isLoop(ctx context.Context, name string) bool {
	label, _ := pprof.Label(ctx, "loop")
	return label == name
}

func (cloudByLoop) LoginRefused() error { return nil }

func (c cloudByLoop) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	if isLoop(ctx, "guests") || isLoop(ctx, "disks") {
		return c.guestCloud.Servers(ctx, host)
	}
	if isLoop(ctx, "verifier") {
		return c.evidence.Servers(ctx, host)
	}
	return c.process.Servers(ctx, host)
}

func (c cloudByLoop) Actions(ctx context.Context, id string) ([]nova.Action, error) {
	if isLoop(ctx, "guests") {
		return c.guestCloud.Actions(ctx, id)
	}
	return c.process.Actions(ctx, id)
}

func (c cloudByLoop) Server(ctx context.Context, id string) (nova.Server, error) {
	if isLoop(ctx, "verifier") {
		return c.evidence.Server(ctx, id)
	}
	return c.process.Server(ctx, id)
}

func (c cloudByLoop) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	if isLoop(ctx, "verifier") {
		return c.evidence.Evacuations(ctx, host, since)
	}
	return c.process.Evacuations(ctx, host, since)
}

func (c cloudByLoop) ServersChangedSince(ctx context.Context, since time.Time) (servers []nova.Server, err error) {
	if !isLoop(ctx, "disks") {
		return c.evidence.ServersChangedSince(ctx, since)
	}
	err = c.guestCloud.request(ctx, "servers", "changes", func() (err error) {
		servers, err = c.direct().ServersChangedSince(ctx, since)
		return err
	})
	return servers, err
}
