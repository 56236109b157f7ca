package e2e

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestOnlyUnannouncedBootsWarn has one host reboot cleanly and another panic, both behind the gate. After the
// acknowledgement the first one resets, without its gate.
func TestOnlyUnannouncedBootsWarn(t *testing.T) {
	const (
		clean, panics = "compute-1", "compute-2"
		status        = "nova-evac status | tr -s ' \n' ' ' | "
		metrics       = "curl -sS --noproxy '*' http://127.0.0.1:9817/metrics | "
		isQuiet       = status + "grep '3 of 3 hosts are protected' | grep -v 'Failed in' && " +
			metrics + "grep -c ^nova_evac_host_failed | grep -x 0"
		departures = "crm_attribute --quiet --query --name departures | "
	)
	c := startLabWithIPMI(t)
	c.setParameter("metrics", "127.0.0.1:9817")
	c.reset(map[string]int{clean: 2, panics: 3})
	for _, host := range []string{clean, panics} { // as by Nova's default
		c.must(c.sim.ChangeHost(c.Context(), host, novasim.HostChange{ResumeGuests: new(false)}))
	}
	c.must(c.Gate(c.Context(), true))
	c.awaitAllProtected()
	awaitOnEachController := func(script string) {
		for _, node := range lab.Controllers {
			c.awaitShell(node, script)
		}
	}
	awaitBoot := func(host string, count string) {
		awaitOnEachController(`grep '"reboot"' /run/nova-evac/journal.jsonl | grep -c '"` + host + `"' | grep -x ` + count)
		c.awaitAllProtected()
	}

	c.shell(clean, "nova-evac depart && node-svc stop")
	c.must(c.Power(c.Context(), "off", clean))
	c.awaitShell("ctl1", departures+"grep -x "+clean)
	c.restartSupervisors() // only the CIB remembers how the host has left
	c.must(c.Power(c.Context(), "on", clean))
	awaitBoot(clean, "1")
	c.awaitShell("ctl1", departures+"grep -c . | grep -x 0")
	awaitOnEachController(isQuiet)

	before := time.Now()
	c.must(c.LogInBMC(c.Context(), panics, lab.MemoryError, 0))
	c.must(c.Power(c.Context(), "reboot", panics))
	awaitBoot(panics, "1")
	awaitOnEachController(status + "grep 'Failed in the last 24 hours: " + panics + " at [0-9:]* UTC (it has rebooted)\\. " +
		".*has logged memory: uncorrectable' && " + metrics + `grep '^nova_evac_host_failed.*"` + panics + `"'`)
	c.requireOutageOfBoot(panics, before)

	c.shell("ctl2", "! nova-evac acknowledge compute-9 && nova-evac acknowledge "+panics)
	awaitOnEachController(isQuiet + " && " + metrics + `grep '^nova_evac_host_acknowledged.*"` + panics + `"'`)
	c.requireOutageOfBoot(panics, before)

	c.must(c.Gate(c.Context(), false))
	c.must(c.Power(c.Context(), "reboot", clean))
	awaitBoot(clean, "2")
	awaitOnEachController(status + "grep 'Failed in the last 24 hours: " + clean + " at [0-9:]* UTC (it has rebooted)\\. '")
	c.shell("ctl3", "nova-evac acknowledge --all")
	awaitOnEachController(isQuiet)
	c.shell("ctl1", "! grep '\"fenced\"' /run/nova-evac/journal.jsonl")
}

// requireOutageOfBoot requires that each controller reports a host's boot as a failure, with limits that enclose the
// true downtime of each guest that went off after a time.
func (c *cluster) requireOutageOfBoot(host string, after time.Time) {
	c.Helper()
	state, err := c.sim.State(c.Context())
	c.must(err)
	truth := map[string]time.Duration{}
	for _, i := range state.Instances {
		if i.Down.After(after) {
			truth[i.ID] = i.Up.Sub(i.Down)
		}
	}
	for _, node := range lab.Controllers {
		out, err := c.Exec(c.Context(), node, "nova-evac", "report", "--output", "json", host)
		c.must(err)
		var r report.Report
		c.must(json.Unmarshal([]byte(out), &r))
		text, _ := c.Exec(c.Context(), node, "nova-evac", "report", host)
		c.Logf("%s, for the true downtimes %v:\n%s", node, truth, text)
		if r.BootCause != "failure" || len(r.Instances) != len(truth) {
			c.Errorf("%s: got the cause %q and %d instances, want a failure and %d", node, r.BootCause, len(r.Instances), len(truth))
		}
		for _, i := range r.Instances {
			got := i.Interruption
			if got.Min <= 0 || time.Duration(got.Min) > truth[i.ID] || got.Complete && time.Duration(got.Max) < truth[i.ID] {
				c.Errorf("%s: %s was down for %v, and the report says %+v", node, i.ID, truth[i.ID], got)
			}
		}
	}
}
