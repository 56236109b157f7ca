package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// Real guests on Ceph, with the real Cinder, and the real Neutron on OVN. TestGuestsOnARecommendedSite has the main job.
func TestGuestsOnCeph(t *testing.T) {
	c := startLabWithGuests(t, lab.Ceph, true)
	c.scenario("guests without a disk or a network are named", brokenGuests)
	c.scenario("the commands of status work as copied", adviceIsCopied)
	c.scenario("none of twenty healthy guests is a suspect", healthyGuests)
	c.scenario("our client finds root disks, ports and attachments", clientOnCinder)
	c.scenario("ceph-locks.sh removes the locks that nova-compute may not break", cephLocks)
	c.scenario("ceph-locks.sh ends the watches of a host", cephWatches)
	c.scenario("a guest waits for the backup of its volume, and then runs", backingUp)
	c.scenario("after failed rebuilds the commands of status bring a guest home", rebuildsFail)
	c.scenario("stale requests: check and setup try the broker", brokerIsTried)
	c.scenario("stale requests: nova-evac powers the host on", staleRequestsAndPowerOn)
	c.scenario("stale requests: an operator powers the host on", staleRequestsAndManualPowerOn)
	c.scenario("stale requests: without the broker, the gate waits for a purge", staleRequestsAndNoBroker)
	c.scenario("the lab notices two writers", twoWriters)
}

// client returns our client of the lab's cloud.
func (c *cluster) client() *nova.Client {
	c.Helper()
	client, err := nova.Connect(nova.Options{AuthURL: c.CloudURL() + "/v3", Username: lab.User, Password: lab.Password,
		ProjectName: lab.Project, Dial: c.HTTP().Transport.(*http.Transport).DialContext})
	c.must(err)
	return client
}

// clientOnCinder: an instance's image id does not say where its root disk is.
func clientOnCinder(c *cluster) {
	client := c.client()
	for _, g := range c.bootGuests("compute-2", "image", "volume", "volume-with-image") {
		s, err := client.Server(c.Context(), g.ID)
		c.must(err)
		onVolume, err := client.RootOnVolume(c.Context(), s)
		c.must(err)
		misplaced, err := client.StaleBindings(c.Context(), s)
		c.must(err)
		volumes, err := client.VolumeSummaries(c.Context())
		c.must(err)
		if v := volumes[g.Volume]; g.Volume != "" && (v.Status != "in-use" || !v.IsRootOf(s)) {
			c.Errorf("%s: its volume is listed as %+v", g.Name, v)
		}
		if s.FromImage != (g.Name != "volume") || onVolume != (g.Volume != "") || !misplaced.IsZero() {
			c.Errorf("%s: has an image: %v, root on a volume: %v, misplaced: %+v", g.Name, s.FromImage, onVolume, misplaced)
		}
	}
	const device = "11111111-2222-3333-4444-555555555555"
	c.runAsOperator("openstack", "port", "create", "--network", "lab", "--vnic-type", "direct", "--device", device, "--no-fixed-ip", "direct")
	defer c.runAsOperator("openstack", "port", "delete", "direct")
	if types, err := client.SpecialVNICs(c.Context()); err != nil || len(types) != 1 || !slices.Equal(types[device], []string{"direct"}) {
		c.Errorf("the special ports are %v, %v", types, err)
	}
}

// backingUp: the host dies for good during a backup, when Cinder lets no other host attach the volume. The lab has no
// cinder-backup, so the status is set.
func backingUp(c *cluster) {
	const host = "compute-1"
	guests := c.bootGuests(host, "image", "volume")
	g := guests[1]
	c.runAsOperator("cinder", "reset-state", "--state", "backing-up", g.Volume) // openstack does not offer this state
	repair := c.killForGood(host)
	c.awaitHost(host, 3*time.Minute, "to name the volume, when the other guest has moved", func(h status.Host) bool {
		return h.Done == 1 && strings.Contains(h.WaitingFor, g.Volume+" is backing-up")
	})
	c.requireNoneGivenUp(host, 45*time.Second) // longer than four attempts take
	c.expectEqual("requests during the backup", c.Actions(g.ID), 0)

	c.runAsOperator("openstack", "volume", "set", "--state", "in-use", g.Volume)
	ended := time.Now()
	c.requireRunningAgain(guests, "compute-2", "compute-3")
	boots := c.awaitWrite(g).Boots
	c.Logf("it writes %v after the end of the backup", boots[len(boots)-1].First.Sub(ended).Round(time.Second))
	c.expectEqual("requests", c.Actions(g.ID), 1)
	repair()
}

// cephLocksCommand installs the shipped script on the controllers, and returns the command that runs it there.
func (c *cluster) cephLocksCommand() string {
	c.Helper()
	conf, err := c.Ceph(c.Context(), "client")
	c.must(err)
	script, err := os.ReadFile("../../crm-examples/ceph-locks.sh")
	c.must(err)
	for _, node := range lab.Controllers {
		c.writeFile(node, "/root/ceph.conf", conf)
		c.writeFile(node, "/root/ceph-locks", string(script))
		c.shell(node, "chmod 755 /root/ceph-locks")
	}
	return "/usr/bin/env CEPH_CONF=/root/ceph.conf /root/ceph-locks --id nova-evac"
}

// ceph runs ceph or rbd as the administrator, and returns what that prints.
func (c *cluster) ceph(args ...string) string {
	c.Helper()
	out, err := c.Ceph(c.Context(), append([]string{"run"}, args...)...)
	c.must(err)
	return out
}

// cephCaps changes the capabilities of nova-compute in Ceph, for the time of the test.
func (c *cluster) cephCaps(which string) {
	set := func(ctx context.Context, which string) {
		_, err := c.Ceph(ctx, "caps", which)
		c.must(err)
	}
	set(c.Context(), which)
	c.Cleanup(func() { set(context.Background(), "profile") })
}

// cephLocks: with the old capabilities, an evacuated guest is ACTIVE and all its writes fail, unless somebody
// removes the dead host's lock.
func cephLocks(c *cluster) {
	const host = "compute-1"
	c.cephCaps("old")
	command := c.cephLocksCommand()
	c.setParameter("before_evacuation", command+" before vms")
	c.setParameter("after_evacuation", command+" after")
	guests, bystander := c.bootGuests(host, "image", "volume"), c.bootGuests("compute-2", "bystander")[0]
	lock := func() string { return c.ceph("rbd", "lock", "ls", "vms/"+bystander.ID+"_disk") }
	held := lock()

	c.cutPower(host)
	c.awaitReturnOnNova(host)
	c.requireRunningAgain(guests, "compute-2", "compute-3")
	if disk := c.awaitWrite(bystander); held == "" || lock() != held || len(disk.Boots) != 1 || disk.Boots[0].Errors != 0 {
		c.Errorf("a guest of another host had the lock %q, and has %q: its disk is %+v", held, lock(), disk)
	}
	c.bootGuests(host, "new") // it writes only if the host has left the blocklist
}

// cephWatches: a new host with "profile rbd" breaks a lock only when its owner no longer watches the image. A
// dead host's watch times out after 30 seconds. This host lives, so nothing but the script ends its watch.
func cephWatches(c *cluster) {
	const host = "compute-1"
	command, g := c.cephLocksCommand(), c.bootGuests(host, "image")[0]
	watched := func() bool { return strings.Contains(c.ceph("rbd", "status", "vms/"+g.ID+"_disk"), "watcher=") }
	if !watched() {
		c.Fatal("the guest does not watch its disk")
	}
	c.shell("ctl1", "NOVA_EVAC_HOST="+host+" "+command+" before")
	defer c.shell("ctl1", "NOVA_EVAC_HOST="+host+" "+command+" after")
	c.must(lab.Wait(c.Context(), time.Minute, "the watch to end", func(context.Context) error {
		if watched() {
			return fmt.Errorf("%s still watches", host)
		}
		return nil
	}))
}

// twoWriters evacuates a host that is alive, behind the back of nova-evac. The two guests hand Ceph's
// exclusive lock to each other, and both write. The host stays forced down, so this scenario comes last.
func twoWriters(c *cluster) {
	const host = "compute-1"
	g, api := c.bootGuests(host, "image")[0], c.nova()
	c.expectEqual("force down", api.do(c, http.MethodPut, "/os-services/"+c.novaService(host).ID, `{"forced_down":true}`), http.StatusOK)
	c.expectEqual("evacuate", api.do(c, http.MethodPost, "/servers/"+g.ID+"/action", `{"evacuate":{}}`), http.StatusOK)
	c.awaitDisk(g, "to have two writers", func(d lab.Disk) bool { return d.TwoWriters })
}
