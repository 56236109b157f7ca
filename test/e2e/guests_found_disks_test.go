package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// This file has the power cuts of sites that declare nothing, where the instance monitors find the disks. Each step
// can run alone, but not after a later one.

func TestGuestsKeepTheirFiles(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.SharedDisks})
	c.scenario("all hosts share a directory", allHostsShare)
	c.scenario("a lost mount is reported", lostMountIsReported)
	c.must(c.Unmount(c.Context(), unsharedHost))
	c.scenario("a destination lacks the mount", destinationLacksDisks)
	c.scenario("a mount vanishes, and the owner dies", mountVanishes)
	c.scenario("local disks wait for their host", disksAreLocal)
}

func TestGuestsKeepTheirImages(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.Ceph})
	c.scenario("all hosts share a pool", allHostsShare)
	c.scenario("for comparison, nobody is asked", func(c *cluster) {
		defer c.declareShared(lab.Hypervisors...)()
		c.setParameter("instance_monitor", "no")
		allHostsShare(c)
	})
	c.restartWithOwnDisks(unsharedHost, "yes")
	c.scenario("a destination has another pool", destinationLacksDisks)
	c.scenario("disks in a host's own pool wait for it", disksAreLocal)
}

func allHostsShare(c *cluster) {
	const host = "compute-1"
	c.requireUnaidedRecovery(host, c.bootGuests(host, "a", "b"), "compute-2", "compute-3")
}

// destinationLacksDisks: on the host that the scheduler prefers, the guests would get blank disks.
func destinationLacksDisks(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	defer c.favour(unsharedHost)()
	guests := c.bootGuests(host, "a", "b")
	if probe := c.bootGuests(lab.AnyHost, "probe")[0].before; probe.Boots[0].Host != unsharedHost ||
		probe.Store == guests[0].before.Store {
		c.Fatalf("the scheduler was to prefer %s and its own disks: %+v", unsharedHost, probe)
	}
	c.requireUnaidedRecovery(host, guests, peer)
}

func disksAreLocal(c *cluster) {
	guests := c.bootGuests(unsharedHost, "a", "b")
	c.requireUnaidedRecovery(unsharedHost, guests, unsharedHost)
	c.expectEqual("evacuations", c.evacuationsOf([]string{guests[0].ID, guests[1].ID}), 0)
}

// requireUnaidedRecovery cuts a host's power. The host has to return without an alert or a warning about disks, and
// its guests have to write to their old disks on one of the destinations.
func (c *cluster) requireUnaidedRecovery(host string, guests []guest, destinations ...string) {
	c.Helper()
	cut, said := time.Now(), ""
	c.cutPower(host)
	c.must(lab.Wait(c.Context(), 6*time.Minute, host+" to return by itself", func(context.Context) error {
		h, isListed, err := c.outOfService(host)
		if err != nil || !isListed {
			return err
		}
		if h.WaitingFor != said {
			said = h.WaitingFor
			c.Logf("%4.0f s  %s: %s", time.Since(cut).Seconds(), h.Phase, said)
		}
		if h.Urgency == record.ActionRequired || len(h.Arrivals.ReplacedDisks) > 0 {
			return fmt.Errorf("%w: an operator is called: %+v", lab.ErrNever, h)
		}
		return fmt.Errorf("%+v", h)
	}))
	returned := time.Since(cut)
	c.requireRunningAgain(guests, destinations...) // only now: a returning host deletes what it takes for its own
	c.Logf("the guests write after %.0f s, and the host is back after %.0f s; %s",
		c.lastBoot(guests).Sub(cut).Seconds(), returned.Seconds(), c.logLinesSince(cut, "the first instance is sent"))

	out, err := c.execOnAnyController("nova-evac", "report", "--output", "json", host)
	c.must(err)
	var report struct {
		Instances []struct {
			DiskMayBeReplaced bool `json:"disk_may_be_replaced"`
		}
	}
	c.must(json.Unmarshal([]byte(out), &report))
	c.expectEqual("instances in the report", len(report.Instances), len(guests))
	for _, i := range report.Instances {
		if i.DiskMayBeReplaced {
			c.Errorf("the report warns of a disk: %s", out)
		}
	}
}

var (
	sharedStorage = regexp.MustCompile(`Disks shared in [^:]*: (.*)`)
	computeHost   = regexp.MustCompile(`compute-\d`)
)

// awaitSharing waits until status shows that these hosts share their disks, and no others.
func (c *cluster) awaitSharing(hosts ...string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 3*time.Minute, fmt.Sprint(hosts, " to share their disks"), func(context.Context) error {
		out, err := c.execOnAnyController("nova-evac", "status")
		shown := computeHost.FindAllString(strings.Join(sharedStorage.FindAllString(out, -1), " "), -1)
		if err == nil && !slices.Equal(shown, hosts) {
			err = fmt.Errorf("status says: %s", out)
		}
		return err
	}))
}

// awaitDiskWarning waits until status lists a host for a cause, which has to be within five minutes.
func (c *cluster) awaitDiskWarning(host string, cause status.Cause) {
	c.Helper()
	const limit = 5 * time.Minute
	began := time.Now()
	h := c.awaitHost(host, limit, "to have the cause "+string(cause), func(h status.Host) bool { return h.Cause == cause })
	took := time.Since(began).Round(time.Second)
	c.Logf("after %v: %s", took, h.WaitingFor)
	if took > limit {
		c.Errorf("the time until the warning: got %v, want at most %v", took, limit)
	}
}
