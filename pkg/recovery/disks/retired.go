package disks

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file decides which marks are deleted. A mark is the proof that a failed host's disks are in a storage, and that
// storage may also serve a cloud whose hosts we do not know. A mark that stays costs nothing.

// retirementAge is the age from which a mark may be deleted. It outlasts the outage of another cloud's host.
const retirementAge = 30 * 24 * time.Hour

// Abandoned returns the writers of the marks that are old, and have not changed since an earlier view: the writer's
// clock may be wrong. They are sorted, and by the first host of each group that has any. No host that is asked is among
// them.
func (v View) Abandoned(earlier View) map[string][]string {
	abandoned := map[string][]string{}
	for _, group := range v.Groups {
		reader := group.Hosts[0]
		marks := v.reports[reader].Marks
		for writer, mark := range marks.Seen {
			_, isAsked := v.reports[writer]
			isOld := marks.Written.Sub(mark) >= retirementAge
			if !isAsked && isOld && mark.Equal(earlier.markAt(reader, writer)) {
				abandoned[reader] = append(abandoned[reader], writer)
			}
		}
		slices.Sort(abandoned[reader])
	}
	return abandoned
}

// Retired returns those of the writers that Nova does not list, and that have no record. It returns none if the list
// may be incomplete.
func Retired(writers []string, services []nova.Service, records []record.Stored) []string {
	if len(services) == 0 || slices.ContainsFunc(services, func(s nova.Service) bool { return s.Partial }) {
		return nil
	}
	return lists.Without(writers, func(writer string) bool {
		isListed := slices.ContainsFunc(services, func(s nova.Service) bool { return s.Host == writer })
		isItsRecord := func(r record.Stored) bool { return hostname.Of(r.Record).Matches(writer) }
		return isListed || slices.ContainsFunc(records, isItsRecord)
	})
}
