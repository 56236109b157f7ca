package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestControllerDiesMidMonitor has five controllers die, one after another, while a compute host has got half
// a monitor. With the example and the real fence_ipmilan, no compute host may lose its power.
func TestControllerDiesMidMonitor(t *testing.T) {
	c := startLabWithIPMI(t)
	c.reset(map[string]int{"compute-1": 5, "compute-2": 5, "compute-3": 5})
	for _, death := range []struct {
		name, host string
		dc         bool
		config     string
	}{
		{name: "the DC", host: "compute-1", dc: true},
		{name: "another controller", host: "compute-2"},
		{name: "the DC, of the same host", host: "compute-2", dc: true},
		// With a resource on the host, Pacemaker fences it after the first start that fails, not after the last.
		{name: "another controller, with resources on the host", host: "compute-3", config: resourcesOnHosts},
		{name: "the DC, with resources on the host", host: "compute-3", dc: true},
	} {
		if !c.Run(death.name, func(t *testing.T) {
			c := c.forSubtest(t)
			if death.config != "" {
				_, err := c.execOnAnyController("sh", "-c", `printf '%s\n' "$0" >/root/more && crm configure load update /root/more`, death.config)
				c.must(err)
			}
			c.survivesMidMonitor(c.connectFrom(death.host, death.dc), death.host)
		}) {
			return
		}
	}
	c.Run("a host that was spared is still fenced when it dies", func(t *testing.T) {
		c := c.forSubtest(t)
		c.must(c.Kill(c.Context(), "compute-3", "hang"))
		c.awaitPowerCut("compute-3")
		c.awaitEvacuated("compute-3")
		c.requireNoViolations(15, "compute-3")
	})
}

// TestHostHangsWithItsController: a host whose kernel answers, and whose pacemaker_remote never does
// again, is fenced when its pause has expired.
func TestHostHangsWithItsController(t *testing.T) {
	const host = "compute-2"
	c := startLabWithIPMI(t)
	c.reset(map[string]int{host: 5})
	controller := c.connectFrom(host, false)
	c.must(c.KillMidMonitor(c.Context(), controller, host))
	died := time.Now()
	c.must(c.Kill(c.Context(), host, "freeze"))
	c.must(c.sim.ChangeHost(c.Context(), host, novasim.HostChange{Compute: "kill"}))
	c.must(lab.Wait(c.Context(), 30*time.Second, "the pause", func(context.Context) error { return c.checkPaused(host, true) }))
	c.awaitPowerCut(host)
	c.awaitEvacuated(host)
	c.Logf("evacuated %v after the controller's death", time.Since(died).Round(time.Second))
	c.must(c.checkPaused(host, false))
	c.requireNoViolations(5, host)
}

const resourcesOnHosts = `
primitive on-hosts ocf:pacemaker:Dummy op monitor interval=10s timeout=20s
clone on-hosts-clone on-hosts
location on-hosts-only on-hosts-clone resource-discovery=never rule -inf: #kind ne remote
primitive single ocf:pacemaker:Dummy params state=/run/single op monitor interval=10s timeout=20s
location single-on-compute-3 single rule 100: #uname eq compute-3`

// startLabWithIPMI brings a lab up with the simulated cloud, and the example with its own power devices.
func startLabWithIPMI(t *testing.T) *cluster {
	t.Helper()
	example, err := os.ReadFile("../../crm-examples/nova-evac.crm")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "example.crm")
	if err := os.WriteFile(path, []byte(lab.ExampleWithIPMI(string(example), lab.Novasim, 3)), 0o600); err != nil {
		t.Fatal(err)
	}
	return startLabWith(t, lab.Options{IPMI: true, Config: path})
}

// connectFrom moves a host's connection to the DC or to another controller, and returns that controller.
func (c *cluster) connectFrom(host string, dc bool) string {
	c.Helper()
	out, err := c.execOnAnyController("crmadmin", "--dc_lookup", "--quiet")
	c.must(err)
	controller := strings.TrimSpace(out)
	if !dc {
		controller = map[string]string{"ctl1": "ctl2", "ctl2": "ctl3", "ctl3": "ctl1"}[controller]
	}
	_, err = c.execOnAnyController("sh", "-c", `cibadmin --modify --allow-create --scope constraints --xml-text "$0" && crm_resource --wait --timeout 50s`,
		fmt.Sprintf(`<rsc_location id="prefer-%s" rsc="%[1]s" node="%s" score="100"/>`, host, controller))
	c.must(err)
	return controller
}

// awaitPowerCut waits until the BMC has switched a host off. Until then a host that hangs seems to be in service.
func (c *cluster) awaitPowerCut(host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, "the power cut of "+host, func(context.Context) error {
		cuts, err := c.PowerCuts(host)
		if err == nil && cuts == 0 {
			err = errors.New("it is on")
		}
		return err
	}))
}

// checkPaused gives an error unless a host's connection is paused, or is not, as wanted.
func (c *cluster) checkPaused(host string, want bool) error {
	out, err := c.execOnAnyController("cibadmin", "--query", "--scope", "resources")
	if err == nil && strings.Contains(out, `"nova-evac-wait-`+host+`"`) != want {
		err = fmt.Errorf("paused: %v", !want)
	}
	return err
}

// survivesMidMonitor has a controller die in the middle of a host's monitor, and waits until all is as before.
func (c *cluster) survivesMidMonitor(controller, host string) {
	hosts := []string{"compute-1", "compute-2", "compute-3"}
	c.must(c.KillMidMonitor(c.Context(), controller, host))
	died := time.Now()
	harm := func() error {
		for _, h := range hosts {
			if cuts, err := c.PowerCuts(h); err != nil || cuts > 0 {
				return errors.Join(err, fmt.Errorf("%w: %s has lost its power", lab.ErrNever, h))
			}
			if _, err := c.Exec(c.Context(), h, "test", "-e", "/run/single"); err == nil && h != "compute-3" {
				return fmt.Errorf("%w: the resource of compute-3 was started on %s", lab.ErrNever, h)
			}
		}
		return nil
	}
	// The test asks for no pause: Pacemaker 3 needs none.
	c.must(lab.Wait(c.Context(), 2*time.Minute, "a new connection to "+host, func(ctx context.Context) error {
		if err := harm(); err != nil {
			return err
		}
		out, err := c.Exec(ctx, host, "timeout", "3", "crm_node", "--quorum") // only a controller can answer that
		if err != nil || strings.TrimSpace(out) != "1" {
			return fmt.Errorf("no controller answers there: %w", err)
		}
		return c.checkPaused(host, false)
	}))
	c.Logf("%s is connected again %v after the death of %s", host, time.Since(died).Round(time.Second), controller)
	c.must(c.WaitOnline(c.Context()))
	_, err := c.execOnAnyController("crm_resource", "--wait", "--timeout", "50s")
	c.must(err)
	c.must(harm())
	if out, err := c.execOnAnyController("stonith_admin", "--history", "*", "--verbose"); err != nil || strings.Contains(out, "compute-") {
		c.Errorf("a compute host was fenced: %s, %v", out, err)
	}
	if out, err := c.execOnAnyController("nova-evac", "status", "--output", "json"); err != nil || strings.TrimSpace(out) != "[]" {
		c.Errorf("status names a host: %s, %v", out, err)
	}
	c.requireNoViolations(15)
}
