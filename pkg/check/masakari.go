package check

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// MasakariMemory is how long a report of Masakari's host monitor shows that the monitor runs.
const MasakariMemory = 7 * 24 * time.Hour

// masakari looks whether Masakari evacuates the same hosts. It resets an instance that is being rebuilt, and evacuates it
// again (masakari/engine/drivers/taskflow/host_failure.py). Nothing that nova-evac does can prevent that.
func (ck *checker) masakari(f Facts, h hosts) {
	c := f.Cloud
	if c == nil || !c.Reached {
		return
	}
	var acts, mayAct []string
	for _, s := range c.Services.Answer {
		if f.Cluster != nil && !slices.ContainsFunc(h.nodes, func(n node) bool { return n.match.Service.Host == s.Host }) {
			continue
		}
		at := slices.IndexFunc(c.Masakari.Answer, func(m nova.MasakariHost) bool { return m.Name == s.Host })
		switch {
		case s.DisabledReason == nova.MasakariReason, at >= 0 && c.Masakari.Answer[at].Reported:
			acts = append(acts, s.Host)
		case at >= 0 && !c.Masakari.Answer[at].Maintenance:
			mayAct = append(mayAct, s.Host)
		}
	}
	const stop = "stop masakari-hostmonitor on every machine, or remove the hosts from their segments"
	switch {
	case len(acts) > 0:
		ck.add(Warning, Masakari, "",
			"Masakari has recently reported or disabled "+some(acts)+". If both Masakari and nova-evac evacuate, instances can run on two hosts (split brain)", stop)
	case len(mayAct) > 0:
		ck.add(Hint, Masakari, "",
			"Masakari has "+some(mayAct)+" in a failover segment. If its host monitor runs, both Masakari and nova-evac evacuate, "+
				"and instances can run on two hosts (split brain)", stop)
	case c.Masakari.Err != nil:
		ck.add(Hint, Masakari, "",
			"The catalogue lists Masakari, but its hosts cannot be read: "+oneLine(c.Masakari.Err), stop)
	}
}
