package chaos

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- large hosts

// largeHost names the runs in which the first host has 60 instances.
const (
	largeHost     = "large host"
	largeHostSize = 60
)

// hasLargeHost reports whether this is such a run. The known seeds of other guards keep their small hosts.
func (w *world) hasLargeHost() bool {
	isRequired := slices.Contains([]string{largeHost, slowCinder, slowNeutron}, w.guards.requiredFaults())
	return w == w.first() && (isRequired || w.guards == guards{} && w.chance(largeHost) < 0.05)
}

// enlargeHost fills the first host up to 60 instances. In half of these runs the last host is much emptier than the
// other destinations, so that the scheduler gives it everything.
func (w *world) enlargeHost(cfg *novasim.Config) {
	if !w.hasLargeHost() {
		return
	}
	w.count("a host with 60 instances")
	cfg.RebuildLimit, cfg.TakeTime = 0, w.duration("take", 100*time.Millisecond, 2*time.Second)
	cfg.Instances = append(cfg.Instances, novasim.Batch{Count: largeHostSize - cfg.Instances[0].Count, Host: w.hosts[0]})
	w.slowServices(cfg)
	if w.chance("an empty destination") < 0.5 {
		for _, host := range w.hosts[1 : len(w.hosts)-1] {
			cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 30, Host: host})
		}
	}
}

// checkWave notes a violation if a request could give a destination more than max_per_destination plus 16 of the
// rebuilds that this process has requested from a host, or Cinder more than 16. Overdue ones do not count. A request that hung in the API was
// sent when there was room.
func (p *process) checkWave(id, host string, sent time.Time) {
	w := p.w
	if !w.hasLargeHost() || time.Since(sent) > w.config.apiTimeout() {
		return
	}
	latest := map[string]nova.Migration{}
	for _, m := range w.cloud.Migrations(host) {
		if m.Source == host && m.Kind == novasim.Evacuation && m.ID > latest[m.Instance].ID {
			latest[m.Instance] = m.Migration
		}
	}
	rebuilds, most, inCinder := map[string]int{}, 0, 0
	for _, i := range w.cloud.State().Instances {
		m := latest[i.ID]
		isOverdue := w.clock(novaClock)().Sub(m.Created) > timing.VIFPluggingTimeout-maxAPIClockOffset
		w.mu.Lock()
		isOwn := w.sentBy[i.ID] == p && i.ID != id
		w.mu.Unlock()
		isRebuilding := i.Host == host && i.Condition == "in_progress" && i.Status == "REBUILD"
		if isOwn && isRebuilding && !isOverdue && m.Status == nova.StatusPreMigrating {
			rebuilds[m.Dest]++
			most = max(most, rebuilds[m.Dest])
			if w.awaitsCinder(i) {
				inCinder++
			}
		}
	}
	if most >= settings.DefaultPolicy.PerDestination+evacuate.Burst {
		w.violate("%s evacuates %s and may flood a destination, which rebuilds %d of %s", p.id, id[:8], most, host)
	}
	if inCinder >= evacuate.Burst {
		w.violate("%s evacuates %s and may flood Cinder, for which %d of %s wait", p.id, id[:8], inCinder, host)
	}
	p.checkTimeouts(id)
}
