package novasim

import (
	"fmt"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// evacuateWith evacuates a new instance from compute-1 to compute-2, and returns when that has ended.
func (s *sim) evacuateWith(faults ...WriteFault) (id string) {
	s.t.Helper()
	id = s.boot("compute-1")
	if err := s.cloud.FailWrites(id, faults...); err != nil {
		s.t.Fatal(err)
	}
	s.down("compute-1")
	s.accepted(id, "compute-2")
	s.pass(time.Minute)
	return id
}

func TestLostWritesLeaveTheStatesThatNovaLeaves(t *testing.T) {
	const failed, open, inError = "failed compute-2", "pre-migrating compute-2", "ERROR error - compute-1"
	const spawning = "REBUILD active rebuild_spawning compute-1"
	for fault, want := range map[WriteFault]struct{ server, record, guest, volume string }{
		{At: BeforeSpawn}:                   {inError, failed, "", ""},
		{At: AfterAttaching}:                {inError, failed, "", "attaching"},
		{At: AfterSpawn}:                    {inError, failed, "compute-2", ""},
		{At: AfterSpawn, Loses: TwoWrites}:  {inError, open, "compute-2", ""},
		{At: OnArrival}:                     {"ERROR error - compute-2", open, "compute-2", ""},
		{At: BeforeSpawn, Loses: AllWrites}: {"REBUILD active rebuilding compute-1", open, "", ""},
		{At: AfterSpawn, Loses: AllWrites}:  {spawning, open, "compute-2", ""},
		{At: OnArrival, Loses: AllWrites}:   {"ACTIVE active - compute-1", open, "compute-2", ""},
	} {
		s := newSim(t, nil)
		id, name := s.evacuateWith(fault), fmt.Sprintf("%+v", fault)
		s.looks(name, id, want.server, want.record, want.guest)
		s.is(name+": volume", s.cloud.VolumeStatus("root-"+id), want.volume)
		actions, _ := s.cloud.Actions(id, false)
		event, hasEnded := actions[0].Events[0], fault.Loses != AllWrites
		isLost := event.Exception.Kind == nova.WriteFailed
		if isLost != hasEnded || event.Finished.IsZero() == hasEnded {
			t.Errorf("%s: its event is %+v", name, event)
		}
	}
}

func TestRebuildThatWakesLateArrives(t *testing.T) {
	s := newSim(t, nil)
	id := s.evacuateWith(WriteFault{At: OnArrival, Loses: NoWrite, Delay: 5 * time.Minute})
	s.looks("while it waits", id, "ACTIVE active - compute-1", "pre-migrating compute-2", "compute-2")
	s.pass(5 * time.Minute)
	s.looks("afterwards", id, "ACTIVE active - compute-2", "done compute-2", "compute-2")
}
