package supervisor_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// erringSite has one instance on compute-1 whose evacuation loses a write as it arrives. The host stays off.
type erringSite struct {
	*recoveringSite
	id string
	// isHypervisorSilent is true while Nova fails to say whether a guest runs.
	isHypervisorSilent atomic.Bool
	verifyTimeout      time.Duration
}

type erringNova struct {
	supervisor.Nova
	s *erringSite
}

func (n erringNova) IsGuestRunning(ctx context.Context, id string) (bool, error) {
	if n.s.isHypervisorSilent.Load() {
		return false, nova.Refusal("see whether it runs", http.StatusInternalServerError, nil)
	}
	return n.Nova.IsGuestRunning(ctx, id)
}

func newErringSite(t *testing.T, test func(s *erringSite)) {
	t.Helper()
	newRecoveringSite(t, func(plain *recoveringSite) {
		s, options := &erringSite{recoveringSite: plain, verifyTimeout: 3 * time.Minute}, plain.options
		s.options = func(o *fakes) {
			options(o)
			o.Nova, o.VerifyTimeout, o.judgesDisks = erringNova{o.Nova, s}, s.verifyTimeout, true
		}
		s.keepOff, s.id = true, s.addInstance(novasim.Batch{})
		s.must(s.cloud.FailWrites(s.id, novasim.WriteFault{At: novasim.OnArrival}))
		test(s)
	})
}

// arriveInError has compute-1 fenced, and waits for the instance's error.
func (s *erringSite) arriveInError() {
	s.Helper()
	s.supervise()
	s.must(s.fakePower.fenceHost("compute-1"))
	s.awaitInstance(s.id, func(i novasim.InstanceState) bool { return i.VMState == "error" })
}

// finding returns the cause for which a controller's status names the instance, and whether it needs an operator.
func (s *erringSite) finding(node string) (cause verify.Cause, isCritical bool) {
	_, hosts := s.headline(node)
	for _, h := range hosts {
		for _, f := range h.Arrivals.Findings {
			if f.ID == s.id {
				cause = f.Cause
			}
		}
		isCritical = isCritical || h.Arrivals.NeedsOperator()
	}
	return cause, isCritical
}

// passQuietly lets some time pass, and fails if a finding raises a critical alert meanwhile.
func (s *erringSite) passQuietly(d time.Duration) {
	s.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
		if cause, isCritical := s.finding("ctl2"); isCritical {
			s.Fatalf("a critical alert fires for %q", cause)
		}
	}
}

func (s *erringSite) expect(vmState string, cause verify.Cause) {
	s.Helper()
	got, _ := s.finding("ctl2")
	if i := s.instance(s.id); i.VMState != vmState || i.Host == "compute-1" || got != cause {
		s.Fatalf("got %s on %s with the finding %q, want %s with %q", i.VMState, i.Host, got, vmState, cause)
	}
}

func TestArrivalInErrorIsResetWhileItsOldHostStaysOff(t *testing.T) {
	for name, prepare := range map[string]func(s *erringSite){
		"at once":              func(*erringSite) {},
		"without verification": func(s *erringSite) { s.verifyTimeout = 0 },
		"after a slow write": func(s *erringSite) {
			s.must(s.cloud.FailWrites(s.id, novasim.WriteFault{At: novasim.OnArrival, Delay: 2 * time.Minute}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			newErringSite(t, func(s *erringSite) {
				prepare(s)
				s.arriveInError()
				s.passQuietly(90 * time.Second)
				s.expect("active", "")
				s.passQuietly(10 * time.Minute)
				s.requirePoweredOn(0)
				if got := s.world.requests(s.id); got != "evacuate" {
					s.Errorf("requests: got %q, want only its evacuation", got)
				}
			})
		})
	}
}

func TestArrivalInErrorIsResetAfterAllSupervisorsHaveRestarted(t *testing.T) {
	newErringSite(t, func(s *erringSite) {
		s.withMonitors()
		s.isHypervisorSilent.Store(true)
		s.arriveInError()
		s.restartSupervisors(func() {
			time.Sleep(time.Hour)
			s.isHypervisorSilent.Store(false)
		})
		s.passQuietly(3 * time.Minute)
		s.expect("active", "")
	})
}

func TestArrivalInErrorIsReportedAndAlertsIfItsResetStalls(t *testing.T) {
	newErringSite(t, func(s *erringSite) {
		s.isHypervisorSilent.Store(true)
		s.arriveInError()
		s.passQuietly(time.Minute)
		s.expect("error", verify.ArrivedInError)
		s.passQuietly(3 * time.Minute)
		time.Sleep(5 * time.Minute)
		s.expect("error", verify.InError)
		s.isHypervisorSilent.Store(false)
		time.Sleep(3 * time.Minute)
		s.expect("active", "")
	})
}

func TestArrivalInErrorWaitsForTheEndOfAHold(t *testing.T) {
	newErringSite(t, func(s *erringSite) {
		s.isHypervisorSilent.Store(true)
		s.arriveInError()
		s.holdAndAwaitRelease()
		s.isHypervisorSilent.Store(false)
		s.passQuietly(20 * time.Minute)
		s.expect("error", verify.ArrivedInError)
		s.must(s.operator().Resume(s.Context(), "compute-1"))
		s.passQuietly(3 * time.Minute)
		s.expect("active", "")
	})
}

func TestArrivalInErrorIsNotResetWithoutItsOnlyGuest(t *testing.T) {
	for name, harm := range map[string]func(s *erringSite, host, other string){
		"its guest is gone": func(s *erringSite, host, _ string) { s.cloud.Undefine(s.id, host) },
		"a monitor reports a second guest": func(s *erringSite, _, other string) {
			s.cloud.StartBehindNova(s.id, other)
		},
	} {
		t.Run(name, func(t *testing.T) {
			newErringSite(t, func(s *erringSite) {
				s.withMonitors()
				s.isHypervisorSilent.Store(true)
				s.arriveInError()
				host := s.instance(s.id).Host
				harm(s, host, map[string]string{"compute-2": "compute-3", "compute-3": "compute-2"}[host])
				time.Sleep(time.Minute)
				s.isHypervisorSilent.Store(false)
				time.Sleep(10 * time.Minute)
				s.expect("error", verify.InError)
			})
		})
	}
}

// Without the verifier, only the inspection at the host's return finds the instance. Its record is still pre-migrating.
func TestHostReturnsUnaidedAfterAnArrivalInError(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		id := w.addInstance(novasim.Batch{})
		w.must(w.cloud.FailWrites(id, novasim.WriteFault{At: novasim.OnArrival}))
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitInstance(id, func(i novasim.InstanceState) bool { return i.VMState == "error" })
		w.awaitRecord("deleted", func(r record.Record) bool {
			if r.Status.Pages() {
				w.Fatalf("a critical alert fires: %s", r.Encode())
			}
			return r.Host == ""
		})
		if got := w.instance(id).VMState; got != "active" {
			w.Errorf("its state: got %s, want active", got)
		}
		w.requireRunningUnharmed(1)
	})
}
