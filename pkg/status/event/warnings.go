package event

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// lastingAfter is how long a host may be on its way into the cluster, or a source stay unread, before that is
// announced. The alert rules wait equally long.
const lastingAfter = timing.MaxBoot

// mattersOfWarnings returns the matters that belong to no entry. A single failure has the event Fenced.
func mattersOfWarnings(s status.Snapshot, now time.Time) (all []matter) {
	add := func(t topic, cause status.Cause, text string, after time.Duration) {
		all = append(all, matter{
			topic: t, detail: string(cause), onset: roughTime(now) + " " + string(cause), after: after,
			Name: Unprotected, Host: t.host, Cause: cause, Reason: text, ReasonCode: record.ReasonUnprotected,
			Urgency: record.Deferred,
		})
	}
	for _, w := range s.Warnings.Open() {
		var after time.Duration
		if w.Cause == status.OutsideCluster {
			after = lastingAfter
		}
		for _, host := range w.Hosts {
			add(topic{host, warnedOf}, w.Cause, w.Text, after)
		}
	}
	// An outage of Nova or of the cluster has an entry of its own.
	if len(s.Unread) > 0 && !s.Unread.Has(status.SourceNova, status.SourceCluster) {
		add(topic{record.AllHosts, notKnown}, status.SourcesUnread, s.Unread.String(), lastingAfter)
	}
	return all
}
