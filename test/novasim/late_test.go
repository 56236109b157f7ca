package novasim

import (
	"testing"
	"time"
)

// A user does something to an instance whose host is dead. The message waits; the instance is evacuated, and
// the host returns.
func TestWhatUsersDoToAnInstanceWhoseHostIsDead(t *testing.T) {
	for _, c := range []struct {
		name, vmState string
		do            func(*Cloud, string, string) error
		end, guests   string
		breaches      string
	}{
		{"stop", "active", (*Cloud).Stop, "SHUTOFF stopped - compute-2", "compute-2", Stopped},
		{"start", "stopped", (*Cloud).Start, "SHUTOFF stopped - compute-2", "compute-1 compute-2", SplitBrain},
		{"reboot", "active", (*Cloud).Reboot, "ACTIVE active - compute-2", "compute-2", ""},
		{"rebuild", "active", (*Cloud).Rebuild, "REBUILD error rebuilding compute-2", "compute-2", ""},
		{"pause", "active", (*Cloud).Pause, "ACTIVE active - compute-2", "compute-2", ""},
		{"shelve", "active", (*Cloud).Shelve, "ACTIVE active - compute-2", "compute-2", ""},
	} {
		dead := func(t *testing.T) (*sim, string) {
			s := newSim(t, nil)
			id := s.bootAs("compute-1", c.vmState)
			s.host("compute-1", HostChange{Power: "off"})
			s.is("answer", said(c.do(s.cloud, id, "")), "ok")
			s.setForcedDown("compute-1", true)
			s.accepted(id, "compute-2")
			s.pass(time.Minute)
			return s, id
		}
		t.Run(c.name, func(t *testing.T) {
			s, id := dead(t)
			s.host("compute-1", HostChange{Power: "on"})
			s.is("server", s.server(id), c.end)
			s.is("guests", s.guests(id), c.guests)
			s.is("breaches", s.breaches(), c.breaches)
		})
		t.Run(c.name+", and the queue is purged", func(t *testing.T) {
			s, id := dead(t)
			before := s.server(id)
			s.host("compute-1", HostChange{Power: "on", Queue: "purge"})
			s.is("server", s.server(id), before)
			s.is("guests", s.guests(id), "compute-2")
			s.is("breaches", s.breaches(), "")
		})
	}
}
