package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// membersInterval is the least time between two queries of the members. In a large cluster, one takes seconds.
const membersInterval = time.Minute

// stoppedMembers finds the full members on which corosync runs without Pacemaker. Every stop and start of a controller
// passes through that state. The command shows it at once, but alerts and events must not, so a member counts only
// after timing.NormalBoot.
type stoppedMembers struct {
	// query returns those members. known is false if the cluster does not tell.
	query     func(context.Context) (nodes []string, known bool)
	queriedAt time.Time
	// firstSeen has the members that the last answer has named.
	firstSeen map[string]time.Time
	lasting   status.Controllers
}

func queryStoppedMembers(ctx context.Context) (nodes []string, known bool) {
	view, err := cluster.Pacemaker{}.View(ctx)
	if err != nil || !view.Quorum {
		return nil, false
	}
	nodes, err = cluster.Pacemaker{}.MembersWithoutPacemaker(ctx, view)
	return nodes, err == nil
}

// poll returns the members that count. It queries the cluster only if something may have changed, or a member is
// stopped: no alert reports that its Pacemaker is back. Without an answer, the last result stays.
func (m *stoppedMembers) poll(ctx context.Context, mayHaveChanged bool) status.Controllers {
	isWanted := mayHaveChanged || len(m.firstSeen) > 0
	if !isWanted || time.Since(m.queriedAt) < membersInterval {
		return m.lasting
	}
	m.queriedAt = time.Now()
	nodes, known := m.query(ctx)
	if !known {
		return m.lasting
	}
	before := m.firstSeen
	m.firstSeen, m.lasting = map[string]time.Time{}, status.Controllers{}
	for _, node := range nodes {
		since, wasStopped := before[node]
		if !wasStopped {
			since = m.queriedAt
		}
		m.firstSeen[node] = since
		if m.queriedAt.Sub(since) >= timing.NormalBoot {
			m.lasting.WithoutPacemaker = append(m.lasting.WithoutPacemaker, node)
			m.lasting.Since = timing.Later(m.lasting.Since, since)
		}
	}
	return m.lasting
}

// unexpectedlyStopped returns the members without Pacemaker, except those that an operator is known to work on.
func unexpectedlyStopped(s status.Sources) []string {
	if slices.ContainsFunc(s.Disarmed, func(d record.Disarmed) bool { return d.Host == record.AllHosts && !d.IsTrial() }) {
		return nil
	}
	return lists.Without(s.Controllers.WithoutPacemaker, func(node string) bool {
		isNode := func(host string) bool { return hostname.Matches(node, host) }
		return s.Census != nil && slices.ContainsFunc(s.Census.Maintenance, isNode)
	})
}
