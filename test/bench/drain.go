package main

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

const (
	drainedHost, drainedInstances = "compute-1", 50
	// migrationTime is short for a real guest, and ends between two polls.
	migrationTime = 5500 * time.Millisecond
)

// drainHost compares 'maintenance --migrate' with a plain loop, apart from the wait after the last migration. The runs
// mostly wait, so they share the time.
func drainHost(ctx context.Context) error {
	parallel := []int{1, 4}
	ours, plain := make([]float64, len(parallel)), make([]float64, len(parallel))
	var runs errgroup.Group
	for n, limit := range parallel {
		runs.Go(func() (err error) { ours[n], err = timeDrain(ctx, limit, drainByCommand); return err })
		runs.Go(func() (err error) { plain[n], err = timeDrain(ctx, limit, drainByLoop); return err })
	}
	if err := runs.Wait(); err != nil {
		return err
	}
	for n, limit := range parallel {
		moving := ours[n] - drain.LastWait.Seconds()
		tell("drain", fmt.Sprintf("%d live migrations of %.1f s, %d at a time", drainedInstances, migrationTime.Seconds(), limit),
			fmt.Sprintf("%.0f s with the forecast, %.2f × a plain loop", moving, moving/plain[n]), "1.10 ×")
	}
	return nil
}

// timeDrain returns the seconds in which empty drains a host of a new cloud.
func timeDrain(ctx context.Context, parallel int, empty func(context.Context, string, int) error) (float64, error) {
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-2", "compute-3", "compute-4"}, MoveTime: migrationTime,
		MigrationLimit: parallel, Instances: []novasim.Batch{{Host: drainedHost, Count: drainedInstances}}})
	server := httptest.NewServer(api.New(cloud, api.Config{Latency: 50 * time.Millisecond}))
	defer server.Close()
	began := time.Now()
	if err := empty(ctx, server.URL, parallel); err != nil {
		return 0, err
	}
	if left, moves := len(cloud.Servers(drainedHost)), len(cloud.Migrations("")); left > 0 || moves != drainedInstances {
		return 0, fmt.Errorf("%d instances are left after %d migrations", left, moves)
	}
	return time.Since(began).Seconds(), nil
}

func drainByCommand(_ context.Context, url string, parallel int) error {
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	_, err = measure(1, credentials(url), "", program, "maintenance", drainedHost, "--migrate", "--drain-only",
		"--parallel", strconv.Itoa(parallel), "--records", dir+"/records")
	return err
}

// drainByLoop lists the host once, and polls each instance as often as the command does.
func drainByLoop(ctx context.Context, url string, parallel int) error {
	client, err := nova.Connect(nova.Options{AuthURL: url + "/v3", Username: "admin", Password: "secret", ProjectName: "admin"})
	if err != nil {
		return err
	}
	servers, err := client.Servers(ctx, drainedHost)
	if err != nil {
		return err
	}
	var migrations errgroup.Group
	migrations.SetLimit(parallel)
	for _, server := range servers {
		migrations.Go(func() error {
			if err := client.LiveMigrate(ctx, server.ID, nova.Route{}); err != nil {
				return err
			}
			for range loop.Every(ctx, drain.PollInterval, loop.AfterInterval) {
				if now, err := client.Server(ctx, server.ID); err != nil || !now.Migrating() {
					return err
				}
			}
			return ctx.Err()
		})
	}
	return migrations.Wait()
}
