package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// localDisks: with local_disks=leave, supervisors do not evacuate instances that were booted from an image. These run
// on their host again when it is back, with their old disks, although Nova does not start them by itself. If an
// aggregate says that all hosts share their disks, supervisors evacuate them, also without instance monitors.
func localDisks(c *cluster) {
	const host = "compute-1"
	for _, host := range computes {
		c.awaitReturnOnNova(host)
	}
	c.setParameter("local_disks", rules.Leave)
	c.must(c.SetKnob(host, "resume_guests", ""))
	c.Cleanup(func() { c.must(c.SetKnob(host, "resume_guests", "yes")) })
	var ids []string
	for range 3 { // one by one: of several the lab boots every second one from a volume
		one, err := c.Boot(c.Context(), 1, host)
		c.must(err)
		ids = append(ids, one...)
	}
	c.watchForSplitBrain(ids)
	disks, err := c.Disks(host)
	c.must(err)

	c.must(c.Kill(c.Context(), host, "power"))
	h := c.awaitEvacuated(host)
	if h.Skipped < len(ids) || h.Failed != 0 || !strings.Contains(h.WaitingFor, " has a local disk on ") {
		c.Errorf("%+v", h)
	}
	c.awaitReturnOnNova(host)
	c.must(lab.Wait(c.Context(), time.Minute, "the guests to run again", func(context.Context) error {
		on, err := c.Guests(host)
		for _, id := range ids {
			if err == nil && !on[id] {
				err = fmt.Errorf("%s does not", id)
			}
		}
		return err
	}))
	now, err := c.Disks(host)
	c.must(err)
	for _, id := range ids {
		if disks[id] == "" || now[id] != disks[id] {
			c.Errorf("the disk of %s was %q, and is %q", id, disks[id], now[id])
		}
	}
	c.expectEqual("evacuations of them", c.evacuationsOf(ids), 0)
	c.must(lab.Wait(c.Context(), time.Minute, "Nova to be done with them", func(context.Context) error {
		for _, id := range ids {
			if s := c.nova().server(c, id); s.Status != "ACTIVE" || s.Task != nil || s.Host != host {
				return fmt.Errorf("%s: %+v", id, s)
			}
		}
		return nil
	}))

	defer c.declareShared(computes...)()
	for _, host := range computes {
		c.setKnobForTest(host, "storage", "ceph")
	}
	c.must(c.Kill(c.Context(), host, "power"))
	if h := c.awaitEvacuated(host); h.Done < len(ids) || h.Skipped != 0 {
		c.Errorf("with shared disks: %+v", h)
	}
	c.requireEvacuatedOnce(ids, host)
	c.awaitReturnOnNova(host)
}

// evacuationsOf counts Nova's records of evacuations of some instances.
func (c *cluster) evacuationsOf(ids []string) int {
	c.Helper()
	n := 0
	for _, id := range ids {
		var records struct{ Migrations []struct{} }
		c.nova().get(c, "/os-migrations?migration_type=evacuation&instance_uuid="+id, &records)
		n += len(records.Migrations)
	}
	return n
}

// createAggregate makes a host aggregate, and returns a function that deletes it.
func (c *cluster) createAggregate(name, metadata string, hosts ...string) (remove func()) {
	c.Helper()
	api := c.nova()
	code, answer := api.send(c, http.MethodPost, "/os-aggregates", fmt.Sprintf(`{"aggregate":{"name":%q}}`, name))
	c.expectEqual("make an aggregate", code, http.StatusOK)
	var made struct{ Aggregate struct{ ID int } }
	c.must(json.Unmarshal(answer, &made))
	path := fmt.Sprintf("/os-aggregates/%d", made.Aggregate.ID)
	forHosts := func(action string) {
		for _, host := range hosts {
			c.expectEqual(action, api.do(c, http.MethodPost, path+"/action", fmt.Sprintf(`{%q:{"host":%q}}`, action, host)), http.StatusOK)
		}
	}
	forHosts("add_host")
	c.expectEqual("set its metadata", api.do(c, http.MethodPost, path+"/action", fmt.Sprintf(`{"set_metadata":{"metadata":%s}}`, metadata)), http.StatusOK)
	return func() {
		forHosts("remove_host")
		c.expectEqual("delete the aggregate", api.do(c, http.MethodDelete, path, ""), http.StatusOK)
	}
}
