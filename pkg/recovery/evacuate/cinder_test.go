package evacuate_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// requireMessage fails unless the latest report has a well-formed message with the text, which it returns.
func (w *world) requireMessage(text string) record.Message {
	w.Helper()
	p := w.latestReport()
	at := slices.IndexFunc(p.Messages, func(m record.Message) bool { return strings.Contains(m.String(), text) })
	if at < 0 {
		w.Errorf("status: got %q, want %q in it", statusText(p), text)
		return record.Message{}
	}
	wording.Check(w.T, p.Messages[at].String())
	return p.Messages[at]
}

// failWhileAttaching has the rebuild of the only instance fail for Cinder, which returns with the volume attaching.
func (w *world) failWhileAttaching() nova.Server {
	time.Sleep(20 * time.Second)
	instance := w.cloud.Servers(dead)[0].Server
	w.must(w.cloud.SetVolume(instance.ID, "attaching"))
	w.cloud.SetOutage(novasim.Outage{})
	return instance
}

func TestAHalfDoneAttachmentAsksForAnOperatorSoonAfterCindersReturn(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.cloud.SetOutage(novasim.Outage{Cinder: true})
		w.run(func() {
			instance := w.failWhileAttaching()
			reset := nova.ResetVolumeCommand(instance.Volumes[0])
			for _, wait := range []time.Duration{15 * time.Second, 6 * time.Minute} {
				time.Sleep(wait)
				if m := w.requireMessage(reset); !m.PagesAtOnce() || !strings.Contains(m.Problem, "half done") {
					w.Errorf("after %v: got %q, want a request for an operator", wait, m)
				}
			}
			observation := evacuate.Observation{Host: dead, Record: record.Record{Phase: record.Evacuating, Since: w.engine.Marker.Since},
				Cluster: evacuate.NoCluster{Died: w.engine.Marker.Since}}
			listing, err := observation.Run(w.Context(), w.nova, w.engine.Policy, time.Now)
			why := listing.Why
			if err != nil || !why[instance.ID].NeedsOperator() || !strings.Contains(why[instance.ID].Action, reset) {
				w.Errorf("another controller: got %q, %v, want %q", why[instance.ID], err, reset)
			}
			w.must(w.cloud.SetVolume(instance.ID, "in-use"))
		})
		w.requireAllEvacuated(1, 3)
	})
}

// sharedVolumes is a cloud whose volumes are attaching for other instances.
type sharedVolumes struct{ *nova.Client }

func (sharedVolumes) HalfAttached(context.Context, []nova.Server) (map[string]string, error) {
	return nil, nil
}

func TestAVolumeThatIsAttachingForAnotherCauseIsNotBlamedOnARebuild(t *testing.T) {
	requireNoBlame := func(w *world, instance nova.Server) {
		time.Sleep(time.Minute)
		m := w.requireMessage(nova.ResetVolumeCommand(instance.Volumes[0]))
		if m.NeedsOperator() || m.Timeout == 0 || strings.Contains(m.String(), "rebuild") {
			w.Errorf("got %q, want a limited wait that blames no rebuild", m)
		}
		w.must(w.cloud.SetVolume(instance.ID, "in-use"))
	}
	t.Run("no rebuild has begun", func(t *testing.T) {
		simulate(t, 1, func(w *world) {
			instance := w.cloud.Servers(dead)[0].Server
			w.must(w.cloud.SetVolume(instance.ID, "attaching"))
			w.run(func() { requireNoBlame(w, instance) })
		})
	})
	t.Run("another instance attaches it", func(t *testing.T) {
		simulate(t, 1, func(w *world) {
			w.engine.Nova = sharedVolumes{w.nova}
			w.cloud.SetOutage(novasim.Outage{Cinder: true})
			w.run(func() { requireNoBlame(w, w.failWhileAttaching()) })
		})
	})
}

var downPool = novasim.VolumePool{Host: "ctl1", Driver: "rbd", Down: true}

func TestACinderVolumeThatIsListedAsDownDelaysNoRequest(t *testing.T) {
	simulate(t, 4, func(w *world) {
		w.cloud.SetVolumePool(downPool)
		w.addFault(api.Fault{Match: api.Match{Kind: "volumes", Path: "os-services|attachments$"}, Hang: true})
		if took := w.run(nil); took > 12*time.Second {
			w.Errorf("the evacuation took %v, want at most 12s", took)
		}
	})
}

func TestACinderVolumeThatIsDownIsReportedForASlowOrFailedRebuild(t *testing.T) {
	for name, change := range map[string]novasim.HostChange{
		"slow": {Hang: new(true)}, "failed": {Fail: new("MessagingTimeout")},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				w.cloud.SetVolumePool(downPool)
				for _, host := range []string{"d1", "d2", "d3"} {
					w.changeHost(host, change)
				}
				w.run(func() {
					time.Sleep(45 * time.Second)
					if m := w.requireMessage("cinder-volume as down (ctl1@rbd)"); m.PagesAtOnce() {
						w.Errorf("got %q at once, want it to outlast a failover", m)
					}
					w.cloud.SetVolumePool(novasim.VolumePool{})
					time.Sleep(10 * time.Second)
					if got := statusText(w.latestReport()); strings.Contains(got, "cinder-volume") {
						w.Errorf("after its return: got %q, want no word of it", got)
					}
					for _, host := range []string{"d1", "d2", "d3"} {
						w.changeHost(host, novasim.HostChange{Hang: new(false), Fail: new("")})
					}
				})
			})
		})
	}
}

func TestTheServiceThatIsAwayIsReportedWhenNovasListFails(t *testing.T) {
	for service, kinds := range map[string][]string{"Neutron": {"ports"}, "Keystone": {"ports", "projects"},
		"Nova's API": nil} {
		t.Run(service, func(t *testing.T) {
			simulate(t, 1, func(w *world) {
				w.addFault(api.Fault{Match: api.Match{Kind: "servers"}, Status: 500, For: "1m"})
				for _, kind := range kinds {
					w.addFault(api.Fault{Match: api.Match{Kind: kind}, Cut: "before", For: "1m"})
				}
				w.run(func() {
					time.Sleep(30 * time.Second)
					w.requireMessage("Check " + service + " and its database.")
				})
				w.requireAllEvacuated(1, 1)
			})
		})
	}
}
