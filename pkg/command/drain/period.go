package drain

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file stores when a drain began and ended. Nova's records of that period say which instances it has moved.

// storeBeginning begins the period of each source, unless this run repeats a drain. A failure costs only the way back,
// so it ends nothing.
func (d *Drain) storeBeginning(ctx context.Context) {
	stored, readErr := d.Drains.Drains(ctx)
	now := d.novaTime(d.Now()).Add(-timing.ClockMargin)
	for _, host := range d.Hosts {
		err := readErr
		if last, isStored := stored[host]; err == nil && (!isStored || !isContinued(last, d.before[host], now)) {
			err = d.Drains.PutDrain(ctx, record.Drained{Host: host, From: now})
		}
		if err != nil {
			d.note("--move-back will not find this drain of " + host + ": " + record.Foreign(err.Error()))
		}
	}
}

// isContinued reports whether a new run belongs to a host's last drain. The playbook patch enables a host whose drain
// has failed, without ending that drain, and is soon run again.
func isContinued(last record.Drained, s nova.Service, now time.Time) bool {
	isRecent := now.Sub(last.From) < nova.MaxLiveMigrationAge
	return last.IsOpen() && (!s.Enabled || isRecent)
}

// End stores that the drains of hosts are over, if they have open ones. client must have had an answer from Nova, which
// gives it Nova's clock.
func End(ctx context.Context, drains store.Drains, client *nova.Client, hosts []string, now time.Time) error {
	stored, err := drains.Drains(ctx)
	for _, host := range hosts {
		if last, isStored := stored[host]; err == nil && isStored && last.IsOpen() {
			last.Until = now.Add(client.Skew().Max + timing.ClockMargin)
			err = drains.PutDrain(ctx, last)
		}
	}
	return err
}
