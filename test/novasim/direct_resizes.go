package novasim

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// LastResize returns the newest resize or cold migration of an instance.
func (d Direct) LastResize(_ context.Context, id string) (nova.Resize, error) {
	account, err := d.account(id)
	if err != nil {
		return nova.Resize{}, err
	}
	var own []nova.Migration
	for _, m := range slices.Backward(d.Cloud.Migrations("")) {
		if m.Instance == id {
			own = append(own, m.Migration)
		}
	}
	return account.LastResize(own)
}

// ConfirmResize confirms an instance's resize or cold migration.
func (d Direct) ConfirmResize(_ context.Context, id string) error {
	confirm := func() error { return d.Cloud.ConfirmResize(id, d.request(id)) }
	return d.write("confirm the resize of instance "+id, confirm)
}
