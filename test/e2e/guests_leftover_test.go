package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	// maxSilence is for how long the removal of a guest that obeys its power button may keep it from writing.
	maxSilence = 30 * time.Second
	// journalError is how far a time in a guest's journal may be from what it stands for.
	journalError = 2 * time.Second
)

// TestGuestsOutliveLostWrites has Nova's database lose a write of each rebuild, after its guest has started. Three
// instances have a leftover guest then, and one arrives in error. All have to heal without an alert, and to answer ping
// through the ports that the removals have left in Open vSwitch.
func TestGuestsOutliveLostWrites(t *testing.T) {
	const host = "compute-1"
	c := startRecommendedLab(t, lab.Options{Guests: lab.Ceph, OVN: true})
	guests := c.bootGuests(host, "image", "image-deaf", "volume", "arrives")
	image, deaf, volume, arrives := guests[0], guests[1], guests[2], guests[3]
	if slices.ContainsFunc(guests, func(g guest) bool { return g.Address == "" }) {
		c.Fatalf("a guest has no address, so requireRunningAfter would not ping it: %+v", guests)
	}
	c.loseWriteAfterSpawn(volume, 0)
	// A volume is attached slowly. Its guest can go first only if it is a leftover when the others are.
	c.loseWriteAfterSpawn(image, 10*time.Second)
	c.loseWriteAfterSpawn(deaf, 10*time.Second)
	c.loseLastWrite(arrives)

	c.cutPower(host)
	c.watchHealing(host)
	c.awaitReturnUnaided(host) // a returning host deletes the disks that it takes for its own

	if c.sql("select id from instance_faults where instance_uuid = '"+arrives.ID+"'") == "" {
		c.Errorf("%s has never been in error", arrives.Name)
	}
	c.requireRunningAfter(2, []guest{arrives}, "compute-2", "compute-3")
	c.requireRunningAfter(3, []guest{image, deaf, volume}, "compute-2", "compute-3")
	ended, replaced := map[string]time.Time{}, map[string]time.Time{}
	for _, g := range []guest{volume, image, deaf} {
		boots := c.awaitWrite(g).Boots
		c.expectEqual("boots of "+g.Name, len(boots), 3)
		ended[g.ID], replaced[g.ID] = boots[1].Last.Time, boots[2].First.Time
		silence := replaced[g.ID].Sub(ended[g.ID])
		c.Logf("%s was silent for %v; its boots: %+v", g.Name, silence, boots)
		if g.ID != deaf.ID && silence > maxSilence {
			c.Errorf("silence of %s: got %v, want at most %v", g.Name, silence, maxSilence)
		}
		if boots[1].Errors != 0 {
			c.Errorf("failed writes of the leftover guest of %s: got %d, want none", g.Name, boots[1].Errors)
		}
	}
	if lead := replaced[volume.ID].Sub(ended[image.ID]); lead > journalError {
		c.Errorf("the guest on an image was removed %v before the one on a volume ran again", lead)
	}
	if grace := ended[deaf.ID].Sub(replaced[volume.ID]); grace < instancemonitor.ShutdownTimeout-journalError {
		c.Errorf("the deaf guest's time to shut down: got %v, want %v", grace, instancemonitor.ShutdownTimeout)
	}
	c.requireAttachedOnlyTo(c.nova().server(c, volume.ID).Host, volume.Volume)
}

// loseWriteAfterSpawn has the write fail, after a delay, that ends the task of an instance's first rebuild. A retry
// finds the instance in error.
func (c *cluster) loseWriteAfterSpawn(g guest, delay time.Duration) {
	c.Helper()
	c.refuseUpdates(g, "instances", delay, fmt.Sprintf(`old.uuid = '%s' and old.vm_state = 'active'
		and old.task_state = 'rebuild_spawning' and new.vm_state = 'active' and new.task_state is null`, g.ID))
}

// loseLastWrite has the write fail that follows the change of an instance's host.
func (c *cluster) loseLastWrite(g guest) {
	c.Helper()
	c.refuseUpdates(g, "migrations", 0, fmt.Sprintf("old.instance_uuid = '%s' and new.status = 'done'", g.ID))
}

func (c *cluster) refuseUpdates(g guest, table string, delay time.Duration, condition string) {
	c.Helper()
	c.sql(fmt.Sprintf("create trigger `%s` before update on %s for each row if %s then do sleep(%.0f); "+
		"signal sqlstate '45000' set message_text = 'this write is lost'; end if",
		g.Name, table, condition, delay.Seconds()))
}

// sql runs one statement in the cell's database, and returns its rows.
func (c *cluster) sql(statement string) string {
	c.Helper()
	out, err := c.BesideNova(c.Context(), "mariadb", "--no-defaults", "--socket", "mysql.sock", "--user", "root",
		"--skip-column-names", "--delimiter", "//", "--execute", statement, "nova")
	c.must(err)
	return out
}

// watchHealing logs what Nova and status say until all instances are active on other hosts. status has to say that
// they heal, and no host may need an operator.
func (c *cluster) watchHealing(host string) {
	c.Helper()
	began, said := time.Now(), map[string]string{}
	note := func(topic, text string) (isNews bool) {
		isNews = said[topic] != text
		if isNews {
			said[topic] = text
			c.Logf("%4.0f s  %s: %s", time.Since(began).Seconds(), topic, text)
		}
		return isNews
	}
	saysHealing := false
	c.must(lab.Wait(c.Context(), 5*time.Minute, "the instances to heal", func(context.Context) error {
		out, err := c.execOnAnyController("nova-evac", "status", "--output", "json")
		var hosts []status.Host
		if err == nil {
			err = json.Unmarshal([]byte(out), &hosts)
		}
		for _, h := range hosts {
			text := fmt.Sprintf("urgency %s, reason %q: %s", h.Urgency, h.Reason, h.WaitingFor)
			isNews := note("status of "+h.Host, text)
			if isNews && h.Urgency == record.ActionRequired {
				c.Errorf("a critical alert has fired for %s", h.Host)
			}
			if h.Host == host && h.GuestsRunning > 0 && !saysHealing {
				saysHealing = c.listsAsHealing(host)
			}
		}
		// Requests to the API would slow down the retries whose time is measured.
		down := c.sql(fmt.Sprintf(`select concat_ws('/', display_name, host, vm_state, task_state) from instances
			where deleted = 0 and (host = '%s' or vm_state != 'active') order by 1`, host))
		note("not yet recovered", fmt.Sprint(strings.Fields(down)))
		if down != "" {
			return fmt.Errorf("not yet: %v", strings.Fields(down))
		}
		return err
	}))
	if !saysHealing {
		c.Error("status has never listed an instance as healing while its leftover guest ran")
	}
}

func (c *cluster) listsAsHealing(host string) bool {
	c.Helper()
	out, err := c.execOnAnyController("nova-evac", "status", "--instances", "--output", "json", host)
	c.must(err)
	var hosts []status.Host
	c.must(json.Unmarshal([]byte(out), &hosts))
	c.Logf("status lists: %+v", hosts)
	isHealing := func(i status.Instance) bool { return i.Cause == record.CauseHealing }
	return len(hosts) == 1 && slices.ContainsFunc(hosts[0].Instances, isHealing)
}
