package status

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Controllers has the faults of the controllers that a reader finds in the cluster itself, since no supervisor may be
// left to report them.
type Controllers struct {
	// NoneSupervises is true if supervisors are meant to run, and none does.
	NoneSupervises bool
	// WithoutPacemaker are the full members on which corosync runs, and Pacemaker does not.
	WithoutPacemaker []string
	// Since is when the reader found the faults.
	Since time.Time
}

func (c Controllers) entry(host string, cause Cause, urgency record.Urgency, m record.Message) Host {
	m.Reason = record.ReasonUnprotected
	h := Host{Host: host, Phase: Unprotected, Cause: cause, Since: c.Since, Updated: c.Since}.WithStatus(record.Join(m))
	h.Urgency = urgency
	return h
}

// stoppedMembers adds the members without Pacemaker. One that is already listed keeps its own status, such as that of
// its maintenance.
func (s Sources) stoppedMembers(hosts []Host) []Host {
	for _, node := range s.Controllers.WithoutPacemaker {
		hosts = WithUnprotected(hosts, []Host{s.Controllers.entry(node, NotMonitored, record.Deferred, record.Message{
			Problem: "Pacemaker has stopped on " + node + ", or has yet to join the cluster.",
			Next:    "That can keep resources from starting on all controllers.",
			Action:  "Start Pacemaker on the host: systemctl start pacemaker",
		})})
	}
	return hosts
}

func (s Sources) noSupervisor(hosts []Host) []Host {
	c := s.Controllers
	if !c.NoneSupervises {
		return hosts
	}
	return slices.Insert(hosts, 0, c.entry(record.AllHosts, NoSupervisor, record.ActionRequired, record.Message{
		Problem: "No supervisor runs in the cluster.",
		Next:    "A host that fails is not evacuated.",
		Action:  "Unless the cluster is just starting, find what keeps the resource from starting: crm_mon -1rf",
	}))
}

// membership repeats what the local supervisor does with its records, since it may not have responded.
func (s Sources) membership(hosts []Host) []Host {
	for n, h := range hosts {
		hosts[n] = h.WithMembership(s.View)
	}
	return hosts
}
