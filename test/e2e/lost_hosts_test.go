package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// exampleWith is the shipped example for a lab with real IPMI, whose supervisors show their metrics. changes are pairs of
// an old and a new text.
func exampleWith(t *testing.T, changes ...string) string {
	t.Helper()
	shipped, err := os.ReadFile("../../crm-examples/nova-evac.crm")
	if err != nil {
		t.Fatal(err)
	}
	text := lab.ExampleWithIPMI(string(shipped), lab.Novasim, 3)
	changes = append(changes, supervisorParameters, supervisorParameters+"metrics=127.0.0.1:9817 ")
	for n := 0; n < len(changes); n += 2 {
		if !strings.Contains(text, changes[n]) {
			t.Fatalf("the example has no %s any more", changes[n])
		}
		text = strings.Replace(text, changes[n], changes[n+1], 1)
	}
	return (&cluster{T: t}).writeConfig(text)
}

const supervisorParameters = "ocf:openstack:nova-evacuate \\\n    params "

// awaitListed waits until status, the metrics and the events of every controller name a host with a phase and a cause.
func (c *cluster) awaitListed(host string, phase record.Phase, cause status.Cause) status.Host {
	c.Helper()
	began := time.Now()
	h := c.awaitHost(host, 2*time.Minute, "to be "+string(phase), func(h status.Host) bool { return h.Phase == phase && h.Cause == cause })
	c.Logf("%s is %s after %v: %s", host, phase, time.Since(began).Round(time.Second), h.WaitingFor)
	c.must(lab.Wait(c.Context(), 30*time.Second, "all controllers to name "+host, func(ctx context.Context) error {
		for _, node := range lab.Controllers {
			page, err := c.Exec(ctx, node, "curl", "-sS", "--noproxy", "*", "http://127.0.0.1:9817/metrics")
			if err != nil {
				return err
			}
			if !strings.Contains(page, fmt.Sprintf(`{cause=%q,host=%q`, cause, host)) ||
				strings.Contains(page, fmt.Sprintf("nova_evac_events_total{event=%q} 0", phase)) {
				return fmt.Errorf("%s has no such metric, or no such event", node)
			}
		}
		return nil
	}))
	headline := map[record.Phase]string{status.Unfenced: "YOU HAVE TO ACT", status.Unprotected: "WARNING"}[phase]
	if out, err := c.execOnAnyController("nova-evac", "status"); err != nil || !strings.HasPrefix(out, headline) {
		c.Errorf("status: %s, %v", out, err)
	}
	return h
}

func (c *cluster) awaitNotListed(text string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, "status to be without "+text, func(context.Context) error { return c.checkStatusLacks(text) }))
}

func (c *cluster) mustRun(args ...string) {
	c.Helper()
	_, err := c.execOnAnyController(args...)
	c.must(err)
}

func (c *cluster) requireNoEvacuation() {
	c.Helper()
	if r, err := c.sim.Check(c.Context()); err != nil || r.MostAccepted > 0 {
		c.Errorf("something was evacuated: %+v, %v", r, err)
	}
}

// awaitGuests waits until the guests of all instances run.
func (c *cluster) awaitGuests() {
	c.Helper()
	c.must(lab.Wait(c.Context(), 4*time.Minute, "all guests to run", func(ctx context.Context) error {
		state, err := c.sim.State(ctx)
		for _, i := range state.Instances {
			if i.Condition != "running" {
				return errors.New(i.Name + " is " + i.Condition)
			}
		}
		return err
	}))
}

// TestLostWithoutRecord has hosts die that no hook records. ctl3 is hyperconverged: it is Nova's compute-4.
func TestLostWithoutRecord(t *testing.T) {
	c := startLabWith(t, lab.Options{IPMI: true, Config: exampleWith(t,
		"compute-3:compute-3", "compute-3:compute-3;ctl3:compute-4", "ctl3: ipmi-ctl3", "ctl3: ipmi-ctl3,fence-nova")})
	run := func(name string, test func(c *cluster)) {
		c.Run(name, func(t *testing.T) { test(&cluster{T: t, Lab: c.Lab, sim: c.sim}) })
	}
	run("a hyperconverged node dies without quorum, and is powered on by hand", func(c *cluster) {
		c.must(c.RestartNovasim(c.Context(), "--instances", "compute-4=5", "--boot-time", "2s"))
		hypervisor := func(power string) {
			c.must(c.sim.ChangeHost(c.Context(), "compute-4", novasim.HostChange{Power: power}))
		}
		c.must(c.Kill(c.Context(), "ctl2", "power"))
		c.must(c.Kill(c.Context(), "ctl3", "power"))
		hypervisor("off")
		c.must(lab.Wait(c.Context(), time.Minute, "the last supervisor to stop", func(ctx context.Context) error {
			if _, err := c.Exec(ctx, "ctl1", "nova-evac", "ocf", "monitor"); err == nil {
				return errors.New("it runs")
			}
			return nil
		}))
		c.must(c.Power(c.Context(), "on", "ctl3"))
		hypervisor("on")
		c.must(c.Power(c.Context(), "on", "ctl2"))
		c.must(c.WaitOnline(c.Context(), lab.Controllers...))
		c.awaitGuests()
		c.requireNoEvacuation()
	})
	run("a host reboots while no supervisor runs", func(c *cluster) {
		c.reset(map[string]int{"compute-1": 5})
		c.mustRun("crm", "resource", "stop", "nova-evacuate-clone")
		c.must(lab.Wait(c.Context(), time.Minute, "all supervisors to stop", func(context.Context) error {
			out, err := c.execOnAnyController("nova-evac", "status")
			if err == nil && !strings.Contains(out, "No supervisor runs, so") {
				err = errors.New(out)
			}
			return err
		}))
		for _, power := range []string{"off", "on"} {
			c.must(c.sim.ChangeHost(c.Context(), "compute-1", novasim.HostChange{Power: power, ResumeGuests: new(false)}))
		}
		c.awaitHost("compute-1", 2*time.Minute, "to be named", func(h status.Host) bool { return h.Cause == status.Rebooted && h.Total == 5 })
		if out, _ := c.execOnAnyController("sh", "-c", "nova-evac check || true"); !strings.Contains(out, "Rebooted without a fencing: compute-1") {
			c.Errorf("check: %s", out)
		}
		c.mustRun("nova-evac", "admit", "--all", "--yes")
		c.awaitGuests()
		c.mustRun("crm", "resource", "start", "nova-evacuate-clone")
		c.must(lab.Wait(c.Context(), 2*time.Minute, "all hosts to be protected", func(context.Context) error {
			out, err := c.execOnAnyController("nova-evac", "status")
			if err == nil && !strings.Contains(out, "4 of 4 hosts are protected") {
				err = errors.New(out)
			}
			return err
		}))
		c.requireNoEvacuation()
	})
	run("fencing is switched off, and a host dies", func(c *cluster) {
		c.reset(map[string]int{"compute-1": 5})
		c.awaitNotListed("compute-")
		c.mustRun("crm_attribute", "--name", "stonith-enabled", "--update", "false")
		c.awaitListed("*", status.Unprotected, status.FencingOff)
		_, err := c.Exec(c.Context(), "compute-2", "node-svc", "stop") // it has no instances, and is shut down
		c.must(err)
		c.must(c.Kill(c.Context(), "compute-2", "power"))
		c.must(c.Kill(c.Context(), "compute-1", "power"))
		h := c.awaitListed("compute-1", status.Unfenced, status.FencingOff)
		c.awaitHost("compute-2", 3*time.Minute, "to be a warning", func(h status.Host) bool { return h.Phase == status.Unprotected })
		c.requireNoEvacuation()
		// Nobody fences compute-2, so an instance that the scheduler sent there would wait for an operator.
		c.must(lab.Wait(c.Context(), 2*time.Minute, "Nova to have compute-2 down", func(context.Context) error {
			if c.host("compute-2").Up {
				return errors.New("it is up")
			}
			return nil
		}))
		c.mustRun(append(strings.Fields(h.WaitingFor[strings.LastIndex(h.WaitingFor, "nova-evac host"):]), "--detach")...)
		c.awaitEvacuated("compute-1")
		c.requireNoViolations(5)
		c.mustRun("crm_attribute", "--name", "stonith-enabled", "--update", "true")
		c.awaitNotListed("Fencing is disabled")
	})
	run("a level has no hook, and a host dies", func(c *cluster) {
		c.reset(map[string]int{"compute-3": 5})
		c.mustRun("cibadmin", "--replace", "--xpath", "//fencing-level[@target='compute-3'][@index='2']", "--xml-text",
			`<fencing-level id="no-hook" target="compute-3" index="2" devices="ipmi-compute-3"/>`)
		c.awaitListed("compute-3", status.Unprotected, status.NoHook)
		c.must(c.Kill(c.Context(), "compute-3", "power"))
		c.awaitListed("compute-3", status.Unfenced, status.NoHook)
		c.requireNoEvacuation()
	})
}
