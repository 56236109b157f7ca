package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/maintenance"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// The host still has DrainReason if Nova was down when its maintenance began. A host map calls it node-1.
func TestEndOfADrainEnablesNoHostInMaintenance(t *testing.T) {
	for window, wantEnabled := range map[string]bool{"node-1": false, "node-2": true} {
		cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1"}})
		if err := cloud.SetService("compute-1", nova.Disabled(nova.DrainReason)); err != nil {
			t.Fatal(err)
		}
		m := maintenance.Command{
			Disarmings: &store.Memory{}, Nova: novasim.Direct{Cloud: cloud}, Now: time.Now,
			Coverage: func(context.Context) (cluster.Coverage, error) {
				return cluster.Coverage{Nodes: map[string]cluster.Cover{"node-1": {Plug: "compute-1"}}}, nil
			},
			Directory: func(services []nova.Service) hostname.Directory {
				return hostname.NewDirectory(services, "", history.Clock{})
			},
		}
		if err := m.Disarmings.Disarm(t.Context(), record.Disarmed{Host: window, Parks: true}); err != nil {
			t.Fatal(err)
		}
		c := &cli.Context{Context: t.Context(), App: &cli.App{Writer: io.Discard}, Command: &cli.Command{}}
		endErr := endMaintenance(c, io.Discard, m, []string{"compute-1"})
		services, err := m.Nova.Services(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := services[0].Enabled; got != wantEnabled || (endErr == nil) != wantEnabled {
			t.Errorf("window of %s: enabled: got %v, want %v; the error is %v", window, got, wantEnabled, endErr)
		}
	}
}

func TestMaintenanceOfARemovedHostCanBeEnded(t *testing.T) {
	m := maintenance.Command{
		Disarmings: &store.Memory{}, Nova: novasim.Direct{Cloud: novasim.New(novasim.Config{Hosts: []string{"other"}})},
		Records:  &store.Memory{},
		Now:      time.Now,
		View:     func(context.Context) (cluster.View, error) { return cluster.View{}, nil },
		Coverage: func(context.Context) (cluster.Coverage, error) { return cluster.Coverage{}, nil },
		Directory: func(services []nova.Service) hostname.Directory {
			return hostname.NewDirectory(services, "", history.Clock{})
		},
	}
	if err := m.Disarmings.Disarm(t.Context(), record.Disarmed{Host: "compute-1", Parks: true}); err != nil {
		t.Fatal(err)
	}
	var notes strings.Builder
	c := &cli.Context{Context: t.Context(), App: &cli.App{Writer: io.Discard, ErrWriter: &notes}, Command: &cli.Command{}}
	err := endMaintenance(c, io.Discard, m, []string{"compute-1"})
	if left, _ := m.Disarmings.Disarmed(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("got %v and the windows %v, want neither", err, left)
	}
	if !strings.Contains(notes.String(), "nothing is enabled in Nova") {
		t.Errorf("got the notes %q, want no promise that a supervisor enables it", &notes)
	}
}
