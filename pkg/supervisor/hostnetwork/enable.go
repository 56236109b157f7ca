package hostnetwork

import (
	"context"
	"slices"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Services is the part of Nova that an Enabler uses.
type Services interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Enable(ctx context.Context, service nova.Service) error
}

// Enabler provides Options.Enable.
type Enabler struct {
	Nova         Services
	EnsureQuorum func(context.Context) error
	// ReadMaintenance returns those of services whose hosts are in maintenance now, by host.
	ReadMaintenance func(ctx context.Context, services []nova.Service) (map[string]nova.Service, error)
	Log             *logrus.Entry
}

// Enable enables a host that awaits its network.
func (e Enabler) Enable(ctx context.Context, host string) error {
	if err := e.EnsureQuorum(ctx); err != nil {
		return err
	}
	services, err := e.Nova.Services(ctx)
	isDue := func(one nova.Service) bool { return one.Host == host && one.MayEnable(nova.NetworkIsBack) }
	n := slices.IndexFunc(services, isDue)
	if err != nil || n < 0 {
		return err
	}
	inMaintenance, err := e.ReadMaintenance(ctx, services[n:n+1])
	if err != nil || len(inMaintenance) > 0 { // the disabler replaces the reason
		return err
	}
	e.Log.WithField("host", host).Info("Neutron no longer has the host's network agent as dead: enabling the host in Nova")
	if err := e.Nova.Enable(ctx, services[n]); err != nil {
		return err
	}
	_, err = e.Nova.Services(ctx) // for status
	return err
}
