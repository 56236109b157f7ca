package chaos

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// backlog is how long Nova's API takes at most for the requests that came while it stalled.
const backlog = 40 * time.Second

// stall is a time in which no request gets further than Nova's API, as while its database hangs. Evacuations and
// changes of services take effect afterwards, even if nobody waits for them any more. If a backup has locked the
// database, only requests that write hang, and no heartbeat is written.
type stall struct {
	mu       sync.Mutex
	locked   bool
	lasts    time.Duration // how long the next stall will last, from the next evacuation on
	until    time.Time
	deserted sync.WaitGroup // the requests for which nobody waits
}

// stalls has Nova's API stall for minutes.
func (w *world) stalls(about string) {
	w.count("the API stalls")
	s := &w.first().stall
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lasts = time.Duration((0.2 + w.chance("lasts "+about)) * float64(5*time.Minute))
	if s.locked = w.guards.noWrites || w.chance("locked "+about) < 0.5; s.locked {
		w.count("the database is locked")
	}
}

// writing are the kinds of requests that change something.
var writing = []string{"evacuate", "service", "reset", "reboot", "stop"}

// behindStall returns for how long a request hangs in the API that comes now.
func (w *world) behindStall(kind, id string) time.Duration {
	s := &w.first().stall
	s.mu.Lock()
	defer s.mu.Unlock()
	if kind == "evacuate" && s.lasts > 0 {
		if s.locked {
			w.lock(s.lasts)
		}
		s.until, s.lasts = time.Now().Add(s.lasts), 0
	}
	left := time.Until(s.until)
	if left <= 0 || w.guards.noStall && kind != "evacuate" || s.locked && !slices.Contains(writing, kind) {
		return 0
	}
	return left + time.Duration(w.chance("behind "+id)*float64(backlog))
}

// lock has the cell's database take no writes for a time.
func (w *world) lock(lasts time.Duration) {
	change := func(to string) {
		w.log("%s writes to the database", to)
		if err := w.first().cloud.ChangeControllers(novasim.ControllerChange{Writes: to}); err != nil {
			w.t.Error(err)
		}
	}
	change("freeze")
	w.first().stall.deserted.Go(func() {
		time.Sleep(lasts)
		change("thaw")
	})
}

// locked is hangs for the hook's requests, which hang only while the database is locked.
func (w *world) locked(kind, about, id string, effect func() error) bool {
	s := &w.first().stall
	s.mu.Lock()
	locked := s.locked
	s.mu.Unlock()
	return locked && w.hangs(kind, about, id, effect)
}

// hangs has a request wait for the end of a stall. It returns whether that takes longer than the sender waits.
// An evacuation, or a change of a service, takes effect all the same.
func (w *world) hangs(kind, about, id string, effect func() error) bool {
	left := w.behindStall(kind, id)
	if left < apiTime {
		time.Sleep(left)
		return false
	}
	w.log("%s %s hangs in the API", kind, about)
	w.first().stall.deserted.Go(func() {
		time.Sleep(left)
		if kind == "evacuate" || kind == "service" { // the simulation drops the others
			_ = effect()
		}
	})
	return true
}

// novaShell is Nova for an operator, who is patient.
type novaShell struct {
	novaDirect
	w *world
}

func (n novaShell) Services(ctx context.Context) ([]nova.Service, error) {
	time.Sleep(n.w.behindStall("services", n.w.nth("shell services")))
	return n.novaDirect.Services(ctx)
}

func (n novaShell) ForceUp(ctx context.Context, s nova.Service) error {
	time.Sleep(n.w.behindStall("service", n.w.nth("shell service")))
	return n.novaDirect.ForceUp(ctx, s)
}
