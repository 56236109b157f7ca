package e2e

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestGuestsThatHaveMoved has what moves leave behind: a definition on an earlier host, and a disk on a later one.
func TestGuestsThatHaveMoved(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.SharedDisks})
	c.scenario("a destination has an old domain", destinationHasOldDomain)
	c.must(c.Unmount(c.Context(), unsharedHost))
	c.scenario("a proven instance is migrated to local disks", provenInstanceIsMigrated)
}

var creationTime = regexp.MustCompile(`creationTime>\d{4}`)

func destinationHasOldDomain(c *cluster) {
	const host, favourite, other = "compute-1", "compute-2", "compute-3"
	defer c.deleteAllServers()
	defer c.favour(favourite)()
	g := c.bootGuests(host, "web")[0]
	c.awaitSharing(lab.Hypervisors...)
	definition := c.hypervisorShell(host, "virsh dumpxml --migratable --inactive %s", g.ID)
	definition = creationTime.ReplaceAllString(definition, "creationTime>2020")
	c.hypervisorShell(favourite, "cat >/run/old.xml <<'END'\n%s\nEND\nvirsh define /run/old.xml", definition)

	const finding = "old domain"
	check := func() string {
		out, err := c.Exec(c.Context(), "ctl1", "sh", "-c", "nova-evac check 2>&1; echo exit $?")
		c.must(err)
		return strings.Join(strings.Fields(out), " ")
	}
	if said := check(); !strings.Contains(said, finding) || !strings.Contains(said, nova.UndefineCommand(g.ID)) {
		c.Errorf("check does not name the old domain: %s", said)
	}

	c.requireUnaidedRecovery(host, []guest{g}, other)
	c.expectEqual("evacuations", c.evacuationsOf([]string{g.ID}), 2)
	if state := c.hypervisorShell(favourite, "virsh domstate %s", g.ID); state != "shut off" {
		c.Errorf("the old domain: got %q, want it shut off", state)
	}

	c.hypervisorShell(favourite, "%s", nova.UndefineCommand(g.ID))
	if said := check(); strings.Contains(said, finding) || !strings.Contains(said, "instance-monitor") {
		c.Errorf("after the advice was followed, check says: %s", said)
	}
	c.requireRunningAgain([]guest{g}, other)
}

// provenInstanceIsMigrated: the instance's last host lacks the mark, and its migration has taken the old files along.
func provenInstanceIsMigrated(c *cluster) {
	const host, peer = "compute-1", "compute-2"
	g, api := c.bootGuests(host, "db")[0], c.nova()
	c.awaitSharing(host, peer)
	powerOnsBefore, err := c.PowerOns(host)
	c.must(err)
	c.cutPower(host)
	c.awaitGuestStatus(api, g, "ACTIVE", peer)
	c.must(lab.Wait(c.Context(), time.Minute, "the proof", func(ctx context.Context) error {
		_, err := c.Exec(ctx, "ctl1", "sh", "-c", "cibadmin --query | grep -q proof,proven")
		return err
	}))
	c.shell("ctl1", "nova-evac hold "+host+" --reason 'until the migration has ended'")
	c.requireRunningAgain([]guest{g}, peer)

	c.runAsOperator("openstack", "--os-compute-api-version", "2.30", "server", "migrate", "--live-migration",
		"--block-migration", "--host", unsharedHost, g.ID)
	c.awaitGuestStatus(api, g, "ACTIVE", unsharedHost)
	if powerOns, err := c.PowerOns(host); err != nil || powerOns != powerOnsBefore {
		c.Fatalf("%s was powered on before the migration, so this test shows nothing (%v)", host, err)
	}

	c.shell("ctl1", "nova-evac resume --yes "+host)
	c.must(lab.Wait(c.Context(), 6*time.Minute, host+" to return by itself", func(context.Context) error {
		h, isListed, err := c.outOfService(host)
		switch {
		case err != nil || !isListed:
			return err
		case h.Reason == record.ReasonDiskUnproven && h.Urgency == record.ActionRequired, len(h.Arrivals.ReplacedDisks) > 0:
			return fmt.Errorf("%w: an operator is called: %+v", lab.ErrNever, h)
		}
		return fmt.Errorf("%+v", h)
	}))
	disk := c.awaitWrite(g)
	c.Logf("its disk: %+v", disk)
	if disk.Store != unsharedHost || len(disk.Boots) != 2 || !disk.Boots[0].First.Equal(g.before.Boots[0].First.Time) {
		c.Errorf("the disk of %s: got %+v, want it on %s, with the data of %+v", g.Name, disk, unsharedHost, g.before)
	}
}
