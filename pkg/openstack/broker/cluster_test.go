package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

// These tests disturb node 2, and so run one after another.

func (r *rabbit) eval(t *testing.T, node int, code string) {
	t.Helper()
	if err := r.ctl(node, "eval", code); err != nil {
		t.Fatal(err)
	}
}

// elect makes each of the nodes in turn the leader of the hosts' quorum queues, as restarts of controllers do.
func (r *rabbit) elect(t *testing.T, hosts []string, nodes ...int) {
	t.Helper()
	var leaders []string
	for _, node := range nodes {
		leaders = append(leaders, fmt.Sprintf("'r%d@localhost'", node))
	}
	r.eval(t, 0, fmt.Sprintf(`
		Elect = fun Try(_, _, 0) -> error(no_election); Try(Name, Node, Left) ->
			case catch ra:members({Name, Node}) of
				{ok, _, {_, Node}} -> ok;
				Other ->
					catch ra:transfer_leadership(element(3, Other), {Name, Node}),
					timer:sleep(100),
					Try(Name, Node, Left - 1)
			end
		end,
		[Elect(list_to_atom("%%2F_compute." ++ Host), Node, 300) || Host <- ["%s"], Node <- [%s]].`,
		strings.Join(hosts, `", "`), strings.Join(leaders, ", ")))
}

func (r *rabbit) restart(t *testing.T, node int) {
	t.Helper()
	r.servers[node].kill()
	if err := r.startNodes(node); err != nil {
		t.Fatal(err)
	}
}

// execute has a host take some requests and acknowledge them, and then disconnect.
func (r *rabbit) execute(t *testing.T, host string) {
	t.Helper()
	compute := r.nova(t, 0)
	defer compute.conn.Close()
	requests := slices.Repeat([]string{"executed"}, 10)
	deliveries := compute.consume(Queue(host))
	compute.cast(Queue(host), requests...)
	for _, request := range requests {
		if err := compute.receive(deliveries, request).Ack(false); err != nil {
			t.Fatal(err)
		}
	}
}

// A quorum queue reports no messages and no consumers while its leader is slow. Here the leader is frozen whenever we
// count, and works in between.
func TestFrozenLeaderConfirmsNothing(t *testing.T) {
	r := ownRabbit(t)
	nova := r.nova(t, 0)
	r.nova(t, 2).declare(quorum, Queue("frozen"))
	nova.cast(Queue("frozen"), stale)
	nova.receive(nova.consume(Queue("frozen")), stale)
	var purged atomic.Bool
	address := r.tap(t, 0, func(frame []byte) bool {
		if isMethod(frame, queuePurge) {
			purged.Store(true)
		}
		if isMethod(frame, queueDeclare) && purged.Load() {
			r.servers[2].signal(syscall.SIGSTOP)
		} else {
			r.servers[2].signal(syscall.SIGCONT)
		}
		return true
	})
	defer r.servers[2].signal(syscall.SIGCONT)
	defer purged.Store(false)
	p, err := purge(t, newClient(fileFor(t, "least", "", address)), "frozen")
	if err == nil || !purged.Load() {
		t.Errorf("got %+v, %v", p, err)
	}
	t.Log(err)
}

func TestQueueOnAFrozenNodeDoesNotShieldTheOther(t *testing.T) {
	r := ownRabbit(t)
	nova := r.nova(t, 0)
	r.nova(t, 2).declare(classic, Queue("shield"))
	nova.declare(classic, altQueue("shield"))
	nova.cast(altQueue("shield"), stale)
	r.servers[2].signal(syscall.SIGSTOP)
	defer r.servers[2].signal(syscall.SIGCONT)
	expectError(t, newClient(r.file(t, "least", "")), "shield", ErrUnavailable)
	nova.await(altQueue("shield"), 0, 0)
}

// A controller dies with some hosts, which return before it does. It keeps a member of each quorum queue on its disk.
// After a deletion, that member would join the new queue, and replay old requests or block new ones.
func TestNodeDiesWithTheHosts(t *testing.T) {
	r := ownRabbit(t)
	nova, doomed, c := r.nova(t, 0), r.nova(t, 2), newClient(r.file(t, "least", ""))

	elected := []string{"led-by-0", "led-by-2"}
	for _, host := range elected {
		nova.declare(quorum, Queue(host))
		r.execute(t, host)
	}
	r.elect(t, elected, 1, 0)
	r.elect(t, elected[1:], 2)
	nova.declare(classic, Queue("home-on-0"))
	free := append(slices.Clone(elected), "home-on-0")
	if slices.Contains(r.kinds, mirrored) {
		doomed.declare(mirrored, Queue("mirrored-from-2"))
		free = append(free, "mirrored-from-2")
	}
	for _, host := range free {
		r.execute(t, host)
		nova.cast(Queue(host), stale)
	}

	// These hosts were connected to the node, and their connection holds a request.
	for _, kind := range r.kinds {
		host := "held-" + kind
		nova.declare(kind, Queue(host))
		nova.cast(Queue(host), stale)
		doomed.receive(doomed.consume(Queue(host)), stale)
		expectError(t, c, host, ErrInUse)
		if kind != quorum {
			free = append(free, host)
		}
	}

	// These queues exist only on the node.
	nova.declare(classic, Queue("alt-on-2"))
	doomed.declare(classic, Queue("home-on-2"), altQueue("alt-on-2"))
	doomed.declare(transient, Queue("transient-on-2"))
	doomed.cast(Queue("home-on-2"), stale)
	doomed.cast(altQueue("alt-on-2"), stale)

	r.servers[2].kill()
	expectReturned := map[string]func(){}
	t.Run("while it is down", func(down *testing.T) {
		for _, host := range free {
			confirm(down, c, host, ByRunningNodes)
			deliveries := nova.consume(Queue(host))
			expectReturned[host] = func() {
				r.nova(t, 2).cast(Queue(host), "new")
				nova.receive(deliveries, "new")
			}
		}
		expectError(down, c, "held-quorum", ErrInUse)
		expectError(down, c, "home-on-2", ErrUnavailable)
		expectError(down, c, "alt-on-2", ErrUnavailable)
		// RabbitMQ 3 forgets this queue, and RabbitMQ 4 waits for it.
		if p, err := purge(down, c, "transient-on-2"); err == nil {
			down.Errorf("got %+v", p)
		}
	})

	r.restart(t, 2)
	r.elect(t, elected, 2)
	for _, expect := range expectReturned {
		expect()
	}
	for _, host := range []string{"held-quorum", "home-on-2", "alt-on-2"} {
		confirm(t, c, host, ByAllNodes)
		nova.expectEmpty(Queue(host))
	}
	nova.expectEmpty(altQueue("alt-on-2"))
}

// A node has lost its peers, but still serves us. It has a copy of its own of each mirrored queue.
func TestIsolatedNode(t *testing.T) {
	r := ownRabbit(t)
	nova := r.nova(t, 0)
	var hosts []string
	for _, kind := range r.kinds {
		host := "isolated-" + kind
		hosts = append(hosts, host)
		nova.declare(kind, Queue(host))
		nova.cast(Queue(host), stale)
	}
	defer r.restart(t, 2)
	r.eval(t, 2, "[begin erlang:set_cookie(N, other), erlang:disconnect_node(N) end || N <- nodes()].")

	alone := newClient(fileFor(t, "least", "", r.addresses[2], hangsUp(t), hangsUp(t)))
	all := newClient(fileFor(t, "least", "", r.addresses[2], r.addresses[0], r.addresses[1]))
	for _, host := range hosts {
		expectError(t, alone, host, ErrUnavailable)
		nova.await(Queue(host), 1, 0)
		if strings.HasSuffix(host, mirrored) {
			confirm(t, all, host, ByAllNodes) // AMQP does not show that one has answered for another copy
		} else {
			confirm(t, all, host, ByMajority)
		}
		nova.expectEmpty(Queue(host))
	}

	// The host listens through another node. Whether the isolated one denies that or hangs, an inspection names it.
	nova.consume(Queue(hosts[0]))
	eventually(t, func() error {
		got := all.Inspect(t.Context(), hosts)[0]
		named := len(got.Unseen) == 1 && slices.Contains(got.Unseen[r.addresses[2]], hosts[0]) ||
			got.NodeErr != nil && strings.Contains(got.NodeErr.Error(), r.addresses[2])
		if got.Err != nil || got.Consumers[hosts[0]] == 0 || !named {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	})
}
