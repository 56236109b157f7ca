package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const drainedHost, copyLocalDisks = "compute-1", "--copy-local-disks"

// 'maintenance --migrate' with real guests on Ceph.
func TestDrainOnCeph(t *testing.T) {
	c := startLabWithGuests(t, lab.Ceph, false)
	c.scenario("guests stay on the hosts of their pool", guestsStayOnCeph)
	c.scenario("guests die on arrival, and only Nova's power states show it", func(c *cluster) {
		c.setParameter("instance_monitor", "no")
		guestsDieOnArrival(c, false)
	})
	c.drainScenarios([]string{"image", "volume"})
}

// The same with disks that each migration copies.
func TestDrainOnLocalDisks(t *testing.T) {
	c := startLabWithGuests(t, lab.LocalDisks, false)
	c.setParameter("local_disks", rules.Evacuate)
	c.scenario("no disk is copied unasked", noDiskIsCopiedUnasked)
	c.scenario("no disk leaves its shared storage", disksStayShared)
	c.scenario("nor does it under a false declaration", func(c *cluster) {
		defer c.declareShared(lab.Hypervisors...)()
		disksStayShared(c)
	})
	c.scenario("destinations are read-only", destinationsAreReadOnly)
	c.scenario("guests die on arrival", func(c *cluster) { guestsDieOnArrival(c, true, copyLocalDisks) })
	c.drainScenarios([]string{"a", "b"}, copyLocalDisks)
}

func (c *cluster) drainScenarios(names []string, options ...string) {
	c.scenario("a host is emptied", func(c *cluster) { hostIsEmptied(c, names, options...) })
	c.scenario("guests that cannot move are named", func(c *cluster) { guestsCannotMove(c, options) })
	// This is last, because the host stays disabled.
	c.scenario("the source loses its power", func(c *cluster) { sourceDiesInDrain(c, options) })
}

// drainOutcome is what the command has printed, and how it has exited.
type drainOutcome struct {
	drain.Report
	InMaintenance bool `json:"in_maintenance"`
	Error         string
	exit          error
}

// startDrain runs the command in the background. The result waits for its end.
func (c *cluster) startDrain(options ...string) func() drainOutcome {
	var out string
	var outcome drainOutcome
	done := make(chan struct{})
	go func() {
		defer close(done)
		out, outcome.exit = c.Exec(c.Context(), "ctl1", append([]string{"nova-evac", "maintenance", drainedHost, "--migrate",
			"--reason", "new DIMM", "--output", "json"}, options...)...)
	}()
	return func() drainOutcome {
		c.Helper()
		<-done
		if err := json.Unmarshal([]byte(out), &outcome); err != nil {
			c.Fatalf("it printed %q: %v; %v", out, err, outcome.exit)
		}
		c.Logf("%s%s", outcome.ResultText(screen.Terminal{}), outcome.Error)
		return outcome
	}
}

// requireDrain checks whether the command has succeeded, and each instance's state and cause, in the order of their names.
func (c *cluster) requireDrain(o drainOutcome, succeeds bool, want string) {
	c.Helper()
	var got []string
	for _, e := range o.Instances {
		got = append(got, strings.TrimSuffix(string(e.State)+":"+string(e.Cause), ":"))
	}
	if (o.exit == nil) != succeeds || strings.Join(got, " ") != want {
		c.Fatalf("got %q, want %q: %+v\n%v", got, want, o.Report, o.exit)
	}
}

// endDrainAfterwards lets the next scenario run even if this one fails.
func (c *cluster) endDrainAfterwards() {
	c.Cleanup(func() {
		_, err := c.Exec(context.Background(), "ctl1", "nova-evac", "maintenance", "--end", drainedHost)
		c.must(err)
	})
}

// requireUndisturbed checks that each guest still writes in its first boot, and that no write has failed.
func (c *cluster) requireUndisturbed(guests ...guest) {
	c.Helper()
	for _, g := range guests {
		disk := c.awaitWrite(g)
		if len(disk.Boots) != 1 || disk.Boots[0].Errors != 0 || !disk.Boots[0].First.Equal(g.before.Boots[0].First.Time) {
			c.Errorf("the disk of %s was %+v, and is %+v", g.Name, g.before, disk)
		}
	}
}

// slowDown makes a guest's migration take about so many seconds. QEMU skips pages of zeros, so it fills memory that the
// guest does not use, and allows 1 MiB per second.
func (c *cluster) slowDown(g guest, seconds int) {
	c.Helper()
	c.hypervisorShell(drainedHost, `virsh migrate-setspeed %[1]s 1
		address=$(virsh qemu-monitor-command --hmp %[1]s 'gpa2hva 0x400000' | grep -o '0x[0-9a-f]*' | tail -n 1)
		dd if=/dev/urandom of="/proc/$(cat /run/libvirt/qemu/$(virsh domname %[1]s).pid)/mem" bs=1M count=%[2]d \
			iflag=fullblock oflag=seek_bytes seek=$((address)) conv=notrunc`, g.ID, seconds)
}

// awaitIncoming waits until a host other than except has the QEMU that receives a guest, and returns that host.
func (c *cluster) awaitIncoming(g guest, except string) (dest string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 3*time.Minute, g.Name+" to be copied", func(context.Context) error {
		for _, dest = range lab.Hypervisors[1:] {
			state := c.hypervisorShell(dest, "virsh domstate --reason %s 2>&1 || :", g.ID)
			if dest != except && strings.Contains(state, "paused (migrating)") {
				return nil
			}
		}
		return fmt.Errorf("no host receives %s", g.ID)
	}))
	return dest
}

func hostIsEmptied(c *cluster, names []string, options ...string) {
	guests := c.bootGuests(drainedHost, names...)
	c.endDrainAfterwards()
	c.requireDrain(c.startDrain(options...)(), true, "moved moved")
	if domains := c.hypervisorShell(drainedHost, "virsh list --uuid"); domains != "" {
		c.Errorf("the host still runs %s", domains)
	}
	c.awaitHost(drainedHost, time.Minute, "to be in maintenance", func(h status.Host) bool { return h.InMaintenance })
	c.requireUndisturbed(guests...)
}

func guestsCannotMove(c *cluster, options []string) {
	api, guests := c.nova(), c.bootGuests(drainedHost, "apart", "paused", "slow", "web")
	paused, slow := guests[1], guests[2]
	for _, host := range lab.Hypervisors[1:] {
		_, err := c.BootGuests(c.Context(), host, "apart")
		c.must(err)
	}
	c.act(api, paused, `{"pause": null}`)
	c.awaitGuestStatus(api, paused, "PAUSED", drainedHost)
	c.slowDown(slow, 24)
	c.requireDrain(c.startDrain(append(options, "--dry-run")...)(), true, "waiting:no-host blocks:paused waiting waiting")

	c.endDrainAfterwards()
	outcome := c.startDrain(options...)
	first := c.awaitIncoming(slow, "")
	c.killGuest(first, slow)
	c.killGuest(c.awaitIncoming(slow, first), slow) // the copy is repeated once, on the other host
	c.requireDrain(outcome(), false, "blocks:failed blocks:paused blocks:failed moved")
	c.awaitHost(drainedHost, 2*time.Minute, "to be draining", func(h status.Host) bool { return h.Phase == status.Draining })
	_, err := c.Exec(c.Context(), "ctl1", "nova-evac", "status", "--wait-protected", "2m", drainedHost)
	c.must(err)

	c.requireDrain(c.startDrain(append(options, "--migration-timeout", "1s", "--allow-down", "all")...)(), true,
		"goes_down:failed goes_down:paused goes_down:aborted")
	c.awaitGuestStatus(api, paused, "PAUSED", drainedHost)
	c.requireUndisturbed(guests[0], slow, guests[3])
}

func sourceDiesInDrain(c *cluster, options []string) {
	api, guests := c.nova(), c.bootGuests(drainedHost, "moved", "slow", "waiting")
	c.slowDown(guests[1], 24)
	outcome := c.startDrain(options...)
	c.awaitIncoming(guests[1], "")
	c.must(c.Kill(c.Context(), drainedHost, "power"))
	if o := outcome(); o.exit == nil || o.InMaintenance || !strings.Contains(o.Error, drain.ErrHostDown.Error()) {
		c.Errorf("the command has ended with %+v", o)
	}
	for _, g := range guests {
		c.must(lab.Wait(c.Context(), 4*time.Minute, g.Name+" to run once", func(context.Context) error {
			on, s := c.hostsThatRun(g), api.server(c, g.ID)
			if len(on) > 1 {
				c.Fatalf("%s runs on %v", g.Name, on)
			}
			if s.Status == "ACTIVE" && s.Task == nil && slices.Contains(on, s.Host) {
				return nil
			}
			said, _ := c.execOnAnyController("nova-evac", "status", "--instances") // the error below has its output
			return fmt.Errorf("it runs on %v, Nova has %+v, and status says: %s", on, s, said)
		}))
	}
	c.requireUndisturbed(guests[0])
	disks, err := c.GuestDisks(c.Context())
	c.must(err)
	if slices.ContainsFunc(disks, func(d lab.Disk) bool { return d.TwoWriters }) {
		c.Errorf("a disk had two writers: %+v", disks)
	}
	services, err := c.client().Services(c.Context())
	c.must(err)
	if !slices.ContainsFunc(services, func(s nova.Service) bool { return s.WhyDisabled() == nova.ForDrain }) {
		c.Errorf("the recovery has removed the drain's reason: %+v", services)
	}
}

// hostsThatRun returns the hosts on which a guest executes. Only drainedHost may be off.
func (c *cluster) hostsThatRun(g guest) []string {
	return slices.DeleteFunc(slices.Clone(lab.Hypervisors), func(host string) bool {
		ids, err := c.OnHypervisor(c.Context(), host, "virsh", "list", "--state-running", "--uuid")
		if host != drainedHost {
			c.must(err)
		}
		return !strings.Contains(ids, g.ID)
	})
}
