package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// serviceLister is how fence_nova_patience reads Nova's heartbeats. It logs in as the commands do, with the parameters of
// the supervisors' resource, so the device needs no credentials of its own.
type serviceLister struct {
	client    *nova.Client
	domain    string
	hasWarned bool
}

// list implements sparing.ListServices. It warns of the first error.
func (a *serviceLister) list(ctx context.Context, c cib.Config) hostname.Directory {
	services, err := a.services(ctx, c)
	if err == nil {
		return hostname.NewDirectory(services, a.domain, history.ClockOf(a.client.Skew()))
	}
	if !a.hasWarned && ctx.Err() != context.Canceled {
		a.hasWarned = true
		fmt.Fprintf(sanitizer{os.Stderr}, "WARNING: read the heartbeats in Nova: %v\n", err)
	}
	return hostname.Directory{}
}

func (a *serviceLister) services(ctx context.Context, c cib.Config) ([]nova.Service, error) {
	if a.client == nil {
		resource := func() config.Resource { return config.FromResource(c, config.SecretsDir) }
		cfg, err := loadFrom(config.Sources{Resource: resource}, io.Discard)
		if err != nil {
			return nil, err
		}
		a.domain = cfg.Supervisor.Domain
		if a.client, err = connectAsAgent(cfg); err != nil {
			return nil, err
		}
	}
	return a.client.Services(ctx)
}
