package main

import (
	"context"
	"errors"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// restartPollInterval is the time between two polls of a host that has a record, and whose nova-compute runs.
const restartPollInterval = 5 * time.Second

// awaitRestart is `gate --await-restart`.
func awaitRestart(ctx context.Context, g gate.Gate) error {
	if g.Node == nil || g.Stamp == nil {
		return misuse("gate: --await-restart needs the cluster's records, and a --state-dir")
	}
	g.PollInterval = restartPollInterval
	watch := gate.RestartWatch{Gate: g, Announce: cluster.AnnounceRestartWatch, Take: g.Stamp.TakeRestart}
	err := watch.Wait(ctx)
	if errors.Is(err, gate.ErrNotRecorded) {
		return &exitError{exitNotYet, err}
	}
	return err
}
