package novasim

import (
	"testing"
	"time"
)

func TestSlowServicesTimeOutTooManyRebuilds(t *testing.T) {
	for name, c := range map[string]struct {
		slow      SlowServices
		batch     Batch
		wantMoved int
	}{
		"Cinder serves all at once":   {SlowServices{Attach: 50 * time.Second}, Batch{Count: 40}, 40},
		"Cinder serves one at a time": {SlowServices{VolumeLock: 2 * time.Second}, Batch{Count: 40}, 30},
		"each volume takes its lock":  {SlowServices{VolumeLock: 2 * time.Second}, Batch{Count: 40, DataVolume: true}, 15},
		"images do not need Cinder":   {SlowServices{VolumeLock: 2 * time.Second}, Batch{Count: 40, FromImage: true}, 40},
		"Neutron is just fast enough": {SlowServices{Wiring: 10 * time.Second}, Batch{Count: 29}, 29},
		"Neutron serves none in time": {SlowServices{Wiring: 10 * time.Second}, Batch{Count: 31}, 0},
	} {
		c.batch.Host = "compute-1"
		s := newSim(t, func(cfg *Config) { cfg.Slow, cfg.Instances = c.slow, []Batch{c.batch} })
		s.evacuateAll(0)
		s.pass(6 * time.Minute)
		inError := 0
		for _, i := range s.cloud.State().Instances {
			if i.VMState == "error" {
				inError++
			}
		}
		if moved := s.cloud.Report().Evacuated; moved != c.wantMoved || moved+inError != c.batch.Count {
			t.Errorf("%s: %d have moved and %d are in error, want %d and the rest", name, moved, inError, c.wantMoved)
		}
	}
}

func TestCinderDoesTheWorkOfRebuildsThatHaveGivenUp(t *testing.T) {
	s := newSim(t, func(c *Config) {
		c.Slow, c.Instances = SlowServices{VolumeLock: 5 * time.Second}, []Batch{{Count: 40, Host: "compute-1"}}
	})
	s.evacuateAll(0)
	last := s.cloud.State().Instances[39].ID
	for _, wantState := range []string{"error", "active"} { // Cinder is busy for 200 s
		s.pass(80 * time.Second)
		if err := s.cloud.Evacuate(last, "", false, ""); err != nil {
			t.Fatal(err)
		}
		s.pass(80 * time.Second)
		if got := s.cloud.Instance(last).VMState; got != wantState {
			t.Errorf("after a retry: got %s, want %s", got, wantState)
		}
	}
}
