package novasim

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Threads is how many messages a nova-compute handles at once (oslo.messaging, executor_thread_pool_size). A rebuild
// holds a thread to its end, and Neutron's event for its port needs another.
const Threads = 64

// vifTimeout is the fault of a rebuild that has waited for Neutron's event in vain.
const vifTimeout = "Virtual Interface creation failed"

// isBusy reports whether a further rebuild has to wait for one to end.
func (c *Cloud) isBusy(h *host) bool {
	return h.rebuilding >= Threads || c.cfg.RebuildLimit > 0 && h.rebuilding >= c.cfg.RebuildLimit
}

// awaitThread has a rebuild wait until its host has a thread for Neutron's event, or fail after vif_plugging_timeout.
func (c *Cloud) awaitThread(a *attempt) {
	h := a.dest
	h.unplugged = append(h.unplugged, a)
	c.later(a, timing.VIFPluggingTimeout, func() {
		if n := slices.Index(h.unplugged, a); n >= 0 {
			h.unplugged = slices.Delete(h.unplugged, n, n+1)
			c.timeOut(a, vifTimeout)
		}
	})
}

// deliverEvents lets the rebuilds continue that have waited for a thread, which the host now has.
func (c *Cloud) deliverEvents(h *host) {
	for _, a := range h.unplugged {
		c.later(a, 0, func() { c.spawn(a) })
	}
	h.unplugged = nil
}
