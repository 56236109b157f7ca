package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const purgeScript = "../../crm-examples/purge-queue.sh"

// The shipped purge-queue.sh reports a purge only if the host's queue on a real RabbitMQ is empty.
func TestPurgeQueue(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova})
	const nova, other = "/nova", "other cloud"
	for _, vhost := range []string{nova, other} {
		c.rabbitmqctl("add_vhost", vhost)
		c.rabbitmqctl("set_permissions", "--vhost", vhost, "guest", ".*", ".*", ".*")
	}
	run := func(name string, test func(c *cluster)) {
		t.Run(name, func(t *testing.T) { test(&cluster{T: t, Lab: c.Lab}) })
	}
	run("the queue is in Nova's own vhost, beside others of similar names", func(c *cluster) {
		const host = "a.example"
		similar := []string{"a.example.org", "a-example"}
		for _, name := range append(similar, host) {
			c.enqueue(nova, name, "classic")
		}
		c.purge(host).expect(c, 0, true, nova)
		c.expectEqual("messages of the host", c.queueLength(nova, host), 0)
		for _, name := range similar {
			c.expectEqual("messages of "+name, c.queueLength(nova, name), 1)
		}
		c.purge(host).expect(c, 0, true, nova) // nova-evac may repeat the command
		c.purge("a").expect(c, 0, false, "no such queue")
		c.purge("a.example.or.").expect(c, 0, false, "no such queue")
	})
	run("Nova 33 has a second queue", func(c *cluster) {
		c.enqueue(nova, "f", "classic")
		c.mustBesideNova("env", "TOPIC=compute-alt", "/usr/bin/python3", "-c", publisher, nova, "f", "classic")
		c.purge("f").expect(c, 0, true, "compute-alt.f in vhost")
		if list := c.rabbitmqctl("list_queues", "--vhost", nova, "name", "messages"); !strings.Contains(list,
			"compute-alt.f\t0") || !strings.Contains(list, "compute.f\t0") {
			c.Errorf("the queues are:\n%s", list)
		}
	})
	run("a quorum queue", func(c *cluster) {
		c.enqueue(nova, "b", "quorum")
		c.awaitQueued(nova, "b", 1)
		c.purgeWithRetries("b")
		c.expectEqual("messages", c.queueLength(nova, "b"), 0)
	})
	run("two clouds have a host of that name", func(c *cluster) {
		c.enqueue(nova, "c", "classic")
		c.enqueue(other, "c", "classic")
		c.purge("c").expect(c, 0, false, "--vhost")
		c.purge("c", "--vhost", "/").expect(c, 0, false, "no such queue")
		c.expectEqual("messages of both clouds", c.queueLength(nova, "c")+c.queueLength(other, "c"), 2)
		c.purge("c", "--vhost", other).expect(c, 0, true, other)
		c.expectEqual("messages in the named vhost", c.queueLength(other, "c"), 0)
		c.expectEqual("messages in the other vhost", c.queueLength(nova, "c"), 1)
	})
	for _, kind := range []string{"classic", "quorum"} {
		run("the dead host's connection still holds a message of a "+kind+" queue", func(c *cluster) {
			host := "d-" + kind
			ctx, disconnect := context.WithCancel(c.Context())
			ended := make(chan error, 1)
			go func() {
				ended <- c.Control(ctx, "run", "/usr/bin/python3", "-c", publisher, nova, host, kind, "consume")
			}()
			defer func() {
				disconnect()
				if err := <-ended; c.Failed() {
					c.Log(err)
				}
			}()
			c.awaitQueued(nova, host, 1)
			c.purge(host).expect(c, 1, false, "Unacknowledged")
			disconnect()
			c.purgeWithRetries(host)
			c.expectEqual("messages", c.queueLength(nova, host), 0)
		})
	}
	run("the broker's node is named", func(c *cluster) {
		c.enqueue(nova, "e", "classic")
		c.purge("e", "--node", "stopped@localhost").expect(c, 1, false, "cannot list the vhosts")
		c.purge("e", "--node", "novalab@localhost").expect(c, 0, true, nova)
	})
}

// No failure of rabbitmqctl passes for a purge, or for a missing queue. A real broker cannot be made to fail between
// two calls, so a stub stands in for it.
func TestPurgeQueueFailures(t *testing.T) {
	// The stub prints its whole answer before it fails, as rabbitmqctl may when a list times out.
	const stub = `#!/bin/sh
case $* in
*list_vhosts*) echo nova ;;
*"name messages") printf 'compute.a\t%s\ncompute-alt.a\t%s\n' "$COUNT" "${ALT_COUNT:-0}" ;;
*list_queues*) echo compute.a; echo compute-alt.a ;;
esac
case $* in $FAILS) exit 75 ;; esac
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "rabbitmqctl"), []byte(stub), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, env, args string
		code            int
		says            string
	}{
		{"nothing fails", "FAILS=", "", 0, "is empty"},
		{"listing vhosts", "FAILS=*list_vhosts*", "", 1, "cannot list the vhosts"},
		{"listing queues", "FAILS=*list_queues*name", "", 1, "cannot list the queues"},
		{"purging", "FAILS=*purge_queue*", "", 1, "cannot purge"},
		{"purging the second queue", "FAILS=*purge_queue*compute-alt.a", "", 1, "compute-alt.a is not purged"},
		{"messages remain in the second queue", "ALT_COUNT=1", "", 1, "compute-alt.a is not purged"},
		{"counting", "FAILS=*messages", "", 1, "cannot count"},
		{"the queue is down and has no count", "COUNT=", "", 1, "unknown"},
		{"no host", "NOVA_EVAC_HOST=", "", 2, "usage"},
		{"an option without a value", "FAILS=", "--vhost", 2, "usage"},
		{"an unknown option", "FAILS=", "--vhosts nova", 2, "usage"},
	} {
		t.Run(test.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), purgeScript, strings.Fields(test.args)...)
			cmd.Env = []string{"PATH=" + dir + ":/usr/bin:/bin", "NOVA_EVAC_HOST=a", "COUNT=0", test.env}
			var stdout, stderr strings.Builder
			cmd.Stdout, cmd.Stderr = &stdout, &stderr
			code := exitCodeOf(t, cmd.Run())
			commandResult{code, stdout.String(), stderr.String()}.expect(t, test.code, test.code == 0, test.says)
		})
	}
}

// commandResult is how a command has ended.
type commandResult struct {
	code           int
	stdout, stderr string
}

// exitCodeOf returns the exit code in the error of a command. It ends the test if the command did not run.
func exitCodeOf(t testing.TB, err error) int {
	t.Helper()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exit.ExitCode()
	} else if err != nil {
		t.Fatal(err)
	}
	return 0
}

// reportsPurge reports whether the standard output has the line that nova-evac looks for.
func (r commandResult) reportsPurge() bool {
	return slices.Contains(strings.Split(r.stdout, "\n"), "nova-evac: queue purged")
}

// expect checks a result of purge-queue.sh. The reason for a failure has to be in the last line, which status shows.
func (r commandResult) expect(t testing.TB, code int, purged bool, says string) {
	t.Helper()
	text := r.stdout
	if code != 0 {
		text = strings.TrimSpace(r.stderr)
		text = text[strings.LastIndex(text, "\n")+1:]
	}
	if r.code != code || r.reportsPurge() != purged || !strings.Contains(text, says) {
		t.Errorf("want exit code %d, purged=%v and %q; got %+v", code, purged, says, r)
	}
}

// besideNova runs a command where it reaches the real Nova and its RabbitMQ: see test/lab/nova/control.sh.
func (c *cluster) besideNova(command ...string) commandResult {
	c.Helper()
	dir := c.TempDir()
	redirect := []string{"run", "sh", "-c", `exec "$@" >"$0/stdout" 2>"$0/stderr"`, dir}
	code := exitCodeOf(c, c.Control(c.Context(), append(redirect, command...)...))
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		c.must(err)
		return string(text)
	}
	return commandResult{code, read("stdout"), read("stderr")}
}

// mustBesideNova is besideNova for a command that has to succeed. It returns the standard output.
func (c *cluster) mustBesideNova(command ...string) string {
	c.Helper()
	r := c.besideNova(command...)
	if r.code != 0 {
		c.Fatalf("%q: %+v", command, r)
	}
	return r.stdout
}

func (c *cluster) rabbitmqctl(args ...string) string {
	c.Helper()
	out, err := c.Rabbitmqctl(c.Context(), args...)
	c.must(err)
	return out
}

// purge runs purge-queue.sh for a host.
func (c *cluster) purge(host string, args ...string) commandResult {
	c.Helper()
	script, err := filepath.Abs(purgeScript)
	c.must(err)
	return c.besideNova(append([]string{"env", "NOVA_EVAC_HOST=" + host, script}, args...)...)
}

// purgeWithRetries repeats purge-queue.sh until it succeeds, as a supervisor does. Then it has to report a purge.
func (c *cluster) purgeWithRetries(host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, "purge-queue.sh to succeed", func(context.Context) error {
		r := c.purge(host)
		if r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		r.expect(c, 0, true, "is empty")
		return nil
	}))
}

// publisher declares a host's queue and sends it one message. With "consume" it takes the message and never
// acknowledges it, like the connection of a host without power. It subscribes first, so the message is never ready.
const publisher = `
import amqp, os, signal, sys
vhost, host, kind, *consume = sys.argv[1:]
queue = os.environ.get('TOPIC', 'compute') + '.' + host
with amqp.Connection('127.0.0.1:' + os.environ['RABBITMQ_NODE_PORT'], virtual_host=vhost, confirm_publish=True) as c:
    channel = c.channel()
    channel.queue_declare(queue, durable=kind == 'quorum', auto_delete=False, arguments={'x-queue-type': kind})
    if consume:
        channel.basic_consume(queue, callback=lambda message: None)
    channel.basic_publish(amqp.Message('stop'), routing_key=queue)
    if consume:
        signal.pause()
`

// enqueue puts one message into a host's queue of a kind, classic or quorum.
func (c *cluster) enqueue(vhost, host, kind string) {
	c.Helper()
	c.mustBesideNova("/usr/bin/python3", "-c", publisher, vhost, host, kind)
}

// queueLength counts the messages in a host's queue, unacknowledged ones included. It is -1 if there is no count.
func (c *cluster) queueLength(vhost, host string) int {
	c.Helper()
	return c.queueColumn(vhost, host, "messages")
}

// queueColumn returns a number that `rabbitmqctl list_queues` shows for a host's queue, or -1.
func (c *cluster) queueColumn(vhost, host, column string) int {
	c.Helper()
	for line := range strings.Lines(c.rabbitmqctl("list_queues", "--vhost", vhost, "name", column)) {
		if count, found := strings.CutPrefix(strings.TrimSpace(line), "compute."+host+"\t"); found {
			n, err := strconv.Atoi(count)
			c.must(err)
			return n
		}
	}
	return -1
}

// awaitQueued waits until a host's queue has n messages. The count of a quorum queue lags by a few seconds.
func (c *cluster) awaitQueued(vhost, host string, n int) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, fmt.Sprintf("%d messages for %s", n, host), func(context.Context) error {
		if got := c.queueLength(vhost, host); got != n {
			return fmt.Errorf("%d messages", got)
		}
		return nil
	}))
}
