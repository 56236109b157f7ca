package supervisor_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// withoutAddress leaves the supervisors no way to probe compute-1.
func (h *fakePower) withoutAddress() {
	h.set(func() { h.probeResults = map[string]cluster.ProbeResult{"compute-1": cluster.NotProbed} })
}

// The instance is put in error once its host is known to have been off, which no probe ever shows here.
func TestALiveMigrationDoesNotKeepAnUnprobeableHostOff(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		h.withoutAddress()
		w.rules = rules.Set{LocalDisks: rules.Leave}
		id := w.addInstance(novasim.Batch{Host: "compute-1", FromImage: true})
		w.start("ctl1")
		w.must(w.cloud.LiveMigrate(id, "compute-2", "req-operator"))
		time.Sleep(10500 * time.Millisecond)
		w.must(h.fenceHost("compute-1"))
		time.Sleep(10 * time.Minute)
		w.requireNoViolations()
		if !w.cloud.Powered("compute-1") || w.instance(id).VMState != "error" {
			w.Errorf("%s: %+v", w.record().Encode(), w.instance(id))
		}
	})
}

func TestTheQueueOfAnUnprobeableHostIsNotPurgedOnceItRuns(t *testing.T) {
	const missed = "a supervisor misses the notification of its power-on"
	for name, returns := range map[string]func(w *world, purges []time.Time){
		"admit gives the forgotten host a record that has it as off": func(w *world, _ []time.Time) {
			w.must(w.operator().Forget(w.Context(), "compute-1"))
			time.Sleep(time.Minute)
			w.bootHost()
			time.Sleep(time.Minute)
			w.must(w.operator().Admit(w.Context(), "compute-1"))
		},
		"the CIB goes back to its record": func(w *world, _ []time.Time) {
			old := w.record().WithPhase(record.Evacuating)
			w.must(w.operator().Admit(w.Context(), "compute-1"))
			w.awaitReturn()
			w.endSupervisors() // they would recognize the record
			_, err := w.records.Create(w.Context(), old)
			w.must(err)
			w.start("ctl1").OnClusterEvent(true)
		},
		"it does so before the host is forced up": func(w *world, _ []time.Time) {
			old := w.record().WithPhase(record.Evacuating)
			w.endSupervisors()
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "on"}))
			w.must(w.fakePower.UnbanRemote(w.Context(), "compute-1"))
			_, err := w.records.Replace(w.Context(), w.allRecords()[0], old)
			w.must(err)
			w.start("ctl1")
		},
		missed: func(w *world, purges []time.Time) {
			last, before := purges[len(purges)-1], purges[len(purges)-2]
			time.Sleep(time.Until(last.Add(last.Sub(before) - time.Second/2))) // the next purge is about to begin
			w.powerOnManually()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 2, func(w *world, h *fakePower) {
				h.withoutAddress()
				w.keepOff, w.noNotifications = true, name == missed
				broker := w.withBroker()
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				stamp := record.Stamp{At: time.Now(), By: "ctl1"}
				_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", stamp)
				w.must(err)
				w.start("ctl1").OnClusterEvent(true)
				time.Sleep(10 * time.Minute)
				if !isFinished(w.record()) || len(broker.purges()) < 2 {
					w.Fatalf("purges: %v; %s", broker.purges(), w.record().Encode())
				}
				returns(w, broker.purges())
				time.Sleep(2 * time.Minute)
				w.requireNoViolations()
			})
		})
	}
}

func TestARebuildOnAnUnprobeableDestinationIsRetriedOnceThatIsSilent(t *testing.T) {
	for power, wantRequests := range map[string]int{"off": 2, "on": 1} { // its fence device may have lied
		t.Run(power, func(t *testing.T) {
			simulateWithPower(t, 1, func(w *world, h *fakePower) {
				h.set(func() { h.probeResults = map[string]cluster.ProbeResult{"compute-2": cluster.NotProbed} })
				w.keepOff, w.guard.Share = true, 100
				w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Hang: new(true)}))
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("sent", func(record.Record) bool { return w.sentTo("compute-2") > 0 })
				time.Sleep(10 * time.Second)
				if power == "off" {
					w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
				}
				_, _, err := store.NoteFenced(w.Context(), w.records, "compute-2", "", record.Stamp{At: time.Now(), By: "ctl1"})
				w.must(err)
				time.Sleep(3 * time.Minute)
				if w.requireNoViolations(); w.accepted() != wantRequests {
					w.Errorf("%d requests: %s", w.accepted(), w.record().Encode())
				}
			})
		})
	}
}

// No ban keeps Pacemaker from trying to connect to such a host.
func TestAnUnprobeableHostThatDoesNotBootPages(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		h.withoutAddress()
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Burnt: new(true)}))
		supervisor := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		for n := range 20 {
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Online: n%2 == 0} })
			supervisor.OnClusterEvent(true)
			time.Sleep(time.Minute)
		}
		if r := w.record(); !status.OfRecord(r, nil).NeedsOperator(time.Now()) {
			w.Error(r.Encode())
		}
	})
}
