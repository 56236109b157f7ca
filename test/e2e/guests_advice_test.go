package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// adviceIsCopied has an operator repair a locked disk and an unbound port. Each command is copied from the screen into a
// shell, and each placeholder from the output of the command before.
func adviceIsCopied(c *cluster) {
	const host = "compute-1"
	guests := c.bootGuests(host, "locked", "volume-locked", "unbound")
	locked, unbound := guests[:2], guests[2]
	c.cephCaps("old") // nova-compute cannot break a lock
	c.cutPower(host)
	on, want := map[string]string{}, map[string]verify.Cause{}
	for _, g := range guests {
		on[g.ID], want[g.ID] = c.awaitArrival(g, host), verify.NoWrites
	}
	c.runAsOperator("openstack", "port", "set", "--host", host, unbound.Port)
	c.breakLock(unbound)
	want[unbound.ID] = verify.PortUnbound
	c.awaitFindings(host, want, 0)
	screen, err := c.execOnAnyController("nova-evac", "status", "--instances")
	c.must(err)
	c.Log(screen)

	c.runAsOperator("sh", "-c", c.find(screen, `(openstack port set .*`+unbound.Port+`)`)[0])
	c.must(lab.Wait(c.Context(), 2*time.Minute, "the bound port to answer", func(ctx context.Context) error {
		return c.Ping(ctx, unbound.Guest)
	}))
	for _, g := range locked {
		_, advice, _ := strings.Cut(screen, "openstack console log show "+g.ID)
		disks := c.hypervisorShell(on[g.ID], "%s", c.find(advice, `(virsh domblklist .*)`)[0])
		pool := c.find(disks, `vda +(\S+)/`)[0]
		locks := c.ceph("sh", "-c", strings.Replace(c.find(advice, `(rbd lock ls .*)`)[0], "POOL", pool, 1))
		lock := c.find(locks, `(client\.\d+) +(auto \d+)`)
		filled := strings.NewReplacer("POOL", pool, "LOCKER", lock[0], "ID", lock[1])
		c.ceph("sh", "-c", filled.Replace(c.find(advice, `(rbd lock rm .*)`)[0]))
		c.runAsOperator("sh", "-c", c.find(advice, `(openstack server reboot .*)`)[0])
	}
	for _, g := range guests {
		if disk := c.awaitWrite(g); disk.TwoWriters || !disk.Boots[0].First.Equal(g.before.Boots[0].First.Time) {
			c.Errorf("%s had the disk %+v, and has %+v", g.Name, g.before, disk)
		}
	}
	c.must(lab.Wait(c.Context(), 4*time.Minute, "the findings to end", func(context.Context) error {
		var hosts []status.Host
		out, err := c.execOnAnyController("nova-evac", "status", "--output", "json")
		err = errors.Join(err, json.Unmarshal([]byte(out), &hosts))
		for _, h := range hosts {
			for _, f := range h.Arrivals.Findings {
				// If OVN claims the port before Neutron has finished the request, Neutron 21 leaves its status DOWN.
				if f.ID != unbound.ID || f.Cause != verify.PortDown {
					return fmt.Errorf("%+v", f)
				}
			}
		}
		return err
	}))
	_, _ = c.execOnAnyController("nova-evac", "forget", "--findings", host) // it refuses a host without findings
	c.awaitReturnOnNova(host)
}

// find returns the groups of a pattern's first match in a command's output.
func (c *cluster) find(output, pattern string) []string {
	c.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(output)
	if match == nil {
		c.Fatalf("nothing matches %s in:\n%s", pattern, output)
	}
	return match[1:]
}
