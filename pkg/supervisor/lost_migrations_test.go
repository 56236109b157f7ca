package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// loseMigration moves the guest of a new instance from compute-1 to compute-2 without Nova's knowledge, and lets two
// days pass. The scheduler would choose compute-3.
func (w *world) loseMigration(status nova.Status, batch novasim.Batch) string {
	w.Helper()
	batch.Host = "compute-1"
	id := w.addInstance(batch)
	_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2", Count: 10})
	w.must(err)
	w.must(w.cloud.LiveMigrateAndLose(id, "compute-2", "req-operator", status))
	time.Sleep(48 * time.Hour)
	return id
}

// requireOnlyGuest fails the test unless an instance has exactly one guest, on host, and never had two.
func (w *world) requireOnlyGuest(id, host string) {
	w.Helper()
	w.requireNoViolations()
	if i := w.instance(id); !slices.Equal(i.GuestsOn, []string{host}) {
		w.Errorf("%+v; the record: %s", i, w.record().Encode())
	}
}

// awaitPage waits until the record asks an operator to act, with the given text.
func (w *world) awaitPage(text string) {
	w.Helper()
	w.awaitRecord("asking: "+text, func(r record.Record) bool {
		return r.Status.Urgency == record.ActionRequired && strings.Contains(r.Status.String(), text)
	})
}

func TestAGuestThatHasMigratedLongAgoGetsNoSecondOne(t *testing.T) {
	for name, play := range map[string]func(w *world, h *fakePower, status nova.Status){
		"it is evacuated": func(w *world, h *fakePower, status nova.Status) {
			id := w.loseMigration(status, novasim.Batch{})
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			w.awaitPage("on compute-2: virsh shutdown " + id)
			time.Sleep(30 * time.Minute)
			w.requireOnlyGuest(id, "compute-2")
			w.cloud.Undefine(id, "compute-2")
			w.awaitReturn()
			w.requireRunning(id)
		},
		"the destination is disabled": func(w *world, h *fakePower, status nova.Status) {
			id := w.loseMigration(status, novasim.Batch{})
			w.must(w.cloud.SetService("compute-2", nova.Disabled("a fan is failing")))
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			w.awaitPage("openstack compute service set --enable compute-2")
			time.Sleep(30 * time.Minute)
			w.requireOnlyGuest(id, "compute-2")
		},
		"it remains": func(w *world, h *fakePower, status nova.Status) {
			w.rules = rules.Set{LocalDisks: rules.Leave}
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: new(true)}))
			id := w.loseMigration(status, novasim.Batch{FromImage: true})
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			w.awaitPage("It is not evacuated (local disk)")
			w.awaitPage("Then end this warning")
			w.awaitPage("On compute-2: virsh domstate " + id)
			w.requireOnlyGuest(id, "compute-2")
		},
	} {
		for _, status := range []nova.Status{nova.StatusCompleted, nova.StatusError} {
			t.Run(name+", "+string(status), func(t *testing.T) {
				simulateWithPower(t, 2, func(w *world, h *fakePower) { play(w, h, status) })
			})
		}
	}
}

func TestAfterABootOnlyTheGuestThatHasMigratedIsNotStarted(t *testing.T) {
	for _, status := range []nova.Status{nova.StatusCompleted, nova.StatusError} {
		t.Run(string(status), func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				others := s.cloud.Servers("compute-1")
				id := s.loseMigration(status, novasim.Batch{})
				s.must(s.cloud.ResetState(id, "active", "req-reset"))
				s.supervise()
				quickReboot(s)
				s.awaitPage("On compute-2: virsh domstate " + id)
				time.Sleep(10 * time.Minute)
				s.requireOnlyGuest(id, "compute-2")
				for _, i := range others {
					s.requireRunning(i.ID)
				}
			})
		})
	}
}

// The migration's destination is disabled, so an instance that was tied to it would stay down.
func TestAFailedLiveMigrationStrandsNoInstance(t *testing.T) {
	for name, fail := range map[string]func(w *world) (id string){
		"the conductor gave up just before the failure": func(w *world) string {
			id := w.addInstance(novasim.Batch{Host: "compute-1"})
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
			w.must(w.cloud.LiveMigrate(id, "compute-2", "req-operator"))
			return id
		},
		"only placement shows that, and it is away at first": func(w *world) string {
			id := w.addInstance(novasim.Batch{Host: "compute-1"})
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
			w.must(w.cloud.LiveMigrate(id, "compute-2", ""))
			w.cloud.SetOutage(novasim.Outage{Placement: true})
			time.AfterFunc(time.Minute, func() { w.cloud.SetOutage(novasim.Outage{}) })
			return id
		},
		"it has run on its host since": func(w *world) string {
			id := w.loseMigration(nova.StatusError, novasim.Batch{})
			w.cloud.Undefine(id, "compute-2")
			w.must(w.cloud.Reboot(id, "req-reboot"))
			time.Sleep(48 * time.Hour)
			return id
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				id := fail(w)
				w.must(w.cloud.SetService("compute-2", nova.Disabled("a fan is failing")))
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitReturn()
				w.requireOnlyGuest(id, "compute-3")
			})
		})
	}
}
