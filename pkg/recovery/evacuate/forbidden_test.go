package evacuate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestATokenFromBeforeTheRoleNeedsNoOperator(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.must(w.nova.Ready(w.Context()))
		w.api.SetPolicy(api.Policy{Reserved: true, Granted: true})
		advice := w.captureReport(nova.GrantAdvice)
		if took := w.run(nil); took > 30*time.Second || *advice != "" {
			t.Errorf("it took %v, and said %q", took, *advice)
		}
		w.requireAllEvacuated(3, 1)
	})
}

func TestThePolicysRefusalAsksForTheRoleUntilItIsGranted(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.api.SetPolicy(api.Policy{Reserved: true})
		w.run(func() {
			time.Sleep(15 * time.Second)
			for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Second / 4) {
				status := record.Join(w.latestReport().Messages...)
				if !status.Pages() || !strings.Contains(status.String(), nova.GrantAdvice) {
					t.Errorf("after %v: %s", time.Since(began), status)
					break
				}
			}
			w.api.SetPolicy(api.Policy{Reserved: true, Granted: true})
		})
		w.requireAllEvacuated(3, 1)
		if status := record.Join(w.lastReport.Messages...); status.Pages() {
			t.Errorf("at the end: %s", status)
		}
	})
}
