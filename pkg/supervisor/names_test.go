package supervisor_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// simulateWithNames makes a world in which Nova has hosts of these names, and n instances on the first.
func simulateWithNames(t *testing.T, n int, hosts string, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		names := strings.Fields(hosts)
		w := &world{T: t, records: &store.Memory{}, running: map[string]*process{}, members: &members{view: cluster.View{
			Quorum: true, Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}}}
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.members.view.Nodes[node] = cluster.Node{Online: true}
		}
		w.cloud = novasim.New(novasim.Config{Hosts: names, RebuildTime: 5 * time.Second, Now: time.Now,
			Instances: []novasim.Batch{{Count: n, Host: names[0]}}})
		defer func() {
			for _, p := range w.running {
				p.stop()
				<-p.ended
			}
		}()
		test(w)
	})
}

// cutPower cuts the power of a host.
func (w *world) cutPower(host string) {
	w.Helper()
	w.must(w.cloud.ChangeHost(host, novasim.HostChange{Power: "off"}))
}

// runHook records the fencing of a host under a plug, as the fence hook does.
func (w *world) runHook(plug, node string) {
	w.Helper()
	_, _, err := store.NoteFenced(w.Context(), w.records, plug, node, record.Stamp{At: time.Now()})
	w.must(err)
}

func (w *world) markInNova(host string, r record.Record) {
	w.Helper()
	cloud := novasim.Direct{Cloud: w.cloud}
	services, err := cloud.Services(w.Context())
	w.must(err)
	for _, s := range services {
		if s.Host == host {
			disable, _ := s.ForceDownUpdate(r.NovaMarker().DisabledReason())
			w.must(cloud.ForceDown(w.Context(), s, disable))
		}
	}
}

func (w *world) recordManually(host string) (record.Stored, error) {
	return operator.ManualEvacuation{Nova: novasim.Direct{Cloud: w.cloud}, Records: w.records, Now: time.Now, PoweredOff: true}.Record(w.Context(), host)
}

func (w *world) allRecords() []record.Stored {
	w.Helper()
	all, err := w.records.Query(w.Context())
	w.must(err)
	return all
}

// awaitOnlyRecord waits until there is only one record, and is returns true for it.
func (w *world) awaitOnlyRecord(what string, is func(record.Record) bool) record.Record {
	w.Helper()
	for range 10 * 60 * 20 {
		if all := w.allRecords(); len(all) == 1 && is(all[0].Record) {
			return all[0].Record
		}
		time.Sleep(50 * time.Millisecond)
	}
	for _, r := range w.allRecords() {
		w.Errorf("%s: %s", r.Host, r.Encode())
	}
	w.Fatalf("waited for one record that is %s", what)
	return record.Record{}
}

// awaitAllEvacuated waits until every record is evacuated and has no owner.
func (w *world) awaitAllEvacuated() {
	w.Helper()
	for range 10 * 60 {
		if !slices.ContainsFunc(w.allRecords(), func(r record.Stored) bool { return !isEvacuated(r.Record) }) {
			return
		}
		time.Sleep(time.Second)
	}
	for _, r := range w.allRecords() {
		w.Errorf("%s: %s", r.Host, r.Encode())
	}
	w.Fatal("waited for all records to be evacuated")
}

// requireOneEvacuationEach fails the test unless n instances were evacuated, each once.
func (w *world) requireOneEvacuationEach(n int) {
	w.Helper()
	report := w.cloud.Report()
	for _, b := range report.Breaches {
		w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
	}
	if report.Evacuated != n || report.MostAccepted > 1 {
		w.Errorf("%+v", report)
	}
}

func isEvacuated(r record.Record) bool { return r.Phase == record.Evacuated && r.Owner == "" }

const fullNames = "compute-1.x.org compute-2.x.org compute-3.x.org"

func TestByHandUnderNovasNameFindsTheRecordOfThePlug(t *testing.T) {
	simulateWithNames(t, 60, fullNames, func(w *world) {
		w.start("ctl1")
		w.start("ctl2")
		w.cutPower("compute-1.x.org")
		w.runHook("compute-1", "")
		time.Sleep(5 * time.Second)
		if r, err := w.recordManually("compute-1.x.org"); err != nil || r.Host != "compute-1" {
			w.Errorf("%s, %v", r.Host, err)
		}
		if r, err := w.recordManually("COMPUTE-1.X.ORG"); err != nil || r.Host != "compute-1" {
			w.Errorf("%s, %v", r.Host, err)
		}
		w.awaitOnlyRecord("evacuated", isEvacuated)
		w.requireOneEvacuationEach(60)
	})
}

// runOlderHook records a fencing as the hook of an older version does: it looks for no other record of the host.
func (w *world) runOlderHook(plug, node string) {
	w.Helper()
	_, err := w.records.Create(w.Context(), record.NewlyFenced(plug, node, record.Stamp{At: time.Now()}))
	w.must(err)
}

func TestAFencingIsNotedOnTheRecordThatTheNodeHas(t *testing.T) {
	simulateWithNames(t, 60, fullNames, func(w *world) {
		w.start("ctl1")
		w.cutPower("compute-1.x.org")
		w.runHook("compute-1", "node-1")
		time.Sleep(2 * time.Minute)
		w.runHook("compute-1.x.org", "node-1") // an operator has changed the host map
		if r := w.awaitOnlyRecord("evacuated", isEvacuated); r.Host != "compute-1" || r.Gen != 2 {
			w.Errorf("%s: %s", r.Host, r.Encode())
		}
		w.requireOneEvacuationEach(60)
	})
}

// It does not matter when the hook makes the second record, nor whether it could tell Nova.
func TestAHostThatIsRecordedTwiceIsEvacuatedOnce(t *testing.T) {
	for _, c := range []struct {
		name  string
		pause time.Duration
		told  bool
	}{
		{"at once", 0, false},
		{"while the first one is claimed", 20 * time.Millisecond, true},
		{"while the first one is at work", 8 * time.Second, true},
		{"minutes later, as of another fencing", 2 * time.Minute, true},
		{"after the first one was evacuated, and Nova was not told", 10 * time.Minute, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithNames(t, 60, fullNames, func(w *world) {
				w.start("ctl1")
				w.start("ctl2")
				w.start("ctl3")
				w.cutPower("compute-1.x.org")
				_, err := w.recordManually("compute-1.x.org")
				w.must(err)
				time.Sleep(c.pause)
				w.runOlderHook("compute-1", "")
				if c.told {
					r, _ := store.Find(w.allRecords(), "compute-1")
					w.markInNova("compute-1.x.org", r.Record)
				}
				writes := w.records.Writes()
				time.Sleep(10 * time.Second)
				w.awaitAllEvacuated()
				w.requireOneEvacuationEach(60)
				if n := w.records.Writes() - writes; n > 80 {
					w.Errorf("%d writes", n)
				}
				w.must(w.cloud.ChangeHost("compute-1.x.org", novasim.HostChange{Power: "on"}))
				time.Sleep(5 * time.Minute)
				if all := w.allRecords(); len(all) > 0 {
					w.Errorf("the host is back, and has a record: %s", all[0].Encode())
				}
			})
		})
	}
}

// The host is fenced again under its other name while ctl1 evacuates it under the first, and is on again after that.
// Only the second record says so, and ctl2 has claimed that one.
func TestWhatAnotherRecordSaysOfTheHostCountsWhileTheHostIsEvacuated(t *testing.T) {
	simulateWithNames(t, 100, fullNames, func(w *world) {
		w.cutPower("compute-1.x.org")
		_, err := w.recordManually("compute-1.x.org")
		w.must(err)
		w.start("ctl1")
		w.members.set(func(v *cluster.View) { v.Supervisors["ctl2"] = true })
		time.Sleep(4 * time.Second)
		again := record.NewlyFenced("compute-1", "node-1", record.Stamp{At: time.Now(), By: "ctl2"}).Claimed("ctl2", false, time.Now())
		again, _ = again.WithPowerSeen(record.PowerOn, time.Now())
		_, err = w.records.Create(w.Context(), again)
		w.must(err)
		time.Sleep(3 * time.Second)
		before := w.accepted()
		time.Sleep(time.Minute)
		if sent := w.accepted() - before; before == 0 || sent > 0 {
			w.Errorf("%d were sent before the host was on record as on, and %d after that", before, sent)
		}
	})
}

// An older version has left two records of one host. One of them says that instances may have been sent unseen.
func TestTheDoubtOfAnotherRecordCounts(t *testing.T) {
	simulateWithNames(t, 3, fullNames, func(w *world) {
		w.cutPower("compute-1.x.org")
		doubtful := record.NewlyFenced("compute-1.x.org", "", record.Stamp{At: time.Now()})
		doubtful.Unconfirmed = true
		_, err := w.records.Create(w.Context(), doubtful)
		w.must(err)
		w.runOlderHook("compute-1", "")
		w.start("ctl1")
		time.Sleep(20 * time.Second)
		if sent := w.accepted(); sent > 0 {
			w.Errorf("%d were sent at once", sent)
		}
		w.awaitAllEvacuated()
		w.requireOneEvacuationEach(3)
	})
}

// A supervisor of an older version merges another record, with its doubt, into the record that
// ctl1 claimed a moment ago.
func TestTheDoubtThatAnOlderVersionMergesIntoARecordCounts(t *testing.T) {
	for after := time.Duration(0); after < 200*time.Millisecond; after += 10 * time.Millisecond {
		simulateWithNames(t, 3, fullNames, func(w *world) {
			w.noNotifications, w.members.latency = true, 30*time.Millisecond
			w.cutPower("compute-1.x.org")
			w.members.set(func(v *cluster.View) { v.Supervisors["ctl2"] = true })
			other := record.NewlyFenced("compute-1.x.org", "", record.Stamp{At: time.Now()})
			other = other.Claimed("ctl2", true, time.Now())
			merged, err := w.records.Create(w.Context(), other)
			w.must(err)
			w.runHook("compute-1", "")
			w.start("ctl1")
			mine, _ := store.Find(w.allRecords(), "compute-1")
			for mine.Owner == "" {
				time.Sleep(time.Millisecond)
				mine, _ = store.Find(w.allRecords(), "compute-1")
			}
			time.Sleep(after)
			_, _, err = store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
				next := r.NextGeneration("", record.Stamp{At: time.Now()})
				next.Unconfirmed = true
				return next, true
			})
			w.must(err)
			w.must(w.records.Delete(w.Context(), merged))
			time.Sleep(20 * time.Second)
			if sent := w.accepted(); sent > 0 {
				w.Errorf("merged after %v: %d were sent at once", after, sent)
			}
		})
	}
}

// If a host has two records, an operator's word about one of them is about the host.
func TestAnOperatorsWordCountsForBothRecordsOfAHost(t *testing.T) {
	for _, name := range []string{"compute-1", "compute-1.x.org"} {
		both := func(t *testing.T, test func(w *world)) {
			t.Run(name, func(t *testing.T) {
				simulateWithNames(t, 5, fullNames, func(w *world) {
					w.cutPower("compute-1.x.org")
					w.runOlderHook("compute-1", "")
					w.runOlderHook("compute-1.x.org", "node-1")
					test(w)
				})
			})
		}
		both(t, func(w *world) {
			w.must(w.operator().Hold(w.Context(), name, ""))
			w.start("ctl1")
			time.Sleep(time.Hour)
			w.requireOneEvacuationEach(0)
			w.must(w.operator().Resume(w.Context(), name))
			time.Sleep(10 * time.Second)
			w.awaitAllEvacuated()
			w.requireOneEvacuationEach(5)
		})
		both(t, func(w *world) {
			o := w.operator()
			o.StartSupervisor = func() error { w.start("ctl1"); return nil }
			w.must(o.Forget(w.Context(), name))
			time.Sleep(time.Hour)
			w.requireOneEvacuationEach(0)
			if all := w.allRecords(); len(all) > 0 {
				w.Errorf("%d records are left", len(all))
			}
		})
	}
}

func TestALaterFencingUnderAnotherNameIsEvacuatedToo(t *testing.T) {
	simulateWithNames(t, 5, fullNames, func(w *world) {
		w.cutPower("compute-1.x.org")
		w.runHook("compute-1.x.org", "node-1")
		w.start("ctl1")
		w.awaitAllEvacuated()
		w.must(w.cloud.ChangeHost("compute-1.x.org", novasim.HostChange{Power: "on"}))
		_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1.x.org", Count: 3})
		w.must(err)
		w.cutPower("compute-1.x.org")
		w.runOlderHook("compute-1", "node-1")
		w.awaitAllEvacuated()
		w.requireOneEvacuationEach(8)
	})
}

// ctl3 died while it powered the host on, and the host is fenced again.
func TestTheOwnerOfAFinishedRecordHasDied(t *testing.T) {
	for _, c := range []struct {
		name  string
		other func(now time.Time) record.Record
	}{
		{"and the host is fenced again under its other name", func(now time.Time) record.Record {
			return record.NewlyFenced("compute-1", "", record.Stamp{At: now, By: "ctl1"})
		}},
		{"and so has the one of the other record", func(now time.Time) record.Record {
			r := record.NewlyFenced("compute-1", "", record.Stamp{At: now, By: "ctl1"})
			r.Owner = "ctl2"
			return r
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithNames(t, 5, fullNames, func(w *world) {
				w.cutPower("compute-1.x.org")
				now := time.Now()
				finished := record.NewlyFenced("compute-1.x.org", "", record.Stamp{At: now, By: "ctl2"}).Finished(now)
				finished.Owner = "ctl3"
				w.records.Restore(map[string]string{"compute-1": c.other(now).Encode(), "compute-1.x.org": finished.Encode()})
				w.members.set(func(v *cluster.View) { v.Nodes["ctl2"], v.Nodes["ctl3"] = cluster.Node{}, cluster.Node{} })
				w.start("ctl1")
				w.awaitAllEvacuated()
				w.requireOneEvacuationEach(5)
			})
		})
	}
}

func TestAnOperatorSaysAnyNameOfAHost(t *testing.T) {
	for _, name := range []string{"compute-1", "compute-1.x.org", "COMPUTE-1", "node-1"} {
		t.Run(name, func(t *testing.T) {
			simulateWithNames(t, 60, fullNames, func(w *world) {
				w.start("ctl1")
				w.cutPower("compute-1.x.org")
				w.runHook("compute-1", "node-1")
				time.Sleep(7 * time.Second)
				o := w.operator()
				w.must(o.Hold(w.Context(), name, "an operator"))
				w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByOperator && r.Owner == "" })
				w.must(o.Resume(w.Context(), name))
				w.awaitOnlyRecord("carried on", func(r record.Record) bool { return r.Owner == "ctl1" })
				w.awaitOnlyRecord("evacuated", isFinished)
				w.must(o.Forget(w.Context(), name))
				if all := w.allRecords(); len(all) > 0 {
					w.Errorf("it is still there: %s", all[0].Encode())
				}
				accepted := w.accepted()
				time.Sleep(2 * time.Minute)
				if all := w.allRecords(); len(all) > 0 || w.accepted() != accepted {
					w.Errorf("somebody has gone on: %v", all)
				}
			})
		})
	}
}

func TestAServiceOfBeforeARenamingIsNotTakenForTheHost(t *testing.T) {
	simulateWithNames(t, 9, "compute-1.x.org compute-2.x.org compute-1", func(w *world) {
		w.cutPower("compute-1") // nobody has deleted its service
		time.Sleep(48 * time.Hour)
		w.start("ctl1")
		w.start("ctl2")
		w.cutPower("compute-1.x.org")
		w.runHook("compute-1", "")
		r := w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByName && r.Owner == "" })
		for _, part := range []string{"matches two hosts in Nova: compute-1, without a heartbeat since 2000-01-01T00:00",
			"and compute-1.x.org", ": nova-evac host compute-1.x.org |", "openstack compute service delete"} {
			if !strings.Contains(r.Status.String(), part) {
				w.Errorf("it does not say %q: %s", part, r.Status)
			}
		}
		writes := w.records.Writes()
		time.Sleep(10 * time.Minute)
		if n := w.records.Writes() - writes; n > 0 {
			w.Errorf("%d writes while it is held", n)
		}
		w.requireOneEvacuationEach(0)
		_, err := w.recordManually("compute-1.x.org")
		w.must(err)
		if r := w.awaitOnlyRecord("evacuated", isEvacuated); r.Host != "compute-1.x.org" || r.NodeName() != "compute-1" || r.Done != 9 {
			w.Errorf("%s: %s", r.Host, r.Encode())
		}
		w.requireOneEvacuationEach(9)
	})
}

// While the record is held, the host boots, Nova's power sync stops its instances, and the host fails again.
func TestTheRecordThatReplacesAHeldOneCoversItsFencings(t *testing.T) {
	simulateWithNames(t, 3, "compute-1.a.org compute-1.b.org compute-2.a.org", func(w *world) {
		w.start("ctl1")
		w.cutPower("compute-1.a.org")
		w.runHook("compute-1", "")
		w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByName })
		w.must(w.cloud.ChangeHost("compute-1.a.org", novasim.HostChange{Power: "on"}))
		time.Sleep(time.Hour)
		w.cutPower("compute-1.a.org")
		w.runHook("compute-1", "")
		time.Sleep(2 * time.Minute)
		_, err := w.recordManually("compute-1.a.org")
		w.must(err)
		w.awaitOnlyRecord("evacuated", isEvacuated)
		time.Sleep(time.Minute)
		for _, i := range w.cloud.State().Instances {
			if i.VMState != "active" {
				w.Errorf("%s is %s on %s", i.Name, i.VMState, i.Host)
			}
		}
	})
}

func TestNothingOfNothingIsNoSuccessWhereTheServiceWasSilentForLong(t *testing.T) {
	for _, c := range []struct {
		name string
		do   func(w *world)
		is   func(record.Record) bool
	}{
		{"the host has another name", func(w *world) {
			w.must(w.operator().Forget(w.Context(), "compute-1"))
			_, err := w.recordManually("hv-1")
			w.must(err)
		}, func(r record.Record) bool { return isEvacuated(r) && r.Host == "hv-1" && r.Done == 4 }},
		{"it is the host, and it is empty", func(w *world) { w.must(w.operator().Resume(w.Context(), "compute-1")) },
			func(r record.Record) bool { return isEvacuated(r) && r.Host == "compute-1" && r.Total == 0 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithNames(t, 4, "hv-1 hv-2 compute-1", func(w *world) {
				w.cutPower("compute-1")
				time.Sleep(48 * time.Hour)
				w.start("ctl1")
				w.cutPower("hv-1")
				w.runHook("compute-1", "")
				r := w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByName })
				if !strings.Contains(r.Status.String(), "Nova has no instances on compute-1") {
					w.Error(r.Status)
				}
				c.do(w)
				w.awaitOnlyRecord("at its end", c.is)
			})
		})
	}
}

func TestANameThatFitsTwoHostsWaitsForTheRightOne(t *testing.T) {
	simulateWithNames(t, 4, "compute-1.a.org compute-1.b.org compute-2.a.org", func(w *world) {
		w.start("ctl1")
		w.cutPower("compute-1.a.org")
		w.runHook("compute-1", "")
		r := w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByName })
		if !strings.Contains(r.Status.String(), "matches compute-1.a.org and compute-1.b.org in Nova") {
			w.Error(r.Status)
		}
		time.Sleep(time.Minute)
		if _, err := w.recordManually("compute-1"); err == nil {
			w.Error("by hand, it guesses")
		}
		if err := w.operator().Admit(w.Context(), "compute-1"); err == nil || !strings.Contains(err.Error(), "matches no unique host in Nova") {
			w.Errorf("admit: %v", err)
		}
		_, err := w.recordManually("compute-1.a.org")
		w.must(err)
		if r := w.awaitOnlyRecord("evacuated", isEvacuated); r.Host != "compute-1.a.org" || r.Done != 4 {
			w.Errorf("%s: %s", r.Host, r.Encode())
		}
		w.requireOneEvacuationEach(4)
	})
}

func TestARecordOfAHostThatNovaDoesNotKnowCostsLittleAndCanBeDropped(t *testing.T) {
	simulateWithNames(t, 1, fullNames, func(w *world) {
		w.start("ctl1")
		w.runHook("compute-9", "node-9")
		r := w.awaitOnlyRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByName && r.Owner == "" })
		if !strings.Contains(r.Status.String(), "compute-9 was fenced, but Nova has no host of that name") ||
			!strings.Contains(r.Status.String(), "nova-evac forget compute-9") {
			w.Error(r.Status)
		}
		time.Sleep(time.Minute)
		asked := func() int {
			w.members.mu.Lock()
			defer w.members.mu.Unlock()
			return w.members.queries
		}
		before := asked()
		writes := w.records.Writes()
		time.Sleep(time.Minute)
		if n := asked() - before; n > 15 {
			w.Errorf("the cluster was asked %d times in a minute", n)
		}
		if n := w.records.Writes() - writes; n > 0 {
			w.Errorf("%d writes in a minute", n)
		}
		// Nova lists the host now: the database of its cell was away, or the host is new.
		w.must(w.cloud.AddHost("compute-9"))
		w.awaitOnlyRecord("carried", func(r record.Record) bool { return r.Owner == "ctl1" })

		w.runHook("compute-8", "node-8")
		time.Sleep(10 * time.Second)
		w.must(w.operator().Forget(w.Context(), "compute-8"))
		w.awaitOnlyRecord("the other one", func(r record.Record) bool { return r.Host == "compute-9" })
	})
}

func TestAHostWithCapitalsComesBackAsAnyOther(t *testing.T) {
	simulateWithNames(t, 3, "COMPUTE-1 COMPUTE-2", func(w *world) {
		w.start("ctl1")
		w.cutPower("COMPUTE-1")
		w.runHook("compute-1", "")
		w.awaitOnlyRecord("evacuated", isEvacuated)
		w.must(w.cloud.ChangeHost("COMPUTE-1", novasim.HostChange{Power: "on"}))
		for range 60 {
			if len(w.allRecords()) == 0 {
				w.requireOneEvacuationEach(3)
				return
			}
			time.Sleep(5 * time.Second)
		}
		w.Errorf("not let in: %s", w.allRecords()[0].Encode())
	})
}

func TestTheGuardCountsNodesWhoseNamesOnlyTheHostMapKnows(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Share: 50}
		w.members.set(func(v *cluster.View) {
			for _, node := range []string{"node-1", "node-2", "node-3"} {
				v.Nodes[node] = cluster.Node{Remote: true, Unclean: true}
			}
		})
		w.start("ctl1")
		w.cutPower("compute-1")
		w.runHook("compute-1", "node-1")
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
		w.requireOneEvacuationEach(0)
	})
}

func TestARecordOfAnUnknownHostStopsNoOther(t *testing.T) {
	simulateWithNames(t, 20, "compute-1.a.org compute-1.b.org compute-2.a.org", func(w *world) {
		w.start("ctl1")
		w.start("ctl2")
		w.cutPower("compute-1.a.org")
		_, err := w.recordManually("compute-1.a.org")
		w.must(err)
		w.runHook("compute-1", "node-1")
		time.Sleep(5 * time.Minute)
		w.requireOneEvacuationEach(20)
		if r, _ := store.Find(w.allRecords(), "compute-1"); r.Hold != record.HeldByName {
			w.Error(r.Encode())
		}
		_, err = w.recordManually("compute-1.a.org") // the operator says that both records are about this host
		w.must(err)
		if r := w.awaitOnlyRecord("evacuated", isEvacuated); r.Host != "compute-1.a.org" {
			w.Errorf("%s: %s", r.Host, r.Encode())
		}
	})
}

func TestOnlyAWordAboutTheNameEndsTheDoubtAboutIt(t *testing.T) {
	simulateWithNames(t, 9, "compute-1.x.org compute-2.x.org compute-1", func(w *world) {
		w.cutPower("compute-1") // nobody has deleted its service
		time.Sleep(48 * time.Hour)
		w.cutPower("compute-1.x.org")
		w.runHook("compute-1", "")
		o := w.operator()
		w.must(o.Hold(w.Context(), "compute-1", "")) // before a supervisor has looked at the name
		w.must(o.Resume(w.Context(), "compute-1"))
		w.start("ctl1")
		byName := func(r record.Record) bool { return r.Hold == record.HeldByName }
		w.awaitOnlyRecord("held", byName)
		if err := o.Resume(w.Context(), "compute-1.x.org"); err == nil {
			w.Error("it is resumed by a name that may be another host's")
		}
		w.awaitOnlyRecord("still held", byName)
		w.must(o.Resume(w.Context(), "compute-1"))
		w.awaitOnlyRecord("evacuated", isEvacuated)
	})
}

func TestTwoNodesAreTwoHostsWhateverTheirNamesAre(t *testing.T) {
	simulateWithNames(t, 5, "compute-1.a.org compute-1.b.org compute-2.a.org", func(w *world) {
		w.members.set(func(v *cluster.View) {
			v.Nodes["node-a"], v.Nodes["node-b"] = cluster.Node{Remote: true}, cluster.Node{Remote: true}
		})
		w.start("ctl1")
		w.runHook("compute-1", "node-b")
		w.cutPower("compute-1.a.org")
		w.runHook("compute-1.a.org", "node-a")
		for range 600 {
			if r, _ := store.Find(w.allRecords(), "compute-1.a.org"); isEvacuated(r.Record) {
				w.requireOneEvacuationEach(5)
				return
			}
			time.Sleep(time.Second)
		}
		w.Errorf("it waits for a record of another node: %v", w.allRecords())
	})
}

func TestARecordThatHasLostItsNodeHasItFromNova(t *testing.T) {
	simulateWithNames(t, 2, fullNames, func(w *world) {
		w.cutPower("compute-1.x.org")
		w.runHook("compute-1", "node-1")
		w.start("ctl1")
		r := w.awaitOnlyRecord("evacuated", isEvacuated)
		r.Node = ""
		w.records.Restore(map[string]string{"compute-1": r.Encode()})
		w.awaitOnlyRecord("of its node again", func(r record.Record) bool { return r.Node == "node-1" })
	})
}
