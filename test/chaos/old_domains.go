package chaos

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- definitions of instances that moves have left on other hosts long ago

const oldDomainAge = 365 * 24 * time.Hour

var oldDomainCommands = []storyCommand{
	{`(vm-[\d.]+ (?:has|have) an old domain on compute-\d+)`, false, forInstances(func(s *stage, id, host string) error {
		return s.cloud.LeaveOldDomain(id, host, s.cloud.Now().Add(-oldDomainAge))
	})},
}

// leaveOldDomains gives the scheduler's favourite the old domains of some instances of the host that dies first.
func (w *world) leaveOldDomains(injector) {
	if w.guards != (guards{}) || !w.hasMonitors() || w.chance("old domains") >= 0.15 {
		return
	}
	w.count("a host has old domains")
	host := w.hosts[len(w.hosts)-1]
	for _, i := range w.cloud.Servers(w.hosts[0]) {
		if w.chance("old domain of "+i.ID) < 0.3 {
			w.log("%s has an old domain of %.8s: %v", host, i.ID,
				w.cloud.LeaveOldDomain(i.ID, host, w.cloud.Now().Add(-oldDomainAge)))
		}
	}
}

// undefineOldDomain follows an alert, unless that has been done: the alert stays until the next retry.
func (w *world) undefineOldDomain(_ record.Stored, _ string, match []string) {
	host, id := match[1], match[2]
	for _, domain := range w.cloud.Leftovers(id) {
		if domain.Host == host && w.cloud.Now().Sub(domain.Created) > oldDomainAge/2 {
			w.log("an operator undefines the old domain of %.8s on %s", id, host)
			w.cloud.Undefine(id, host)
		}
	}
}
