package monitor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// fakeGuest is a domain of a fakeHost.
type fakeGuest struct {
	Inspection
	// obeysPress is the press of the power button after which it is off within shutdownTime. Zero is none.
	obeysPress, presses int
	hangs               bool
}

const shutdownTime = 3100 * time.Millisecond

// fakeHost is a Hypervisor with a Remover. It belongs in a bubble of testing/synctest.
type fakeHost struct {
	t       *testing.T
	remover *Remover
	stop    context.CancelFunc
	log     *logtest.Hook
	began   time.Time

	mu                          sync.Mutex
	guests                      map[string]*fakeGuest
	accessErr, undefineErr, err error
	// afterInspection runs once, before the next inspection returns.
	afterInspection func()
	// writes has each use of the writable socket, with its time.
	writes []string
}

var leftover, neighbour = instance(1), instance(2)

// onHost runs a test on the host compute-2, whose two guests are a minute old.
func onHost(t *testing.T, test func(*testing.T, *fakeHost)) {
	synctest.Test(t, func(t *testing.T) {
		h := &fakeHost{t: t, began: time.Now(), guests: map[string]*fakeGuest{}}
		for _, id := range []string{leftover, neighbour} {
			h.guests[id] = &fakeGuest{Created: h.created(), State: protocol.Running, obeysPress: 1}
		}
		h.start(func(*RemoverOptions) {})
		test(t, h)
		time.Sleep(shutdownTime) // for a guest that still shuts down
	})
}

func (h *fakeHost) created() time.Time { return h.began.Add(-time.Minute) }

func (h *fakeHost) start(configure func(*RemoverOptions)) {
	logger, hook := logtest.NewNullLogger()
	options := RemoverOptions{Hypervisor: h, Host: func() string { return "compute-2" }, Now: time.Now,
		Log: logrus.NewEntry(logger)}
	configure(&options)
	ctx, stop := context.WithCancel(h.t.Context())
	h.remover, h.stop, h.log = NewRemover(ctx, options), stop, hook
}

func (h *fakeHost) change(change func(*fakeGuest)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(h.guests[leftover])
}

func (h *fakeHost) Domains(context.Context) (domains []protocol.Domain, _ error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, g := range h.guests {
		domains = append(domains, protocol.Domain{ID: id, State: g.State})
	}
	return domains, h.err
}

func (h *fakeHost) Inspect(ctx context.Context, id string) (Inspection, error) {
	var found fakeGuest
	var after func()
	err := h.use("", id, func(g *fakeGuest) error {
		found, after, h.afterInspection = *g, h.afterInspection, nil
		return nil
	})
	if after != nil {
		after()
	}
	if found.hangs {
		<-ctx.Done()
		return Inspection{}, context.Cause(ctx)
	}
	return found.Inspection, err
}

func (h *fakeHost) use(write, id string, use func(*fakeGuest) error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if write != "" {
		h.writes = append(h.writes, fmt.Sprint(time.Since(h.began), " ", write))
	}
	switch {
	case h.err != nil:
		return h.err
	case h.guests[id] == nil:
		return ErrNoDomain
	case write != "" && id != leftover:
		h.t.Errorf("%s of %s, which nobody has asked for", write, id)
	}
	return use(h.guests[id])
}

func (h *fakeHost) CheckAccess(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.writes = append(h.writes, "open")
	return h.accessErr
}

func (h *fakeHost) PressPowerButton(_ context.Context, id string) error {
	return h.use("press", id, func(g *fakeGuest) error {
		g.presses++
		if g.presses == g.obeysPress {
			time.AfterFunc(shutdownTime, func() { h.change(func(*fakeGuest) { g.State = protocol.ShutOff }) })
		}
		return nil
	})
}

func (h *fakeHost) Destroy(_ context.Context, id string) error {
	return h.use("destroy", id, func(g *fakeGuest) error { g.State = protocol.ShutOff; return nil })
}

func (h *fakeHost) Undefine(_ context.Context, id string) error {
	return h.use("undefine", id, func(*fakeGuest) error {
		if h.undefineErr == nil {
			delete(h.guests, id)
		}
		return h.undefineErr
	})
}

func removalOf(created time.Time) protocol.GuestRequest {
	return protocol.GuestRequest{Host: "compute-2", Instances: []string{leftover},
		Remove: map[string]time.Time{leftover: created}}
}

// send returns the leftover guest from the answer to a request whose client dies afterwards. It is zero if it is gone.
func (h *fakeHost) send(r protocol.GuestRequest) protocol.Guest {
	h.t.Helper()
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	guests, err := h.remover.Answer(ctx, r)
	must(h.t, err)
	return guests[leftover]
}

func (h *fakeHost) remove() protocol.Guest { return h.send(removalOf(h.created())) }

func (h *fakeHost) ask() protocol.Guest {
	return h.send(protocol.GuestRequest{Host: "compute-2", Instances: []string{leftover}})
}

// expectChanges waits until any removal has ended, and compares what was done to the guest.
func (h *fakeHost) expectChanges(want ...string) {
	h.t.Helper()
	time.Sleep(RemovalTimeout + time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	got := slices.DeleteFunc(slices.Clone(h.writes), func(write string) bool { return write == "open" })
	if !slices.Equal(got, want) {
		h.t.Errorf("changes: got %q, want %q", got, want)
	}
}

func (h *fakeHost) expectLog(want string) {
	h.t.Helper()
	matches := func(e *logrus.Entry) bool { return strings.Contains(e.Message, want) }
	if !slices.ContainsFunc(h.log.AllEntries(), matches) {
		h.t.Errorf("the log lacks %q", want)
	}
}

func expectGuest(t *testing.T, got, want protocol.Guest) {
	t.Helper()
	if got != want {
		t.Errorf("guest: got %+v, want %+v", got, want)
	}
}

func TestAGuestThatObeysIsUndefinedWithinHalfASecond(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		expectGuest(t, h.remove(), protocol.Guest{Created: h.created(), State: protocol.Running, IsBeingRemoved: true})
		h.expectChanges("0s press", "3.5s undefine")
		expectGuest(t, h.ask(), protocol.Guest{})
		h.expectLog("removing a leftover guest")
		h.expectLog("removed the guest")
	})
}

func TestAGuestThatBootsGetsItsPowerButtonAgain(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.change(func(g *fakeGuest) { g.obeysPress = 3 })
		h.remove()
		h.expectChanges("0s press", "5s press", "10s press", "13.5s undefine")
	})
}

func TestAGuestThatIgnoresItsPowerButtonIsDestroyedAfterAMinute(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		// It comes of age meanwhile, which must not leave it off.
		created := h.began.Add(time.Second - protocol.MaxGuestAge)
		h.change(func(g *fakeGuest) { g.obeysPress, g.Created = 0, created })
		h.send(removalOf(created))
		time.Sleep(2 * time.Second)
		expectGuest(t, h.ask(), protocol.Guest{Created: created, State: protocol.Running, IsBeingRemoved: true})
		var want []string
		for at := time.Duration(0); at < time.Minute; at += 5 * time.Second {
			want = append(want, fmt.Sprint(at, " press"))
		}
		h.expectChanges(append(want, "1m0s destroy", "1m0.5s undefine")...)
	})
}

func TestARepeatedRequestStartsNoSecondRemoval(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.remove()
		time.Sleep(1200 * time.Millisecond)
		expectGuest(t, h.remove(), protocol.Guest{Created: h.created(), State: protocol.Running, IsBeingRemoved: true})
		h.expectChanges("0s press", "3.5s undefine")
		expectGuest(t, h.remove(), protocol.Guest{})
		h.expectLog("has no domain here")
	})
}

func TestWhichGuestsAreKept(t *testing.T) {
	aged := func(age time.Duration) func(*fakeHost, *fakeGuest) {
		return func(h *fakeHost, g *fakeGuest) { g.Created = h.began.Add(-age) }
	}
	for name, c := range map[string]struct {
		arrange func(*fakeHost, *fakeGuest)
		want    protocol.Refusal
	}{
		"an old one":             {aged(protocol.MaxGuestAge), protocol.TooOld},
		"one from the future":    {aged(-maxClockStep - time.Second), protocol.TooOld},
		"one that is not Nova's": {func(_ *fakeHost, g *fakeGuest) { g.Created = time.Time{} }, protocol.TooOld},
		"one that migrates":      {func(_ *fakeHost, g *fakeGuest) { g.IsBusy = true }, protocol.Busy},
		"one that hangs":         {func(_ *fakeHost, g *fakeGuest) { g.hangs = true }, protocol.Busy},
		"without access": {func(h *fakeHost, _ *fakeGuest) { h.accessErr = errors.New("denied") },
			protocol.NoAccess},
		"one with a block device": {func(_ *fakeHost, g *fakeGuest) { g.HasBlockDevice = true }, protocol.BlockDevice},
		"an old one with a block device": {func(h *fakeHost, g *fakeGuest) {
			g.Created, g.HasBlockDevice = h.began.Add(-protocol.MaxGuestAge), true
		}, protocol.BlockDevice},
		"with the flag": {func(h *fakeHost, _ *fakeGuest) {
			h.start(func(o *RemoverOptions) { o.KeepsGuests = true })
		}, protocol.KeepsGuests},
	} {
		t.Run(name, func(t *testing.T) {
			onHost(t, func(t *testing.T, h *fakeHost) {
				created := h.created()
				h.change(func(g *fakeGuest) {
					c.arrange(h, g)
					if !g.Created.IsZero() {
						created = g.Created
					}
				})
				for _, got := range []protocol.Guest{h.send(removalOf(created)), h.ask()} {
					if got.Refusal != c.want || got.IsBeingRemoved || got.State != protocol.Running {
						t.Errorf("got %+v, want the refusal %q", got, c.want)
					}
				}
				h.expectChanges()
				h.expectLog("refused to remove a guest: " + c.want.Explain())
			})
		})
	}
}

func TestALateRemovalSparesTheNextGuest(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		expectGuest(t, h.send(removalOf(h.created().Add(-time.Second))),
			protocol.Guest{Created: h.created(), State: protocol.Running})
		h.expectChanges()
		h.expectLog("its instance has another")
	})
}

func TestAMisdirectedRequestIsRefusedWhole(t *testing.T) {
	for host, want := range map[string]string{"compute-3": "monitor of compute-3 answers", "": "does not know"} {
		onHost(t, func(t *testing.T, h *fakeHost) {
			h.start(func(o *RemoverOptions) { o.Host = func() string { return host } })
			_, err := h.remover.Answer(t.Context(), removalOf(h.created()))
			expectError(t, err, want)
			h.expectChanges()
			h.expectLog(want)
		})
	}
}

func TestARemovalStopsWhenItsGuestChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*fakeGuest)
		want   protocol.Refusal
	}{
		"it is replaced":          {func(g *fakeGuest) { g.Created = g.Created.Add(time.Second) }, ""},
		"by one that is shut off": {func(g *fakeGuest) { g.Created, g.State = time.Now(), protocol.ShutOff }, ""},
		"it begins to migrate":    {func(g *fakeGuest) { g.IsBusy = true }, protocol.RemovalFailed},
	} {
		t.Run(name, func(t *testing.T) {
			onHost(t, func(t *testing.T, h *fakeHost) {
				h.change(func(g *fakeGuest) { g.obeysPress = 0 })
				h.remove()
				time.Sleep(1200 * time.Millisecond)
				h.change(c.change)
				if got, want := h.ask().IsBeingRemoved, c.want != ""; got != want {
					t.Errorf("IsBeingRemoved: got %v, want %v", got, want)
				}
				h.expectChanges("0s press")
				if got := h.ask(); got.Refusal != c.want || got.IsBeingRemoved {
					t.Errorf("got %+v, want the refusal %q", got, c.want)
				}
			})
		})
	}
}

func TestARemovalOutlastsARestartOfLibvirt(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.remove()
		time.Sleep(1200 * time.Millisecond)
		h.change(func(*fakeGuest) { h.err = errors.New("no socket") })
		_, err := h.remover.Answer(t.Context(), removalOf(h.created()))
		expectError(t, err, "its libvirt fails: no socket")
		time.Sleep(10 * time.Second)
		h.change(func(*fakeGuest) { h.err = nil })
		h.expectChanges("0s press", "11.5s undefine")
	})
}

func TestAFailedRemovalIsReportedAndNotRepeated(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.undefineErr = errors.New("it has a managed save image")
		h.remove()
		time.Sleep(RemovalTimeout + time.Second)
		h.change(func(*fakeGuest) { h.writes = nil })
		expectGuest(t, h.remove(), protocol.Guest{Created: h.created(), State: protocol.ShutOff,
			Refusal: protocol.RemovalFailed})
		h.expectChanges()
		h.expectLog("undefine its domain: it has a managed save image")
		h.change(func(g *fakeGuest) { g.Created = h.began })
		expectGuest(t, h.ask(), protocol.Guest{Created: h.began, State: protocol.ShutOff})
	})
}

func TestEachRemovalChecksItsAccessAgain(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.accessErr = errors.New("denied")
		h.remove()
		h.accessErr = nil
		expectGuest(t, h.remove(), protocol.Guest{Created: h.created(), State: protocol.Running, IsBeingRemoved: true})
		h.expectChanges("0s press", "3.5s undefine")
	})
}

func TestTheWritableSocketIsOnlyOpenedForARemoval(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		expectGuest(t, h.ask(), protocol.Guest{Created: h.created(), State: protocol.Running})
		h.start(func(o *RemoverOptions) { o.KeepsGuests = true })
		h.remove()
		if len(h.writes) > 0 {
			t.Errorf("got %q", h.writes)
		}
	})
}

func TestTheNextMonitorFinishesARemoval(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.remove()
		time.Sleep(1200 * time.Millisecond)
		h.stop()
		time.Sleep(8800 * time.Millisecond)
		h.expectLog("abandoned the removal")
		h.start(func(*RemoverOptions) {})
		expectGuest(t, h.ask(), protocol.Guest{Created: h.created(), State: protocol.ShutOff})
		h.remove()
		h.expectChanges("0s press", "10s undefine")
	})
}

func TestAGuestThatHangsDoesNotHideTheOthers(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.guests[neighbour].hangs = true
		request := removalOf(h.created())
		request.Instances = []string{neighbour, leftover, instance(3)}
		guests, err := h.remover.Answer(t.Context(), request)
		must(t, err)
		if len(guests) != 2 {
			t.Errorf("got %+v, want two guests", guests)
		}
		expectGuest(t, guests[neighbour], protocol.Guest{State: protocol.Running, Refusal: protocol.Busy})
		h.expectChanges("5s press", "8.5s undefine")
	})
}

func TestARemovalThatEndsDuringAnAnswerIsStillUnderWayInIt(t *testing.T) {
	onHost(t, func(t *testing.T, h *fakeHost) {
		h.remove()
		time.Sleep(3200 * time.Millisecond)
		h.change(func(*fakeGuest) { h.afterInspection = func() { time.Sleep(time.Second) } })
		expectGuest(t, h.ask(), protocol.Guest{Created: h.created(), State: protocol.ShutOff, IsBeingRemoved: true})
	})
}
