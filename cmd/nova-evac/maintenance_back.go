package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file is 'nova-evac maintenance --move-back'.

// moveBack returns the drained instances to their hosts. With --end, it first ends what is left of their maintenance.
func moveBack(c *cli.Context, m maintenance.Command, names []string) error {
	format, err := drainFormats.selected(c)
	if err != nil {
		return err
	}
	view := newDrainView(c, format)
	if c.Bool("end") {
		m.Nova, m.Directory, m.NovaErr = maintenanceNova(c)
		if err := endMaintenance(c, view.out, m, names); err != nil {
			return err
		}
	}
	d, err := planBack(c, m, names)
	if err != nil {
		return fmt.Errorf("maintenance: no instance has moved back: %w", err)
	}
	view.print(d.Report().PlanText)
	err = view.run(c.Context, d)
	switch {
	case err == nil:
	case c.Context.Err() != nil:
		err = fmt.Errorf("maintenance: %w. Repeat this command to continue", errInterrupted)
	default:
		err = fmt.Errorf("maintenance: %w. Remove the cause before you repeat this command", err)
	}
	return printDrainResult(c, format, drainResult{Report: d.Report()}, err)
}

// planBack waits until the hosts may have their instances, and finds those.
func planBack(c *cli.Context, m maintenance.Command, names []string) (*drain.Drain, error) {
	conn, err := openConnections(c)
	if err != nil {
		return nil, err
	}
	m.Nova, m.Directory = conn.nova, directoryOf(conn.cfg, conn.nova)
	options, err := conn.drainOptions(c, m, names)
	if err != nil {
		return nil, err
	}
	reader := &statusReader{backend: conn.backend, accounts: accountant{c: c}, onCluster: true, names: names}
	protection := func(ctx context.Context) error {
		if conn.power == nil { // a records file has no cluster to ask
			return nil
		}
		_, err := reader.requireProtection(ctx, names, nil)
		return err
	}
	if err := drain.AwaitHomes(c.Context, options, protection, m.Notice); err != nil {
		return nil, err
	}
	options, err = conn.drainOptions(c, m, names) // a host that was down had no monitor to ask
	if err != nil {
		return nil, err
	}
	if err := drain.End(c.Context, conn.records, conn.nova, options.Hosts, time.Now()); err != nil {
		return nil, err
	}
	return drain.PlanBack(c.Context, options)
}

// storeEndOfDrains ends the period of each host's drain. If Nova is down, --move-back does that later.
func storeEndOfDrains(c *cli.Context, m maintenance.Command, names []string) error {
	client, hasClient := m.Nova.(*nova.Client)
	if !hasClient {
		return nil
	}
	b, err := openBackend(c.String("records"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context, maintenance.NovaTimeout)
	defer cancel()
	stored, err := b.records.Drains(ctx)
	hasOpenDrain := false
	for _, d := range stored {
		hasOpenDrain = hasOpenDrain || d.IsOpen()
	}
	if !hasOpenDrain {
		return err
	}
	for _, name := range names {
		if services, novaErr := m.ServicesOf(ctx, []string{name}); novaErr == nil {
			err = errors.Join(err, drain.End(ctx, b.records, client, []string{services[0].Host}, time.Now()))
		}
	}
	return err
}
