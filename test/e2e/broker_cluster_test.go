package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

// brokerNodes is the size of the RabbitMQ cluster in TestBrokerCluster.
const brokerNodes = 3

// A host dies with users' requests in its quorum queue, in the recommended configuration and with default timers.
//
// A node of RabbitMQ that is down while a quorum queue is deleted brings its member of that queue back. The host then
// executes old requests again, or receives no new one. So the node returns last, when the host has its queue again.
func TestBrokerCluster(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, Brokers: brokerNodes, Report: 10 * time.Second,
		Config: exampleForLab(t, lab.Nova, 3)})
	for _, host := range computes {
		c.must(c.SetKnob(host, "resume_guests", "yes"))
		c.must(c.SetKnob(host, "silent_death", "yes"))
	}
	c.enableGate()
	c.useBrokers(brokerNodes)

	c.scenario("all nodes are up", func(c *cluster) {
		n := c.beginNight("compute-1")
		n.die()
		n.awaitReturnUnpaged()
		n.expectNoHarm()
	})
	c.scenario("another node than that of the host's connection dies with it", func(c *cluster) {
		n := c.beginNight("compute-2")
		node := n.connectedTo%brokerNodes + 1
		n.die(node)
		n.awaitReturnUnpaged()
		n.restartBroker(node)
		n.expectNoHarm()
	})
	c.scenario("the node of the host's connection dies with it", func(c *cluster) {
		n := c.beginNight("compute-3")
		n.die(n.connectedTo)
		n.purgeAndAdmitWhenAsked()
		n.restartBroker(n.connectedTo)
		n.expectNoHarm()
	})
}

// brokerNight is the failure of a host whose queue has a history.
type brokerNight struct {
	*staleRequests
	node        string // the host's name in the cluster
	ids         []string
	connectedTo int // the node of RabbitMQ that has the host's connection
}

// beginNight has a host execute builds, stops and a start, and its queue have elections, as after restarts of
// controllers. An old member of a queue prevails over a new queue of the same name by its higher term.
func (c *cluster) beginNight(host string) *brokerNight {
	c.Helper()
	for _, host := range computes {
		c.awaitReturnOnNova(host)
	}
	n := &brokerNight{staleRequests: c.newStaleRequests(host), node: host, ids: c.boot(4, host)}
	c.watchForSplitBrain(n.ids)
	n.execute(n.ids[0], `{"os-stop":null}`, "SHUTOFF")
	n.execute(n.ids[0], `{"os-start":null}`, "ACTIVE")
	n.execute(n.ids[1], `{"os-stop":null}`, "SHUTOFF")
	for node := 1; node <= brokerNodes; node++ {
		c.must(c.ElectBroker(c.Context(), node))
	}
	var err error
	n.connectedTo, err = c.BrokerOf(c.Context(), host)
	c.must(err)
	return n
}

// execute sends a user's request, and waits until the instance has a status.
func (n *brokerNight) execute(id, body, want string) {
	n.Helper()
	n.request(id, body)
	n.must(lab.Wait(n.Context(), time.Minute, id+" to be "+want, func(context.Context) error {
		if s := n.api.server(n.cluster, id); s.Status != want || s.Task != nil {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
}

// die has the host die, together with these nodes of RabbitMQ. Such a node leads the host's queue until then. Users
// stop, start and reboot instances before the cluster notices, and the host's dead connection holds their requests.
func (n *brokerNight) die(nodes ...int) {
	n.Helper()
	for _, node := range nodes {
		n.must(n.ElectBroker(n.Context(), node))
	}
	n.powerCut = time.Now()
	n.must(n.ComputeKill(n.host))
	for i, body := range []string{`{"os-stop":null}`, `{"os-start":null}`, `{"reboot":{"type":"HARD"}}`} {
		n.requests[n.ids[i]] = n.request(n.ids[i], body)
	}
	n.awaitHeld()
	for _, node := range nodes {
		n.must(n.KillBroker(n.Context(), node))
	}
	n.must(n.Kill(n.Context(), n.node, "power"))
	n.reached(fmt.Sprintf("the cluster can notice; its connection is on node %d, and the nodes %v are dead",
		n.connectedTo, nodes))
}

// follow watches the status until the host is in service, or until an operator is paged. It returns that entry, if
// any. It logs each change.
func (n *brokerNight) follow() (page *status.Host) {
	n.Helper()
	var last string // empty until the host has a record
	n.must(lab.Wait(n.Context(), 8*time.Minute, n.host+" to return, or a page", func(context.Context) error {
		out, err := n.execOnAnyController("nova-evac", "status", "--output", "json")
		if err != nil {
			return err
		}
		var hosts []status.Host
		n.must(json.Unmarshal([]byte(out), &hosts))
		if i := slices.IndexFunc(hosts, func(h status.Host) bool { return h.NeedsOperator(time.Now()) }); i >= 0 {
			page = &hosts[i]
			return nil
		}
		i := slices.IndexFunc(hosts, func(h status.Host) bool { return h.Host == n.host && h.HasRecord() })
		switch {
		case i < 0 && last == "":
			return fmt.Errorf("%s has no record yet", n.host)
		case i < 0:
			return nil
		}
		h := hosts[i]
		now := fmt.Sprintf("%s, %d of %d moved, power %s, reason %q", h.Phase, h.Done, h.Total, h.Power, h.Reason)
		if now != last {
			last = now
			n.reached(now)
		}
		return fmt.Errorf("%+v", h)
	}))
	return page
}

// awaitReturnUnpaged waits until the host is in service, and fails if an operator is paged meanwhile.
func (n *brokerNight) awaitReturnUnpaged() {
	n.Helper()
	if page := n.follow(); page != nil {
		n.Fatalf("an operator is paged: %+v", *page)
	}
	n.awaitInService()
}

// purgeAndAdmitWhenAsked waits until the status asks an operator to purge the queue, and follows it word for word.
// RabbitMQ counts the consumer of a dead node until that node returns, so nova-evac cannot confirm a purge.
func (n *brokerNight) purgeAndAdmitWhenAsked() {
	n.Helper()
	page := n.follow()
	if page == nil {
		n.Error("the host has returned without an operator, although no purge can have been confirmed")
		n.awaitInService()
		return
	}
	n.reached(page.WaitingFor)
	if page.Host != n.host || page.Reason != record.ReasonQueuedRPC || page.Power != "off" || page.Done != len(n.ids) {
		n.Fatalf("an operator is paged: %+v", *page)
	}
	queue := "compute." + n.host
	for _, command := range []string{"rabbitmqctl purge_queue " + queue, "nova-evac admit " + n.host} {
		if !strings.Contains(page.WaitingFor, command) {
			n.Errorf("the status lacks the command %q", command)
		}
	}
	n.rabbitmqctl("purge_queue", queue)
	n.awaitQueued("/", n.host, 0)
	n.admit(n.host, "--"+record.PurgedFlag)
	n.awaitInService()
}

// awaitInService waits until Nova uses the host again, and logs how soon its instances were evacuated.
func (n *brokerNight) awaitInService() {
	n.Helper()
	n.awaitReturnOnNova(n.host)
	n.reached("the host is in service")
	var list struct {
		Migrations []struct {
			Created string `json:"created_at"`
		}
	}
	n.api.get(n.cluster, "/os-migrations?migration_type=evacuation&source_compute="+n.host, &list)
	var requested, started []time.Duration
	for _, m := range list.Migrations {
		at, err := time.Parse("2006-01-02T15:04:05", m.Created)
		n.must(err)
		requested = append(requested, at.Sub(n.powerCut).Round(time.Second))
	}
	for _, host := range computes {
		times, err := n.GuestStartTimes(host)
		n.must(err)
		for _, at := range times {
			started = append(started, at.Sub(n.powerCut).Round(time.Second))
		}
	}
	slices.Sort(requested)
	slices.Sort(started)
	n.Logf("the evacuations were requested %v after the power cut, and the guests started after %v", requested, started)
	n.requireEvacuatedOnce(n.ids, n.host)
}

// restartBroker has a dead node return, and lead the queues again. So whatever its members hold has taken effect.
func (n *brokerNight) restartBroker(node int) {
	n.Helper()
	n.must(n.StartBroker(n.Context(), node))
	n.reached(fmt.Sprintf("node %d is back", node))
	if err := n.ElectBroker(n.Context(), node); err != nil {
		n.Error(err)
	}
}

// expectNoHarm checks that the host takes a new instance, that it has executed no old request, and that the
// hypervisors run each instance once.
func (n *brokerNight) expectNoHarm() {
	n.Helper()
	// This build follows any old requests in the queue. It takes seconds, unless the host receives nothing.
	ctx, cancel := context.WithTimeout(n.Context(), 3*time.Minute)
	defer cancel()
	fresh, err := n.Boot(ctx, 1, n.host)
	if err != nil {
		n.Errorf("%s takes no new instance: %v", n.host, err)
	}
	for id, request := range n.requests {
		if events := n.api.events(n.cluster, id, request); len(events) > 0 {
			n.Errorf("instance %s: the stale request was executed: %+v", id, events)
		}
	}
	n.requireOnlyOn(fresh, n.host)
	n.requireEvacuatedOnce(n.ids, n.host)
	for _, host := range computes {
		stopped, err := n.StoppedGuests(host)
		if n.must(err); len(stopped) > 0 {
			n.Errorf("the guests %v on %s are stopped", stopped, host)
		}
	}
}
