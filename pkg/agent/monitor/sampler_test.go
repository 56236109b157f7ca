package monitor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// qemus is a host with 24 guests and a Sampler. As in libvirt, a call to a stopped QEMU lasts until that continues.
type qemus struct {
	sampler *Sampler
	ids     []string
	domains []protocol.Domain
	thaw    chan struct{}

	mu                sync.Mutex
	stopped, panicked map[string]bool
	callTime          time.Duration
	surveyErr         error
	// open counts the calls that have not returned, and mostOpen is the maximum of their sum.
	open, samples map[string]int
	mostOpen      int
}

func withQEMUs(t *testing.T, test func(t *testing.T, q *qemus)) {
	synctest.Test(t, func(t *testing.T) {
		q := &qemus{thaw: make(chan struct{}), open: map[string]int{}, samples: map[string]int{}}
		for n := range 24 {
			q.ids = append(q.ids, fmt.Sprintf("00000000-0000-4000-8000-%012d", n))
			q.domains = append(q.domains, protocol.Domain{ID: q.ids[n], State: protocol.Running})
		}
		q.restartMonitor()
		test(t, q)
		q.continueAll()
		time.Sleep(time.Minute) // for the slow calls
	})
}

func (q *qemus) restartMonitor() {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	q.sampler = NewSampler(q, time.Now, logrus.NewEntry(quiet))
}

func (q *qemus) locked(do func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	do()
}

func (q *qemus) continueAll() {
	q.locked(func() {
		close(q.thaw)
		q.stopped, q.thaw = nil, make(chan struct{})
	})
	synctest.Wait()
}

func (q *qemus) Occupied(ids []string) (occupied []string, err error) {
	q.locked(func() {
		occupied = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !q.stopped[id] || q.open[id] == 0 })
		err = q.surveyErr
	})
	return occupied, err
}

func (q *qemus) Sample(id string) (Sample, error) {
	q.mu.Lock()
	q.open[id]++
	sum := 0
	for _, n := range q.open {
		sum += n
	}
	q.mostOpen = max(q.mostOpen, sum)
	isStopped, thaw, callTime := q.stopped[id], q.thaw, q.callTime
	q.mu.Unlock()
	if isStopped {
		<-thaw
	}
	time.Sleep(callTime)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open[id]--
	q.samples[id]++
	if q.panicked[id] {
		return Sample{Run: 1, LastUpdate: 1}, nil
	}
	return Sample{Run: 1, LastUpdate: uint64(time.Now().Unix())}, nil
}

// supervise has three supervisors ask for some guests, each at its own time, and returns the last pulses.
func (q *qemus) supervise(t *testing.T, ids []string, duration time.Duration) map[string]protocol.Pulse {
	for range duration / protocol.PulseInterval {
		for _, pause := range []time.Duration{time.Second, 3 * time.Second, 6 * time.Second} {
			if err := q.sampler.Request(protocol.PulseRequest{Instances: ids}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(pause)
			synctest.Wait()
			q.sampler.Pulses(q.domains)
		}
	}
	return q.sampler.Pulses(q.domains)
}

func idsWhere(pulses map[string]protocol.Pulse, is func(protocol.Pulse) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(pulses)), func(id string) bool { return !is(pulses[id]) })
}

func isHung(p protocol.Pulse) bool { return p.IsHung }

func TestSamplerReadsOnlyTheRequestedGuestsOncePerInterval(t *testing.T) {
	withQEMUs(t, func(t *testing.T, q *qemus) {
		q.supervise(t, []string{q.ids[3], q.ids[3]}, time.Minute)
		time.Sleep(time.Hour)
		if pulses := q.sampler.Pulses(q.domains); len(pulses) > 0 || pulses == nil {
			t.Errorf("old pulses: got %#v, want an empty map", pulses)
		}
		if want := map[string]int{q.ids[3]: 6}; !maps.Equal(q.samples, want) {
			t.Errorf("samples: got %v, want %v", q.samples, want)
		}
	})
}

func TestSamplerKeepsTwoWorkersAtMost(t *testing.T) {
	withQEMUs(t, func(t *testing.T, q *qemus) {
		q.supervise(t, q.ids, time.Minute)
		q.locked(func() { q.stopped = setOf(q.ids[:22]) })
		for range 3 {
			pulses := q.supervise(t, q.ids, 5*time.Minute)
			blocked := idsWhere(pulses, func(p protocol.Pulse) bool { return p.IsBlocked })
			if hung := idsWhere(pulses, isHung); len(blocked) != 2 || len(hung) > 0 {
				t.Errorf("%v are blocked and %v hang, want two and none", blocked, hung)
			}
			q.restartMonitor()
		}
		q.locked(func() { q.surveyErr = errors.New("libvirt fails") })
		q.supervise(t, q.ids, time.Minute)
		q.locked(func() { q.surveyErr = nil })
		q.continueAll()
		pulses := q.supervise(t, q.ids, time.Minute)
		works := idsWhere(pulses, func(p protocol.Pulse) bool { return p.HasAnswered && !p.IsBlocked })
		if q.mostOpen != 2 || len(works) != len(q.ids) {
			t.Errorf("%d calls at once, and %d guests work afterwards; want 2 and all", q.mostOpen, len(works))
		}
	})
}

func TestSamplerFindsAHangBesideOneStoppedQEMU(t *testing.T) {
	withQEMUs(t, func(t *testing.T, q *qemus) {
		q.supervise(t, q.ids, time.Minute)
		q.locked(func() { q.stopped, q.panicked = setOf(q.ids[:1]), setOf(q.ids[20:22]) })
		q.domains[21].State = protocol.Paused
		q.supervise(t, q.ids, time.Minute)
		q.domains[21].State = protocol.Running
		if got := idsWhere(q.supervise(t, q.ids, 70*time.Second), isHung); !slices.Equal(got, q.ids[20:21]) {
			t.Errorf("got %v, want only %s", got, q.ids[20])
		}
		q.sampler.Pulses(q.domains[:1])
		if len(q.sampler.pulses) != 1 {
			t.Errorf("%d guests are remembered on a host with one domain", len(q.sampler.pulses))
		}
	})
}

func TestSamplerLeavesNoGuestOutIfLibvirtIsSlow(t *testing.T) {
	withQEMUs(t, func(t *testing.T, q *qemus) {
		q.callTime = 1100 * time.Millisecond
		pulses := q.supervise(t, q.ids, time.Minute)
		if got := idsWhere(pulses, func(p protocol.Pulse) bool { return p.HasAnswered }); len(got) != len(q.ids) {
			t.Errorf("guests that have answered: got %d, want %d", len(got), len(q.ids))
		}
	})
}

func TestSamplerBeginsNoCallForAnOldRequest(t *testing.T) {
	withQEMUs(t, func(t *testing.T, q *qemus) {
		q.stopped = setOf(q.ids)
		q.supervise(t, q.ids, time.Minute)
		time.Sleep(time.Minute)
		q.continueAll()
		if len(q.samples) != 2 {
			t.Errorf("sampled guests: got %d, want the 2 whose calls were open", len(q.samples))
		}
	})
}

func TestMonitorReportsThePulsesOfARequest(t *testing.T) {
	q := &qemus{thaw: make(chan struct{}), open: map[string]int{leftover: 1}, stopped: setOf([]string{leftover})}
	q.restartMonitor()
	address := run(t, Server{KeyFile: clusterKey(t), Sample: q.sampler.Request, Pulses: q.sampler.Pulses,
		Domains: func(context.Context) ([]protocol.Domain, error) {
			return []protocol.Domain{{ID: leftover, State: protocol.Running}}, nil
		}})
	client := &protocol.Client{KeyFile: clusterKey(t)}
	expectError(t, client.AskPulses(t.Context(), address, protocol.PulseRequest{Instances: []string{"../x"}}), "no UUID")
	if report, err := client.Ask(t.Context(), address); err != nil || report.Pulses == nil {
		t.Fatalf("a monitor without pulses must differ from one of 0.9.0: got %+v, %v", report, err)
	}
	if err := client.AskPulses(t.Context(), address, protocol.PulseRequest{Instances: []string{leftover}}); err != nil {
		t.Fatal(err)
	}
	for isBlocked := false; !isBlocked; {
		report, err := client.Ask(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		isBlocked = report.Pulses[leftover].IsBlocked
	}
}

func TestMonitorWithoutASamplerIsTooOld(t *testing.T) {
	client, address := &protocol.Client{KeyFile: clusterKey(t)}, serve(t, noDomains)
	if err := client.AskPulses(t.Context(), address, protocol.PulseRequest{}); err != protocol.ErrTooOld {
		t.Errorf("got %v, want %v", err, protocol.ErrTooOld)
	}
	if report, err := client.Ask(t.Context(), address); err != nil || report.Pulses != nil {
		t.Errorf("got %+v, %v; want no pulses", report, err)
	}
}
