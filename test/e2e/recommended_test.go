package e2e

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/promise"
)

// startRecommendedLab brings up a real Nova in the recommended configuration: each host has the gate, and the
// supervisors have access to all brokers. The timers of Nova, RabbitMQ and corosync have their defaults. With -short,
// they are shortened, because a host returns only when RabbitMQ has dropped its old connection.
func startRecommendedLab(t *testing.T, o lab.Options) *cluster {
	t.Helper()
	o.Cloud, o.Config = lab.Nova, exampleForLab(t, lab.Nova, 3)
	if testing.Short() {
		o.BrokerHeartbeat = 20 * time.Second
	} else {
		o.Report, o.DefaultToken = 10*time.Second, true
	}
	c := startLabWith(t, o)
	c.enableGate()
	for _, host := range lab.Hypervisors {
		c.shell(host, "nova-evac gate --announce")
	}
	c.useBrokers(max(o.Brokers, 1))
	return c
}

// TestGuestsOnARecommendedSite has real guests on Ceph, with Cinder, OVN and three brokers. It declares nothing.
func TestGuestsOnARecommendedSite(t *testing.T) {
	c := startRecommendedLab(t, lab.Options{Guests: lab.Ceph, OVN: true, Brokers: brokerNodes})
	timed := []string{"image-a", "image-b", "volume-a", "volume-b"} // the README compares the next two times
	c.scenario("a host loses its power", powerCut(timed...))
	c.scenario("a host loses its network", func(c *cluster) { hostLosesNetwork(c, timed) })
	c.scenario("a host with stale requests boots early", staleRequestsAndEarlyBoot)
	c.scenario("a guest crashes", guestCrashes)
	c.scenario("a host is drained", func(c *cluster) { hostIsEmptied(c, []string{"image", "volume"}) })
}

// hostLosesNetwork looks like a hang to the cluster, but the old guests run until the fencing.
func hostLosesNetwork(c *cluster, names []string) {
	const host = "compute-2"
	guests := c.bootGuests(host, names...)
	lost := time.Now()
	c.must(c.Kill(c.Context(), host, "unplug"))
	c.awaitHost(host, 3*time.Minute, "to be fenced", status.Host.HasRecord)
	c.awaitReturnUnaided(host)
	c.requireRunningAgain(guests, "compute-1", "compute-3")
	promise.Hang.Measured(c, c.lastBoot(guests).Sub(lost))
}

func guestCrashes(c *cluster) {
	const host = "compute-3"
	c.setParameter("restart_rules", "restart all")
	guests := c.bootGuests(host, "image")
	crashed := time.Now()
	c.killGuest(host, guests[0])
	c.requireRunningAgain(guests, host)
	promise.GuestCrash.Measured(c, c.lastBoot(guests).Sub(crashed))
}
