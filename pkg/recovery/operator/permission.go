package operator

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Probe is nova.Client.MayEvacuate.
type Probe func(ctx context.Context, listed []nova.Server) error

// CheckPermission returns the result of probe for the instances of a host, or nil if it has none. A name that Nova does
// not know may be a node's, which only its fencing resolves. Any other host's instances then stand in.
func (b ManualEvacuation) CheckPermission(ctx context.Context, name string, probe Probe) error {
	in, err := takeInventory(ctx, b.Nova, b.Records, b.Domain)
	if err != nil {
		return err
	}
	lookup, err := in.find(name)
	if err != nil {
		return err
	}
	services := []nova.Service{lookup.match.Service}
	if lookup.match.State != hostname.Unique {
		services, err = b.Nova.Services(ctx)
		if err != nil {
			return err
		}
	}
	for _, service := range services {
		listed, err := b.Nova.Servers(ctx, service.Host)
		if err == nil {
			err = probe(ctx, listed)
		}
		if !errors.Is(err, nova.ErrNothingToProbe) {
			return err
		}
	}
	return nil
}
