package history

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// A request that was taken for lost may still arrive, and collide with its retry. Each sets the instance's task, and the
// loser's error makes the winner fail too, possibly after its guest has started. Both may write into one record, so only
// the events show where they went (seen on Nova 26.2).

// Collision returns the hosts that have begun the instance's last request, and a late request or a copy beside it. It
// returns nil if there was no such collision. A host that Nova does not name is empty.
func (i Instance) Collision() (hosts []string) {
	if i.Last == nil || i.Last.Events.Started.IsZero() {
		return nil
	}
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.isLateBeside(*i.Last) {
			hosts = append(hosts, e.Events.hosts()...)
		}
	}
	if len(hosts) == 0 && !i.Last.Events.isDoubled() {
		return nil
	}
	hosts = append(hosts, i.Last.Events.hosts()...)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// isLateBeside reports whether e, or a copy of it, has proceeded beside its retry. A single request must have waited
// for so long that it was retried as lost.
func (e Evacuation) isLateBeside(retry Evacuation) bool {
	events := e.Events
	began := cmp.Or(events.LastStarted, events.Started)
	if began.IsZero() && events.Err == "" { // it may be about to
		began = events.Taken
	}
	wasLate := began.Sub(e.Created) >= redeliveryTimeout || events.isDoubled()
	hasOverlapped := !began.Before(retry.Created) || events.FailedAt.After(retry.Created)
	return e.ID < retry.ID && wasLate && hasOverlapped
}

// WasRetriedAsLost reports whether the records of an instance's evacuations from one host show the retry of a request
// that no destination had begun. Such a retry takes the older record, which is still accepted.
func WasRetriedAsLost(records []nova.Migration) bool {
	return slices.ContainsFunc(records, func(lost nova.Migration) bool {
		return slices.ContainsFunc(records, func(retry nova.Migration) bool {
			return retry.Created.Sub(lost.Created) >= redeliveryTimeout && !lost.Updated.Before(retry.Created)
		})
	})
}

// SecondGuests returns the hosts other than host on which one of several colliding evacuations may have started a
// guest, in order. Each host that has begun a doubled request is among them. operations are those of the instance,
// newest first.
func SecondGuests(host string, operations []nova.Operation) (others []string) {
	var guests []nova.ActionEvent // of older requests
	for _, o := range slices.Backward(operations) {
		for _, step := range o.Steps {
			if o.IsDoubledEvacuation() {
				others = append(others, step.Host)
			}
			hasStartedGuest := step.Result == "Success" || step.Exception.Guest == nova.MayHaveStartedGuest
			if o.Name != "evacuate" || !hasStartedGuest {
				continue
			}
			for _, older := range guests {
				hasOverlapped := older.Finished.After(o.Started)
				isOneOnHost := older.Host == host || step.Host == host
				if hasOverlapped && isOneOnHost {
					others = append(others, older.Host, step.Host)
				}
			}
			guests = append(guests, step)
		}
	}
	others = slices.DeleteFunc(others, func(other string) bool { return other == host || other == "" })
	slices.Sort(others)
	return slices.Compact(others)
}
