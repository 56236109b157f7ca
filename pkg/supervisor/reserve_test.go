package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// reserveState returns how Nova shows the host that stands by: enabled, or the reason why it is disabled.
func (w *world) reserveState() string {
	w.Helper()
	for _, h := range w.cloud.State().Hosts {
		if h.Name == "compute-3" && h.Status != "enabled" {
			return h.DisabledReason
		}
	}
	return "enabled"
}

// awaitReserveState waits up to two minutes until Nova shows the host that stands by like this.
func (w *world) awaitReserveState(want string) {
	w.Helper()
	for range 2 * 60 {
		if w.reserveState() == want {
			return
		}
		time.Sleep(time.Second)
	}
	w.Fatalf("compute-3 is %q, and not %q", w.reserveState(), want)
}

// withReserve has compute-3 stand by, and gives compute-2 room for two instances.
func withReserve(t *testing.T, instances int, test func(w *world)) {
	simulate(t, instances, func(w *world) {
		w.reserve = "reserve"
		w.cloud.SetAggregate(nova.Aggregate{Name: "reserve", Hosts: []string{"compute-3"}})
		two := 2
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Capacity: &two}))
		w.start("ctl1")
		w.awaitReserveState(nova.ReserveReason)
		test(w)
	})
}

func TestAHostStandsByUntilThereIsNoRoom(t *testing.T) {
	withReserve(t, 6, func(w *world) {
		w.fence()
		began := time.Now()
		w.awaitReserveState("enabled")
		r := w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		if took := time.Since(began); r.Done != 6 || took > 40*time.Second {
			w.Errorf("%d of 6 after %v", r.Done, took)
		}
		// The owner dies. Another supervisor knows from Nova alone which host belongs to the reserve.
		w.killController("ctl1")
		w.start("ctl2")
		w.bootHost()
		w.awaitReturn()
		time.Sleep(2 * time.Minute)
		if got := w.reserveState(); got != "enabled" {
			w.Errorf("given back with instances on it: %s", got)
		}
		for _, s := range w.cloud.Servers("compute-3") {
			w.must(w.cloud.Delete(s.ID))
		}
		w.awaitReserveState(nova.ReserveReason)
	})
}

func TestAHostStandsByWhileOthersHaveRoom(t *testing.T) {
	withReserve(t, 2, func(w *world) {
		w.fence()
		w.awaitEvacuated(2)
		if got := w.reserveState(); got != nova.ReserveReason {
			w.Errorf("compute-3 is %s", got)
		}
	})
}

func TestAHostThatItsOperatorHasDisabledIsLeftAlone(t *testing.T) {
	withReserve(t, 6, func(w *world) {
		disabled, reason := "disabled", "new disks"
		w.must(w.cloud.SetService("compute-3", nova.ServiceChange{Status: &disabled, DisabledReason: &reason}))
		w.fence()
		time.Sleep(5 * time.Minute)
		if got, r := w.reserveState(), w.record(); got != reason || r.Done != 2 {
			w.Errorf("compute-3 is %s, and the record %s", got, r.Encode())
		}
	})
}

// Nova's database has lost the end of a rebuild on compute-3. Then release 0.8.0 forgets the dead host.
func TestAHostThatStandsByIsEnabledForAGuestThatMayRunThere(t *testing.T) {
	withReserve(t, 3, func(w *world) {
		w.fence()
		w.awaitReserveState("enabled")
		lost := ""
		for lost == "" {
			time.Sleep(10 * time.Millisecond)
			for _, h := range w.cloud.State().Hosts {
				if h.Name == "compute-3" && len(h.Guests) > 0 {
					lost = h.Guests[0]
				}
			}
		}
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: "freeze"}))
		time.Sleep(10 * time.Second)
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: "thaw"}))
		w.awaitRecord("two are on other hosts", func(r record.Record) bool { return r.Done == 2 })
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		w.awaitRecord("without an owner", func(r record.Record) bool { return r.Owner == "" })
		w.must(w.cloud.SetService("compute-1", nova.Down(nova.DisownedReason)))
		w.records.Restore(map[string]string{})
		w.awaitReserveState(nova.ReserveReason)

		w.must(novasim.Direct{Cloud: w.cloud}.Reset(w.Context(), lost, "error"))
		w.fence()
		w.awaitReserveState("enabled")
		w.awaitRecord("the guest was found", func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "remove the leftover guest")
		})
		time.Sleep(5 * time.Minute)
		if got := w.reserveState(); got != "enabled" {
			w.Errorf("given back while its guest is needed: %s", got)
		}
	})
}
