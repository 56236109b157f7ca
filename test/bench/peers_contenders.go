package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// contender is a product with its settings.
type contender struct {
	name string
	// poll is the longest interval at which it looks for a dead host.
	poll time.Duration
	// masakari names the settings of Masakari's API and engine. It is empty for the other products.
	masakari string
	// configure sets the product up in an empty cluster.
	configure func(context.Context, *lab.Lab) error
	// kill kills the process that evacuates novaHost.
	kill func(context.Context, *lab.Lab) error
	// patience is longer than any pause that it makes between two requests, on a day.
	patience map[day]time.Duration
}

// twoRetries outlasts two rounds of a peer that looks for unfinished work every ten seconds.
const twoRetries = 25 * time.Second

var (
	novaEvac = &contender{name: "nova-evac", poll: 3 * time.Second, configure: loadExample, kill: killOwner,
		patience: map[day]time.Duration{failingDay: 5 * time.Minute, killingDay: 5 * time.Minute}}
	novaEvacuate = &contender{name: "NovaEvacuate, tuned", poll: 10 * time.Second,
		configure: configurePeer("tuned", "novaevacuate"), kill: killNovaEvacuate,
		// It takes up an evacuation that has been abandoned for a minute.
		patience: map[day]time.Duration{failingDay: twoRetries, killingDay: time.Minute + twoRetries}}
	novaEvacuateOfTripleO = &contender{name: "NovaEvacuate, TripleO's timers", poll: 20 * time.Second,
		configure: configurePeer("tripleo", "novaevacuate")}
	masakariOfKolla = &contender{name: "Masakari, kolla-ansible's settings", poll: time.Minute, masakari: "kolla",
		configure: configureMasakari("kolla", "none")}
	tunedMasakari = &contender{name: "Masakari, tuned", poll: 3 * time.Second, masakari: "tuned",
		configure: configureMasakari("tuned", "ipmi"), kill: killMasakariEngine,
		patience: map[day]time.Duration{failingDay: twoRetries, killingDay: twoRetries}}

	contenders = []*contender{novaEvac, novaEvacuate, novaEvacuateOfTripleO, tunedMasakari, masakariOfKolla}
)

// loadExample loads the configuration that we ship.
func loadExample(ctx context.Context, l *lab.Lab) error {
	example, err := os.ReadFile("crm-examples/nova-evac.crm")
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "nova-evac-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	config := filepath.Join(dir, "example.crm")
	if err := os.WriteFile(config, []byte(lab.ExampleWithIPMI(string(example), lab.Nova, 3)), 0o600); err != nil {
		return err
	}
	return l.LoadConfig(ctx, config)
}

// configurePeer takes the arguments of test/lab/peers/configure.sh.
func configurePeer(timers, fencing string) func(context.Context, *lab.Lab) error {
	return func(ctx context.Context, l *lab.Lab) error { return l.Peers(ctx, "configure.sh", timers, fencing) }
}

// configureMasakari is configurePeer with Masakari's host monitors.
func configureMasakari(timers, fencing string) func(context.Context, *lab.Lab) error {
	return func(ctx context.Context, l *lab.Lab) error {
		if err := configurePeer(timers, fencing)(ctx, l); err != nil {
			return err
		}
		return l.Peers(ctx, "masakari.sh", "monitors")
	}
}

// killOwner kills the supervisor that has claimed novaHost.
func killOwner(ctx context.Context, l *lab.Lab) error {
	out, err := l.Exec(ctx, "ctl1", "nova-evac", "status", "--output", "json")
	var hosts []struct{ Host, Owner string }
	// The exit code of status also tells of the evacuation.
	if unreadable := json.Unmarshal([]byte(out), &hosts); unreadable != nil {
		return errors.Join(err, unreadable)
	}
	for _, h := range hosts {
		if node, _, _ := strings.Cut(h.Owner, "/"); h.Host == novaHost && node != "" {
			return l.SignalSupervisor(ctx, node, "KILL")
		}
	}
	return fmt.Errorf("%s has no owner: %s", novaHost, out)
}

// killNovaEvacuate kills the agent's monitor with its fence_evacuate. Pacemaker gives them a process group.
func killNovaEvacuate(ctx context.Context, l *lab.Lab) error {
	for _, node := range lab.Controllers {
		pid, err := l.Exec(ctx, node, "pgrep", "--oldest", "--full", "/openstack/NovaEvacuate monitor$")
		if err == nil {
			_, err = l.Exec(ctx, node, "kill", "-KILL", "--", "-"+strings.TrimSpace(pid))
			return err
		}
	}
	return errors.New("no controller runs NovaEvacuate's monitor")
}

func killMasakariEngine(ctx context.Context, l *lab.Lab) error {
	return l.Peers(ctx, "masakari.sh", "crash")
}
