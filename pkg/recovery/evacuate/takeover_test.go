package evacuate_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// deadService returns the service of the host that is evacuated.
func (w *world) deadService() nova.Service {
	w.Helper()
	services, err := w.nova.Services(w.Context())
	w.must(err)
	service, _ := history.ServiceOf(services, dead)
	return service
}

// An owner dies with a request in flight, and the CIB loses its claim. The next owner must wait for that request.
func TestLostClaim(t *testing.T) {
	for _, c := range []struct {
		name     string
		gen      int    // of the next owner's record
		disabled string // an operator's reason
		// overwritten is the reason that has replaced the earlier owner's marker.
		overwritten string
	}{
		{name: "same fencing", gen: 1},
		{name: "after another fencing", gen: 2},
		{name: "disabled by an operator", gen: 1, disabled: "draining"},
		{name: "no room for a marker", gen: 1, disabled: strings.Repeat("draining ", 25)},
		{name: "Masakari has overwritten the marker", gen: 1, overwritten: nova.MasakariReason},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				if c.disabled != "" {
					w.must(w.nova.ForceDown(w.Context(), w.deadService(), c.disabled))
				}
				w.engine.Marker.ID = "first"
				disable, _ := w.deadService().ForceDownUpdate(w.engine.Marker.DisabledReason())
				w.must(w.nova.ForceDown(w.Context(), w.deadService(), disable))
				if c.overwritten != "" {
					w.must(w.cloud.SetService(dead, nova.Disabled(c.overwritten)))
				}

				w.engine.Marker.Gen, w.engine.Marker.Claim = c.gen, "next/1"
				id := w.cloud.Servers(dead)[0].ID
				w.run(func() {
					time.Sleep(4 * time.Second)
					w.must(w.cloud.Evacuate(id, "", false, "req-of-the-dead-owner"))
				})
				w.requireAllEvacuated(1, 1)
				if got := w.deadService().OperatorReason(); c.disabled != "" && got != c.disabled {
					w.Errorf("the operator's reason is now %q", got)
				}
			})
		})
	}
}

// The host boots and starts its guest while a slow login delays the request.
func TestPowerIsCheckedAfterALogin(t *testing.T) {
	simulateCloud(t, novasim.Config{Instances: []novasim.Batch{{Host: dead}}, ResumeGuests: true}, func(w *world) {
		ctx, cancel := context.WithTimeout(w.Context(), 3*time.Minute)
		defer cancel()
		w.engine.Nova = loginHook{w.nova, func() {
			w.changeHost(dead, novasim.HostChange{Power: "on"})
			time.Sleep(50 * time.Second) // within api_timeout; the engine sees the host's heartbeats meanwhile
		}}
		_ = w.engine.Run(ctx)
		if moved := 1 - len(w.cloud.Servers(dead)); moved > 0 {
			w.Error("the instance was evacuated from a running host")
		}
	})
}

// loginHook is a cloud that calls during in each login.
type loginHook struct {
	*nova.Client
	during func()
}

func (n loginHook) Ready(ctx context.Context) error {
	n.during()
	return n.Client.Ready(ctx)
}

// An owner dies while all compute hosts are off, and an operator admits its host. No nova-compute writes to Nova's
// database until the evacuation has ended, and the host is powered on.
func TestTakeoverWhileAllComputeHostsAreOff(t *testing.T) {
	for name, locked := range map[string]time.Duration{"the database works": 0, "it is locked": 10 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(w *world) {
				for _, host := range []string{"d1", "d2", "d3"} {
					w.changeHost(host, novasim.HostChange{Power: "off"})
				}
				w.must(w.nova.ForceDown(w.Context(), w.deadService(), w.engine.Marker.DisabledReason()))
				time.Sleep(2 * time.Minute)
				w.engine.Unconfirmed, w.engine.AdmitRequested = true, true
				w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "freeze"}))
				took := w.run(func() {
					time.Sleep(locked)
					w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "thaw"}))
				})
				if window := took - locked; window < w.engine.Policy.APITimeout || window > 2*time.Minute {
					t.Errorf("the evacuation ended after %v", took)
				}
			})
		})
	}
}
