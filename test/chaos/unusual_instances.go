package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- odd instances, which must not hold up the others

// unusualInstances has, by instance, until when Nova neither lists nor shows it, and when a supervisor last found it
// so.
type unusualInstances struct{ unreadable, hidden map[string]time.Time }

// addUnusualInstances adds soft-deleted instances in some worlds, and has Nova refuse instances with a task in others.
func (w *world) addUnusualInstances(cfg *novasim.Config) {
	w.env.unusual = unusualInstances{map[string]time.Time{}, map[string]time.Time{}}
	if w.guards.noByID || w.chance("soft-deleted") < 0.3 {
		w.count("soft-deleted instances")
		for _, host := range w.hosts[:2] {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Host: host, VMState: "soft-delete"})
		}
	}
	if cfg.RefusesTasks = w.guards.noTaskReset || w.chance("refuses tasks") < 0.15; cfg.RefusesTasks {
		w.count("Nova refuses instances with a task")
	}
}

// instancesVanish has Nova fail over one instance for some minutes.
func (w *world) instancesVanish(some injector) {
	some("unreadable", 0.2, 1, 2, func(about string) {
		servers := w.cloud.Servers(w.hosts[0])
		if len(servers) == 0 {
			return
		}
		id := servers[int(w.chance("which "+about)*float64(len(servers)))].ID
		lasts := time.Duration(w.chance("lasts "+about) * float64(3*time.Minute))
		w.count("Nova neither lists nor shows an instance")
		w.log("Nova neither lists nor shows %s for %v", id[:8], lasts)
		w.env.mu.Lock()
		w.env.unusual.unreadable[id] = time.Now().Add(lasts)
		w.env.mu.Unlock()
		time.Sleep(lasts)
	})
}

func (s *surroundings) isUnreadable(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.unusual.unreadable[id])
}

func (s *surroundings) noteHidden(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unusual.hidden[id] = time.Now()
}

// wasHidden reports whether a supervisor has lately got only the id of an instance, and so could not know its tier.
func (s *surroundings) wasHidden(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.unusual.hidden[id]) < 2*apiTime
}
