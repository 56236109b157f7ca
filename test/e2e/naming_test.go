package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/soleowner"
)

// The cloud of TestNamingPlacesAsTheSchedulerDoes.
const (
	hostInZone, hostOutsideZone, hostWithoutDisks = "compute-2", "compute-3", "compute-4"

	pinnedInstances, freeInstances, groupMembers, roomInZone = 50, 45, 5, 72
)

// TestNamingPlacesAsTheSchedulerDoes evacuates 100 instances whose zone has room for 72. Half are pinned to it, so the
// others must leave them its room. Requests name their hosts if a host that lacks the disks is enabled.
func TestNamingPlacesAsTheSchedulerDoes(t *testing.T) {
	for _, test := range []struct {
		name  string
		names bool
	}{{"naming", true}, {"the scheduler", false}} {
		t.Run(test.name, func(t *testing.T) {
			c := startLabWith(t, lab.Options{Cloud: lab.Nova, CloudOnly: true})
			client := c.client()
			planCloudOf(c).fillTightZone(client)
			// A rejection reveals a pin, if Nova shows none, or until a busy machine has made the forecast.
			mayBeRejected := pinnedInstances
			if !test.names {
				c.setStatus("disabled", hostWithoutDisks)
				mayBeRejected = 0
			}

			c.must(c.ComputeKill(failingHost))
			began := time.Now()
			if err := evacuateWithFakeMonitors(c.Context(), client); err != nil {
				t.Error(err)
			}
			took := time.Since(began).Round(time.Second)

			evacuations, err := client.Evacuations(c.Context(), failingHost, time.Time{})
			c.must(err)
			arrivals, rejections := map[string]int{}, 0
			for _, e := range evacuations {
				switch e.Status {
				case nova.StatusDone:
					arrivals[e.Dest]++
				case nova.StatusError:
					rejections++
				}
			}
			t.Logf("placed %v after %d rejections, in %v", arrivals, rejections, took)
			c.expectEqual("instances on the hosts with their disks", arrivals[hostInZone]+arrivals[hostOutsideZone],
				pinnedInstances+freeInstances+groupMembers)
			if rejections > mayBeRejected {
				t.Errorf("rejections: got %d, want at most %d", rejections, mayBeRejected)
			}
		})
	}
}

// fillTightZone boots the instances, and one that leaves only roomInZone. Disk is the scarce resource, because its
// allocation ratio is 1 in all releases.
func (a planCloud) fillTightZone(client *nova.Client) {
	const zone, hostDisk, instanceDisk = "tight", 600_000, 5000 // GB
	c := a.c
	c.createAggregate(zone, fmt.Sprintf(`{"availability_zone": %q}`, zone), failingHost, hostInZone)
	for _, host := range []string{failingHost, hostInZone, hostOutsideZone} {
		c.must(c.SetKnob(host, "storage", "nfs"))
	}
	image := a.post(a.glance, "/images", object{})
	flavor := func(disk int) string {
		return a.post(a.novaAPI, "/flavors",
			object{"flavor": object{"name": fmt.Sprint("disk-", disk), "vcpus": 1, "ram": 512, "disk": disk}})
	}
	count := map[string]int{}
	boot := func(n int, host, flavor, pin string, hints object) {
		server := object{"name": "vm", "networks": "none", "host": host, "flavorRef": flavor, "imageRef": image,
			"min_count": n}
		if pin != "" {
			server["availability_zone"] = pin
		}
		a.post(a.novaAPI, "/servers", object{"server": server, "os:scheduler_hints": hints})
		count[host] += n
		a.awaitActive(client, host, count[host])
	}
	usual, tiny := flavor(instanceDisk), flavor(1)
	boot(1, hostInZone, flavor(hostDisk-roomInZone*instanceDisk-groupMembers), "", object{})
	boot(pinnedInstances, failingHost, usual, zone, object{})
	boot(freeInstances, failingHost, usual, "", object{})
	for range groupMembers {
		hints := object{"group": a.post(a.novaAPI, "/os-server-groups",
			object{"server_group": object{"name": "apart", "policy": "anti-affinity"}})}
		boot(1, hostInZone, tiny, "", hints)
		boot(1, failingHost, usual, "", hints)
	}
}

// awaitActive waits until a host has so many instances, and all are active.
func (a planCloud) awaitActive(client *nova.Client, host string, n int) {
	a.c.Helper()
	a.c.must(lab.Wait(a.c.Context(), 5*time.Minute, "the instances of "+host, func(ctx context.Context) error {
		servers, err := client.Servers(ctx, host)
		active := slices.DeleteFunc(servers, func(s nova.Server) bool { return s.VMState != "active" })
		if err == nil && len(active) != n {
			return fmt.Errorf("%d of %d are active", len(active), n)
		}
		return err
	}))
}

// evacuateWithFakeMonitors runs the engine as a supervisor does. All hosts but hostWithoutDisks find all disks.
func evacuateWithFakeMonitors(ctx context.Context, client *nova.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	log, died, policy := logrus.New(), time.Now(), settings.DefaultPolicy
	log.SetLevel(logrus.WarnLevel)
	ask := func(_ context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		answer := instancemonitor.DiskAnswer{Host: host, Kind: instancemonitor.Files}
		if host != hostWithoutDisks {
			answer.Mark, answer.Found = died, q.Instances
		}
		return answer, nil
	}
	monitors := &novasim.Monitors{OnDisks: ask,
		OnReport: func(context.Context, instancemonitor.Node) (instancemonitor.Report, error) {
			return instancemonitor.Report{}, instancemonitor.ErrSilent
		}}
	engine, owner := soleowner.New(failingHost, record.NovaMarker{Gen: 1, Since: died, Claim: "test/1"}, client, policy)
	engine.Monitors, engine.AsksMonitors, engine.Log = monitors, true, logrus.NewEntry(log)
	owner.Share = func(destinations int) (slots, burst int) { return policy.Limit(destinations), evacuate.Burst }
	owner.Forecast = forecast.NewForecaster(client, settings.Settings{Policy: policy}).Of
	owner.LastMark = func() (time.Time, bool) { return died, true }
	return engine.Run(ctx)
}
