package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// meterDelay is how long the lab's processes may take to publish their work.
const meterDelay = 400 * time.Millisecond

// prices measures the work of each kind of request with which nova-evac polls, after an evacuation that began at a time.
// It gives each as a share of the work of one instance's evacuation. simulated_test.go weighs requests with them.
func (b novaBench) prices(ctx context.Context, began time.Time, evacuation float64) (string, error) {
	moved, err := b.client.ServersChangedSince(ctx, began)
	if err != nil {
		return "", err
	}
	if len(moved) == 0 {
		return "", errors.New("no evacuated instance is listed")
	}
	var all []string
	for _, request := range []struct {
		what string
		send func() (any, error)
	}{
		{"the services", func() (any, error) { return b.client.Services(ctx) }},
		{"a hypervisor", func() (any, error) { return b.client.InstanceIDsOn(ctx, novaHost) }},
		{"an empty list of instances", func() (any, error) { return b.client.Rebuilding(ctx, novaHost) }},
		{fmt.Sprint("a list of ", len(moved)), func() (any, error) { return b.client.ServersChangedSince(ctx, began) }},
		{"their migrations", func() (any, error) { return b.client.Evacuations(ctx, novaHost, began) }},
		{"one instance", func() (any, error) { return b.client.Server(ctx, moved[0].ID) }},
		{"its diagnostics", func() (any, error) { return b.client.Diagnostics(ctx, moved[0].ID) }},
	} {
		work, err := b.medianWork(request.send)
		if err != nil {
			return "", fmt.Errorf("%s: %w", request.what, err)
		}
		all = append(all, fmt.Sprintf("%s %.1f%%", request.what, 100*float64(work)/evacuation))
	}
	return strings.Join(all, ", "), nil
}

// medianWork repeats a request, because a heartbeat may fall into any one measurement.
func (b novaBench) medianWork(send func() (any, error)) (int64, error) {
	var all []int64
	for range 7 {
		before, err := b.effort()
		if err != nil {
			return 0, err
		}
		if _, err := send(); err != nil {
			return 0, err
		}
		time.Sleep(meterDelay)
		after, err := b.effort()
		if err != nil {
			return 0, err
		}
		all = append(all, after.work-before.work)
	}
	slices.Sort(all)
	return all[len(all)/2], nil
}
