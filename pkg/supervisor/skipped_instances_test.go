package supervisor_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// factsNova is a Nova with a chosen hypervisor type, whose aggregates can fail.
type factsNova struct {
	supervisor.Nova
	hypervisor      string
	aggregatesError *atomic.Bool
}

func (n factsNova) Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error) {
	h, err := n.Nova.Hypervisor(ctx, host)
	h.Type = n.hypervisor
	return h, err
}

func (n factsNova) Aggregates(ctx context.Context) ([]nova.Aggregate, error) {
	if n.aggregatesError.Load() {
		return nil, errors.New("internal server error")
	}
	return n.Nova.Aggregates(ctx)
}

// instancesListedBy returns what 'status compute-1 --instances' lists on a controller.
func (w *world) instancesListedBy(node string) []status.Instance {
	for _, h := range w.running[node].Handle(w.Context(), control.Request{Op: control.OpStatus, Instances: true}).Hosts {
		if h.Host == "compute-1" {
			return h.Instances
		}
	}
	return nil
}

// objectingNova refuses to evacuate some instances, each for its own reason.
type objectingNova struct {
	supervisor.Nova
	reasons map[string]string
}

func (n objectingNova) Evacuate(ctx context.Context, id, dest string) error {
	if reason := n.reasons[id]; reason != "" {
		return &nova.Error{Op: "evacuate", Kind: nova.ErrRefused, Code: 400, Message: reason}
	}
	return n.Nova.Evacuate(ctx, id, dest)
}

func TestEachControllerListsWhyNovaRefusesEachInstance(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, _ *fakePower) {
		reasons := map[string]string{}
		for _, reason := range []string{"It has a vTPM", "It has a share"} {
			reasons[w.addInstance(novasim.Batch{Host: "compute-1"})] = reason
		}
		w.options = func(o *fakes) { o.Nova = objectingNova{o.Nova, reasons} }
		expectReasons := func(want record.InstanceState) {
			time.Sleep(2 * time.Second) // until both have read the record
			for _, node := range []string{"ctl1", "ctl2"} {
				listed := w.instancesListedBy(node)
				isWrong := func(i status.Instance) bool {
					return i.State != want || !strings.Contains(i.Why, reasons[i.ID])
				}
				if len(listed) != len(reasons) || slices.ContainsFunc(listed, isWrong) {
					w.Errorf("%s lists %+v, want each as %s, with its reason of %v", node, listed, want, reasons)
				}
			}
		}
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		w.awaitRecord("failed", func(r record.Record) bool { return r.Failed == len(reasons) })
		expectReasons(record.InstanceFailed)
		w.awaitRecord("returning", func(r record.Record) bool { return r.Phase == record.Returning })
		expectReasons(record.InstanceSkipped)
	})
}

// Whatever fact makes the owner skip an instance, status gives the same cause, and the record stays finished.
func TestSkippedInstancesStaySkipped(t *testing.T) {
	for name, c := range map[string]struct {
		rule, localDisks, hypervisor string
		why                          string
	}{
		"name":       {rule: "leave name:pet*", why: "leave name:pet*"},
		"aggregate":  {rule: "leave aggregate:pets", why: "leave aggregate:pets"},
		"image":      {rule: "leave image:pet", why: "leave image:pet"},
		"root disk":  {localDisks: rules.Leave, why: "disk"},
		"hypervisor": {hypervisor: "zvm", localDisks: rules.Evacuate, why: "type zvm"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				list, err := rules.Parse(c.rule)
				w.must(err)
				w.rules, w.keepOff = rules.Set{Instances: list, LocalDisks: c.localDisks}, true
				w.cloud.SetAggregate(nova.Aggregate{Name: "pets", Hosts: []string{"compute-1"}})
				w.cloud.SetImage("pet-image", nova.Image{Tags: []string{"pet"}})
				w.addInstance(novasim.Batch{Host: "compute-1", Name: "pet", FromImage: true, Image: "pet-image", DataVolume: true})
				var aggregatesError atomic.Bool
				w.options = func(o *fakes) { o.Nova = factsNova{o.Nova, c.hypervisor, &aggregatesError} }
				var evacuations atomic.Int32
				w.commands.After = func(context.Context, supervisor.CommandHost) ([]string, error) {
					evacuations.Add(1)
					return nil, nil
				}
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				finished := w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })

				time.Sleep(25 * time.Minute)
				listed := w.instancesListedBy("ctl1")
				if len(listed) == 0 || len(listed) != finished.Skipped {
					w.Fatalf("status lists %+v; the record: %s", listed, finished.Encode())
				}
				for _, i := range listed {
					if i.State != record.InstanceSkipped || !strings.Contains(i.Why, c.why) {
						w.Errorf("status lists %+v", i)
					}
				}
				aggregatesError.Store(true) // an unknown fact revises no verdict
				time.Sleep(25 * time.Minute)
				if r := w.record(); evacuations.Load() != 1 || r.Phase != record.Evacuated {
					w.Errorf("%d evacuations; the record: %s", evacuations.Load(), r.Encode())
				}
			})
		})
	}
}

func TestSkippedInstancesMoveWhenTheFactsChange(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		list, err := rules.Parse("leave aggregate:pets")
		w.must(err)
		w.rules, w.keepOff = rules.Set{Instances: list}, true
		w.cloud.SetAggregate(nova.Aggregate{Name: "pets", Hosts: []string{"compute-1"}})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("skipped", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Skipped == 3 })
		w.cloud.SetAggregate(nova.Aggregate{Name: "pets"})
		time.Sleep(15 * time.Minute)
		w.awaitEvacuated(3)
	})
}

func TestStatusAgreesWithTheOwnerWhileADestinationBoots(t *testing.T) {
	simulateWithPower(t, 12, func(w *world, h *fakePower) {
		w.keepOff, w.refence = true, false
		w.start("ctl1")
		w.start("ctl2")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.firstRequest()
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		w.awaitRecord("queued", func(record.Record) bool { return w.sentTo("compute-2") > 0 })
		time.Sleep(10 * time.Second)
		w.must(h.fenceHost("compute-2"))
		time.Sleep(3 * time.Minute)
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "on", Compute: "held"}))
		time.Sleep(10 * time.Minute) // until then the request counts as queued
		w.awaitRecord("waiting for compute-2", func(r record.Record) bool { return r.Status.Reason == record.ReasonUnconfirmed })
		expect := func(state record.InstanceState, why string) {
			w.Helper()
			for _, node := range []string{"ctl1", "ctl2"} {
				listed := w.instancesListedBy(node)
				if len(listed) == 0 || listed[0].State != state || !strings.Contains(listed[0].Why, why) {
					w.Errorf("%s lists %+v", node, listed)
				}
			}
		}
		expect(record.InstanceUnconfirmed, "compute-2 is booting")

		// The owner stops waiting, and its next attempts fail.
		full := 1
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Capacity: &full}))
		w.awaitRecord("failing", func(r record.Record) bool { return r.Failed > 0 })
		time.Sleep(2 * time.Minute)
		expect(record.InstanceFailed, "No valid host")
	}, func(c *novasim.Config) { c.ScheduleTime, c.ClaimDelay = time.Second, time.Second })
}
