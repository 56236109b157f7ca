package history

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/nova"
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
	if i.Last.Events.Rebuilds > 1 {
		hosts = append(hosts, i.Last.Events.OtherHost)
	}
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.isLateBeside(*i.Last) {
			hosts = append(hosts, e.Events.Host)
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	hosts = append(hosts, i.Last.Events.Host)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// isLateBeside reports whether e had waited for so long that it was retried, and has then proceeded beside the retry.
func (e Evacuation) isLateBeside(retry Evacuation) bool {
	events := e.Events
	began := events.Started
	if began.IsZero() && events.Err == "" { // it may be about to
		began = events.Taken
	}
	wasLate := e.ID < retry.ID && began.Sub(e.Created) >= redeliveryTimeout
	return wasLate && (!began.Before(retry.Created) || events.FailedAt.After(retry.Created))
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

// SecondGuest returns a host other than host on which one of two colliding evacuations has started a guest, or "".
// operations are those of the instance, newest first.
func SecondGuest(host string, operations []nova.Operation) string {
	var guests []nova.ActionEvent // of older requests
	for _, o := range slices.Backward(operations) {
		for _, step := range o.Steps {
			if o.Name != "evacuate" || step.Result != "Success" && !FailedAfterSpawn(step.Details) {
				continue
			}
			for _, older := range guests {
				switch {
				case older.Host == step.Host, !older.Finished.After(o.Started):
				case older.Host == host:
					return step.Host
				case step.Host == host:
					return older.Host
				}
			}
			guests = append(guests, step)
		}
	}
	return ""
}
