package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// TestHyperconvergedHostFails has one machine take a compute host, a supervisor, a node of RabbitMQ and for a while the
// API with it. ctl3 is Nova's compute-4, and its nova-compute is connected to its own node of RabbitMQ.
func TestHyperconvergedHostFails(t *testing.T) {
	const node, host = "ctl3", "compute-4"
	example, err := os.ReadFile(exampleForLab(t, lab.Nova, 3))
	if err != nil {
		t.Fatal(err)
	}
	config := strings.NewReplacer("compute-3:compute-3", "compute-3:compute-3;ctl3:compute-4",
		"ctl3: ipmi-ctl3", "ctl3: ipmi-ctl3,fence-nova",
		"pcmk_host_list=ctl3 pcmk_off_action=reboot", "pcmk_host_list=ctl3").Replace(string(example))
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, Brokers: brokerNodes, Report: 10 * time.Second,
		Config: (&cluster{T: t}).writeConfig(config)})
	c.must(c.SetKnob(host, "silent_death", "yes"))
	c.enableGate()
	c.useBrokers(brokerNodes)
	begin := func(c *cluster) *brokerNight {
		c.awaitReturnOnNova(host)
		n := c.beginNight(host)
		n.node = node
		c.must(c.Combine(node, host, n.connectedTo))
		return n
	}
	// The API's address takes some time to move to another controller. After 30 seconds, status would page for that.
	withoutAPI := func(c *cluster) {
		c.must(c.Freeze("api"))
		thaw := time.AfterFunc(25*time.Second, func() { _ = c.Thaw("api") })
		c.Cleanup(func() { thaw.Stop(); c.must(c.Thaw("api")) })
	}

	c.scenario("no request is pending", func(c *cluster) {
		n := begin(c)
		n.execute(n.ids[1], `{"os-start":null}`, "ACTIVE")
		c.must(c.ElectBroker(c.Context(), n.connectedTo))
		n.powerCut = time.Now()
		c.must(c.Kill(c.Context(), node, "power"))
		withoutAPI(c)
		n.awaitReturnUnpaged()
		n.expectNoHarm()
	})
	c.scenario("users' requests are pending", func(c *cluster) {
		n := begin(c)
		n.die()
		withoutAPI(c)
		n.purgeAndAdmitWhenAsked()
		n.expectNoHarm()
	})
}
