package novasim

import (
	"testing"
	"time"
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
