package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// contender is a product with its settings.
type contender struct {
	name string
	// poll is the longest interval at which it looks for a dead host.
	poll time.Duration
	// alike has the days that it cannot tell from another one, and so does not play.
	alike map[day]day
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

// shortSilence is a silence_timeout with which nova-evac cuts a hung host's power about as soon as the tuned peers.
const shortSilence = 5 * time.Second

var (
	novaEvac = &contender{name: "nova-evac", poll: 3 * time.Second, configure: loadExample(sparing.DefaultTimeout),
		kill: killOwner, patience: map[day]time.Duration{failingDay: 5 * time.Minute, killingDay: 5 * time.Minute}}
	tunedNovaEvac = &contender{name: "nova-evac, `silence_timeout=5`", poll: 3 * time.Second,
		configure: loadExample(shortSilence)}
	tunedNovaEvacuate = &contender{name: "NovaEvacuate, tuned", poll: 3 * time.Second, alike: readsNoLog,
		configure: configurePeer("tuned", "novaevacuate"), kill: killNovaEvacuate,
		// It takes up an evacuation that has been abandoned for a minute.
		patience: map[day]time.Duration{failingDay: twoRetries, killingDay: time.Minute + twoRetries}}
	novaEvacuateOfTripleO = &contender{name: "NovaEvacuate, TripleO's timers", poll: 20 * time.Second,
		alike: readsNoLog, configure: configurePeer("tripleo", "novaevacuate")}
	masakariOfKolla = &contender{name: "Masakari, kolla-ansible's settings", poll: time.Minute, masakari: "kolla",
		alike: asksNoBMC, configure: configureMasakari("kolla", "none")}
	tunedMasakari = &contender{name: "Masakari, tuned", poll: 3 * time.Second, masakari: "tuned", alike: readsNoLog,
		configure: configureMasakari("tuned", "ipmi"), kill: killMasakariEngine,
		patience: map[day]time.Duration{failingDay: twoRetries, killingDay: twoRetries}}

	readsNoLog = map[day]day{panicDay: hangDay}
	asksNoBMC  = map[day]day{panicDay: hangDay, powerDay: hangDay}

	tunedPeers      = []*contender{tunedNovaEvacuate, tunedMasakari}
	shippedPeers    = []*contender{novaEvacuateOfTripleO, masakariOfKolla}
	contenders      = slices.Concat([]*contender{novaEvac, tunedNovaEvac}, tunedPeers, shippedPeers)
	faultContenders = slices.Concat([]*contender{novaEvac}, tunedPeers)
)

// sees returns the day that the contender plays for d.
func (c *contender) sees(d day) day { return cmp.Or(c.alike[d], d) }

// loadExample starts the instance monitors, and loads the configuration that we ship, with a silence_timeout.
func loadExample(silence time.Duration) func(context.Context, *lab.Lab) error {
	return func(ctx context.Context, l *lab.Lab) error {
		if err := l.StartMonitors(ctx, append(destinationNames(peerHosts-1), novaHost)...); err != nil {
			return err
		}
		example, err := os.ReadFile("crm-examples/nova-evac.crm")
		if err != nil {
			return err
		}
		text := lab.ForGuests(lab.ExampleWithIPMI(string(example), lab.Nova, peerHosts))
		text = silenceParameter.ReplaceAllString(text, fmt.Sprintf("silence_timeout=%.0f", silence.Seconds()))
		if err := loadText(ctx, l, text); err != nil {
			return err
		}
		return awaitProtection(ctx, l)
	}
}

// awaitProtection waits for the state in which a site spends its days: novaHost's BMC is proven, and the supervisors
// have heard the monitors.
func awaitProtection(ctx context.Context, l *lab.Lab) error {
	err := lab.Wait(ctx, 3*time.Minute, "the proof of "+novaHost+"'s BMC", func(context.Context) error {
		cib, err := os.ReadFile(l.CIB("ctl1"))
		if err == nil && !strings.Contains(string(cib), machineUUID(novaHost)) {
			err = errors.New("the CIB lacks its UUID")
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, node := range lab.Controllers {
		if _, err := l.Exec(ctx, node, "nova-evac", "status", "--wait-protected", "3m"); err != nil {
			return err
		}
	}
	return nil
}

var silenceParameter = regexp.MustCompile(`silence_timeout=\d+`)

// loadText loads a configuration in crmsh's syntax.
func loadText(ctx context.Context, l *lab.Lab, text string) error {
	dir, err := os.MkdirTemp("", "nova-evac-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	config := filepath.Join(dir, "example.crm")
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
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
