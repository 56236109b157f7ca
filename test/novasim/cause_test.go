package novasim

import (
	"fmt"
	"testing"
	"time"
)

func TestHarmNamesTheEventsThatCausedIt(t *testing.T) {
	s := newSim(t, nil)
	id := s.bootAs("compute-1", "stopped")
	s.host("compute-1", HostChange{Power: "off"})
	s.is("answer", said(s.cloud.Start(id, "req-user")), "ok")
	s.setForcedDown("compute-1", true)
	s.accepted(id, "compute-2")
	s.pass(time.Minute)
	s.host("compute-1", HostChange{Power: "on"})
	s.is("harm", s.breaches(), SplitBrain)
	s.is("causes", fmt.Sprint(s.cloud.Report().Breaches[0].Causes), "[start, queued for compute-1 for 1m0s evacuate]")
}

func TestABootBeforeTheArrivalDeletesTheOnlyCopy(t *testing.T) {
	for _, c := range []struct {
		name  string
		after time.Duration
		want  string
	}{
		{"during the rebuild", 5 * time.Second, "[the start of nova-compute on compute-1 evacuate]"},
		{"after the rebuild", time.Minute, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSim(t, nil)
			id := s.boot("compute-1")
			s.host("compute-1", HostChange{Power: "off"})
			s.setForcedDown("compute-1", true)
			s.accepted(id, "compute-2")
			s.pass(c.after)
			s.host("compute-1", HostChange{Power: "on"})
			causes := ""
			for _, b := range s.cloud.EarlyDeletions() {
				causes += fmt.Sprint(b.Causes)
			}
			s.is("causes", causes, c.want)
		})
	}
}

func TestADroppedRequestIsKnown(t *testing.T) {
	s := newSim(t, nil)
	id := s.boot("compute-1")
	s.host("compute-1", HostChange{Power: "off"})
	s.is("answer", said(s.cloud.Shelve(id, "req-user")), "ok")
	s.is("dropped before the purge", s.cloud.Causes(id).Dropped.Request, "")
	s.host("compute-1", HostChange{Queue: "purge"})
	s.is("dropped", s.cloud.Causes(id).Dropped.Request, "req-user")
}
