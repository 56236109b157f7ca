package e2e

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// heldHostInstances is several waves of rebuilds, so that a hold leaves some on the host.
const heldHostInstances = 46

// testResumeOfRunningHost holds the evacuation of a host without the gate, and powers it on. resume must then evacuate
// none of its guests, and `host --fence` all of them.
func testResumeOfRunningHost(c *cluster) {
	const host = "compute-1"
	const wayOn = "nova-evac host --fence " + host
	setRebuildTime := func(takes string) {
		for _, destination := range []string{"compute-2", "compute-3", "compute-4"} {
			c.must(c.sim.ChangeHost(c.Context(), destination, novasim.HostChange{RebuildTime: takes}))
		}
	}
	awaitCloud := func(what string, isReached func(novasim.Report) bool) {
		c.Helper()
		c.must(lab.Wait(c.Context(), 2*time.Minute, what, func(ctx context.Context) error {
			report, err := c.sim.Check(ctx)
			switch {
			case err != nil, isReached(report):
				return err
			case report.Evacuated == heldHostInstances:
				return fmt.Errorf("%w: the hold has come too late", lab.ErrNever)
			}
			return fmt.Errorf("%+v", report)
		}))
	}
	c.setParameter("refence", "no") // the lab's guests start while their host still counts as booting
	setRebuildTime("30s")
	c.must(c.Kill(c.Context(), host, "power"))
	awaitCloud("the first rebuild", func(r novasim.Report) bool { return r.InProgress > 0 })
	c.mustRun("nova-evac", "hold", host, "--reason", "storage work")
	c.awaitHost(host, time.Minute, "to be held", func(h status.Host) bool { return h.Phase == status.Held && h.Owner == "" })
	if _, err := c.execOnAnyController("nova-evac", "forget", "--yes", host); err == nil ||
		!strings.Contains(err.Error(), "its evacuation has not ended") {
		c.Fatalf("forget under the hold: got %v, want a refusal", err)
	}
	awaitCloud("the rebuilds to end", func(r novasim.Report) bool { return r.InProgress == 0 })
	setRebuildTime("1s")

	c.mustRun("stonith_admin", "--unfence", host)
	h := c.awaitHost(host, time.Minute, "to be on", func(h status.Host) bool { return h.Power != "off" })
	if !strings.Contains(h.WaitingFor, wayOn) {
		c.Errorf("the status lacks %q: %+v", wayOn, h)
	}
	awaitCloud("its guests to run", func(r novasim.Report) bool { return r.OnHost[host] > 0 })

	out, err := c.Exec(c.Context(), "ctl1", "sh", "-c", "nova-evac resume "+host+" 2>&1; echo exit $?")
	c.must(err)
	if c.Log(out); !strings.Contains(out, wayOn) || !strings.Contains(out, "exit 3") {
		c.Errorf("resume: want exit code 3 and %q", wayOn)
	}
	h = c.awaitHost(host, 2*time.Minute, "to call an operator, with its nova-compute running", func(h status.Host) bool {
		return h.Reason == record.ReasonHostPoweredOn && h.Urgency == record.ActionRequired && h.Power == "running"
	})
	if c.Log(h.WaitingFor); h.Phase != status.Held || h.Gen != 1 || !strings.Contains(h.WaitingFor, wayOn) {
		c.Errorf("after resume: %+v", h)
	}
	c.requireNoViolations(heldHostInstances)

	c.mustRun("nova-evac", "host", "--fence", host)
	c.awaitEvacuated(host)
	c.requireNoViolations(heldHostInstances, host)
	c.requireOneEvacuationEach(heldHostInstances)
}
