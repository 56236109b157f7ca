package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// startLabWithGuests brings a lab with real guests up, without the gate and without access to the broker.
func startLabWithGuests(t *testing.T, disks string, ovn bool) *cluster {
	t.Helper()
	return startLabWith(t, lab.Options{Cloud: lab.Nova, Guests: disks, OVN: ovn, Config: exampleForLab(t, lab.Nova, 3)})
}

// guest is a real guest, with its disk as it was when the guest had begun to write.
type guest struct {
	lab.Guest
	before lab.Disk
}

// bootGuests boots real guests when all hosts are in service, and waits until they write.
func (c *cluster) bootGuests(host string, names ...string) []guest {
	c.Helper()
	for _, host := range lab.Hypervisors {
		c.awaitReturnOnNova(host)
	}
	booted, err := c.BootGuests(c.Context(), host, names...)
	c.must(err)
	var guests []guest
	for _, b := range booted {
		g := guest{Guest: b}
		g.before = c.awaitWrite(g)
		guests = append(guests, g)
	}
	return guests
}

// diskIn returns the guest's disk. It fails unless there is exactly one.
func (g guest) diskIn(all []lab.Disk) (lab.Disk, error) {
	own := slices.DeleteFunc(slices.Clone(all), func(d lab.Disk) bool { return d.ID != cmp.Or(g.Volume, g.ID) })
	if len(own) != 1 {
		return lab.Disk{}, fmt.Errorf("%s has the disks %+v", g.Name, own)
	}
	return own[0], nil
}

// awaitDisk waits until a guest's disk is as wanted, and returns it.
func (c *cluster) awaitDisk(g guest, what string, is func(lab.Disk) bool) (disk lab.Disk) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, g.Name+" "+what, func(ctx context.Context) error {
		all, err := c.GuestDisks(ctx)
		if err != nil {
			return err
		}
		if disk, err = g.diskIn(all); err == nil && !is(disk) {
			err = fmt.Errorf("its disk is %+v", disk)
		}
		return err
	}))
	return disk
}

// awaitWrite waits for a write of the guest that comes after this call, and returns its disk.
func (c *cluster) awaitWrite(g guest) lab.Disk {
	c.Helper()
	now := time.Now()
	return c.awaitDisk(g, "to write", func(d lab.Disk) bool {
		return len(d.Boots) > 0 && d.Boots[len(d.Boots)-1].Last.After(now)
	})
}

// requireRunningAgain checks that each guest has booted once more, on one of the hosts, and now writes to the disk
// that it had before; that no second copy has written; and that Nova and Neutron agree.
func (c *cluster) requireRunningAgain(guests []guest, hosts ...string) {
	c.Helper()
	c.requireRunningAfter(2, guests, hosts...)
}

// requireRunningAfter is requireRunningAgain for guests that have had so many boots in all.
func (c *cluster) requireRunningAfter(boots int, guests []guest, hosts ...string) {
	c.Helper()
	api := c.nova()
	for _, g := range guests {
		disk, first := c.awaitWrite(g), g.before.Boots[0]
		if disk.Store != g.before.Store || disk.Boots[0].Host != first.Host || !disk.Boots[0].First.Equal(first.First.Time) {
			c.Fatalf("%s has lost its data: its disk was %+v, and is %+v", g.Name, g.before, disk)
		}
		boot := disk.Boots[len(disk.Boots)-1]
		if len(disk.Boots) != boots || disk.TwoWriters || boot.Errors != 0 || !slices.Contains(hosts, boot.Host) {
			c.Errorf("%s was to have %d boots, the last on one of %v: its disk is %+v", g.Name, boots, hosts, disk)
		}
		c.awaitGuestStatus(api, g, "ACTIVE", boot.Host)
		if g.Address != "" {
			c.must(lab.Wait(c.Context(), time.Minute, g.Name+" to answer ping", func(ctx context.Context) error {
				return c.Ping(ctx, g.Guest)
			}))
		}
	}
}

// awaitGuestStatus waits until Nova has an instance in a status on a host, without a task.
func (c *cluster) awaitGuestStatus(api novaAPI, g guest, status, host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, g.Name+" to be "+status+" on "+host, func(context.Context) error {
		if s := api.server(c, g.ID); s.Status != status || s.Task != nil || s.Host != host {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
}

// cutPower cuts a host's power, and waits until nova-evac has a record of it.
func (c *cluster) cutPower(host string) {
	c.Helper()
	c.must(c.Kill(c.Context(), host, "power"))
	c.must(lab.Wait(c.Context(), 2*time.Minute, "a record of "+host, func(context.Context) error {
		h, err := c.record(host)
		if err == nil && !h.HasRecord() {
			err = errors.New(h.WaitingFor)
		}
		return err
	}))
}

// cutPowerAndLogTimeline cuts a host's power, waits until its guests work and it is in service again, and logs
// how many seconds after the cut each step came. A write has the time of the guest's clock; the other
// steps are polled, and so are seen a few seconds late on a busy machine.
func (c *cluster) cutPowerAndLogTimeline(host string, guests []guest) {
	c.Helper()
	powerOns, err := c.PowerOns(host)
	c.must(err)
	api, cut := c.nova(), time.Now()
	c.cutPower(host)
	record, err := c.record(host)
	c.must(err)
	reached := map[string]time.Time{"record": record.Since}
	c.must(lab.Wait(c.Context(), 5*time.Minute, "the guests and "+host+" to be back", func(ctx context.Context) error {
		var pending []string
		step := func(name string, done func() bool) bool {
			if _, was := reached[name]; was {
				return true
			}
			if !done() {
				pending = append(pending, name)
				return false
			}
			reached[name] = time.Now()
			return true
		}
		for _, g := range guests {
			active := step(g.Name+" ACTIVE", func() bool { s := api.server(c, g.ID); return s.Status == "ACTIVE" && s.Host != host })
			if active && g.Address != "" {
				step(g.Name+" answers ping", func() bool { return c.Ping(ctx, g.Guest) == nil })
			}
		}
		step(host+" powered on", func() bool { n, err := c.PowerOns(host); return err == nil && n > powerOns })
		if pending == nil {
			step(host+" in service", func() bool { return c.checkReturned(host) == nil })
		}
		if pending != nil {
			return fmt.Errorf("not yet: %s", strings.Join(pending, ", "))
		}
		return nil
	}))
	for _, g := range guests {
		boots := c.awaitWrite(g).Boots
		reached[g.Name+" writes"] = boots[len(boots)-1].First.Time
	}
	var lines []string
	for name, at := range reached {
		lines = append(lines, fmt.Sprintf("%4.0f s  %s", at.Sub(cut).Seconds(), name))
	}
	slices.Sort(lines)
	c.Logf("after the power cut:\n%s", strings.Join(lines, "\n"))
	if !testing.Short() { // the manual's times are for the default timers
		promise.PowerLoss.Measured(c, c.lastBoot(guests).Sub(cut))
		promise.PowerOn.Measured(c, reached[host+" powered on"].Sub(record.Since))
	}
}

// lastBoot returns when the last of the guests began to write again.
func (c *cluster) lastBoot(guests []guest) time.Time {
	c.Helper()
	var began []time.Time
	for _, g := range guests {
		boots := c.awaitWrite(g).Boots
		began = append(began, boots[len(boots)-1].First.Time)
	}
	return slices.MaxFunc(began, time.Time.Compare)
}

// powerCut is the main job on real guests: their host loses its power, they write to their old disks on
// other hosts, and the host returns to service without an operator.
func powerCut(names ...string) func(c *cluster) {
	return func(c *cluster) {
		const host = "compute-1"
		guests := c.bootGuests(host, names...)
		c.cutPowerAndLogTimeline(host, guests)
		c.awaitReturnOnNova(host)
		// Only now: a returning host deletes the disks that it takes for its own.
		c.requireRunningAgain(guests, "compute-2", "compute-3")
		c.requireReportedAsWorking(host, guests)
		domains, err := c.OnHypervisor(c.Context(), host, "virsh", "list", "--all", "--uuid")
		c.must(err)
		if strings.TrimSpace(domains) != "" {
			c.Errorf("%s still has the domains %s", host, domains)
		}
	}
}
