package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// gateForLab writes the example of the gate into a file, as the lab can load it: the lab has no systemd.
func gateForLab(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile("../../crm-examples/nova-compute-gate.crm")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "gate.crm")
	text := strings.ReplaceAll(string(data), "systemd:nova-compute", "ocf:pacemaker:Dummy")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// enableGate has compute hosts that are powered on start nova-compute behind the gate, for the
// time of the test.
func (c *cluster) enableGate() {
	c.Helper()
	c.must(c.Gate(c.Context(), true))
	c.Cleanup(func() { c.must(c.Gate(context.Background(), false)) })
}

// host is a compute host, as the simulated cloud knows it.
func (c *cluster) host(name string) novasim.HostState {
	c.Helper()
	state, err := c.sim.State(c.Context())
	c.must(err)
	for _, h := range state.Hosts {
		if h.Name == name {
			return h
		}
	}
	c.Fatalf("the cloud has no host %s", name)
	return novasim.HostState{}
}

// disable has Nova disable a host, as an operator does before maintenance.
func (c *cluster) disable(host, reason string) {
	c.Helper()
	c.expectEqual("disable", c.nova().do(c, http.MethodPut, "/os-services/"+c.novaService(host).ID,
		fmt.Sprintf(`{"status":"disabled","disabled_reason":%q}`, reason)), http.StatusOK)
}

// checkStatusLacks returns an error, with what nova-evac status says, while a text stands in that.
func (c *cluster) checkStatusLacks(text string) error {
	out, err := c.execOnAnyController("nova-evac", "status")
	out = onlyUnstable.ReplaceAllString(out, "")
	if err == nil && strings.Contains(out, text) {
		err = errors.New(out)
	}
	return err
}

// onlyUnstable matches the row of a host that is listed for nothing but its repeated failures.
var onlyUnstable = regexp.MustCompile(`(?m)^\S+ +unprotected .* ago +\S+ keeps failing: .*$`)

// outOfService returns what status lists of a host, unless that is only a warning about a host in service: of its
// repeated failures, or of where its disks are.
func (c *cluster) outOfService(host string) (h status.Host, isListed bool, err error) {
	out, err := c.execOnAnyController("nova-evac", "status", "--output", "json")
	if err != nil {
		return status.Host{}, false, err
	}
	var hosts []status.Host
	if err := json.Unmarshal([]byte(out), &hosts); err != nil {
		return status.Host{}, false, fmt.Errorf("status printed %q: %w", out, err)
	}
	ofDisks := []status.Cause{status.LocalDisksNotChosen, status.StorageLost, status.DisksNotShared, status.DisksUnreachable}
	for _, h := range status.Named(hosts, host) {
		if !h.IsOnlyUnstable() && !slices.Contains(ofDisks, h.Cause) {
			return h, true, nil
		}
	}
	return status.Host{}, false, nil
}

// checkReturned returns an error while status has a host as out of service. Labs without real guests give local disks
// up, so it dismisses the host's warning about that, once nothing else is left.
func (c *cluster) checkReturned(host string) error {
	h, isListed, err := c.outOfService(host)
	if !isListed {
		return err
	}
	if h.Reason == record.ReasonDiskReplaced {
		err = c.dismissDiskWarning(host)
	}
	return errors.Join(fmt.Errorf("%+v", h), err)
}

// dismissDiskWarning follows the advice of status, if it lists a host for nothing but its instances' disks.
func (c *cluster) dismissDiskWarning(host string) error {
	h, err := c.hostStatus(host)
	if err == nil && h.Phase == status.Verifying && h.Reason == record.ReasonDiskReplaced && h.Arrivals.Starting == 0 {
		_, err = c.execOnAnyController("nova-evac", "forget", "--findings", host)
	}
	return err
}

// awaitReturn waits until a host has no record any more.
func (c *cluster) awaitReturn(host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 5*time.Minute, host+" to be let in", func(context.Context) error {
		return c.checkReturned(host)
	}))
}

// testReturns tests how hosts come back, with the simulated cloud.
func testReturns(run func(name string, with map[string]int, test func(c *cluster))) {
	run("a host that an operator has disabled comes back disabled, without a gate", map[string]int{"compute-2": 10}, func(c *cluster) {
		c.disable("compute-2", "memory is being tested")
		c.must(c.Kill(c.Context(), "compute-2", "power"))
		c.awaitEvacuated("compute-2")
		c.awaitReturnWithRestarts("compute-2")
		if h := c.host("compute-2"); !h.Up || h.Status != "disabled" || h.ForcedDown || h.DisabledReason != "memory is being tested" {
			c.Errorf("%+v", h)
		}
		c.requireNoViolations(10)
		c.requireOneEvacuationEach(10)
	})

	run("an operator has a host fenced, disarms, holds, resumes, forgets and admits, and maintenance mode is kept",
		map[string]int{"compute-1": 46, "compute-2": 8}, testOperatorCommands)

	run("resume evacuates nothing from a held host that was powered on, and host --fence does",
		map[string]int{"compute-1": heldHostInstances}, testResumeOfRunningHost)

	run("the minority's CIB wins at the merge of a partition, and the record it lacks is back", map[string]int{"compute-1": 40}, func(c *cluster) {
		// ctl3 is cut off and cannot be fenced; it goes on writing to its own copy of the CIB.
		c.breakBMC("fail", "ctl3")
		c.must(c.Kill(c.Context(), "ctl3", "unplug"))
		c.must(lab.Wait(c.Context(), time.Minute, "the others to miss ctl3", func(ctx context.Context) error {
			nodes, err := c.State(ctx)
			if err == nil && nodes["ctl3"].Online {
				err = errors.New("it is online")
			}
			return err
		}))
		c.must(c.Kill(c.Context(), "compute-1", "power"))
		before := c.awaitHost("compute-1", time.Minute, "to have an owner and some done", func(h status.Host) bool { return h.Owner != "" && h.Done > 0 })
		const marker = "written-by-the-minority"
		_, err := c.Exec(c.Context(), "ctl3", "bash", "-c",
			"for n in {1..100}; do crm_attribute --type crm_config --set-name lab --name "+marker+" --update $n; done")
		c.must(err)
		c.must(c.Kill(c.Context(), "ctl3", "replug"))
		c.must(lab.Wait(c.Context(), 2*time.Minute, "the minority's CIB to win", func(context.Context) error {
			_, err := c.Exec(c.Context(), "ctl1", "cibadmin", "--query", "--xpath", "//nvpair[@name='"+marker+"' and @value='100']")
			return err
		}))
		merged := time.Now()
		back := c.awaitHost("compute-1", time.Minute, "to be back", func(h status.Host) bool { return h.Gen == before.Gen && h.Since.Equal(before.Since) })
		c.Logf("the record, %s, is there %v after the merge", back.Phase, time.Since(merged).Round(100*time.Millisecond))
		c.awaitEvacuated("compute-1")
		c.requireNoViolations(40)
		c.requireOneEvacuationEach(40)
		_, err = c.execOnAnyController("cibadmin", "--delete", "--xpath", "//nvpair[@name='"+marker+"']")
		c.must(err)
	})

	run("the gate holds nova-compute back until the instances have left, and the host is let in", map[string]int{"compute-1": 40}, func(c *cluster) {
		c.must(c.LoadConfig(c.Context(), gateForLab(c.T)))
		c.enableGate()
		c.must(c.Kill(c.Context(), "compute-1", "power"))
		early := 0
		c.awaitHost("compute-1", 2*time.Minute, "to be evacuated", func(h status.Host) bool {
			on, err := c.execOnAnyController("crm_resource", "--resource", "nova-compute-clone", "--locate")
			c.must(err)
			done := h.Phase == "evacuated" || h.Phase == "returning"
			if !done && (c.host("compute-1").Compute != "stopped" || strings.Contains(on, "compute-1") && h.Done > 0) {
				early++
			}
			return done
		})
		if early > 0 {
			c.Error("nova-compute ran while instances had not left")
		}
		c.awaitReturn("compute-1")
		if h := c.host("compute-1"); !h.Up || h.Status != "enabled" || h.ForcedDown || h.DisabledReason != "" {
			c.Errorf("%+v", h)
		}
		c.must(lab.Wait(c.Context(), time.Minute, "Pacemaker to start nova-compute", func(context.Context) error {
			out, err := c.execOnAnyController("crm_resource", "--resource", "nova-compute-clone", "--locate")
			if err == nil && !strings.Contains(out, "compute-1") {
				err = errors.New(out)
			}
			return err
		}))
		c.requireNoViolations(40)
		c.requireOneEvacuationEach(40)
	})
}

// testOperatorCommands tests what an operator does manually.
func testOperatorCommands(c *cluster) {
	say := func(args ...string) string {
		c.Helper()
		out, err := c.execOnAnyController(append([]string{"nova-evac"}, args...)...)
		c.must(err)
		return out
	}
	if out, err := c.Exec(c.Context(), "ctl1", "nova-evac", "host", "compute-2"); err == nil ||
		!strings.Contains(err.Error(), "its nova-compute is up") {
		c.Errorf("a host that runs is evacuated: %s, %v", out, err)
	}
	out := say("host", "--fence", "compute-2")
	if !strings.Contains(out, "8 of 8") {
		c.Errorf("fenced and evacuated: %s", out)
	}
	c.must(lab.Wait(c.Context(), time.Minute, "compute-2 to be powered on", func(context.Context) error {
		if h := c.host("compute-2"); h.Power != "on" {
			return fmt.Errorf("%+v", h)
		}
		return nil
	}))
	c.restartSimulatedCompute("compute-2") // it may have started before its last instance had left
	say("admit", "--yes", "compute-2")
	if h := c.host("compute-2"); !h.Up || h.Status != "enabled" || h.ForcedDown {
		c.Errorf("admitted: %+v", h)
	}

	say("disarm", "compute-1", "--until", "1h", "--reason", "new power supplies")
	c.must(c.Kill(c.Context(), "compute-1", "power"))
	h := c.awaitHost("compute-1", time.Minute, "to wait", func(h status.Host) bool { return h.Phase == "held" && h.Owner == "" })
	if !strings.Contains(h.WaitingFor, "disarmed (new power supplies)") ||
		!strings.Contains(h.WaitingFor, "nova-evac resume compute-1") || h.Done > 0 {
		c.Errorf("it has died while it was disarmed: %+v", h)
	}
	say("arm", "compute-1")
	c.awaitOwner("compute-1", 5)
	say("hold", "compute-1", "--reason", "the storage is being looked at")
	h = c.awaitHost("compute-1", time.Minute, "to be held", func(h status.Host) bool { return h.Phase == "held" && h.Owner == "" })
	if !strings.Contains(h.WaitingFor, "the storage is being looked at") || h.Done == h.Total {
		c.Errorf("held: %+v", h)
	}
	say("resume", "compute-1")
	c.awaitEvacuated("compute-1")
	say("forget", "--yes", "compute-1")
	c.must(c.checkStatusLacks("compute-1 "))
	if h := c.host("compute-1"); !h.ForcedDown || h.Status != "disabled" || strings.HasPrefix(h.DisabledReason, "nova-evac gen=") {
		c.Errorf("forgotten: %+v", h)
	}
	c.requireNoViolations(54)
	c.requireOneEvacuationEach(54)

	maintain := func(ctx context.Context, value string) {
		_, err := c.Exec(ctx, "ctl1", "crm_attribute", "--name", "maintenance-mode", "--update", value)
		c.must(err)
	}
	maintain(c.Context(), "true")
	c.Cleanup(func() { maintain(context.Background(), "false") })
	c.must(c.Kill(c.Context(), "compute-3", "power"))
	say("host", "--i-have-powered-it-off", "--detach", "compute-3")
	c.awaitHost("compute-3", time.Minute, "to be held", func(h status.Host) bool {
		return h.Phase == "held" && h.Reason == record.ReasonMaintenance
	})
	maintain(c.Context(), "false")
	c.awaitEvacuated("compute-3")
	c.requireNoViolations(54)
}

// awaitReturnWithRestarts waits as awaitReturn does, and restarts nova-compute when the record says so.
func (c *cluster) awaitReturnWithRestarts(host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 4*time.Minute, host+" to be let in", func(context.Context) error {
		err := c.checkReturned(host)
		if err != nil {
			c.restartComputeIfAsked(host, c.restartSimulatedCompute)
		}
		return err
	}))
}

// restartSimulatedCompute restarts nova-compute of a host of the simulated cloud.
func (c *cluster) restartSimulatedCompute(host string) {
	c.Helper()
	for _, action := range []string{"kill", "start"} {
		c.must(c.sim.ChangeHost(c.Context(), host, novasim.HostChange{Compute: action}))
	}
}
