package supervisor_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// setLibvirt starts or stops libvirtd. Without it, nova-compute disables its own service.
func (w *world) setLibvirt(host string, runs bool) {
	w.Helper()
	w.must(w.cloud.ChangeHost(host, novasim.HostChange{Libvirt: &runs}))
}

func (w *world) expectService(status, reason string) {
	w.Helper()
	if h := w.cloud.Host("compute-1"); h.Status != status || h.DisabledReason != reason {
		w.Errorf("the service is %s (%q), want %s (%q)", h.Status, h.DisabledReason, status, reason)
	}
}

func TestAHostIsNotFencedForLosingLibvirt(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setLibvirt("compute-1", false)
		reason := s.service().DisabledReason
		time.Sleep(time.Hour)
		s.expectPower(nil, nil)
		s.expectService("disabled", reason)
	}, onVolumes)
}

func TestAHostThatNovaHasDisabledIsFencedWhenItIsGone(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setLibvirt("compute-1", false)
		time.Sleep(time.Minute + time.Second)
		s.shutDown("compute-1")
		time.Sleep(20 * time.Minute)
		s.expectPower(nil, []string{"compute-1"})
	}, onVolumes)
}

func TestHostsThatNovaHasDisabledArePoweredOnAtAColdStart(t *testing.T) {
	for name, hosts := range map[string][]string{"one": computes[:1], "all": computes} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				for _, host := range hosts {
					s.setLibvirt(host, false)
				}
				s.blackout()
				s.supervise()
				s.fenceAll()
				time.Sleep(15 * time.Minute)
				s.expectPower(slices.Clone(computes), nil)
				s.expectAllRun()
				s.expectService("enabled", "")
				if n := s.accepted(); n > 0 {
					s.Errorf("%d evacuations were requested", n)
				}
			}, slowBoot)
		})
	}
}

// A starting nova-compute would erase the marker together with its own reason.
func TestTheMarkerOutlivesTheStartOfANovaComputeThatHadDisabledItself(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.manualReturn = true
		w.start("ctl1")
		w.setLibvirt("compute-1", false)
		w.fence()
		w.awaitEvacuated(5)
		marker := w.service().DisabledReason
		w.bootHost()
		w.awaitReason(record.ReasonAwaitingAdmit)
		w.expectService("disabled", marker)
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		w.awaitReturn()
		w.expectService("enabled", "")
	})
}

// Release 0.3.0 appended its marker to nova-compute's reason.
func TestAMarkerAfterNovasOwnReason(t *testing.T) {
	const lost = "AUTO: Connection to libvirt lost: 1"
	appendMarker := func(w *world, marker string) {
		reason, _ := record.AppendMarker(lost, marker)
		w.must(w.cloud.SetService("compute-1", nova.Down(reason)))
	}
	for name, test := range map[string]func(w *world){
		"the host returns": func(w *world) {
			w.bootHost()
			w.awaitReturn()
			w.expectService("enabled", "")
		},
		"it returns, and libvirt fails again": func(w *world) {
			w.bootHost()
			w.setLibvirt("compute-1", false)
			w.awaitReturn()
			w.expectService("disabled", lost)
		},
		"its nova-compute runs, and has not reconnected": func(w *world) {
			marked := w.service().DisabledReason
			w.bootHost()
			w.setLibvirt("compute-1", false)
			w.must(w.cloud.SetService("compute-1", nova.Down(marked)))
			w.awaitReturn()
			w.expectService("disabled", lost)
			w.setLibvirt("compute-1", true)
			w.expectService("enabled", "")
		},
		"it is forgotten, and boots": func(w *world) {
			w.must(w.operator().Forget(w.Context(), "compute-1"))
			w.bootHost()
			w.expectService("disabled", nova.DisownedReason)
		},
		"its record is lost": func(w *world) {
			w.killController("ctl1")
			w.records.Restore(nil)
			w.start("ctl2")
			w.awaitRecord("restored", func(r record.Record) bool { return r.Phase == record.Evacuated })
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 5, func(w *world) {
				w.start("ctl1")
				w.fence()
				w.awaitEvacuated(5)
				time.Sleep(time.Hour)
				appendMarker(w, w.service().DisabledReason)
				test(w)
			})
		})
	}
}
