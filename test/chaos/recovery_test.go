package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// ---- the recovery of hosts without a record, which must do no harm among failures; site_test.go shows that it works

// recoverWith lets a supervisor act on hosts without a record. Runs with a guard off look for other harm.
func (p *process) recoverWith(o *supervisor.Options) {
	if p.w.guards.areOn() {
		o.Recovery, o.Uptime = p, p.Uptime
	}
}

func (p *process) Uptime(ctx context.Context, host string) (uptime time.Duration, err error) {
	err = p.request(ctx, "uptime", host, func() (err error) { uptime, err = p.direct().Uptime(ctx, host); return err })
	return uptime, err
}

// Reconnect has nothing to do: this cluster connects to every host that is not banned.
func (p *process) Reconnect(context.Context) error { return p.awaitRunnable() }

// PowerStatus knows nothing, so that only a host that has failed is fenced for being gone.
func (p *process) PowerStatus(context.Context, string) (cluster.PowerStatus, error) {
	return cluster.PowerUnknown, p.awaitRunnable()
}

func (p *process) Publish(_ context.Context, list cluster.NodeList, nodes []string) error {
	err := p.awaitRunnable()
	if err == nil && list == cluster.ShutDownNodes { // this cluster has no cold start
		p.w.shutdowns.Store(p.node.name, nodes)
	}
	return err
}

func (p *process) Published(context.Context, cluster.NodeList) (map[string][]string, error) {
	all := map[string][]string{}
	for controller, nodes := range p.w.shutdowns.Range {
		all[controller.(string)] = nodes.([]string)
	}
	return all, p.awaitRunnable()
}

func (*process) AgentError(context.Context, string, string) string { return "" }

// NoteHealthFencing is never called: these hosts have no health attributes.
func (*process) NoteHealthFencing(context.Context, record.HealthFencing) error {
	return errors.ErrUnsupported
}
