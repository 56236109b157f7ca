package chaos

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// maxBacklogTime is how long Nova's API takes at most for the requests that came while it stalled.
const maxBacklogTime = 40 * time.Second

// stall is a time in which no request gets further than Nova's API, as while its database hangs. Evacuations and
// changes of services take effect afterwards, even if nobody waits for them any more. If a backup has locked the
// database, only requests that write hang, and no heartbeat is written.
type stall struct {
	mu           sync.Mutex
	locked       bool
	nextDuration time.Duration // how long the next stall will last, from the next evacuation on
	until        time.Time
	abandoned    sync.WaitGroup // the requests for which nobody waits
}

// stallAPI has Nova's API stall for minutes.
func (w *world) stallAPI(about string) {
	w.count("the API stalls")
	s := &w.first().stall
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextDuration = time.Duration((0.2 + w.chance("lasts "+about)) * float64(5*time.Minute))
	if s.locked = w.guards.noWriteStallCheck || w.chance("locked "+about) < 0.5; s.locked {
		w.count("the database is locked")
	}
}

// mutatingRequests are the kinds of requests that change something.
var mutatingRequests = []string{"evacuate", "service", "reset", "reboot", "stop"}

// stallDelay returns for how long a request hangs in the API that comes now.
func (w *world) stallDelay(kind, id string) time.Duration {
	s := &w.first().stall
	s.mu.Lock()
	defer s.mu.Unlock()
	if kind == "evacuate" && s.nextDuration > 0 {
		if s.locked {
			w.lockDatabase(s.nextDuration)
		}
		s.until, s.nextDuration = time.Now().Add(s.nextDuration), 0
	}
	left := time.Until(s.until)
	if left <= 0 || w.guards.noStall && kind != "evacuate" || s.locked && !slices.Contains(mutatingRequests, kind) {
		return 0
	}
	return left + time.Duration(w.chance("behind "+id)*float64(maxBacklogTime))
}

// lockDatabase has the cell's database take no writes for a time.
func (w *world) lockDatabase(lasts time.Duration) {
	change := func(to string) {
		w.log("%s writes to the database", to)
		if err := w.first().cloud.ChangeControllers(novasim.ControllerChange{Writes: to}); err != nil {
			w.t.Error(err)
		}
	}
	change("freeze")
	w.first().stall.abandoned.Go(func() {
		time.Sleep(lasts)
		change("thaw")
	})
}

// hangsOnLock is hangsInStall for the hook's requests, which hang only while the database is locked.
func (w *world) hangsOnLock(kind, about, id string, effect func() error) bool {
	s := &w.first().stall
	s.mu.Lock()
	locked := s.locked
	s.mu.Unlock()
	return locked && w.hangsInStall(kind, about, id, effect)
}

// hangsInStall has a request wait for the end of a stall. It returns whether that takes longer than the sender waits.
// An evacuation, or a change of a service, takes effect all the same.
func (w *world) hangsInStall(kind, about, id string, effect func() error) bool {
	left := w.stallDelay(kind, id)
	if left < w.config.apiTimeout() {
		time.Sleep(left)
		return false
	}
	w.log("%s %s hangs in the API", kind, about)
	w.first().stall.abandoned.Go(func() {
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
	time.Sleep(n.w.stallDelay("services", n.w.nth("shell services")))
	return n.novaDirect.Services(ctx)
}

func (n novaShell) ForceUp(ctx context.Context, s nova.Service) error {
	time.Sleep(n.w.stallDelay("service", n.w.nth("shell service")))
	return n.novaDirect.ForceUp(ctx, s)
}
