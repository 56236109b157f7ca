package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestWhyAHostHasDied has a host lose its power with an entry in its BMC's log, and log another one at its boot.
func TestWhyAHostHasDied(t *testing.T) {
	const host, fatal, atBoot, old = "compute-1", "processor: internal error", "memory: uncorrectable", "kernel panic"
	c := startLabWithIPMI(t)
	pager := c.startPager()
	c.applySetup("--set", "webhook=http://"+c.Network()+".250:"+webhookPort+"/")
	defer c.LeaveHostsOff()()
	c.reset(map[string]int{host: 3})
	c.awaitAllProtected()
	awaitOnEachController := func(command string, entries ...string) {
		for _, node := range lab.Controllers {
			c.must(lab.Wait(c.Context(), 2*time.Minute, command+" on "+node, func(ctx context.Context) error {
				out, err := c.Exec(ctx, node, strings.Fields(command)...)
				for _, entry := range entries {
					if strings.Count(out, entry) != 1 || strings.Contains(out, old) {
						return fmt.Errorf("want %q once, and not %q: %s (%v)", entries, old, out, err)
					}
				}
				if node == lab.Controllers[0] && !strings.Contains(command, "html") {
					c.Logf("%s:\n%s", command, out)
				}
				return nil
			}))
		}
	}

	c.must(c.LogInBMC(c.Context(), host, lab.Panic, time.Hour))
	before := time.Now()
	c.must(c.LogInBMC(c.Context(), host, lab.IERR, 0))
	after := time.Now()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitEvacuated(host)
	awaitOnEachController("nova-evac status "+host, fatal)

	admitted := make(chan error, 1)
	go func() { // the command waits until the host is in service
		_, err := c.execOnAnyController("nova-evac", "admit", "--yes", host)
		admitted <- err
	}()
	c.awaitHost(host, time.Minute, "to be powered on", func(h status.Host) bool { return h.Power == "on" })
	c.must(c.LogInBMC(c.Context(), host, lab.MemoryError, 0))
	c.must(<-admitted)
	c.awaitReturn(host)
	awaitOnEachController("nova-evac status", fatal, atBoot)
	awaitOnEachController("nova-evac report "+host, fatal, atBoot)
	awaitOnEachController("nova-evac report --output html "+host, fatal, atBoot)

	out, err := c.execOnAnyController("nova-evac", "report", "--output", "json", host)
	c.must(err)
	var report struct {
		Log status.BMCLog `json:"bmc_log"`
	}
	c.must(json.Unmarshal([]byte(out), &report))
	const tolerance = 5 * time.Second // the BMC's clock has whole seconds, and a login takes a moment
	first := report.Log.Entries[0]
	if !first.IsFatal || first.Time.Before(before.Add(-tolerance)) || first.Time.After(after.Add(tolerance)) {
		t.Errorf("the first entry: got %+v, want a fatal one between %v and %v", first, before, after)
	}

	pager.mu.Lock()
	defer pager.mu.Unlock()
	events := pager.bmcLogs
	if len(events) != 2 || len(events[0].BMCEntries) != 1 || len(events[1].BMCEntries) != 2 ||
		!strings.Contains(events[1].Text, fatal) || !strings.Contains(events[1].Text, atBoot) {
		t.Errorf("want an event with the first entry, and one with both, got %+v", events)
	}
	c.requireNoViolations(3, host)
}
