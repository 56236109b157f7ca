package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/verify"
)

// countingCloud counts the requests that a verification sends to nova-api.
type countingCloud struct {
	*nova.Client
	diagnostics, lookups atomic.Int64
}

func (c *countingCloud) Diagnostics(ctx context.Context, id string) (nova.Diagnostics, error) {
	c.diagnostics.Add(1)
	return c.Client.Diagnostics(ctx, id)
}

func (c *countingCloud) Server(ctx context.Context, id string) (nova.Server, error) {
	c.lookups.Add(1)
	return c.Client.Server(ctx, id)
}

func (c *countingCloud) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	c.lookups.Add(1)
	return c.Client.Evacuations(ctx, host, since)
}

// verifyAll polls as the first supervisor does, until all instances that were evacuated since a time are working.
func verifyAll(ctx context.Context, cloud verify.Nova, since time.Time) error {
	tracker := verify.Tracker{Nova: cloud, Timeout: novaWait, Now: time.Now}
	tracker.Track(verify.Verification{Host: novaHost, Source: novaHost, Since: since})
	ctx, cancel := context.WithTimeout(ctx, novaWait)
	defer cancel()
	for tick := time.Tick(verify.PollInterval); tracker.Get(novaHost).Count(verify.Working) < novaServers; {
		select {
		case <-ctx.Done():
			return fmt.Errorf("not all instances work: %s", tracker.Get(novaHost).Encode())
		case <-tick:
			tracker.Poll(ctx, []string{novaHost}, 0)
		}
	}
	return nil
}
