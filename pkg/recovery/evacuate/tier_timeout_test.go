package evacuate_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// A database cannot come back, because its rebuilds fail. It holds up
// later tiers until it has failed twice. It is tried again, and comes back when it can.
func TestNobodyWaitsForEverForAnEarlierTier(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.changeHost(dead, novasim.HostChange{Power: "on"})
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: dead, Name: "db", RebuildFault: "libvirtError", Metadata: map[string]string{"tier": "1"}})
		w.must(err)
		w.changeHost(dead, novasim.HostChange{Power: "off"})
		w.engine.Marker.Since = time.Now()
		w.engine.Policy.Rules.Tiers, err = rules.ParseTiers("tier metadata:tier")
		w.must(err)
		waits := w.captureReport("5 instances of later tiers wait")
		var others time.Duration
		w.run(func() {
			began := time.Now()
			for w.latestReport().Done < 5 {
				time.Sleep(time.Second)
			}
			others = time.Since(began)
			time.Sleep(10 * time.Minute)
			w.must(w.cloud.MendInstance(ids[0]))
		})
		if !strings.Contains(*waits, "for tier 1 to be running: db-") {
			t.Errorf("nothing says what they wait for: %s", *waits)
		}
		if others > time.Minute {
			t.Errorf("the others were back after %v", others)
		}
		if r := w.cloud.Report(); r.Running != 6 || len(r.Breaches) > 0 {
			t.Errorf("%+v", r)
		}
	})
}
