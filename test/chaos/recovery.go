package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- the recovery of hosts without a record, which must do no harm among failures; site.go shows that it works

func (p *process) Uptime(ctx context.Context, host string) (uptime time.Duration, err error) {
	if !p.w.guards.areOn() {
		return 0, nova.ErrNotFound
	}
	err = p.request(ctx, "uptime", host, func() (err error) { uptime, err = p.direct().Uptime(ctx, host); return err })
	return uptime, err
}

// Reconnect has nothing to do: this cluster connects to every host that is not banned.
func (p *process) Reconnect(context.Context) error { return p.awaitRunnable() }

// PowerStatus knows nothing, so that only a host that has failed is fenced for being gone.
func (p *process) PowerStatus(context.Context, string) (cluster.PowerStatus, error) {
	return cluster.PowerUnknown, p.awaitRunnable()
}

func (*process) AgentError(context.Context, string, string) string { return "" }

// NoteHealthFencing is never called: these hosts have no health attributes.
func (*process) NoteHealthFencing(context.Context, record.HealthFencing) error {
	return errors.ErrUnsupported
}
