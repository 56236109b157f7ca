package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestConfigurationIsReplaced has a tool replace the cluster's whole configuration in the middle of an evacuation, by one
// that was saved before the host died. That deletes the host's record and its constraint.
func TestConfigurationIsReplaced(t *testing.T) {
	const instances = 40 // more than there are slots
	c := startLab(t, lab.Novasim, 3)
	for _, tool := range []struct {
		name, host, save, load string
		restart                bool
	}{
		{name: "by cibadmin", host: "compute-1",
			save: "cibadmin --query --scope configuration >/root/saved",
			load: "cibadmin --replace --scope configuration --xml-file /root/saved"},
		{name: "by pcs, and all supervisors restart", host: "compute-2", restart: true,
			save: "pcs cluster cib >/root/saved",
			load: "pcs cluster cib-push --config /root/saved"},
	} {
		c.Run(tool.name, func(t *testing.T) {
			c, host := c.forSubtest(t), tool.host
			run := func(command string) string {
				c.Helper()
				out, err := c.Exec(c.Context(), "ctl1", "sh", "-c", command)
				c.must(err)
				return out
			}
			hold := func(hang bool) {
				for _, dest := range computes {
					c.must(c.sim.ChangeHost(c.Context(), dest, novasim.HostChange{Hang: &hang}))
				}
			}
			signalAll := func(signal string) {
				for _, node := range lab.Controllers {
					c.signalSupervisor(node, signal)
				}
			}
			c.reset(map[string]int{host: instances})
			// Otherwise Pacemaker replaces the frozen supervisors before a slow pcs has ended, and they restore the record.
			manage := func(managed bool) {
				if tool.restart {
					run(fmt.Sprint("crm_resource --resource nova-evacuate-clone --meta --set-parameter is-managed --parameter-value ", managed))
				}
			}
			manage(false)
			run(tool.save)
			hold(true)
			cuts := c.powerCuts(host)
			c.must(c.Kill(c.Context(), host, "power"))
			c.awaitHost(host, 2*time.Minute, "to be evacuating", func(h status.Host) bool { return h.Total == instances })
			c.awaitConstraint(host, true)

			signalAll("STOP") // so that nobody restores anything before the test has seen that it is gone
			if out := run(tool.load + " && cibadmin --query --scope configuration"); strings.Contains(out, `"nova-evac-host-`) ||
				strings.Contains(out, `"nova-evac-off-`) {
				c.Errorf("the tool has not deleted the record and the constraint: %s", out)
			}
			replaced := time.Now()
			if tool.restart { // then only Nova knows of the evacuation
				signalAll("KILL")
			} else {
				signalAll("CONT")
			}
			manage(true)
			c.awaitHost(host, 2*time.Minute, "to be written again", func(h status.Host) bool { return h.Owner != "" })
			c.Logf("the record is back after %v", time.Since(replaced).Round(time.Second))
			c.awaitConstraint(host, true)
			c.Logf("the constraint is back after %v", time.Since(replaced).Round(time.Second))
			if tool.restart { // this evacuation outlasts Pacemaker's attempt to connect to the host, the other does not
				c.awaitIdle()
			}

			hold(false)
			c.awaitEvacuated(host)
			c.requireNoViolations(instances, host)
			c.awaitReturn(host)
			c.awaitConstraint(host, false)
			c.awaitIdle() // no fencing of the host is left over
			if h := c.host(host); !h.Up || h.Status != "enabled" {
				c.Errorf("it is back, and not in service: %+v", h)
			}
			c.requireNoViolations(instances)
			c.requireOneEvacuationEach(instances)
			c.Logf("in service after %v, and %d power cuts", time.Since(replaced).Round(time.Second), c.powerCuts(host)-cuts)
		})
	}
}

// awaitConstraint waits until the constraint that keeps the cluster from connecting to a host is there, or is gone.
func (c *cluster) awaitConstraint(host string, want bool) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, "the constraint of "+host, func(context.Context) error {
		out, err := c.execOnAnyController("cibadmin", "--query", "--scope", "constraints")
		if err == nil && strings.Contains(out, `"nova-evac-off-`+host+`"`) != want {
			err = fmt.Errorf("it is there: %v", !want)
		}
		return err
	}))
}

// awaitIdle waits until Pacemaker has nothing more to do.
func (c *cluster) awaitIdle() {
	c.Helper()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "Pacemaker to be idle", func(ctx context.Context) error {
		_, err := c.Exec(ctx, "ctl1", "crm_resource", "--wait", "--timeout", "20s")
		return err
	}))
}
