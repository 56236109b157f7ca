package novasim

import (
	"testing"
	"time"
)

func TestSchedulerWeighsOnlyClaimedInstances(t *testing.T) {
	for pause, want := range map[time.Duration]int{0: 6, 3 * time.Second: 2} {
		s := newSim(t, func(c *Config) {
			c.TakeTime, c.RebuildTime, c.Instances = time.Second, time.Minute, []Batch{{Count: 6, Host: "compute-1"}}
		})
		s.evacuateAll(pause)
		s.pass(5 * time.Second)
		if got := s.cloud.Host("compute-2").Rebuilding; got != want {
			t.Errorf("with %v between requests, the first host has %d rebuilds, want %d", pause, got, want)
		}
	}
}

func TestRebuildsThatHoldAllThreadsTimeOut(t *testing.T) {
	for instances, wantBlocked := range map[int]bool{Threads - 1: false, Threads: true} {
		s := newSim(t, func(c *Config) {
			c.Hosts, c.Instances = []string{"compute-2"}, []Batch{{Count: instances, Host: "compute-1"}}
		})
		s.evacuateAll(0)
		s.pass(4 * time.Minute)
		if isBlocked := s.cloud.Report().Evacuated == 0; isBlocked != wantBlocked {
			t.Errorf("%d rebuilds block their host: %t, want %t", instances, isBlocked, wantBlocked)
		}
		s.pass(2 * time.Minute)
		moved, left := s.cloud.Report().Evacuated, s.cloud.Host("compute-2").Rebuilding
		if hasFailed := moved < instances; hasFailed != wantBlocked || left > 0 {
			t.Errorf("after the timeout, %d of %d instances have moved, and %d are rebuilding", moved, instances, left)
		}
	}
}

// evacuateAll cuts the power of compute-1, and evacuates its instances with a pause after each request.
func (s *sim) evacuateAll(pause time.Duration) {
	s.t.Helper()
	if err := s.cloud.ChangeHost("compute-1", HostChange{Power: "off"}); err != nil {
		s.t.Fatal(err)
	}
	s.pass(2 * time.Minute)
	for _, i := range s.cloud.State().Instances {
		if err := s.cloud.Evacuate(i.ID, "", false, ""); err != nil {
			s.t.Fatal(err)
		}
		s.pass(pause)
	}
}
