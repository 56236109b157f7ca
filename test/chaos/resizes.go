package chaos

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func (p *process) LastResize(ctx context.Context, id string) (resize nova.Resize, err error) {
	err = p.request(ctx, "account", id, func() (err error) { resize, err = p.direct().LastResize(ctx, id); return err })
	return resize, err
}

func (p *process) ConfirmResize(ctx context.Context, id string) error {
	return p.request(ctx, "confirm", id, func() error { return p.direct().ConfirmResize(ctx, id) })
}
