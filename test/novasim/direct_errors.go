package novasim

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ServersInError lists those of ServersChangedSince that are in error.
func (d Direct) ServersInError(ctx context.Context, since time.Time) ([]nova.Server, error) {
	servers, err := d.ServersChangedSince(ctx, since)
	return slices.DeleteFunc(servers, func(s nova.Server) bool { return s.VMState != "error" }), err
}
