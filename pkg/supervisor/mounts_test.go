package supervisor_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The cloud is full, so the host's instances wait for it, as they do for one that is fenced again for not booting.
func TestAHostThatWaitsForItsMountIsReportedAndKeepsItsPower(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.options = func(o *fakes) {
			o.Attribute = func(_ context.Context, name string) (map[string]string, error) {
				switch {
				case name != string(cluster.MountAttribute):
					return nil, nil
				case time.Now().Second() < 10:
					return nil, errors.New("timeout")
				}
				return map[string]string{"compute-1": "/srv/instances"}, nil
			}
		}
		h.computeAtPowerOn = "held"
		w.setCapacity(1)
		w.start("ctl1")
		w.start("ctl2")
		w.must(h.fenceHost("compute-1"))
		w.awaitText("/srv/instances is not mounted")
		time.Sleep(record.Patience)
		w.requireOperatorThroughout(30*time.Minute, "/srv/instances is not mounted")
		w.requireFencedAgain(0)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
		w.awaitReturn()
	})
}

func TestAHostThatRebootsWithoutItsMountIsReportedAndKeepsItsPower(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.shutDown("compute-1")
		time.Sleep(time.Minute)
		s.awaitAnswer(s.reportBoot(), 10*time.Second)
		s.set(func() { s.mounts = map[string]string{"compute-1": "/srv/instances"} })
		time.Sleep(record.Patience)
		for range 30 {
			time.Sleep(time.Minute)
			if text := s.pageOf(); !strings.Contains(text, "/srv/instances is not mounted") {
				s.Fatalf("the critical alert says %q", text)
			}
		}
		s.set(func() { s.mounts = nil })
		s.changeHost("compute-1", novasim.HostChange{Compute: "start"})
		time.Sleep(5 * time.Minute)
		s.expectAllRun()
		s.expectPower(nil, nil)
	})
}
