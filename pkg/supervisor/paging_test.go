package supervisor_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// failingNova answers some requests with an error for a while.
type failingNova struct {
	supervisor.Nova
	fault *novaFault
}

type novaFault struct {
	request string
	err     nova.Error
	lasts   time.Duration
	// armed lets the next such request begin the fault.
	armed atomic.Bool
	began atomic.Pointer[time.Time]
}

// of returns the error of a request, whose text differs each time, as with Nova's request IDs.
func (f *novaFault) of(request string) error {
	if request != f.request || !f.armed.Load() {
		return nil
	}
	f.began.CompareAndSwap(nil, new(time.Now()))
	if time.Since(*f.began.Load()) >= f.lasts {
		return nil
	}
	err := f.err
	err.Op, err.Message = request, fmt.Sprint("error ", time.Now().Unix())
	return &err
}

func (n failingNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	if err := n.fault.of("servers"); err != nil {
		return nil, err
	}
	return n.Nova.Servers(ctx, host)
}

func (n failingNova) Services(ctx context.Context) ([]nova.Service, error) {
	if err := n.fault.of("services"); err != nil {
		return nil, err
	}
	return n.Nova.Services(ctx)
}

func (n failingNova) Enable(ctx context.Context, s nova.Service) error {
	if err := n.fault.of("enable"); err != nil {
		return err
	}
	return n.Nova.Enable(ctx, s)
}

var serverError = nova.Error{Kind: nova.ErrAnswered, Code: http.StatusInternalServerError}

func (w *world) withFault(request string, err nova.Error, lasts time.Duration) *novaFault {
	f := &novaFault{request: request, err: err, lasts: lasts}
	w.options = func(o *fakes) { o.Nova = failingNova{o.Nova, f} }
	return f
}

// firstPage returns when status first calls an operator for compute-1; zero if it does not within a time.
func (w *world) firstPage(within time.Duration) time.Time {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if r := w.record(); r.Host != "" && status.OfRecord(r, nil).NeedsOperator(time.Now()) {
			return time.Now()
		}
	}
	return time.Time{}
}

func TestWhenAnErrorOfNovaPages(t *testing.T) {
	const never = -1
	refusal := nova.Error{Kind: nova.ErrRefused, Code: http.StatusForbidden}
	for _, step := range []struct {
		name, request string
		begins        func(record.Record) bool
	}{
		{"the evacuation", "servers", func(record.Record) bool { return true }},
		{"the power-on", "servers", isFinished},
		{"the return to service", "enable", isFinished},
	} {
		for _, c := range []struct {
			name        string
			err         nova.Error
			lasts, want time.Duration
		}{
			{"a short error", serverError, 90 * time.Second, never},
			{"a long error", serverError, time.Hour, record.Patience},
			{"a refusal", refusal, time.Hour, 0},
		} {
			t.Run(c.name+" during "+step.name, func(t *testing.T) {
				simulateWithPower(t, 2, func(w *world, h *fakePower) {
					fault := w.withFault(step.request, c.err, c.lasts)
					w.start("ctl1")
					w.must(h.fenceHost("compute-1"))
					w.awaitRecord("ready for the fault", step.begins)
					fault.armed.Store(true)
					paged := w.firstPage(6 * time.Minute)
					switch began := fault.began.Load(); {
					case began == nil:
						w.Errorf("no request has failed")
					case c.want == never && (!paged.IsZero() || w.record().Host != ""):
						w.Errorf("paged at %v: %s", paged, w.record().Encode())
					case c.want != never && (paged.Sub(*began)-c.want).Abs() > 20*time.Second:
						w.Errorf("paged after %v, want %v", paged.Sub(*began), c.want)
					}
				})
			})
		}
	}
}

func TestAnOutageOfNovaCountsFromItsBeginning(t *testing.T) {
	for before, want := range map[time.Duration]time.Duration{time.Hour: 0, time.Minute: record.Patience - time.Minute} {
		newSite(t, func(s *site) {
			fault := s.withFault("services", serverError, 2*time.Hour)
			s.supervise()
			fault.armed.Store(true)
			s.awaitRecord("without Nova", func(record.Record) bool { return fault.began.Load() != nil })
			time.Sleep(before)
			s.must(s.fakePower.fenceHost("compute-1"))
			fenced := time.Now()
			if paged := s.firstPage(5 * time.Minute); (paged.Sub(fenced) - want).Abs() > 20*time.Second {
				s.Errorf("Nova has failed for %v: paged after %v, want %v", before, paged.Sub(fenced), want)
			}
		})
	}
}

func TestAnErrorOfNovaDelaysNoOtherPage(t *testing.T) {
	t.Run("a host is on without a gate", func(t *testing.T) {
		simulateWithPower(t, 2, func(w *world, h *fakePower) {
			w.refence, h.computeAtPowerOn = false, "held"
			w.withFault("servers", serverError, time.Hour).armed.Store(true)
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			time.Sleep(20 * time.Second)
			h.pressButton("compute-1")
			if w.firstPage(20 * time.Second).IsZero() {
				w.Errorf("%s", w.record().Encode())
			}
		})
	})
	t.Run("an instance has been failing for five minutes", func(t *testing.T) {
		simulateWithPower(t, 1, func(w *world, h *fakePower) {
			fault := w.withFault("servers", serverError, time.Hour)
			w.cloud.SetOutage(novasim.Outage{Placement: true})
			w.start("ctl1")
			w.must(h.fenceHost("compute-1"))
			if !w.firstPage(4*time.Minute + 30*time.Second).IsZero() {
				w.Fatalf("%s", w.record().Encode())
			}
			fault.armed.Store(true)
			if w.firstPage(time.Minute).IsZero() {
				w.Errorf("%s", w.record().Encode())
			}
		})
	})
}

func TestWhenAnAbsentBrokerPages(t *testing.T) {
	for _, c := range []struct {
		name        string
		from, lasts time.Duration
		want        time.Duration // 0: never
	}{
		{"for a minute, as the wait for it ends", 200 * time.Second, time.Minute, 0},
		{"from then on", 200 * time.Second, time.Hour, 200*time.Second + record.Patience},
		{"all the time", 0, time.Hour, 4 * time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, _ *fakePower) {
				w.withBroker()
				w.start("ctl1")
				w.dieWithQueuedRequests()
				fenced := time.Now()
				time.Sleep(c.from)
				w.cloud.SetBrokerAccess(novasim.BrokerUnreachable)
				time.AfterFunc(c.lasts, func() { w.cloud.SetBrokerAccess(novasim.BrokerReachable) })
				switch paged := w.firstPage(7 * time.Minute); {
				case c.want == 0 && (!paged.IsZero() || w.record().Host != ""):
					w.Errorf("paged at %v: %s", paged, w.record().Encode())
				case c.want > 0 && (paged.Sub(fenced)-c.want).Abs() > 20*time.Second:
					w.Errorf("paged after %v, want %v", paged.Sub(fenced), c.want)
				}
				w.requireNoViolations()
			}, func(c *novasim.Config) { c.DeadConnectionTime = 210 * time.Second })
		})
	}
}

// Without notifications of the CIB, a supervisor knows only that the fencing came after its last read.
func TestTheWaitForAPurgeCountsFromTheFencing(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, _ *fakePower) {
		w.withBroker()
		w.noNotifications = true
		p := w.start("ctl1")
		time.Sleep(4 * time.Minute)
		w.dieWithQueuedRequests()
		p.OnClusterEvent(true)
		w.timeToPowerOn()
	}, deadConnection)
}

func TestAPausedInstancePagesNobody(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		id := w.addInstance(novasim.Batch{VMState: "paused"})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		if !w.firstPage(30 * time.Minute).IsZero() { // Nova's power sync stops it meanwhile
			w.Fatalf("%s", w.record().Encode())
		}
		w.requireStatusShows("ctl1", "Waiting, as configured.", "was paused", "openstack server reboot --hard "+id)
		w.must(w.cloud.Reboot(id, "req-user"))
		w.awaitReturn()
	})
}

func TestAFailingInstanceHasNoTimeOfRecovery(t *testing.T) {
	simulate(t, 2, func(w *world) {
		w.addInstance(novasim.Batch{RebuildFault: "Image is unusable"})
		p := w.start("ctl1")
		w.fence()
		w.awaitRecord("failing", func(r record.Record) bool { return r.Done == 2 && r.Failed == 1 })
		for range 120 { // several attempts
			time.Sleep(time.Second)
			shown := status.Summary(p.Status(), status.Pace{}, status.Viewer{Now: time.Now()})
			if strings.Contains(shown, "back in about") {
				w.Fatalf("%s", shown)
			}
		}
	})
}
