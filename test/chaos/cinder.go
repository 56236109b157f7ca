package chaos

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ---- the queries to Cinder that explain a slow or failed rebuild. No fault strikes them, since safety depends on none.

func (p *process) HalfAttached(ctx context.Context, servers []nova.Server) (map[string]string, error) {
	return p.direct().HalfAttached(ctx, servers)
}

func (p *process) DownBackends(ctx context.Context, volumes []string) (map[string]string, error) {
	return p.direct().DownBackends(ctx, volumes)
}
