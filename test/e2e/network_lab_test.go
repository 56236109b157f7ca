package e2e

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

const networkHosts, instancesPerHost = 8, 3

// networkLab has the shipped example with the real fence_ipmilan, the default timers, and a receiver of the webhook.
type networkLab struct {
	*cluster
	pager *pager
	// began is when the scenario began, and boots has each node's boot at that time.
	began time.Time
	boots map[string]string
}

// hostRange returns the names of the compute hosts with the numbers from first to last.
func hostRange(first, last int) (names []string) {
	for n := first; n <= last; n++ {
		names = append(names, fmt.Sprintf("compute-%d", n))
	}
	return names
}

func allNodes() []string { return slices.Concat(lab.Controllers, hostRange(1, networkHosts)) }

func startNetworkLab(t *testing.T) networkLab { return startNetworkLabWith(t, false) }

// startNetworkLabWith may have the supervisors ask instance monitors, which the test has to start.
func startNetworkLabWith(t *testing.T, hasMonitors bool) networkLab {
	example, err := os.ReadFile("../../crm-examples/nova-evac.crm")
	if err != nil {
		t.Fatal(err)
	}
	text := lab.ExampleWithIPMI(string(example), lab.Novasim, networkHosts)
	if hasMonitors {
		text = lab.ForGuests(text)
	}
	c := networkLab{cluster: startLabWith(t, lab.Options{Remotes: networkHosts, IPMI: true, DefaultToken: true,
		Monitors: hasMonitors, Config: (&cluster{T: t}).writeConfig(text)})}
	c.pager = c.startPager()
	c.shell("crm_attribute --name dc-deadtime --delete")
	// No real machine is back before fence_ipmilan has reported its reboot. Pacemaker would exit there.
	for _, node := range lab.Controllers {
		_, err := c.Exec(c.Context(), node, "sh", "-c", "echo 10 >/etc/corosync/boot-seconds")
		c.must(err)
	}
	c.applySetup("--set", "webhook=http://"+c.Network()+".250:"+webhookPort+"/")
	return c
}

// shell runs a script on ctl1, and returns its output.
func (c networkLab) shell(script string) string {
	c.Helper()
	out, err := c.Exec(c.Context(), "ctl1", "sh", "-ec", script)
	c.must(err)
	return out
}

// run runs a scenario in a fresh cloud, once all hosts are protected.
func (c networkLab) run(name string, test func(c networkLab)) {
	c.Run(name, func(t *testing.T) {
		c := networkLab{cluster: c.forSubtest(t), pager: c.pager, boots: map[string]string{}}
		instances := map[string]int{}
		for _, host := range hostRange(1, networkHosts) {
			instances[host] = instancesPerHost
		}
		c.reset(instances)
		c.shell("nova-evac status --wait-protected 4m")
		for _, node := range allNodes() {
			c.boots[node] = c.bootID(node)
		}
		c.began = time.Now()
		test(c)
	})
}

// setHeartbeats has the nova-compute of those nodes that have one killed or started. Their guests are not affected.
func (c networkLab) setHeartbeats(action string, nodes []string) {
	for _, node := range nodes {
		if !slices.Contains(lab.Controllers, node) {
			c.must(c.sim.ChangeHost(c.Context(), node, novasim.HostChange{Compute: action}))
		}
	}
}

// cutOff has nodes lose their network, and Nova their heartbeats.
func (c networkLab) cutOff(nodes ...string) {
	c.must(c.CutOff(c.Context(), nodes...))
	c.setHeartbeats("kill", nodes)
}

// reconnectAt ends cutOff when the scenario has lasted for a time.
func (c networkLab) reconnectAt(after time.Duration, nodes ...string) {
	c.Helper()
	<-time.After(after - time.Since(c.began)) // this is the fault's length, and no wait for a condition
	c.must(c.Reconnect(c.Context(), nodes...))
	c.setHeartbeats("start", nodes)
}

// hang has hosts fall silent with their power on, as after a kernel panic.
func (c networkLab) hang(hosts ...string) {
	c.cutOff(hosts...)
	for _, host := range hosts {
		c.must(c.Kill(c.Context(), host, "hang"))
	}
}

// silenceBMCs has the BMCs of hosts answer nothing for a time.
func (c networkLab) silenceBMCs(d time.Duration, hosts ...string) {
	for _, host := range hosts {
		c.must(c.BreakIPMI(c.Context(), host, lab.Silent, d))
	}
}

// awaitPage waits for the one page about silent hosts, which has to offer a command.
func (c networkLab) awaitPage(command string, hosts ...string) {
	c.Helper()
	page := c.awaitFirstPage(2 * time.Minute)
	promise.SilenceAlert.Measured(c, page.Time.Sub(c.began))
	if page.Cause != status.Silent || !slices.Equal(page.Hosts, hosts) || !strings.Contains(page.Reason, command) {
		c.Errorf("the page was to offer %q for %v: %+v", command, hosts, page)
	}
}

func (c networkLab) awaitFirstPage(limit time.Duration) event.Notification {
	c.Helper()
	c.must(lab.Wait(c.Context(), limit, "a page", func(context.Context) error {
		if len(c.pager.since(c.began)) == 0 {
			return fmt.Errorf("there is none after %v", time.Since(c.began))
		}
		return nil
	}))
	page := c.pager.since(c.began)[0]
	c.Logf("after %v: %s", page.Time.Sub(c.began).Round(time.Second), page.Reason)
	return page
}

func (c networkLab) requirePages(n int) {
	c.Helper()
	if pages := c.pager.since(c.began); len(pages) != n {
		c.Errorf("%d pages, expected %d: %+v", len(pages), n, pages)
	}
}

// awaitRecovery waits until the instances of dead hosts run elsewhere.
func (c networkLab) awaitRecovery(limit time.Duration, dead ...string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), limit, fmt.Sprint("the instances of ", dead), func(ctx context.Context) error {
		r, err := c.sim.Check(ctx)
		if err == nil && r.Evacuated < len(dead)*instancesPerHost {
			err = fmt.Errorf("%d are evacuated", r.Evacuated)
		}
		return err
	}))
	c.Logf("the instances run again after %v", time.Since(c.began).Round(time.Second))
	c.requireOneEvacuationEach(len(dead) * instancesPerHost)
}

// requireUnharmed waits until all hosts are protected again. Only the dead nodes may have lost their power.
func (c networkLab) requireUnharmed(dead ...string) {
	c.Helper()
	began := time.Now()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "all hosts to be protected", func(ctx context.Context) error {
		_, err := c.Exec(ctx, "ctl1", "sh", "-ec",
			"nova-evac status --wait-protected 20s; crm_resource --wait --timeout 10s; nova-evac status --wait-protected 1s")
		return err
	}))
	c.Logf("all hosts are protected %v later", time.Since(began).Round(time.Second))
	for node, boot := range c.boots {
		if !slices.Contains(dead, node) && c.bootID(node) != boot {
			c.Errorf("%s has lost its power", node)
		}
	}
	c.requireNoViolations(networkHosts*instancesPerHost, dead...)
}
