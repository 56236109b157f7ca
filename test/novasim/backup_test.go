package novasim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestARestoredDatabase(t *testing.T) {
	s := newSim(t, nil)
	id, gone := s.boot("compute-1"), s.boot("compute-2")
	restore := s.cloud.Backup()
	s.down("compute-1")
	s.accepted(id, "compute-2")
	s.pass(2 * time.Minute)
	s.is("delete", said(s.cloud.Delete(gone)), "ok")
	later := s.boot("compute-3")
	restore()
	s.looks("it was evacuated since", id, "ACTIVE active - compute-1", "", "compute-2")
	s.is("the host that was fenced since", s.serviceState("compute-1"), "up=false enabled=true forced=false")
	s.is("one that was deleted since", s.server(gone), "ACTIVE active - compute-2")
	s.is("one that was made since", s.server(later), "404")
	s.is("which runs nowhere", s.breaches(), Lost)
}

func TestARestoredDatabaseForgetsTheEndOfARebuild(t *testing.T) {
	s := newSim(t, nil)
	id := s.boot("compute-1")
	s.down("compute-1")
	s.is("the fault", said(s.cloud.FailWrites(id, WriteFault{At: AfterSpawn, Loses: NoWrite, Delay: time.Hour})), "ok")
	s.accepted(id, "compute-2")
	s.pass(2 * time.Minute)
	hasEnded := func() string {
		actions, _ := s.cloud.Actions(id, false)
		isOpen := func(e nova.ActionEvent) bool { return e.Finished.IsZero() }
		return fmt.Sprint(!slices.ContainsFunc(actions[0].Events, isOpen))
	}
	restore := s.cloud.Backup()
	s.pass(2 * time.Hour)
	s.is("its events have ended", hasEnded(), "true")
	restore()
	s.is("they have after the restore", hasEnded(), "false")
}
