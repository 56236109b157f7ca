package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// brokenGuests evacuates guests that Nova has as ACTIVE afterwards, and that do not work: one's disk stays locked, one's
// port points to the dead host, one's port is not wired up, and the host compute-3 has no uplink.
func brokenGuests(c *cluster) {
	const host, isolated = "compute-1", "compute-3"
	guests := c.bootGuests(host, "a", "b", "c", "d", "e", "f", "volume-g", "volume-h")
	c.cephCaps("old") // nova-compute cannot break a lock
	uplink := func(ctx context.Context, args ...string) {
		_, err := c.OnHypervisor(ctx, isolated, append(append([]string{"ovs-vsctl"}, args...), "br-lab", "eth0")...)
		c.must(err)
	}
	uplink(c.Context(), "del-port")
	c.Cleanup(func() { uplink(context.Background(), "--may-exist", "add-port") })

	c.must(c.Kill(c.Context(), host, "power"))
	// The locks keep all guests from being verified while the other faults are set up.
	on := map[string][]guest{}
	for _, g := range guests {
		dest := c.awaitArrival(g, host)
		on[dest] = append(on[dest], g)
	}
	fuller := slices.MaxFunc([]string{"compute-2", isolated}, func(a, b string) int { return len(on[a]) - len(on[b]) })
	if len(on[fuller]) == len(guests) {
		c.Fatal("the scheduler was to use both hosts")
	}
	locked, unbound, unwired := on[fuller][0], on[fuller][1], on[fuller][2]
	c.runAsOperator("openstack", "port", "set", "--host", host, unbound.Port)
	_, err := c.OnHypervisor(c.Context(), fuller, "ovs-vsctl", "remove", "interface", "tap"+unwired.Port[:11], "external_ids", "iface-id")
	c.must(err)
	for _, g := range guests {
		if g.ID != locked.ID {
			c.breakLock(g)
		}
	}
	want := map[string]verify.Cause{}
	for _, g := range on[isolated] {
		want[g.ID] = verify.NoPackets
	}
	want[locked.ID], want[unbound.ID], want[unwired.ID] = verify.NoWrites, verify.PortUnbound, verify.PortDown
	c.awaitFindings(host, want, len(guests)-len(want))
	c.logFindingDelays(guests)

	// The findings outlive the host's record, and the supervisors.
	c.must(lab.Wait(c.Context(), 5*time.Minute, host+" to return to service", func(context.Context) error {
		if h, err := c.hostStatus(host); err != nil || h.Phase != status.Verifying {
			return fmt.Errorf("%s, %v", h.Phase, err)
		}
		return nil
	}))
	c.restartSupervisors()
	c.awaitFindings(host, want, len(guests)-len(want))
	shown, err := c.execOnAnyController("nova-evac", "status", "--instances")
	c.must(err)
	c.Log(shown)
	if !strings.HasPrefix(shown, "YOU HAVE TO ACT") {
		c.Error("a broken port does not page")
	}

	// A repair resolves a finding.
	c.breakLock(locked)
	// If OVN claims the port before Neutron has finished the request, Neutron 21 leaves its status DOWN.
	c.ovnController(fuller, "debug/pause")
	c.runAsOperator("openstack", "port", "set", "--host", fuller, unbound.Port)
	c.ovnController(fuller, "debug/resume")
	uplink(c.Context(), "add-port")
	c.awaitFindings(host, map[string]verify.Cause{unwired.ID: verify.PortDown}, len(guests)-1)
	c.mustRun("nova-evac", "forget", "--findings", host)
	c.awaitReturnOnNova(host)
}

// healthyGuests evacuates enough guests to keep Nova, Ceph and OVN busy for minutes.
func healthyGuests(c *cluster) {
	const host = "compute-1"
	var names []string
	for n := range 20 {
		names = append(names, fmt.Sprint([]string{"volume-", "image-", "image-", "image-"}[n%4], n))
	}
	guests := c.bootGuests(host, names...)
	c.cutPower(host)
	for _, g := range guests {
		c.awaitArrival(g, host)
	}
	c.awaitReturnOnNova(host)
	c.requireReportedAsWorking(host, guests)
	for _, node := range lab.Controllers {
		for _, e := range c.findingEvents(node) {
			if slices.ContainsFunc(guests, func(g guest) bool { return g.ID == e.Instance }) {
				c.Errorf("%s suspected %s: %s", node, e.InstanceName, e.Why)
			}
		}
	}
}

// requireReportedAsWorking checks that the report has each guest as working, and that the gap in the guest's own writes
// lies within the report's bounds for its outage. It logs how wide those are.
func (c *cluster) requireReportedAsWorking(host string, guests []guest) {
	c.Helper()
	out, err := c.execOnAnyController("nova-evac", "report", "--output", "json", host)
	c.must(err)
	type instance struct {
		ID           string
		Verification struct{ State verify.State }
		Outage       struct {
			Min float64 `json:"min_seconds"`
			Max float64 `json:"max_seconds"`
			To  string
		}
	}
	var report struct{ Instances []instance }
	c.must(json.Unmarshal([]byte(out), &report))
	disks, err := c.GuestDisks(c.Context())
	c.must(err)
	var lines []string
	for _, g := range guests {
		disk, err := g.diskIn(disks)
		c.must(err)
		n := slices.IndexFunc(report.Instances, func(i instance) bool { return i.ID == g.ID })
		if n < 0 || len(disk.Boots) != 2 {
			c.Fatalf("%s has the disk %+v, and the report is %s", g.Name, disk, out)
		}
		i, gap := report.Instances[n], disk.Boots[1].First.Sub(disk.Boots[0].Last.Time).Seconds()
		line := fmt.Sprintf("%s: %s, no writes for %.0f s, reported %.0f to %.0f s", g.Name, i.Verification.State, gap, i.Outage.Min, i.Outage.Max)
		// The guest writes once a second, and its clock has whole seconds.
		// A guest whose port comes up late is down for longer than its gap.
		isTooShort := gap < i.Outage.Min-1 && i.Outage.To != "working"
		lines = append(lines, line)
		if i.Verification.State != verify.Working || isTooShort || gap > i.Outage.Max+2 {
			c.Error(line)
		}
	}
	c.Log("\n" + strings.Join(lines, "\n"))
}

// awaitArrival waits until Nova has a guest as ACTIVE on another host than from, and returns that host.
func (c *cluster) awaitArrival(g guest, from string) (host string) {
	c.Helper()
	api := c.nova()
	c.must(lab.Wait(c.Context(), 10*time.Minute, g.Name+" to arrive", func(context.Context) error {
		s := api.server(c, g.ID)
		if host = s.Host; s.Status != "ACTIVE" || s.Task != nil || host == from {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	return host
}

// awaitFindings waits until status has exactly the wanted causes, by instance, and at least so many working instances.
func (c *cluster) awaitFindings(host string, want map[string]verify.Cause, working int) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 6*time.Minute, fmt.Sprint("the findings ", want), func(context.Context) error {
		h, err := c.hostStatus(host)
		found := h.Arrivals.Findings
		wrong := slices.ContainsFunc(found, func(f status.Finding) bool { return want[f.ID] != f.Cause })
		if err == nil && (wrong || len(found) != len(want) || h.Arrivals.Working < working) {
			err = fmt.Errorf("%+v", h.Arrivals)
		}
		return err
	}))
}

// findingEvents returns the events needs_look in a controller's journal.
func (c *cluster) findingEvents(node string) (events []event.Event) {
	c.Helper()
	out, err := c.Exec(c.Context(), node, "sh", "-c", "cat /run/nova-evac/journal*")
	c.must(err)
	for line := range strings.Lines(out) {
		var e event.Event
		if json.Unmarshal([]byte(line), &e) == nil && e.Name == event.NeedsLook {
			events = append(events, e)
		}
	}
	return events
}

// logFindingDelays logs how long after its launch each guest was named.
func (c *cluster) logFindingDelays(guests []guest) {
	c.Helper()
	for _, e := range c.findingEvents("ctl1") {
		if slices.ContainsFunc(guests, func(g guest) bool { return g.ID == e.Instance }) {
			s, err := c.client().Server(c.Context(), e.Instance)
			c.must(err)
			c.Logf("%s: %s, %.0f s after its launch", e.InstanceName, e.Finding, e.Time.Sub(s.Launched).Seconds())
		}
	}
}

// breakLock removes the lock on a guest's disk, as an operator would.
func (c *cluster) breakLock(g guest) {
	c.Helper()
	image := "vms/" + g.ID + "_disk"
	if g.Volume != "" {
		image = "vms/volume-" + g.Volume
	}
	var locks []struct{ ID, Locker string }
	c.must(json.Unmarshal([]byte(c.ceph("rbd", "lock", "ls", "--format", "json", image)), &locks))
	for _, lock := range locks {
		c.ceph("rbd", "lock", "rm", image, lock.ID, lock.Locker)
	}
}

// ovnController sends a command to the ovn-controller of a host.
func (c *cluster) ovnController(host, command string) {
	c.Helper()
	_, err := c.OnHypervisor(c.Context(), host, "ovn-appctl", "-t", "ovn-controller", command)
	c.must(err)
}

// runAsOperator runs an operator's command beside the cloud.
func (c *cluster) runAsOperator(args ...string) {
	c.Helper()
	_, err := c.Operator(c.Context(), args...)
	c.must(err)
}
