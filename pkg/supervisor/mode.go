package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// A supervisor runs as a daemon or in an operator's shell, and either in a cluster or on a records file. wire chooses a
// role and a backend, and no other code asks which.

// task is a loop that runs until ctx ends.
type task func(ctx context.Context)

// role is what differs between a daemon and a shell.
type role interface {
	// handles reports whether the supervisor may act on r's host, and returnsToService whether that includes its return.
	handles(r record.Record) bool
	returnsToService(r record.Record) bool
	// takesTurns reports whether it shares the claims and the purges with the other supervisors.
	takesTurns() bool
	// outlastsBoots reports whether it will still run when a host that is off has booted.
	outlastsBoots() bool

	// disarmed returns the windows that bind the supervisor. None binds the command of an operator.
	disarmed(ctx context.Context) ([]record.Disarmed, error)
	// bannedRemotes returns the nodes whose bans the watch has to check.
	bannedRemotes(ctx context.Context) ([]string, error)
	// tidyUp does the watch's work that concerns no single host, and returns the records.
	tidyUp(ctx context.Context, w *watch) ([]record.Stored, error)
	// finish is called after the last claim has ended.
	finish(ctx context.Context)
}

// daemon is responsible for all hosts, together with the daemons of the other controllers.
type daemon struct{ *Supervisor }

func (daemon) handles(record.Record) bool          { return true }
func (daemon) returnsToService(record.Record) bool { return true }
func (daemon) takesTurns() bool                    { return true }
func (daemon) outlastsBoots() bool                 { return true }
func (daemon) finish(context.Context)              {}

func (s daemon) disarmed(ctx context.Context) ([]record.Disarmed, error) {
	return s.Records.Disarmed(ctx)
}

func (s daemon) bannedRemotes(ctx context.Context) ([]string, error) {
	return s.backend.bannedRemotes(ctx)
}

func (s daemon) tidyUp(ctx context.Context, w *watch) ([]record.Stored, error) {
	w.maintenanceErrors.Observe(w.endExpiredWindows(ctx), s.Log, "end expired maintenance windows")
	recorded := s.facts.CachedRecords()
	if err := s.markers.DeleteReappeared(ctx); err != nil {
		return nil, err
	}
	if err := w.repairWindows(ctx, recorded); err != nil {
		return nil, err
	}
	w.storageErrors.Observe(w.completeStorages(ctx, recorded), s.Log, "record the marks of fenced hosts")
	if s.backend.hasPower() && len(recorded)+len(w.configuration.banned) > 0 {
		// A failure for one host must not keep the others from returning to service.
		if err := w.reconnect(ctx, recorded); ctx.Err() == nil {
			w.connectionErrors.Observe(err, s.Log, "check the connections to fenced hosts")
		}
	}
	return recorded, nil
}

// shell is part of an operator's command. It handles only that command's hosts, and ends with it.
type shell struct{ *Supervisor }

func (s shell) handles(r record.Record) bool                      { return s.Only(r) }
func (s shell) returnsToService(r record.Record) bool             { return r.Request != "" && s.Only(r) }
func (shell) takesTurns() bool                                    { return false }
func (shell) outlastsBoots() bool                                 { return false }
func (shell) disarmed(context.Context) ([]record.Disarmed, error) { return nil, nil }
func (shell) bannedRemotes(context.Context) ([]string, error)     { return nil, nil }
func (s shell) tidyUp(context.Context, *watch) ([]record.Stored, error) {
	return s.facts.CachedRecords(), nil
}
func (s shell) finish(ctx context.Context) { s.markers.MarkLastReleases(ctx) }

// backend is what differs between a cluster and a records file. Only a cluster knows the machines, and switches them.
type backend interface {
	// hasPower reports whether Options.Cluster is set.
	hasPower() bool
	bannedRemotes(ctx context.Context) ([]string, error)
	// watchNode and watchHost probe the machine of an evacuation until ctx ends, and close probed after the first round.
	// Only one of them does so: watchNode needs only the record, and watchHost is called once the name in Nova is known.
	watchNode(ctx context.Context, e *evacuator, probed chan struct{})
	watchHost(ctx context.Context, e *evacuator, host string, probed chan struct{})
	takeWriteTurn(written time.Time) bool
}

// inCluster is the backend of a supervisor on a node of a Pacemaker cluster.
type inCluster struct{ *Supervisor }

func (inCluster) hasPower() bool { return true }

func (s inCluster) bannedRemotes(ctx context.Context) ([]string, error) {
	return s.Cluster.BannedRemotes(ctx)
}

func (inCluster) watchNode(ctx context.Context, e *evacuator, probed chan struct{}) {
	e.watchSource(ctx, probed)
}

// watchHost only fills the client's cache: the list of instances needs the hypervisor, and repeats a query that has failed.
func (s inCluster) watchHost(ctx context.Context, _ *evacuator, host string, _ chan struct{}) {
	_, _ = s.Nova.Hypervisor(ctx, host)
}

// onFile is the backend of a supervisor whose records are in a file.
type onFile struct{ *Supervisor }

func (onFile) hasPower() bool                                       { return false }
func (onFile) bannedRemotes(context.Context) ([]string, error)      { return nil, nil }
func (onFile) watchNode(context.Context, *evacuator, chan struct{}) {}

func (onFile) watchHost(ctx context.Context, e *evacuator, host string, probed chan struct{}) {
	e.watchAddress(ctx, host, probed)
}

// takeWriteTurn needs no turns, because a write starts no transition. But each one replaces the whole file.
func (s onFile) takeWriteTurn(written time.Time) bool {
	return s.Now().Sub(written) >= time.Duration(s.claims.count())*fileWriteShare
}

// isClusterDaemon reports whether the supervisor is one of those that a cluster runs.
func (s *Supervisor) isClusterDaemon() bool { return s.role.takesTurns() && s.backend.hasPower() }
