package status

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Controllers has the faults of the controllers that the command reads from the cluster itself, since no supervisor may
// be left to report them.
type Controllers struct {
	// NoneSupervises is true if supervisors are meant to run, and none does.
	NoneSupervises bool
	// WithoutPacemaker are the full members on which corosync runs, and Pacemaker does not.
	WithoutPacemaker []string
}

// AddTo adds the entries for these faults. A member that is already listed keeps its own status, such as that of its
// maintenance.
func (c Controllers) AddTo(hosts []Host, now time.Time) []Host {
	entry := func(host string, cause Cause, urgency record.Urgency, m record.Message) Host {
		m.Reason = record.ReasonUnprotected
		h := Host{Host: host, Phase: Unprotected, Cause: cause, Since: now, Updated: now}.WithStatus(record.Join(m))
		h.Urgency = urgency
		return h
	}
	hosts = slices.Clone(hosts)
	for _, node := range c.WithoutPacemaker {
		hosts = WithUnprotected(hosts, []Host{entry(node, NotMonitored, record.Deferred, record.Message{
			Problem: "Pacemaker has stopped on " + node + ", or has yet to join the cluster.",
			Next:    "That can keep resources from starting on all controllers.",
			Action:  "Start Pacemaker on the host: systemctl start pacemaker",
		})})
	}
	if !c.NoneSupervises {
		return hosts
	}
	return slices.Insert(hosts, 0, entry(record.AllHosts, NoSupervisor, record.ActionRequired, record.Message{
		Problem: "No supervisor runs in the cluster.",
		Next:    "A host that fails is not evacuated.",
		Action:  "Unless the cluster is just starting, find what keeps the resource from starting: crm_mon -1rf",
	}))
}
