package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// On ordinary bad days no instance has two guests at any moment, and none is off without a word.
func TestBadDays(t *testing.T) {
	c := startLab(t, lab.Nova, 3)
	c.scenario("RabbitMQ is down for twelve minutes", brokerIsDown)
	for _, service := range []string{"placement", "cinder", "neutron"} {
		c.scenario("an outage of "+service, func(c *cluster) { outage(c, service) })
	}

	for _, host := range computes {
		c.must(c.SetKnob(host, "resume_guests", "yes"))
	}
	c.scenario("lists are empty before the first request, during the rebuilds and after the owner's death", listsAreEmpty)
	c.scenario("the source dies at the end of a live migration", diesMigrating)
	c.scenario("the database is away when a guest has started, and back in time to record a failure", resultIsCutOff)
	c.scenario("a user starts an instance whose host is dead", userStarts)
	c.scenario("the sweep repairs what the failure has caused, and nothing else", sweepRepairs)
	for _, order := range []string{"last", "first"} {
		c.scenario("another cell is down, and Nova queries it "+order, func(c *cluster) { anotherCellIsDown(c, order) })
	}
	c.scenario("a restored database has an instance on the host that it has left", databaseIsRestored)
	c.scenario("host --fence fences once, and its record comes back with an older CIB", recordIsRestored)
	c.scenario("the power device lies", deviceLies)
	c.scenario("host --fence cuts no power without quorum", fenceWithoutQuorum)
	c.scenario("a host does not boot", hostDoesNotBoot) // last: it changes the scheduler's filters
}

// slots is the value of max_in_flight in scenarios in which some instances have to wait for a slot.
const slots = 16

func (c *cluster) limitSlots() { c.setParameter("max_in_flight", strconv.Itoa(slots)) }

func listsAreEmpty(c *cluster) {
	const host = "compute-1"
	c.limitSlots()
	ids := c.boot(slots+4, host)
	c.watchForSplitBrain(ids)
	c.loseListQueries("instances", 1, func() {
		var list struct{ Servers []novaServer }
		c.nova().get(c, "/servers/detail?all_tenants=1&host="+host, &list)
		c.expectEqual("instances in a list whose query was lost", len(list.Servers), 0)
	})
	release := c.holdSpawns(ids)
	defer release()
	c.loseListQueries("instances", 4, func() { c.must(c.Kill(c.Context(), host, "power")) })
	c.awaitSpawning(slots)
	// So many polls take longer than a task counts without its record (unlistedTime in package history).
	c.loseListQueries("migrations", 10, func() {})
	c.loseListQueries("migrations", 30, func() { c.signalSupervisor(c.awaitOwner(host, 0), "KILL") })
	release()
	c.expectEqual("evacuated instances", c.awaitEvacuated(host).Done, len(ids))
	c.awaitReturnOnNova(host)
	c.requireEvacuatedOnce(ids, host)
}

func diesMigrating(c *cluster) {
	const source, dest = "compute-2", "compute-4"
	ids, api := c.boot(1, source), c.nova()
	for _, host := range []string{source, dest} {
		c.setKnobForTest(host, "migrate_hang", "yes")
	}
	request := fmt.Sprintf(`{"os-migrateLive":{"host":%q,"block_migration":"auto"}}`, dest)
	c.expectEqual("live-migrate", api.do(c, http.MethodPost, "/servers/"+ids[0]+"/action", request), http.StatusAccepted)
	c.must(lab.Wait(c.Context(), time.Minute, "the migration to run", func(context.Context) error {
		var list struct{ Migrations []struct{ Status string } }
		if api.get(c, "/os-migrations?instance_uuid="+ids[0], &list); len(list.Migrations) != 1 || list.Migrations[0].Status != "running" {
			return fmt.Errorf("%+v", list)
		}
		return nil
	}))
	c.must(c.Kill(c.Context(), source, "power"))
	c.watchForSplitBrain(ids)
	c.awaitStatusText(source, "on "+dest+": virsh shutdown "+ids[0])
	c.must(c.SetKnob(dest, "undefine", ids[0]))
	c.awaitReturnOnNova(source)
	c.requireOnlyOn(ids, dest)
}

func resultIsCutOff(c *cluster) {
	const host = "compute-1"
	ids := c.boot(1, host)
	c.watchForSplitBrain(ids)
	cut := func(value string) {
		for _, dest := range computes {
			c.must(c.SetKnob(dest, "cut_off", value))
		}
	}
	cut("yes")
	c.Cleanup(func() { cut("") })
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitStatusText(host, "remove the leftover guest")
	cut("")
	on := c.guests()[ids[0]]
	if len(on) != 1 {
		c.Fatalf("its guest is on %v", on)
	}
	c.removeLeftoverGuest(host, on[0], ids[0])
	c.awaitReturnOnNova(host)
	c.requireOnlyOn(ids, on[0])
}

func userStarts(c *cluster) {
	const host = "compute-3"
	ids, api := c.boot(1, host), c.nova()
	action := "/servers/" + ids[0] + "/action"
	c.watchForSplitBrain(ids)
	c.expectEqual("stop", api.do(c, http.MethodPost, action, `{"os-stop":null}`), http.StatusAccepted)
	c.must(lab.Wait(c.Context(), time.Minute, "the instance to be stopped", func(context.Context) error {
		if s := api.server(c, ids[0]); s.Status != "SHUTOFF" || s.Task != nil {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.must(c.ComputeKill(host))
	c.expectEqual("start", api.do(c, http.MethodPost, action, `{"os-start":null}`), http.StatusAccepted)
	c.must(c.Kill(c.Context(), host, "power"))
	if h := c.awaitReason(host, record.ReasonQueuedRPC); h.Power != "off" || h.Done != 1 {
		c.Errorf("%+v", h)
	}
	c.must(c.Control(c.Context(), "purge", host))
	c.admit(host, "--"+record.PurgedFlag)
	if s, on := api.server(c, ids[0]), c.guests()[ids[0]]; s.Host == host || !slices.Equal(on, []string{s.Host}) {
		c.Errorf("%+v, its guest is on %v", s, on)
	}
}

func databaseIsRestored(c *cluster) {
	const host = "compute-1"
	ids := c.boot(1, host)
	c.watchForSplitBrain(ids)
	c.must(c.Control(c.Context(), "backup"))
	release := c.holdSpawns(ids)
	defer release()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitSpawning(1)
	heal := c.breakBMC("die", host) // so the host stays off
	release()
	c.awaitReason(host, record.ReasonPowerOn)
	dest := c.nova().server(c, ids[0]).Host
	c.must(c.Control(c.Context(), "restore"))
	c.removeLeftoverGuest(host, dest, ids[0])
	heal()
	c.awaitReturnOnNova(host)
	c.requireOnlyOn(ids, dest)
}

func recordIsRestored(c *cluster) {
	const host = "compute-2"
	ids, before := c.boot(1, host), c.powerCuts(host)
	release := c.holdSpawns(ids)
	defer release()
	var command sync.WaitGroup
	command.Go(func() {
		if _, err := c.Exec(c.Context(), "ctl1", "nova-evac", "host", "--fence", host); err != nil {
			c.Error(err)
		}
	})
	c.Cleanup(command.Wait)
	c.awaitSpawning(1)
	records, err := c.execOnAnyController("cibadmin", "--query", "--xpath", "//cluster_property_set[@id='nova-evac']")
	c.must(err)
	release()
	command.Wait()
	c.awaitReturnOnNova(host)
	c.expectEqual("power cuts", c.powerCuts(host)-before, 1)

	ids = c.boot(2, host)
	c.watchForSplitBrain(ids)
	c.setParameter("max_in_flight", "8") // supervisors that start anew do not remember that the host has returned
	_, err = c.execOnAnyController("cibadmin", "--modify", "--allow-create", "--scope", "crm_config", "--xml-text", records)
	c.must(err)
	// The controller that has stamped the record knows that the host was evacuated and returned to service since, and
	// deletes the record. Another one trusts no clock but its own, takes the fencing for a new one, and asks an
	// operator.
	c.must(lab.Wait(c.Context(), 2*time.Minute, "the record to go, or to ask for admit", func(context.Context) error {
		err := c.checkReturned(host)
		if err != nil && strings.Contains(err.Error(), "nova-evac admit "+host) {
			c.admit(host)
			return nil
		}
		return err
	}))
	c.awaitReturnOnNova(host)
	c.requireOnlyOn(ids, host)
	c.expectEqual("power cuts", c.powerCuts(host)-before, 1)
}

func deviceLies(c *cluster) {
	const host = "compute-3"
	ids := c.boot(4, host)
	c.watchForSplitBrain(ids)
	heal := c.breakBMC("lie", host)
	_, err := c.execOnAnyController("stonith_admin", "--fence", host)
	c.must(err)
	c.awaitStatusText(host, "its fence device switched off the wrong machine, or none")
	c.admit(host)
	heal()
	c.requireOnlyOn(ids, host)
}

func fenceWithoutQuorum(c *cluster) {
	const host = "compute-2"
	before := c.powerCuts(host)
	for _, node := range lab.Controllers[1:] {
		_, err := c.Exec(c.Context(), node, "node-svc", "stop")
		c.must(err)
	}
	out, err := c.Exec(c.Context(), "ctl1", "nova-evac", "host", "--fence", host)
	if err == nil || !strings.Contains(err.Error(), "quorum") {
		c.Errorf("%s, %v", out, err)
	}
	c.expectEqual("power cuts", c.powerCuts(host)-before, 0)
	for _, node := range lab.Controllers[1:] {
		_, err := c.Exec(c.Context(), node, "node-svc", "start")
		c.must(err)
	}
	c.must(c.WaitOnline(c.Context()))
}

// boot makes instances on a host, when that is in service.
func (c *cluster) boot(n int, host string) []string {
	c.Helper()
	c.awaitReturnOnNova(host)
	ids, err := c.Boot(c.Context(), n, host)
	c.must(err)
	return ids
}

// loseListQueries has Nova lose its next queries for a list, calls meanwhile, and waits until all are lost.
func (c *cluster) loseListQueries(list string, queries int, meanwhile func()) {
	c.Helper()
	c.must(c.Control(c.Context(), "lose", list, strconv.Itoa(queries)))
	meanwhile()
	c.must(lab.Wait(c.Context(), 3*time.Minute, "the queries to be lost", func(ctx context.Context) error { return c.Control(ctx, "lost") }))
}

// awaitSpawning waits until so many evacuations have only their guests left to start.
func (c *cluster) awaitSpawning(n int) {
	c.Helper()
	api := c.nova()
	c.must(lab.Wait(c.Context(), 2*time.Minute, fmt.Sprint(n, " rebuilds"), func(context.Context) error {
		var list struct{ Servers []struct{} }
		if api.get(c, "/servers?all_tenants=1&task_state=rebuild_spawning", &list); len(list.Servers) != n {
			return fmt.Errorf("there are %d", len(list.Servers))
		}
		return nil
	}))
}

// awaitReason waits until the status of a host has a reason.
func (c *cluster) awaitReason(host string, reason record.Reason) status.Host {
	c.Helper()
	h := c.awaitHost(host, 2*time.Minute, string(reason), func(h status.Host) bool { return h.Reason == reason })
	c.Log(h.WaitingFor)
	return h
}

// awaitStatusText waits until the status of a host has a text. It is for a command that the test then follows, and for
// a message that shares its reason with an earlier one.
func (c *cluster) awaitStatusText(host, text string) status.Host {
	c.Helper()
	h := c.awaitHost(host, 2*time.Minute, "to say: "+text, func(h status.Host) bool { return strings.Contains(h.WaitingFor, text) })
	c.Log(h.WaitingFor)
	return h
}

// admit has an operator admit a host, and waits until it is in service.
func (c *cluster) admit(host string, options ...string) {
	c.Helper()
	_, err := c.execOnAnyController(append([]string{"nova-evac", "admit", "--yes", host}, options...)...)
	c.must(err)
	c.awaitReturnOnNova(host)
}

// removeLeftoverGuest has an operator remove a guest that Nova does not know of, when the status of a dead host asks
// for that.
func (c *cluster) removeLeftoverGuest(dead, on, id string) {
	c.Helper()
	c.awaitStatusText(dead, "On "+on+", remove the leftover guest: virsh destroy "+id)
	c.must(c.SetKnob(on, "undefine", id))
}

// powerCuts returns how often the BMC was asked to switch a node off.
func (c *cluster) powerCuts(node string) int {
	c.Helper()
	n, err := c.PowerCuts(node)
	c.must(err)
	return n
}
