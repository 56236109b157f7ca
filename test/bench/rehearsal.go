package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// rehearsal compares what `nova-evac rehearse` predicts with what then happens, on the lab's real cluster and its
// real Nova. A rehearsal rests on the cloud's earlier evacuations, which the first dead host provides. Nova
// forgets the evacuations of deleted servers, so all servers stay.
func rehearsal(ctx context.Context) error {
	const instances = 20
	l, err := configured(ctx, lab.Nova, 3)
	if err != nil {
		return err
	}
	defer func() { _ = l.Down() }()
	hosts := []string{"compute-1", "compute-2", "compute-3"}
	for _, host := range append(hosts, "compute-4") {
		if err := l.SetKnob(host, "spawn_delay", "15"); err != nil {
			return err
		}
	}
	for n, host := range hosts {
		if _, err := l.Boot(ctx, instances, host); err != nil {
			return err
		}
		var predicted, measured downtimes
		if n > 0 {
			if predicted, err = reported(ctx, l, "rehearse", host); err != nil {
				return err
			}
		}
		if err := l.Kill(ctx, host, "power"); err != nil {
			return err
		}
		if _, err := recorded(ctx, l, host); err != nil {
			return err
		}
		if err := letIn(ctx, l, host); err != nil {
			return err
		}
		if measured, err = reported(ctx, l, "report", host); err != nil {
			return err
		}
		if measured.Counts.Back < instances {
			return fmt.Errorf("%s: %+v", host, measured.Counts)
		}
		if n > 0 {
			off := func(predicted, measured float64) string {
				return fmt.Sprintf("%.1f s predicted, %.1f s measured (%+.0f%%)", predicted, measured, 100*(predicted/measured-1))
			}
			tell("rehearsal", "downtime of the instances of "+host,
				fmt.Sprintf("median %s; maximum %s", off(predicted.Downtime.Median, measured.Downtime.Median),
					off(predicted.Downtime.Worst, measured.Downtime.Worst)), "within 20%")
		}
	}
	return nil
}

// downtimes is what the report of a host tells of how long its instances were away, in seconds.
type downtimes struct {
	Counts struct {
		Back int `json:"back"`
	} `json:"counts"`
	Downtime struct {
		Median float64 `json:"median_seconds"`
		Worst  float64 `json:"worst_seconds"`
	} `json:"downtime"`
}

// reported reads the report that a command of nova-evac prints of one host.
func reported(ctx context.Context, l *lab.Lab, command, host string) (d downtimes, err error) {
	out, err := l.Exec(ctx, "ctl1", "nova-evac", command, "--output", "json", host)
	if err != nil {
		return d, err
	}
	// A rehearsal may be of several hosts, and prints a list.
	out = strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(out), "["), "]")
	return d, json.Unmarshal([]byte(out), &d)
}
