package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestPatience tests the grace period without silence_timeout. Five of eight compute hosts and a controller have no network
// for 90 s, and no compute host loses its power. Then three hosts really die together.
func TestPatience(t *testing.T) {
	c := startLab(t, lab.Novasim, 8)
	c.applySetup("--patience", "--spare-silent-hosts=false")
	with := map[string]int{}
	for n := range 8 {
		with[fmt.Sprintf("compute-%d", n+1)] = 5
	}
	if !c.Run("a switch reboots", func(t *testing.T) { c.forSubtest(t).switchReboots(with) }) {
		return // the cluster may still be busy with it
	}
	_, err := c.execOnAnyController("sh", "-c", `printf '%s\n' "$0" >/root/clone && crm configure load update /root/clone`, `
primitive on-hosts ocf:pacemaker:Dummy op monitor interval=10s timeout=20s
clone on-hosts-clone on-hosts
location on-hosts-only on-hosts-clone resource-discovery=never rule -inf: #kind ne remote`)
	c.must(err)
	if !c.Run("a switch reboots, and clones run on the hosts", func(t *testing.T) { c.forSubtest(t).switchReboots(with) }) {
		return
	}
	c.Run("three hosts die together", func(t *testing.T) { c.forSubtest(t).dieTogether(with, "compute-1", "compute-4", "compute-7") })
}

// forSubtest returns the cluster for a part of the test.
func (c *cluster) forSubtest(t *testing.T) *cluster { return &cluster{T: t, Lab: c.Lab, sim: c.sim} }

// applySetup runs nova-evac setup, as an operator does.
func (c *cluster) applySetup(options ...string) {
	c.Helper()
	undo := fmt.Sprintf("/root/undo-%d.xml", time.Now().UnixNano()) // the default directory is read-only in a lane
	command := append([]string{"nova-evac", "setup", "--apply", "--yes", "--save", undo}, options...)
	_, err := c.Exec(c.Context(), "ctl1", command...)
	c.must(err)
}

// setGracePeriod sets for how long unreachable hosts are probed before their power is cut.
func (c *cluster) setGracePeriod(seconds string) {
	c.Helper()
	_, err := c.Exec(c.Context(), "ctl1", "crm_resource", "--resource", "fence-patience", "--set-parameter", "patience", "--parameter-value", seconds)
	c.must(err)
	c.applySetup()
}

// bootID returns when a node was booted, as a number that tells one boot from another.
func (c *cluster) bootID(node string) string {
	c.Helper()
	stat, err := c.Exec(c.Context(), node, "cat", "/proc/1/stat")
	c.must(err)
	return strings.Fields(stat)[21] // starttime, proc(5)
}

func (c *cluster) switchReboots(with map[string]int) {
	const outage = 90 * time.Second
	rack := []string{"compute-1", "compute-2", "compute-3", "compute-4", "compute-5"}
	c.reset(with)
	c.setGracePeriod("900") // a busy machine may take long to put the cables back
	lives := map[string]string{}
	for _, host := range rack {
		lives[host] = c.bootID(host)
	}
	cables := func(mode string) {
		var all errgroup.Group
		for _, node := range append([]string{"ctl3"}, rack...) {
			all.Go(func() error { return c.Kill(c.Context(), node, mode) })
		}
		c.must(all.Wait())
	}
	over := time.NewTimer(outage)
	cables("unplug")
	c.must(lab.Wait(c.Context(), time.Minute, "status to say that a host is asked", func(context.Context) error {
		out, err := c.execOnAnyController("nova-evac", "status", "--output", "json")
		if err != nil {
			return err
		}
		var hosts []status.Host
		err = json.Unmarshal([]byte(out), &hosts)
		if err == nil && (len(hosts) == 0 || hosts[0].Phase != status.Asked) {
			err = fmt.Errorf("it says %s", out)
		}
		return err
	}))
	<-over.C
	cables("replug")
	back := time.Now()
	c.must(c.WaitOnline(c.Context(), rack...))
	c.Logf("all hosts are online %v after the network", time.Since(back).Round(100*time.Millisecond))
	for _, host := range rack {
		if c.bootID(host) != lives[host] {
			c.Errorf("%s has lost its power", host)
		}
	}
	if out, err := c.execOnAnyController("nova-evac", "status", "--output", "json"); err != nil || strings.TrimSpace(out) != "[]" {
		c.Errorf("a host is recorded, or asked: %s, %v", out, err)
	}
	r, err := c.sim.Check(c.Context())
	c.must(err)
	if r.MostAccepted > 0 {
		c.Errorf("something was evacuated: %+v", r)
	}
	c.requireNoViolations(40)
}

func (c *cluster) dieTogether(with map[string]int, dead ...string) {
	c.reset(with)
	c.setGracePeriod("20")
	died := time.Now()
	var all errgroup.Group
	for _, host := range dead {
		all.Go(func() error { return c.Kill(c.Context(), host, "power") })
	}
	c.must(all.Wait())
	c.awaitEvacuated(dead...)
	c.Logf("three hosts are evacuated %v after they died, of which they were asked for 20s", time.Since(died).Round(time.Second))
	c.requireNoViolations(40)
	c.requireOneEvacuationEach(15)
}
