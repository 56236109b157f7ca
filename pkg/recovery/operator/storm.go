package operator

import (
	"context"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// ErrNoStorm is returned by Commands.Storm if no host is held because too many are down.
var ErrNoStorm = errors.New("no host is held by a storm")

// Skipped is a fenced host that an operator has to admit by name.
type Skipped struct {
	Host string
	// Why is a clause, such as "an operator holds it".
	Why string
}

// Storm returns the hosts that can be admitted together because only a storm holds them, and the other fenced hosts
// that are not returning yet. Both are named as in their records. disarmed are the maintenance windows.
func (o Commands) Storm(ctx context.Context, disarmed []record.Disarmed) (hosts []string, skipped []Skipped, err error) {
	in, err := takeInventory(ctx, o.Nova, o.Records, o.Domain)
	if err != nil {
		return nil, nil, err
	}
	if !slices.ContainsFunc(in.records, func(r record.Stored) bool {
		return heldByStorm(r) || r.Request == record.RequestAdmit
	}) {
		return nil, nil, ErrNoStorm
	}
	for _, r := range in.records {
		if r.Err == nil && r.Phase == record.Returning && r.Request == "" && !r.PurgeDue {
			continue
		}
		match := in.directory.Of(r.Record)
		why := whySkipped(r, match, disarmed)
		if why == "" && r.Request == "" { // the counts start over with each fencing, and may lag behind Nova
			hasBegun, err := nova.IsPartlyEvacuated(ctx, o.Nova, match.Service.Host)
			if err != nil {
				return nil, nil, err
			}
			if hasBegun {
				why = partlyEvacuated
			}
		}
		if why == "" {
			hosts = append(hosts, r.Host)
		} else {
			skipped = append(skipped, Skipped{r.Host, why})
		}
	}
	return hosts, skipped, nil
}

const partlyEvacuated = "it is partly evacuated"

// whySkipped returns why the record of a host excludes it from an admission of all hosts, or "". A host that is not held
// yet is included if its evacuation has not begun: the storm is about to hold it, too.
func whySkipped(r record.Stored, match hostname.Match, disarmed []record.Disarmed) string {
	_, inMaintenance := hostname.Maintenance(disarmed, r.Record, match.Service.Host)
	switch {
	case inMaintenance:
		return ErrInMaintenance.Error()
	case r.Err != nil:
		return "its record cannot be read"
	case r.PurgeDue:
		return "its RPC queue has to be purged first"
	case r.Request == record.RequestForget:
		return "it is being forgotten"
	case match.State != hostname.Unique || r.Hold == record.HeldByName:
		return "its name in Nova is unresolved"
	case r.Request == record.RequestAdmit:
		return ""
	case r.Hold == record.HeldByOperator:
		return "an operator holds it"
	case !r.Unfinished():
		return "it is evacuated"
	case r.Done+r.Failed > 0 || r.Unconfirmed:
		return partlyEvacuated
	case r.Hold != record.HeldByGuard && (r.Hold != "" || r.Total > 0):
		return "its evacuation has begun"
	}
	if _, covered := hostname.Disarmed(disarmed, r.Record, match.Service.Host); covered {
		return "it is disarmed"
	}
	if r.Status.Reason == record.ReasonMaintenance {
		return "it failed during maintenance"
	}
	return ""
}

// heldByStorm reports whether a host will be evacuated as soon as fewer hosts are down. Formats 1 to 4 do not say why
// the guard holds a host.
func heldByStorm(r record.Stored) bool {
	return r.Err == nil && r.Unfinished() && r.Request == "" && (r.Hold == record.HeldByGuard || r.Hold == "") &&
		(r.Status.Reason == record.ReasonStorm || r.Hold == record.HeldByGuard && r.Status.Reason == record.ReasonUnknown)
}

// OthersInStorm returns the hosts that a storm holds, except for the given ones. Admitting or forgetting those may end
// the storm.
func (o Commands) OthersInStorm(ctx context.Context, except []Host) ([]string, error) {
	all, err := o.Records.Query(ctx)
	named := map[string]bool{}
	for _, h := range except {
		named[h.Record.Host] = true
	}
	var others []string
	for _, r := range all {
		if heldByStorm(r) && !named[r.Host] {
			others = append(others, r.Host)
		}
	}
	return others, err
}
