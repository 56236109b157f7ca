package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestBMC runs the example, with the real fence_ipmilan, against BMCs that misbehave. Times depend on the machine's
// load, so they are logged; the test asserts what Pacemaker did.
func TestBMC(t *testing.T) {
	c := startLabWithIPMI(t)
	c.applySetup("--spare-silent-hosts=false") // the wait would outlast the BMC's fault
	c.Run("busy for five seconds", func(t *testing.T) { busyBMC(c.forSubtest(t)) })
	c.Run("silent on a healthy host", func(t *testing.T) { silentBMC(c.forSubtest(t)) })
}

// busyBMC has a host hang whose BMC refuses sessions until five seconds after the fencing has begun.
func busyBMC(c *cluster) {
	const host = "compute-1"
	c.reset(map[string]int{host: 5})
	c.must(c.BreakIPMI(c.Context(), host, lab.Busy, time.Hour))
	c.must(c.Kill(c.Context(), host, "hang"))
	hung := time.Now()
	c.poll("stonith_admin --history " + host + " --verbose --output-as=xml | grep -q '<fence_event'")
	c.must(c.BreakIPMI(c.Context(), host, lab.Busy, 5*time.Second))
	c.Logf("the fencing began %v after the hang", time.Since(hung).Round(100*time.Millisecond))
	c.awaitRecord(host, hung)
	c.awaitEvacuated(host)
	c.requireNoViolations(5, host)
	c.requireNoFailedFencing(host)
}

// silentBMC has a host hang while the BMC of another one does not answer.
func silentBMC(c *cluster) {
	const healthy, device, host = "compute-3", "ipmi-compute-3", "compute-2"
	c.reset(map[string]int{host: 5})
	started := c.startKeys(device)
	c.must(c.BreakIPMI(c.Context(), healthy, lab.Silent, time.Hour))
	c.must(lab.Wait(c.Context(), 3*time.Minute, "the monitor of "+device+" to fail", func(context.Context) error {
		_, err := c.execOnAnyController("cibadmin", "--query", "--xpath", "//lrm_rsc_op[@id='"+device+"_last_failure_0']")
		return err
	}))

	c.must(c.Kill(c.Context(), host, "hang"))
	c.awaitRecord(host, time.Now())
	c.awaitEvacuated(host)
	c.requireNoViolations(5, host)
	c.requireNoFailedFencing(host)
	if now := c.startKeys(device); now != started {
		c.Errorf("%s was restarted, which holds up fencing: %s, then %s", device, started, now)
	}
	c.must(c.checkWarnsOf(device, true))

	// A start, as after the death of its controller, must not leave the device stopped.
	_, err := c.execOnAnyController("crm_resource", "--resource", device, "--move")
	c.must(err)
	c.must(lab.Wait(c.Context(), 2*time.Minute, "a start of "+device+" to fail", func(context.Context) error {
		_, err := c.execOnAnyController("cibadmin", "--query", "--xpath", "//lrm_rsc_op[@operation_key='"+device+"_start_0'][@rc-code='1']")
		return err
	}))
	c.must(c.checkWarnsOf(device, true))
	c.must(c.BreakIPMI(c.Context(), healthy, lab.Silent, 0))
	c.must(lab.Wait(c.Context(), 3*time.Minute, device+" to recover without a cleanup", func(context.Context) error {
		return c.checkWarnsOf(device, false)
	}))
	if cuts, err := c.PowerCuts(healthy); err != nil || cuts > 0 {
		c.Errorf("%s lost its power %d times: %v", healthy, cuts, err)
	}
}

// poll waits until a shell command succeeds on a controller. Unlike lab.Wait it does not back off, so it can be timed.
func (c *cluster) poll(command string) {
	c.Helper()
	_, err := c.execOnAnyController("timeout", "55", "sh", "-c", "until "+command+"; do sleep 0.2; done")
	c.must(err)
}

// awaitRecord waits for the record of a host, and logs how long after its failure that was.
func (c *cluster) awaitRecord(host string, failed time.Time) {
	c.Helper()
	c.poll(`cibadmin --query --xpath "//nvpair[@name='host-` + host + `']" >/dev/null 2>&1`)
	c.Logf("%s was recorded %v after the hang", host, time.Since(failed).Round(100*time.Millisecond))
}

// requireNoFailedFencing fails the test if Pacemaker had to start a host's fencing over.
func (c *cluster) requireNoFailedFencing(host string) {
	c.Helper()
	out, err := c.execOnAnyController("stonith_admin", "--history", host, "--verbose", "--output-as=xml")
	if err != nil || strings.Contains(out, `status="failed"`) || !strings.Contains(out, `status="success"`) {
		c.Errorf("the fencing of %s did not succeed the first time: %s, %v", host, out, err)
	}
}

// startKeys identifies the starts of a resource in the cluster's status, by their transition keys.
func (c *cluster) startKeys(id string) string {
	c.Helper()
	var keys []string
	for _, m := range regexp.MustCompile(`operation_key="`+id+`_start_0".* transition-key="([^"]+)"`).FindAllStringSubmatch(c.cib(), -1) {
		keys = append(keys, m[1])
	}
	if len(keys) == 0 {
		c.Errorf("%s is not started", id)
	}
	return strings.Join(keys, " ")
}

// checkWarnsOf returns an error unless nova-evac check warns of a device, or does not, as wanted.
func (c *cluster) checkWarnsOf(device string, want bool) error {
	out, err := c.execOnAnyController("sh", "-c", "nova-evac check || :")
	if err != nil || !strings.Contains(out, "SEVERITY") {
		return errors.Join(err, fmt.Errorf("check printed no findings: %s", out))
	}
	if regexp.MustCompile(`(?m)^warning +power +`+device+` `).MatchString(out) != want {
		return fmt.Errorf("check warns of %s: %v\n%s", device, !want, out)
	}
	return nil
}
