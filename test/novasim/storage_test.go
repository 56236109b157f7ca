package novasim

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// onStorage gives compute-1 and compute-2 a storage each, and returns an instance with its root disk on compute-1.
func (s *sim) onStorage(source, dest HostChange) string {
	s.t.Helper()
	ids, err := s.cloud.AddInstances(Batch{Host: "compute-1", FromImage: true})
	if err != nil {
		s.t.Fatal(err)
	}
	s.host("compute-1", source)
	s.host("compute-2", dest)
	return ids[0]
}

// answer returns in a line what compute-2 says about an instance of compute-1.
func (s *sim) answer(id string) string {
	a, err := s.cloud.AskDisks("compute-2", instancemonitor.DiskQuestion{Source: "compute-1", Instances: []string{id}})
	switch {
	case err != nil:
		return err.Error()
	case a.Mark.IsZero():
		return fmt.Sprintf("%s: %d found, no mark", a.Kind, len(a.Found))
	}
	return fmt.Sprintf("%s: %d found, mark of %v ago", a.Kind, len(a.Found), s.now.Sub(a.Mark))
}

func TestAnEvacuationGetsTheDiskThatItsDestinationFinds(t *testing.T) {
	nfs, unmounted := HostChange{Storage: "nfs"}, HostChange{Storage: "nfs", Mounted: new(bool)}
	pool := func(name string) HostChange { return HostChange{Storage: name, StorageKind: instancemonitor.Ceph} }
	for _, c := range []struct {
		name               string
		source, dest       HostChange
		hasCopy, isFlagged bool
		answer, outcome    string
	}{
		{"shared files", nfs, nfs, false, true, "files: 1 found, mark of 30s ago", "compute-2 blank=false stale=false deleted=0"},
		{"local disks", HostChange{}, HostChange{}, false, false, "files: 0 found, no mark", "compute-2 blank=true stale=false deleted=1"},
		{"no mount", nfs, unmounted, false, false, "files: 0 found, no mark", "compute-2 blank=true stale=false deleted=1"},
		{"no mount, and the flag", nfs, unmounted, false, true, "files: 0 found, no mark", "compute-1 blank=false stale=false deleted=0"},
		{"a stale copy", nfs, unmounted, true, true, "files: 1 found, mark of 24h1m30s ago", "compute-2 blank=true stale=true deleted=1"},
		{"one pool", pool("a"), pool("a"), false, true, "ceph: 1 found, mark of 30s ago", "compute-2 blank=false stale=false deleted=0"},
		{"two pools", pool("a"), pool("b"), false, true, "ceph: 0 found, no mark", "compute-2 blank=true stale=false deleted=0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSim(t, nil)
			id := s.onStorage(c.source, c.dest)
			if c.hasCopy {
				s.is("the copy", said(s.cloud.LeaveStaleCopy("compute-1", "compute-2", 24*time.Hour)), "ok")
			}
			s.pass(90 * time.Second)
			s.down("compute-1")
			s.is("the answer", s.answer(id), c.answer)
			if c.isFlagged {
				s.is("the request", said(s.cloud.EvacuateWithDisk(id, "", "req-1")), "ok")
			} else {
				s.accepted(id, "compute-2")
			}
			s.pass(time.Minute)
			s.host("compute-1", HostChange{Power: "on"})
			i, deleted := s.cloud.Instance(id), len(s.cloud.DeletedDisks())
			s.is("the outcome", fmt.Sprintf("%s blank=%t stale=%t deleted=%d", i.Host, i.Blank, i.Stale, deleted), c.outcome)
			s.is("it can be restored", fmt.Sprint(s.cloud.RestoreDisk(id) == nil), fmt.Sprint(deleted == 0))
			s.is("it is blank then", fmt.Sprint(s.cloud.Instance(id).Blank), fmt.Sprint(deleted > 0))
		})
	}
}

func TestAMonitorMarksWhileItCanLook(t *testing.T) {
	yes := true
	for _, c := range []struct {
		name   string
		source HostChange
		age    string
	}{
		{"all is well", HostChange{}, "30s"},
		{"nobody reaches it", HostChange{Monitor: MonitorUnreachable}, "30s"},
		{"it is stopped", HostChange{Monitor: MonitorStopped}, "10m30s"},
		{"no power", HostChange{Power: "off"}, "10m30s"},
		{"no nova-compute", HostChange{Compute: "kill"}, "10m30s"},
		{"the storage hangs", HostChange{StorageHangs: &yes}, "10m30s"},
		{"no mount", HostChange{Mounted: new(bool)}, "10m30s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSim(t, nil)
			id := s.onStorage(HostChange{Storage: "nfs"}, HostChange{Storage: "nfs"})
			s.host("compute-1", c.source)
			s.pass(630 * time.Second)
			s.is("the answer", s.answer(id), "files: 1 found, mark of "+c.age+" ago")
		})
	}
}

func TestAReportHasTheMarksOfTheLastRound(t *testing.T) {
	s := newSim(t, nil)
	s.onStorage(HostChange{Storage: "nfs"}, HostChange{Storage: "nfs"})
	seen := func() string {
		r, _ := s.cloud.Monitor("compute-2")
		return fmt.Sprint(slices.Sorted(maps.Keys(r.Marks.Seen)), " ", s.now.Sub(r.Marks.Written))
	}
	s.host("compute-2", HostChange{Mounted: new(bool)})
	s.is("just after the mount has gone", seen(), "[compute-1 compute-2] 0s")
	s.pass(70 * time.Second)
	s.is("after the next round", seen(), "[compute-2] 10s")
}

func TestALiveMigrationOverwritesNoDisk(t *testing.T) {
	s := newSim(t, nil)
	id := s.onStorage(HostChange{}, HostChange{})
	s.is("the copy", said(s.cloud.LeaveStaleCopy("compute-1", "compute-2", time.Hour)), "ok")
	s.is("the request", said(s.cloud.LiveMigrate(id, "compute-2", "")), "ok")
	s.pass(5 * time.Minute)
	s.is("its guests", s.guests(id), "compute-1")
}
