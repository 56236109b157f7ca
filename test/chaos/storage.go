package chaos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a storage that hosts share, what is declared about it, what their monitors say, and its faults

// sharing is the truth about a shared storage, and what an operator has declared.
type sharing struct {
	// kind is empty if no hosts share one.
	kind instancemonitor.StorageKind
	// apart are the hosts that lack the mount, or have another pool.
	apart []string
	// declared are the hosts of the aggregate that says that they share their disks. Without any there is none.
	declared []string
}

const (
	// silentTime is how long a question takes if the monitor is silent.
	silentTime = 2 * time.Second
	// staleAge is the age of a stale copy.
	staleAge = 3 * time.Hour
)

// shareDisks has, in some worlds, the host that dies share its disks. The last host, which is the scheduler's
// favourite, often does not.
func (w *world) shareDisks(cfg *novasim.Config) {
	share := 0.3
	if w.hasMonitors() {
		share = 0.8
	}
	isRequired := w.guards.noPeers || w.guards.noDiskCheck
	if w.disks.areLocal || (w.chance("peers") >= share && !isRequired) {
		return
	}
	if w.hasMonitors() {
		w.disks.sharing = w.drawMonitoredSharing()
	} else {
		w.disks.sharing = w.drawDeclaredSharing()
	}
	w.count("hosts share " + string(w.disks.kind))
	first := w.hosts[0]
	cfg.Instances = append(cfg.Instances,
		novasim.Batch{Count: 2 + int(w.chance("how many shared")*4), Host: first, Name: sharedDiskName, FromImage: true},
		novasim.Batch{Host: first, Name: sharedDiskName, Ephemeral: true}, novasim.Batch{Host: first, BootVolume: true})
}

// drawMonitoredSharing draws the storage of a site with monitors. The recommended one declares nothing.
func (w *world) drawMonitoredSharing() sharing {
	s, last := sharing{kind: instancemonitor.Files}, len(w.hosts)-1
	if w.chance("Ceph") < 0.35 {
		s.kind = instancemonitor.Ceph
	}
	if w.chance("one host is apart") < 0.5 {
		w.count("a host lacks the mount, or has another pool")
		s.apart = w.hosts[last:]
	}
	switch draw := w.chance("declaration"); {
	case w.config.defaults, draw < 0.4:
	case draw < 0.6:
		w.count("monitors, and some hosts are declared")
		s.declared = w.hosts[:last]
	case draw < 0.9:
		w.count("monitors, and all hosts are declared")
		s.declared = w.hosts
	default:
		w.count("monitors, and local disks are declared as shared")
		s.kind, s.apart, s.declared = instancemonitor.Files, w.hosts, w.hosts
	}
	return s
}

// drawDeclaredSharing draws the storage of a site without monitors. Only Nova's check finds out that a declaration is
// false there, so none about Ceph is.
func (w *world) drawDeclaredSharing() sharing {
	last := len(w.hosts) - 1
	switch draw := w.chance("declaration"); {
	case w.guards.noPeers, draw >= 0.7 && !w.guards.noDiskCheck:
		w.count("no monitors, and some hosts are declared")
		return sharing{instancemonitor.Ceph, w.hosts[last:], w.hosts[:last]}
	case w.guards.noDiskCheck, draw < 0.25:
		w.count("no monitors, and a declared host lacks its mount")
		return sharing{instancemonitor.Files, w.hosts[last:], w.hosts}
	case draw < 0.4:
		w.count("no monitors, and local disks are declared as shared")
		return sharing{instancemonitor.Files, w.hosts, w.hosts}
	}
	w.count("no monitors, and all hosts are rightly declared")
	return sharing{instancemonitor.Ceph, nil, w.hosts}
}

// buildStorage gives the cloud what shareDisks has drawn.
func (w *world) buildStorage() {
	s := w.disks.sharing
	if s.kind == "" {
		return
	}
	for _, host := range w.hosts {
		name := "shared"
		if slices.Contains(s.apart, host) {
			name = host
		}
		if name == host && s.kind == instancemonitor.Files {
			continue // it has the directory on its own disk
		}
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Storage: name, StorageKind: s.kind})
	}
	if s.declared != nil {
		declare(w.cloud, s.declared)
	}
	// Under a declaration, any disk beside a mark counts: see docs/limits.md.
	if s.kind == instancemonitor.Files && s.declared == nil && w.chance("stale copies") < 0.4 {
		w.count("hosts have stale copies")
		for _, host := range w.hosts[1:] {
			_ = w.cloud.LeaveStaleCopy(w.hosts[0], host, staleAge)
		}
	}
}

// declare has an aggregate say that some hosts share their disks.
func declare(cloud *novasim.Cloud, hosts []string) {
	metadata := map[string]string{rules.SharedDisks: "true"}
	cloud.SetAggregate(nova.Aggregate{Name: "storage", Hosts: hosts, Metadata: metadata})
}

// shareWithAll has an operator give all hosts the shared storage, and complete any declaration.
func (w *world) shareWithAll() {
	w.log("an operator shares the storage with all hosts")
	w.count("the shared storage is extended")
	for _, host := range w.disks.apart {
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Storage: "shared", StorageKind: w.disks.kind})
	}
	if w.disks.declared != nil {
		declare(w.cloud, w.hosts)
	}
}

// storageFails has storages hang, and mounts vanish. Only the monitors and the gate together save a disk then.
func (w *world) storageFails(some injector) {
	if w.disks.kind == "" || !w.hasMonitors() {
		return
	}
	anyHost := func(about string) string { return w.hosts[int(w.chance("whose "+about)*float64(len(w.hosts)))] }
	some("hung storage", 0.3, 1, 2, func(about string) { w.hangStorage(about, anyHost(about)) })
	w.monitorsFallSilent(some)
	if w.disks.kind != instancemonitor.Files || !w.config.gate {
		return
	}
	some("lost mount", 0.4, 1, 2, func(about string) { w.loseMount(about, anyHost(about)) })
	if w.chance("mount is lost under a rebuild") < 0.5 {
		w.boots.Go(w.loseMountUnderRebuild)
	}
}

func (w *world) hangStorage(about, host string) {
	w.count("a storage hangs")
	w.log("the storage of %s hangs", host)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{StorageHangs: new(true)})
	w.pause(about, 5*time.Second, chaosTime/3)
	w.log("the storage of %s answers again", host)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{StorageHangs: new(false)})
}

// loseMount takes a host's mount away for a while. No question can show a guest's blank disk once a mount hides it
// again. So the mount stays away until an alert has named each such guest.
func (w *world) loseMount(about, host string) {
	w.count("a mount vanishes")
	w.log("%s loses its mount", host)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Mounted: new(false)})
	w.pause(about, 5*time.Second, chaosTime/3)
	w.boots.Go(func() {
		for w.hasUnnamedBlankDisk(host) && !w.ended.Load() {
			time.Sleep(10*time.Second + 67*time.Nanosecond)
		}
		if !w.ended.Load() {
			w.log("%s has its mount again", host)
			_ = w.cloud.ChangeHost(host, novasim.HostChange{Mounted: new(true)})
		}
	})
}

// loseMountUnderRebuild has a mount vanish between its host's answer and a rebuild. Often the owner dies then.
func (w *world) loseMountUnderRebuild() {
	const about = "mount under a rebuild"
	source := w.hosts[0]
	isRebuildOfDisk := func(m novasim.Migration) bool {
		isRebuild := m.Kind == novasim.Evacuation && m.Source == source && m.Status == nova.StatusPreMigrating
		return isRebuild && w.machines[m.Dest] != nil && w.cloud.Instance(m.Instance).HasHostDisk
	}
	for ; time.Since(w.began) < chaosTime*2/3; time.Sleep(500*time.Millisecond + 71*time.Nanosecond) {
		all := w.cloud.Migrations(source)
		n := slices.IndexFunc(all, isRebuildOfDisk)
		if n < 0 {
			continue
		}
		w.count("a mount vanishes under a rebuild")
		if w.chance("owner and "+about) < 0.5 {
			w.boots.Go(func() { w.ownerDies(about, source) })
		}
		w.loseMount(about, all[n].Dest)
		return
	}
}

func (p *process) askDisks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	w := p.w
	w.pause(w.nthMoment(p.id+" disks of "+q.Source+" on "+host), 50*time.Millisecond, 300*time.Millisecond)
	if err := p.awaitRunnable(); err != nil {
		return instancemonitor.DiskAnswer{}, err
	}
	return w.answerDisks(ctx, host, q, w.isMonitorSilent(host) || w.silences.isBlind(p.node.name))
}

// answerDisks returns a monitor's answer as a supervisor with the run's guards takes it. An error takes its time.
func (w *world) answerDisks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion, isSilent bool,
) (instancemonitor.DiskAnswer, error) {
	answer, err := instancemonitor.DiskAnswer{}, instancemonitor.ErrSilent
	if !isSilent {
		answer, err = w.look(ctx, host, q)
		answer.MarkInSilence = answer.MarkInSilence && !w.guards.noSilentMarks
	}
	switch {
	case errors.Is(err, instancemonitor.ErrSilent):
		sleep(ctx, silentTime)
	case err != nil:
	case w.guards.noAsking:
		answer.Found, answer.Mark = q.Instances, w.cloud.Now()
	case w.guards.noFreshness && !answer.Mark.IsZero():
		answer.Mark = w.cloud.Now()
	}
	return answer, err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
