// Package inspection has package remedy inspect the instances of a recorded host, with what the supervisor knows. It also
// resets those that have arrived in error.
package inspection

import (
	"context"
	"errors"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// Nova is the part of the Nova API that an Inspector uses. *nova.Client implements it.
type Nova interface {
	remedy.Nova
	Server(ctx context.Context, id string) (nova.Server, error)
	Reset(ctx context.Context, id, vmState string) error
	Stop(ctx context.Context, id string) error
}

// Findings is the part of *findings.Latest that an Inspector uses.
type Findings interface {
	AwaitMonitors(ctx context.Context)
	GuestReports() history.GuestReports
}

// Inspector inspects instances. It is safe for concurrent use.
type Inspector struct {
	settings.Settings
	Nova     Nova
	Facts    *facts.Facts
	Findings Findings
	Log      *logrus.Entry
}

// Of returns an inspection of r's host, whose nova-compute runs. host is its name in Nova.
func (in *Inspector) Of(r record.Record, host string, fencing history.FencingTime, first bool) remedy.Inspection {
	return remedy.Inspection{Nova: in.Nova, Host: host, Fencing: fencing, First: first, Now: in.Facts.NovaNow,
		AllGuests: r.StartsAllGuests(), Rules: in.Policy.Rules.Instances, Settled: map[string]bool{},
		GuestReports: in.Findings.GuestReports}
}

// StillDown returns the instances that are down on a host which is in service again. It changes nothing. settled is as
// in remedy.Inspection.
func (in *Inspector) StillDown(
	ctx context.Context, r record.Record, service nova.Service, settled map[string]bool,
) ([]remedy.Instance, error) {
	inspection := in.Of(r, service.Host, in.Facts.FencingTime(r, service), false)
	inspection.Settled = settled
	return inspection.Down(ctx, map[string]bool{})
}

// ErrChanged means that an instance is no longer as it was inspected.
var ErrChanged = errors.New("it has changed")

// CheckUnchanged reads an instance anew. A sweep takes a while, and Nova has no reset that depends on the current state.
func (in *Inspector) CheckUnchanged(ctx context.Context, i remedy.Instance) error {
	now, err := in.Nova.Server(ctx, i.ID)
	if err == nil && !now.IsUnchangedSince(i.Server) {
		return ErrChanged
	}
	return err
}
