package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// longerThanAStandstill outlasts the minute after which a host whose mark has stopped is evacuated.
const longerThanAStandstill = 75 * time.Second

// TestGuestsOfAHostThatStillWrites has real guests on Ceph, whose host loses only its management network.
func TestGuestsOfAHostThatStillWrites(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.Ceph})
	c.LeaveHostsOff()
	c.awaitNotedSharing(lab.Hypervisors...)
	c.scenario("an operator confirms it off, and is wrong", hostIsFalselyConfirmed)
	c.scenario("its fence device lies", fenceDeviceLies)
}

func hostIsFalselyConfirmed(c *cluster) {
	const host = "compute-1"
	guests := c.bootGuests(host, "image", "volume")
	heal := c.breakBMC("die", host)
	c.must(c.CutOffManagement(c.Context(), host))
	if h := c.awaitAlert(host, "still writes to the shared storage"); strings.Contains(h.WaitingFor, "lost its power") {
		c.Errorf("the alert suggests a power failure: %s", h.WaitingFor)
	}

	c.shell("ctl1", "stonith_admin --confirm="+host)
	c.awaitAlert(host, "has been writing to the shared storage")
	c.requireGuestsRunOn(guests, longerThanAStandstill)

	c.shell("ctl1", "nova-evac host --i-have-powered-it-off --detach "+host)
	c.awaitAlert(host, "is recorded as off, but still writes")
	c.restartSupervisors()
	c.requireGuestsRunOn(guests, longerThanAStandstill)

	c.must(c.Reconnect(c.Context(), host))
	heal()
	c.awaitReturnUnaided(host)
	c.requireRunningAfter(1, guests, host)
}

func fenceDeviceLies(c *cluster) {
	const host = "compute-2"
	guests := c.bootGuests(host, "image", "volume")
	c.breakBMC("lie", host)
	c.must(c.CutOffManagement(c.Context(), host))
	c.awaitAlert(host, "is recorded as off, but still writes")
	c.requireGuestsRunOn(guests, longerThanAStandstill)

	cut := time.Now()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitEvacuated(host)
	c.requireRunningAgain(guests, "compute-1", "compute-3")
	c.Logf("the guests write again %v after the real cut", c.lastBoot(guests).Sub(cut).Round(time.Second))
}

// awaitAlert waits until status calls an operator to a host, with some text.
func (c *cluster) awaitAlert(host, text string) status.Host {
	c.Helper()
	h := c.awaitHost(host, 3*time.Minute, "to alert with "+text, func(h status.Host) bool {
		return h.Urgency == record.ActionRequired && strings.Contains(h.WaitingFor, text)
	})
	c.Log(h.WaitingFor)
	return h
}

// requireGuestsRunOn waits until the guests have written for some more time. None may have been evacuated or have failed
// to write.
func (c *cluster) requireGuestsRunOn(guests []guest, length time.Duration) {
	c.Helper()
	end := time.Now().Add(length)
	for _, g := range guests {
		disk := c.awaitDisk(g, "to go on writing", func(d lab.Disk) bool {
			return len(d.Boots) > 0 && d.Boots[len(d.Boots)-1].Last.After(end)
		})
		if len(disk.Boots) != 1 || disk.TwoWriters || disk.Boots[0].Errors != 0 {
			c.Fatalf("%s has been disturbed: its disk is %+v", g.Name, disk)
		}
		c.expectEqual("evacuations of "+g.Name, c.evacuationsOf([]string{g.ID}), 0)
	}
}
