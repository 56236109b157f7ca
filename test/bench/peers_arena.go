package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"time"
	"uuid"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	peerInstances = 20
	// peerHosts counts novaHost and the destinations. Each is a remote node.
	peerHosts = 4
	// peerSpawn is the time of a rebuild on the hypervisors.
	peerSpawn = 5 * time.Second
)

// arena is the lab in which the contenders play. They share its Nova, and each match gets a new cluster, so that
// nothing of one product is left when the next one plays.
type arena struct{ novaBench }

// newArena brings the lab up. The caller takes it down.
func newArena(ctx context.Context) (arena, error) {
	install := exec.CommandContext(ctx, "test/lab/peers/install.sh")
	install.Stdout, install.Stderr = os.Stdout, os.Stderr
	if err := install.Run(); err != nil {
		return arena{}, fmt.Errorf("install the peers: %w", err)
	}
	l, err := lab.Up(ctx, lab.Options{Cloud: lab.Nova, Remotes: peerHosts, IPMI: true, Monitors: true})
	if err != nil {
		return arena{}, err
	}
	l.LeaveHostsOff()
	a, err := furnish(ctx, l)
	if err != nil {
		return a, errors.Join(err, l.Down())
	}
	return a, nil
}

// furnish connects to the lab's Nova. It gives the hosts shared disks, and half of the instances a volume.
func furnish(ctx context.Context, l *lab.Lab) (a arena, err error) {
	transport, _ := l.HTTP().Transport.(*http.Transport)
	client, err := nova.Connect(nova.Options{AuthURL: l.CloudURL() + "/v3", Username: lab.User, Password: lab.Password,
		ProjectName: lab.Project, Dial: transport.DialContext})
	if err != nil {
		return a, err
	}
	a = arena{novaBench{senders{client, settings.DefaultPolicy}, l, destinationNames(peerHosts - 1)}}
	for _, host := range append([]string{novaHost}, a.destinations...) {
		if err := l.SetKnob(host, "storage", "shared"); err != nil {
			return a, err
		}
		if err := l.SetBMC(host, lab.BMCUUID, machineUUID(host)); err != nil {
			return a, err
		}
	}
	if err := l.SetKnob(novaHost, "volumes", "yes"); err != nil {
		return a, err
	}
	// A dead host closes no connection to RabbitMQ.
	if err := l.SetKnob(novaHost, "silent_death", "yes"); err != nil {
		return a, err
	}
	if err := a.warmUp(ctx); err != nil {
		return a, fmt.Errorf("warm-up: %w", err)
	}
	return a, a.setRebuildTime(peerSpawn)
}

// machineUUID returns the UUID that a host and its BMC report.
func machineUUID(host string) string {
	sum := sha256.Sum256([]byte(host))
	return uuid.UUID(sum[:]).String()
}

// warmUp evacuates a few instances, so that the first contender does not pay for Nova's imports.
func (a arena) warmUp(ctx context.Context) error {
	if _, err := a.lab.Boot(ctx, warmUpServers, novaHost); err != nil {
		return err
	}
	if err := a.lab.ComputeKill(novaHost); err != nil {
		return err
	}
	claim, err := a.forceDown(ctx)
	if err != nil {
		return err
	}
	return a.engineAlone(ctx, claim)
}

// prepare removes what the last match has left, fills novaHost, and has a contender guard it.
func (a arena) prepare(ctx context.Context, c *contender) error {
	if err := a.lab.Peers(ctx, "cluster.sh", "off"); err != nil {
		return err
	}
	// nova-evac may have powered the host on.
	if err := a.lab.ComputeKill(novaHost); err != nil {
		return err
	}
	if err := a.replaceMasakari(ctx, c.masakari); err != nil {
		return err
	}
	newCluster := func() error { return a.lab.Peers(ctx, "cluster.sh", "new") }
	if err := together(newCluster, func() error { return a.reset(ctx) }); err != nil {
		return err
	}
	if _, err := a.lab.Boot(ctx, peerInstances, novaHost); err != nil {
		return err
	}
	// This comes last, because it starts the polls from which a match's phase counts.
	return c.configure(ctx, a.lab)
}

// replaceMasakari ends Masakari's API and engine. Unless settings is empty, it starts new ones.
func (a arena) replaceMasakari(ctx context.Context, settings string) error {
	if err := a.lab.Peers(ctx, "masakari.sh", "stop"); err != nil || settings == "" {
		return err
	}
	return a.lab.Peers(ctx, "masakari.sh", "start", settings)
}

// together runs two steps concurrently.
func together(first, second func() error) error {
	done := make(chan error, 1)
	go func() { done <- first() }()
	return errors.Join(second(), <-done)
}
