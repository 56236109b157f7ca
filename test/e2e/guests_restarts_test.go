package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// restartedHost has the guests of TestGuestsThatAreRestarted. They are as many as a suspicion needs.
const restartedHost = "compute-1"

// TestGuestsThatAreRestarted has nova-evac start real guests without an evacuation, beside the real Neutron with OVN.
func TestGuestsThatAreRestarted(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.LocalDisks, OVN: true})
	c.setParameter("local_disks", rules.Leave)
	c.setParameter("restart_rules", "restart all")
	guests := c.bootGuests(restartedHost, "a", "b", "c", "d", "e")
	step := func(name string, test func(c *cluster)) {
		c.Run(name, func(t *testing.T) { test(&cluster{T: t, Lab: c.Lab}) })
	}
	step("a guest crashes", func(c *cluster) {
		c.requireSoundStart(guests[:1], func() { c.killGuest(restartedHost, guests[0]) })
	})
	step("a fenced host returns without its ovn-controller", func(c *cluster) { hostReturnsWithoutNetwork(c, guests) })
	step("a host reboots", func(c *cluster) {
		c.requireSoundStart(guests, func() {
			c.mustRun("nova-evac", "maintenance", "--reason", "a new kernel", restartedHost)
			c.must(c.Power(c.Context(), "reboot", restartedHost))
			c.must(lab.Wait(c.Context(), time.Minute, "the host to answer", func(ctx context.Context) error {
				_, err := c.Exec(ctx, "ctl1", "bash", "-c", "timeout 2 bash -c '</dev/tcp/"+restartedHost+"/3121'")
				return err
			}))
			c.mustRun("nova-evac", "maintenance", "--end", restartedHost)
		})
	})
	step("a blackout", func(c *cluster) {
		c.requireSoundStart(guests, func() {
			all := slices.Concat(lab.Controllers, lab.Hypervisors) // no controller survives to fence a host
			for _, node := range all {
				c.must(c.Kill(c.Context(), node, "power"))
			}
			for _, node := range all {
				c.must(c.Power(c.Context(), "on", node))
			}
		})
	})
}

// logLinesSince returns the lines that the supervisors have logged since a moment, and that contain a text.
func (c *cluster) logLinesSince(since time.Time, text string) (lines []string) {
	for _, node := range lab.Controllers {
		log, _ := c.Exec(c.Context(), node, "cat", "/var/log/nova-evac.log") // its controller may be booting
		for line := range strings.Lines(log) {
			stamp, _, _ := strings.Cut(strings.TrimPrefix(line, `time="`), `"`)
			at, err := time.Parse(time.RFC3339, stamp)
			if err == nil && !at.Before(since.Truncate(time.Second)) && strings.Contains(line, text) {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// requireSoundStart checks that the guests are verified after a harm that nova-evac repairs, without any finding.
func (c *cluster) requireSoundStart(guests []guest, harm func()) {
	c.Helper()
	began := time.Now()
	harm()
	verdict := fmt.Sprintf("started on the host: %d working, 0 without", len(guests))
	c.must(lab.Wait(c.Context(), 9*time.Minute, "the guests to be verified", func(context.Context) error {
		if lines := c.logLinesSince(began, "verified the guests"); len(lines) != 1 || !strings.Contains(lines[0], verdict) {
			out, _ := c.execOnAnyController("nova-evac", "status")
			return fmt.Errorf("got %q, want %q; status says: %s", lines, verdict, out)
		}
		return nil
	}))
	c.Logf("the guests are verified after %v", time.Since(began).Round(time.Second))
	for _, alert := range []string{"needs a look", "network agent"} {
		if lines := c.logLinesSince(began, alert); len(lines) > 0 {
			c.Errorf("got the alerts %q, want none", lines)
		}
	}
	for _, host := range lab.Hypervisors {
		c.awaitReturnOnNova(host)
	}
	c.awaitAllProtected()
}

func hostReturnsWithoutNetwork(c *cluster, guests []guest) {
	const host = restartedHost
	client := c.client()
	c.hypervisorShell(host, `: >/etc/lab-no-ovn-controller; kill -KILL "$(cat /run/ovn/ovn-controller.pid)"`)
	start := func() {
		c.hypervisorShell(host, `[ ! -e /etc/lab-no-ovn-controller ] ||
			{ rm /etc/lab-no-ovn-controller; ovn-controller --detach --pidfile --log-file </dev/null >/dev/null 2>&1; }`)
	}
	defer start()
	// A machine of the lab is back sooner than Neutron notices, and a real one is not.
	died := time.Now()
	c.must(lab.Wait(c.Context(), 5*time.Minute, "Neutron to notice", func(ctx context.Context) error {
		agents, err := client.NetworkAgents(ctx)
		if err == nil && !agents.LacksNetwork(host) {
			err = fmt.Errorf("the agents are %+v", agents)
		}
		return err
	}))
	c.Logf("Neutron has the agent as dead after %v", time.Since(died).Round(time.Second))
	listed, err := c.Operator(c.Context(), "openstack", "network", "agent", "list")
	c.Log(listed, err)

	c.cutPower(host)
	c.awaitHost(host, 8*time.Minute, "to lack its network", func(h status.Host) bool { return h.Cause == status.NoNetwork })
	for _, g := range guests {
		c.awaitWrite(g)
	}
	h := c.awaitHost(host, 8*time.Minute, "to have findings", func(h status.Host) bool {
		return h.Arrivals.Restarted == len(guests)
	})
	shown, _ := c.execOnAnyController("sh", "-c", "nova-evac status; nova-evac check; nova-evac plan compute-2; true")
	c.Log(shown)
	if s := c.novaService(host); s.Status != "disabled" || s.Forced || h.Cause != status.NoNetwork {
		c.Errorf("got the service %+v and the cause %s, want it disabled with %q", s, h.Cause, nova.NoNetworkReason)
	}

	start()
	started := time.Now()
	c.must(lab.Wait(c.Context(), 3*time.Minute, host+" to be enabled", func(context.Context) error {
		if s := c.novaService(host); s.Status != "enabled" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.Logf("%s is enabled %v after the start of its ovn-controller", host, time.Since(started).Round(time.Second))
	c.must(lab.Wait(c.Context(), 4*time.Minute, "the findings to be resolved", func(context.Context) error {
		return c.checkStatusLacks(host + " ")
	}))
	c.Logf("the findings are resolved after %v", time.Since(started).Round(time.Second))
}
