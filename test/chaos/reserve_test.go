package chaos

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a host that stands by

// standby is the aggregate of the hosts that stand by.
const standby = "standby"

// holdBack has, in some worlds, the last host stand by until the other hosts are full. These have little room.
func (w *world) reserveLastHost() {
	if w.chance("reserve") >= 0.15 {
		return
	}
	w.count("a host stands by")
	w.reserve = standby
	last := len(w.hosts) - 1
	w.cloud.SetAggregate(nova.Aggregate{Name: standby, Hosts: w.hosts[last:]})
	for _, host := range w.hosts[1:last] {
		few := 4
		_ = w.cloud.ChangeHost(host, novasim.HostChange{Capacity: &few})
	}
}

// standsBy reports whether a host is disabled because it stands by.
func (w *world) standsBy(host string) bool {
	services, _ := novasim.Direct{Cloud: w.cloud}.Services(w.t.Context())
	for _, s := range services {
		if s.Host == host {
			return w.reserve != "" && host == w.hosts[len(w.hosts)-1] && rules.IsReserved(s)
		}
	}
	return false
}

// makeRoom has an operator make room on all hosts, if a record has asked for that ten minutes ago. An
// instance that may have a guest on one host cannot go to another one.
func (w *world) makeRoom(r cib.Stored) {
	switch since := w.actedAt["room "+r.Host]; {
	case !strings.Contains(r.Status.String(), "Add capacity") && !strings.Contains(r.Status.String(), "Free capacity"):
	case since.IsZero():
		w.actedAt["room "+r.Host] = time.Now()
	case time.Since(since) > 10*time.Minute:
		w.log("an operator makes room on all hosts")
		w.actedAt["room "+r.Host] = time.Now()
		for _, host := range w.cloud.State().Hosts { // the record may name a host of another cluster
			free := 0
			_ = w.cloud.ChangeHost(host.Name, novasim.HostChange{Capacity: &free})
		}
	}
}
