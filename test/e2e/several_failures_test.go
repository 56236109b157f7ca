package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// severalFailures has more than one thing fail at a time. It logs how long the recovery takes.
func (c *cluster) severalFailures() {
	c.scenario("a destination dies with requests in its queue", destinationDiesWithRequests)
	c.scenario("a destination dies with requests in its queue, and reboots behind the gate", queuedRebuildsArePurged)
	c.scenario("two hosts die, then an owner's controller", twoHostsAndAnOwnerDie)
	c.scenario("the database is away while the rebuilds in all slots end", databaseIsDown)
}

func destinationDiesWithRequests(c *cluster) {
	const source, dest = "compute-1", "compute-2"
	ids := c.diesWithRebuilds(source, dest)
	retried := time.Now()
	c.awaitEvacuated(source)
	c.awaitReturnUnaided(source, dest)
	c.Logf("both hosts are in service %v after that", time.Since(retried).Round(time.Second))
	c.requireAllRunning(ids)
}

// diesWithRebuilds has a source die, and then a destination for which rebuilds are queued. It returns the source's
// instances when the first of these rebuilds has been retried.
func (c *cluster) diesWithRebuilds(source, dest string) []string {
	c.Helper()
	ids := c.boot(9, source)
	c.watchForSplitBrain(ids)
	c.must(c.ComputeKill(dest)) // Nova's scheduler keeps choosing it for a minute
	c.must(c.Kill(c.Context(), source, "power"))
	c.awaitOwner(source, 1)
	c.must(lab.Wait(c.Context(), time.Minute, "requests to be queued for "+dest, func(context.Context) error {
		if c.queueLength("/", dest) < 1 {
			return errors.New("there are none")
		}
		return nil
	}))
	c.must(c.Kill(c.Context(), dest, "power"))
	c.awaitHost(dest, time.Minute, "to be recorded", func(status.Host) bool { return true })
	recorded, api := time.Now(), c.nova()
	// A destination that may be powered on is given 210 s.
	c.must(lab.Wait(c.Context(), 2*time.Minute, "a request to be repeated", func(context.Context) error {
		var list struct{ Migrations []struct{} }
		if api.get(c, "/os-migrations?migration_type=evacuation&source_compute="+source, &list); len(list.Migrations) <= len(ids) {
			return fmt.Errorf("%d requests", len(list.Migrations))
		}
		return nil
	}))
	c.Logf("a request was repeated %v after the record of %s", time.Since(recorded).Round(100*time.Millisecond), dest)
	return ids
}

func twoHostsAndAnOwnerDie(c *cluster) {
	hosts := []string{"compute-1", "compute-3"}
	ids := slices.Concat(c.boot(6, hosts[0]), c.boot(6, hosts[1]))
	c.watchForSplitBrain(ids)
	release := c.holdSpawns(ids)
	defer release()
	start := time.Now()
	since := func(what string) { c.Logf("%s after %v", what, time.Since(start).Round(time.Second)) }
	for _, host := range hosts {
		c.must(c.Kill(c.Context(), host, "power"))
	}
	c.awaitSpawning(len(ids))
	since("all rebuilds have begun")
	owner := c.awaitOwner(hosts[0], 0)
	c.must(c.Kill(c.Context(), owner, "power"))
	release()
	c.awaitHost(hosts[0], 2*time.Minute, "to have another owner", func(h status.Host) bool { return h.Owner != owner })
	since("failed over")
	c.awaitEvacuated(hosts...)
	since("evacuated")
	c.must(c.Power(c.Context(), "on", owner))
	c.awaitReturnUnaided(hosts...)
	since("in service")
	c.requireAllRunning(ids)
	c.must(c.WaitOnline(c.Context()))
}

// databaseIsDown has Nova miss the end of as many rebuilds as there are slots. It shows them for ever. No earlier
// scenario of its lab may freeze the database.
func databaseIsDown(c *cluster) {
	const host = "compute-1"
	c.limitSlots()
	ids := c.boot(slots+4, host)
	c.watchForSplitBrain(ids)
	release := c.holdSpawns(ids)
	defer release()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitSpawning(slots)
	began := time.Now()
	running := func(want int) {
		c.must(lab.Wait(c.Context(), 7*time.Minute, fmt.Sprint(want, " guests to run"), func(context.Context) error {
			if n := len(c.guests()); n < want {
				return fmt.Errorf("%d do", n)
			}
			return nil
		}))
	}
	c.must(c.Freeze("database"))
	release()
	running(slots)
	c.awaitStatusText(host, "database")
	// If the database returns while nova-compute handles its error, Nova records the rebuild as failed.
	c.must(lab.Wait(c.Context(), 2*time.Minute, "nova-compute to give up each rebuild", func(context.Context) error {
		lost, err := c.LostToTheDatabase(computes...)
		if err == nil && lost < slots {
			err = fmt.Errorf("it has given up %d", lost)
		}
		return err
	}))
	c.must(c.Thaw("database"))
	stuck := c.guests()
	running(len(ids)) // the overdue rebuilds have given up their slots
	if h := c.awaitReason(host, record.ReasonRebuildOverdue); h.Urgency != record.ActionRequired {
		c.Errorf("%+v", h)
	}
	c.Logf("an operator is asked %v after the rebuilds began", time.Since(began).Round(time.Second))
	c.awaitOwner(host, len(ids)-slots)
	c.awaitHost(host, 2*time.Minute, "all others to be overdue", func(h status.Host) bool {
		return strings.Contains(" "+h.WaitingFor, fmt.Sprintf(" %d rebuilds", slots))
	})

	// The guests run, although Nova does not know. Even a retry must not start them on a second host.
	_, err := c.execOnAnyController("nova-evac", "retry", "--yes", host)
	c.must(err)
	c.awaitStatusText(host, "remove the leftover guest")
	byHost := map[string][]string{}
	for id, on := range stuck {
		byHost[on[0]] = append(byHost[on[0]], id)
	}
	for on, ids := range byHost {
		c.must(c.SetKnob(on, "undefine", strings.Join(ids, " ")))
	}
	c.awaitEvacuated(host)
	c.awaitReturnOnNova(host)
	c.requireAllRunning(ids)
}

// awaitReturnUnaided waits until hosts are in service, without doing what their status may ask of an operator.
func (c *cluster) awaitReturnUnaided(hosts ...string) {
	c.Helper()
	for _, host := range hosts {
		c.must(lab.Wait(c.Context(), 5*time.Minute, host+" to return by itself", func(context.Context) error {
			return c.checkReturned(host)
		}))
		c.awaitReturnOnNova(host)
	}
}

// requireAllRunning checks that instances are active, and that each has one guest, on the host that Nova names.
func (c *cluster) requireAllRunning(ids []string) {
	c.Helper()
	api := c.nova()
	for _, id := range ids {
		c.requireOnlyOn([]string{id}, api.server(c, id).Host)
	}
}
