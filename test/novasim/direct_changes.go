package novasim

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ServersChangedSince lists the instances of all hosts that were modified at since or later. It omits a dead cell.
func (d Direct) ServersChangedSince(_ context.Context, since time.Time) ([]nova.Server, error) {
	servers := slices.DeleteFunc(d.Cloud.Servers(""), func(s Server) bool {
		return s.Updated.Before(seconds(since)) || d.Cloud.QueryCellOf(s.Host) != nil
	})
	if err := d.Cloud.CanShowServers(); err != nil && len(servers) > 0 {
		return nil, failure("list the instances that have changed", err)
	}
	return each(servers, func(s Server) nova.Server { return s.Server }), nil
}
