package supervisor_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// afterPowerLoss has n compute hosts with two instances each, all fenced and held by the storm guard. A host needs a
// minute to boot.
func afterPowerLoss(t *testing.T, n int, test func(w *world, hosts []string)) {
	t.Helper()
	var hosts []string
	for i := range n {
		hosts = append(hosts, fmt.Sprint("compute-", i+1))
	}
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		w.guard, h.switchTime = settings.Guard{Share: 50}, time.Minute
		for _, host := range hosts {
			w.members.set(func(v *cluster.View) { v.Nodes[host] = cluster.Node{Remote: true} })
			w.must(h.fenceHost(host))
		}
		w.start("ctl1")
		w.start("ctl2")
		time.Sleep(5 * time.Minute)
		if all := w.allRecords(); len(all) != n || slices.ContainsFunc(all, func(r record.Stored) bool { return r.Hold != record.HeldByGuard }) {
			w.Fatalf("not all hosts are held: %v", all)
		}
		test(w, hosts)
	}, func(cfg *novasim.Config) {
		cfg.Hosts = hosts
		for _, host := range hosts {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Host: host, Count: 2})
		}
	})
}

// requireAllReturned fails unless all hosts are in service, and nothing was evacuated.
func (w *world) requireAllReturned(instances int) {
	w.Helper()
	time.Sleep(time.Hour)
	if report := w.cloud.Report(); w.accepted() > 0 || report.Running != instances || len(w.allRecords()) > 0 {
		w.Errorf("%d evacuations; %+v; records: %v", w.accepted(), report, w.allRecords())
	}
}

func TestHostsThatAreAdmittedTogetherKeepTheirInstances(t *testing.T) {
	for _, n := range []int{3, 30} {
		afterPowerLoss(t, n, func(w *world, hosts []string) {
			began, o := time.Now(), w.operator()
			var returned []string
			o.Finished = func(host string, err error) { w.must(err); returned = append(returned, host) }
			w.must(o.Admit(w.Context(), hosts...))
			if took := time.Since(began); took > 3*time.Minute || len(returned) != n {
				w.Errorf("%d of %d hosts returned in %v", len(returned), n, took)
			}
			w.requireAllReturned(2 * n)
		})
	}
}

func TestAdmittingSomeHostsEndsTheStormForTheOthers(t *testing.T) {
	afterPowerLoss(t, 3, func(w *world, hosts []string) {
		some, err := w.operator().Find(w.Context(), hosts[:2]...)
		w.must(err)
		if others, err := w.operator().OthersInStorm(w.Context(), some); err != nil || !slices.Equal(others, hosts[2:]) {
			w.Errorf("others: %v, %v", others, err)
		}
		w.must(w.operator().Admit(w.Context(), hosts[:2]...))
		time.Sleep(5 * time.Minute)
		if left := w.cloud.Servers(hosts[2]); len(left) > 0 {
			w.Errorf("%d instances are still on %s, although the warning predicts its evacuation", len(left), hosts[2])
		}
	})
}

func TestNoRequestIsStoredIfOneHostIsRefused(t *testing.T) {
	afterPowerLoss(t, 3, func(w *world, _ []string) {
		err := w.operator().Admit(w.Context(), "compute-1", "compute-2", "cmopute-3")
		if err == nil || !strings.Contains(err.Error(), "cmopute-3") || !strings.Contains(err.Error(), "Nothing was changed") {
			w.Error(err)
		}
		if all := w.allRecords(); slices.ContainsFunc(all, func(r record.Stored) bool { return r.Request != "" }) {
			w.Error(all)
		}
	})
}

// interruptingRecords cancels a command at its first write, and fails from then on as the CIB's tools do.
type interruptingRecords struct {
	store.Store
	cancel func()
}

func (i interruptingRecords) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	if err := ctx.Err(); err != nil {
		return record.Stored{}, err
	}
	defer i.cancel()
	return i.Store.Replace(ctx, old, r)
}

func TestAnInterruptedAdmitHasStoredAllRequests(t *testing.T) {
	afterPowerLoss(t, 3, func(w *world, hosts []string) {
		ctx, cancel := context.WithCancel(w.Context())
		o := w.operator()
		o.Records = interruptingRecords{o.Records, cancel}
		if err := o.Admit(ctx, hosts...); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), strings.Join(hosts, ", ")) {
			w.Error(err)
		}
		w.requireAllReturned(6)
	})
}

func TestAStormSkipsAHostThatWasPartlyEvacuatedBeforeItsLastFencing(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.guard = settings.Guard{Share: 50}
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("begun", func(r record.Record) bool { return r.Done > 0 })
		w.must(h.fenceHost("compute-2"))
		w.must(h.fenceHost("compute-1"))
		time.Sleep(5 * time.Minute)
		admitted, skipped, err := w.operator().Storm(w.Context(), nil)
		if want := (operator.Skipped{Host: "compute-1", Why: "it is partly evacuated"}); err != nil ||
			!slices.Equal(admitted, []string{"compute-2"}) || !slices.Equal(skipped, []operator.Skipped{want}) {
			w.Errorf("%v, %v, %v; records: %v", admitted, skipped, err, w.allRecords())
		}
	})
}
