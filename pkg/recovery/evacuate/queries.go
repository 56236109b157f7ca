package evacuate

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Queries lists the additional data that must be fetched before Decide.
type Queries struct {
	// Allocations holds the instances whose destination only placement knows.
	Allocations []string
	// AllRecords holds the instances for which all evacuation records are needed, regardless of host.
	AllRecords []string
	// Events holds the evacuations for which only the events show why they have not ended.
	Events []nova.Migration
}

// PendingQueries returns the queries that a situation needs, in the order of submission. Of the waiting instances, only
// the first max_in_flight count as about to be submitted.
func PendingQueries(s Situation, p settings.Policy) Queries {
	var all Queries
	waiting := 0
	for n, i := range judgeAll(s, p) {
		inst, intent := s.History.Instances[n], history.Ignore
		switch {
		case (i.State == record.InstanceWaiting || i.State == record.InstanceFailed) && s.CanReturn &&
			s.failingFor(inst) >= giveUpAfter:
			intent = history.Submit // it may wait for its host, which is safe only if it has no guest elsewhere
		case i.Reason == Collided:
			intent = history.Submit
		case i.isReady():
			waiting++
			if waiting <= p.MaxInFlight || s.AdmitRequested {
				intent = history.Submit
			}
		case i.State == record.InstanceFailed && !s.Now.Before(s.Attempts[i.ID].NotBefore):
			intent = history.Submit // it is submitted as soon as its guest's host is usable
		case i.State == record.InstanceSkipped &&
			(i.Decision.Skip != rules.NoSkip || i.Reason == LocalDisk || i.Reason == OffWithDisk),
			i.Reason == DiskUnseen, i.Reason == DiskAtRisk, i.Reason == DiskInDoubt && !s.AwaitsLooks:
			intent = history.Submit // it is submitted after all if it has a guest elsewhere by now
		case i.State == record.InstanceRebuilding:
			intent = history.Follow
		}
		q := inst.Queries(intent)
		all.Events = append(all.Events, q.Events...)
		if q.AllRecords {
			all.AllRecords = append(all.AllRecords, i.ID)
		}
		if q.Allocations {
			all.Allocations = append(all.Allocations, i.ID)
		}
	}
	mayNeedCheck := func(inst history.Instance) bool { has, _ := s.Facts.HasDiskOf(inst.Server); return has }
	if len(s.History.RefusingHostsSinceFencing()) == 0 && slices.ContainsFunc(s.History.Instances, mayNeedCheck) {
		all.Events = append(all.Events, s.History.UnreadFailures()...)
	}
	return all
}
