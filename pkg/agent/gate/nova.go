package gate

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file has the checks that a gate makes in place of a supervisor, when no record tells it about the release.

const (
	// hazardInterval is how long a hazard or a failure of nova.CheckStart counts before the check is repeated. It costs
	// several requests for each evacuated instance, and a gate may wait for days.
	hazardInterval = 30 * time.Second
	// lostRecordTimeout is how long a host without a record waits for Nova's list of services.
	lostRecordTimeout = 10 * time.Second
)

// startCheck is a result of nova.CheckStart.
type startCheck struct {
	hazard nova.StartHazard
	err    error
	at     time.Time
}

// checkStart returns the state of the gate of a forced-down host that has no record, or cannot read it. The gate is
// closed while a start would do harm, unless the marker shows a supervisor's release.
func (g Gate) checkStart(ctx context.Context, service nova.Service, services []nova.Service) (gateState, error) {
	if marker, _ := record.ParseMarker(service.DisabledReason); marker.Released {
		return gateState{}, nil
	}
	last := g.lastCheck
	if last == nil {
		last = new(startCheck)
	}
	if harmless := last.err == nil && last.hazard.IsZero(); harmless || time.Since(last.at) >= hazardInterval {
		last.hazard, last.err = nova.CheckStart(ctx, g.Nova, service, services)
		last.at = time.Now()
	}
	switch {
	case last.err != nil:
		return gateState{}, suspectedFencing{fmt.Errorf(
			"%s is forced down in Nova, and its queued requests cannot be checked: %w", service.Host, last.err)}
	case last.hazard.IsZero():
		return gateState{}, nil
	case !service.Fenced(): // an operator's reason may have left no room for the marker, so no release can show
		return gateState{}, suspectedFencing{fmt.Errorf("%s is forced down in Nova without a marker, and %s",
			service.Host, describeHazard(last.hazard, service.Host))}
	}
	return gateState{reason: describeHazard(last.hazard, service.Host), awaitsRelease: service.Host}, nil
}

func describeHazard(h nova.StartHazard, host string) string {
	switch {
	case h.Leaving != "":
		return fmt.Sprintf("Nova is evacuating instance %s from %s", h.Leaving, host)
	case h.OldDisks:
		return fmt.Sprintf("an instance that has left %s may run on a blank disk, and need its old one", host)
	case h.Rebuild != "":
		return fmt.Sprintf("a rebuild of another host's instance %s may be queued for %s", h.Rebuild, host)
	}
	return fmt.Sprintf("a user's '%s' of instance %s may be queued for %s, which the instance has left",
		h.Request.Name, h.Request.Instance, host)
}

// checkLostRecord returns the state of a gate that none of the records holds. If Nova has the host as fenced and it has
// no record at all, the CIB has lost that, and no supervisor has restored it yet.
//
// The gate is open if Nova does not list its services: otherwise no host could start while the API is down.
func (g Gate) checkLostRecord(ctx context.Context, records []record.Stored) (gateState, error) {
	listing, cancel := context.WithTimeout(ctx, lostRecordTimeout)
	defer cancel()
	services, err := g.Nova.Services(listing)
	if err != nil {
		return gateState{}, ctx.Err()
	}
	hosts := hostname.NewDirectory(services, "", history.Clock{})
	m := hosts.Named(g.Host)
	if m.State != hostname.Unique || !m.Service.Fenced() || len(hosts.ByHost(records)[m.Service.Host]) > 0 {
		return gateState{}, nil
	}
	return g.checkStart(ctx, m.Service, services)
}
