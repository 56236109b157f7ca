package e2e

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// anotherCellIsDown has a host fail while another cell's database is down. Nova queries that cell in this order: first
// or last. In the first case it cannot return the host to service until the cell is gone.
func anotherCellIsDown(c *cluster, order string) {
	const host = "compute-1"
	ids := c.boot(3, host)
	c.watchForSplitBrain(ids)
	c.must(c.DeadCell(order))
	c.Cleanup(func() { c.must(c.DeadCell("none")) })
	cut := time.Now()
	c.must(c.Kill(c.Context(), host, "power"))
	c.expectEqual("evacuated instances", c.awaitEvacuated(host).Done, len(ids))
	c.Logf("evacuated %v after the power cut", time.Since(cut).Round(time.Second))
	c.requireEvacuatedOnce(ids, host)
	if order == "first" {
		h := c.awaitHost(host, 6*time.Minute, "to page for its return", func(h status.Host) bool {
			return h.Phase == record.Returning && h.NeedsOperator(time.Now())
		})
		c.Log(h.WaitingFor)
		c.must(c.DeadCell("none"))
	}
	c.awaitReturnOnNova(host)
	c.requireEvacuatedOnce(ids, host)
}
