package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func (e *evidence) ServersInError(ctx context.Context, since time.Time) ([]nova.Server, error) {
	return read(ctx, e.p, "server", "the errors", func(d novaDirect) ([]nova.Server, error) {
		return d.ServersInError(ctx, since)
	})
}
