package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestLoggedCrashes has hosts fall silent with their power on, and with entries in their BMCs' event logs.
func TestLoggedCrashes(t *testing.T) {
	c := startNetworkLab(t)
	c.run("a panic", func(c networkLab) {
		const host = "compute-8"
		defer c.LeaveHostsOff()()
		c.must(c.Kill(c.Context(), host, "panic"))
		c.awaitRecord(host, c.began)
		c.requireAgentSaid(host + " is passed to the next fencing level.*has logged a crash")
		c.awaitRecovery(time.Minute, host)
		c.requireUnharmed(host) // nobody admits it
	})
	c.run("an old panic and a memory error", func(c networkLab) {
		c.must(c.LogInBMC(c.Context(), "compute-6", lab.Panic, 70*time.Second))
		c.must(c.LogInBMC(c.Context(), "compute-7", lab.MemoryError, 0))
		c.cutOff("compute-6", "compute-7")
		c.reconnectAt(35*time.Second, "compute-6", "compute-7")
		c.requireUnharmed()
		c.requireAgentSaid("compute-[67] keeps its power.*its pacemaker_remote answers")
	})
	c.run("three panics", func(c networkLab) {
		rack := hostRange(1, 3)
		for _, host := range rack {
			c.must(c.LogInBMC(c.Context(), host, lab.Panic, 0))
		}
		c.hang(rack...)
		c.awaitPage("host --fence", rack...)
		for _, host := range rack {
			c.must(c.Kill(c.Context(), host, "thaw"))
			c.must(c.Kill(c.Context(), host, "replug"))
		}
		c.reconnectAt(0, rack...)
		c.requireUnharmed()
	})
}

// requireAgentSaid requires a line that matches a pattern of grep in the log of any controller's Pacemaker.
func (c networkLab) requireAgentSaid(pattern string) {
	c.Helper()
	for _, node := range lab.Controllers {
		if line, err := c.Exec(c.Context(), node, "grep", "-m1", pattern, "/var/log/pacemaker/pacemaker.log"); err == nil {
			c.Log(strings.TrimSpace(line))
			return
		}
	}
	c.Errorf("no controller has logged %q", pattern)
}
