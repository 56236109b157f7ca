package supervisor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// guestHosts implements guests.State.
type guestHosts struct {
	facts      *facts.Facts
	account    func() hostmonitor.Account
	hasGate    func(node string) bool
	readVetoes func(ctx context.Context, r record.Record, host string) (permit.Vetoes, error)
}

func (g guestHosts) Hosts() []hostmonitor.HostState {
	hosts := slices.Clone(g.account().Hosts)
	for n, h := range hosts {
		if g.hasGate(h.Node) {
			hosts[n].UnseenSince = g.facts.Sightings.UnseenSince(h.Node, g.facts.Now())
		}
	}
	return hosts
}

func (g guestHosts) MayRestart(ctx context.Context, h hostmonitor.HostState) (bool, error) {
	view, err := g.facts.ViewNow(ctx)
	if err != nil || !view.Quorum || g.facts.Rank(view) > 0 {
		return false, err
	}
	vetoes, err := g.readVetoes(ctx, record.Record{Host: g.account().Plugs[h.Node], Node: h.Node}, h.Service.Host)
	return err == nil && (vetoes | permit.OfView(view, h.Node)).Allow(permit.RestartGuest), err
}
