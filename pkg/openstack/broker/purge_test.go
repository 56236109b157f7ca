package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// stale is a request that must not reach a returning host. Like a real one, it contains a secret.
const stale = "stale, with the token s3cret"

// unwanted matches a secret, a second line, and a local port, with which an error would be logged at each attempt.
var unwanted = regexp.MustCompile(`s3cret|\n|:\d+->`)

// purge makes one attempt with the supervisor's time limit, and checks what holds for every result.
func purge(t *testing.T, c *Client, host string) (Confirmation, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	p, err := c.PurgeQueues(ctx, host, AllQueues)
	if (err == nil) != (p > Unconfirmed) || unwanted.MatchString(fmt.Sprint(err)) {
		t.Errorf("%s: got %+v and the error %q", host, p, err)
	}
	return p, err
}

// confirm repeats the purge as the supervisor does, because a busy node may miss an attempt. None may confirm more.
func confirm(t *testing.T, c *Client, host string, want Confirmation) {
	t.Helper()
	eventually(t, func() error {
		t.Helper()
		if p, err := purge(t, c, host); p < want {
			return fmt.Errorf("%s: got %+v, %v; want the confirmation %d", host, p, err, want)
		} else if p > want {
			t.Errorf("%s: got %+v, want the confirmation %d", host, p, want)
		}
		return nil
	})
}

// expectError repeats the purge until it fails in one way. No attempt may be confirmed.
func expectError(t *testing.T, c *Client, host string, want error) {
	t.Helper()
	eventually(t, func() error {
		t.Helper()
		if p, err := purge(t, c, host); err == nil {
			t.Fatalf("%s: got %+v, want %v", host, p, want)
		} else if kindsOf(err) != kindsOf(want) {
			return fmt.Errorf("%s: got %v, want %v", host, err, want)
		}
		return nil
	})
}

func newClient(files ...string) *Client { return New(files) }

func hangsUp(t *testing.T) string { return relay(t, func(conn net.Conn) { conn.Close() }) }

func TestConsumerEndsAfterOurPowerIsCut(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	nova.declare(quorum, Queue("power"))
	address := r.tap(t, 1, func(frame []byte) bool { return !isMethod(frame, basicCancel) })
	expectError(t, newClient(fileFor(t, "least", "", address)), "power", ErrUnavailable)
	nova.await(Queue("power"), 0, 1)
	nova.cast(Queue("power"), stale, stale, stale)
	nova.await(Queue("power"), 2, 1) // it takes only one
	confirm(t, newClient(r.file(t, "least", "")), "power", ByAllNodes)
	nova.expectEmpty(Queue("power"))
}

func TestPurgeIsConfirmedWhenTheDeadConnectionHasEnded(t *testing.T) {
	r := realRabbit(t)
	nova, c := r.nova(t, 0), newClient(r.file(t, "least", ""))
	var dead atomic.Bool
	address := r.tap(t, 1, func([]byte) bool { return !dead.Load() })
	compute := dialAsNova(t, address, amqp.Config{Heartbeat: 4 * time.Second})
	var hosts []string
	for _, kind := range r.kinds {
		for i, holding := range []func(string) string{Queue, altQueue} {
			host := fmt.Sprint("dead-", kind, i)
			hosts = append(hosts, host)
			nova.declare(kind, Queue(host), altQueue(host))
			nova.cast(Queue(host), stale)
			nova.cast(altQueue(host), stale)
			compute.receive(compute.consume(holding(host)), stale)
			expectError(t, c, host, ErrInUse)
		}
	}
	dead.Store(true)
	for _, host := range hosts {
		confirm(t, c, host, ByAllNodes)
		nova.expectEmpty(Queue(host), altQueue(host))
	}
}

func TestPurgeEmptiesOnlyTheHostsQueues(t *testing.T) {
	r := realRabbit(t)
	nova, c := r.nova(t, 0), newClient(r.file(t, "least", ""))
	for _, kind := range r.kinds {
		host, neighbour := "only-"+kind, "only-"+kind+".example.org"
		for _, queue := range []string{Queue(host), altQueue(host), Queue(neighbour)} {
			nova.declare(kind, queue)
			nova.cast(queue, stale, stale)
		}
		confirm(t, c, host, ByAllNodes)
		nova.expectEmpty(Queue(host), altQueue(host))
		nova.await(Queue(neighbour), 2, 0)
	}
}

func TestMissingAltQueueIsLookedUpOnlyOnRequest(t *testing.T) {
	const host = "zed"
	r := realRabbit(t)
	nova := r.nova(t, 0)
	nova.declare(quorum, Queue(host))
	var lookups atomic.Int32
	c := newClient(fileFor(t, "least", "", r.tap(t, 0, func(frame []byte) bool {
		if bytes.Contains(frame, []byte(altQueue(host))) {
			lookups.Add(1)
		}
		return true
	})))
	confirm(t, c, host, ByRunningNodes)
	before := lookups.Load()
	eventually(t, func() error { _, err := c.PurgeQueues(t.Context(), host, KnownQueues); return err })
	if before == 0 || lookups.Load() != before {
		t.Errorf("%d lookups, and then %d", before, lookups.Load())
	}

	// The host has been upgraded, and has failed again.
	nova.declare(quorum, altQueue(host))
	confirm(t, c, host, ByRunningNodes)
	nova.cast(altQueue(host), stale)
	eventually(t, func() error { _, err := c.PurgeQueues(t.Context(), host, KnownQueues); return err })
	nova.expectEmpty(altQueue(host))
}

func TestRequestThatReachesOurConsumerIsPurged(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	for _, kind := range r.kinds {
		host := "late-" + kind
		nova.declare(kind, Queue(host))
		address := r.tap(t, 1, func(frame []byte) bool {
			if isMethod(frame, basicConsume) {
				nova.cast(Queue(host), stale)
			}
			return true
		})
		expectError(t, newClient(fileFor(t, "least", "", address)), host, ErrInUse)
		nova.expectEmpty(Queue(host))
	}
}

func TestConsumerThatAppearsDuringTheCountIsSeen(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	for _, kind := range r.kinds {
		host := "rival-" + kind
		nova.declare(kind, Queue(host))
		address := r.tap(t, 1, func(frame []byte) bool {
			if isMethod(frame, basicConsume) {
				nova.consume(Queue(host))
			}
			return true
		})
		expectError(t, newClient(fileFor(t, "least", "", address)), host, ErrInUse)
		nova.await(Queue(host), 0, 1)
	}
}

func TestConcurrentPurgesOfOneHost(t *testing.T) {
	r := realRabbit(t)
	nova, file := r.nova(t, 0), r.file(t, "least", "")
	// A classic queue's counts are right even on a busy machine.
	nova.declare(classic, Queue("concurrent"))
	one := newClient(file, file)
	for _, c := range []struct {
		name    string
		clients []*Client
		allowed string
	}{
		{"one supervisor", []*Client{one, one, one, one}, ""},
		{"several supervisors", []*Client{newClient(file), newClient(file), newClient(file), newClient(file)}, "N"},
	} {
		for _, err := range inParallel(c.clients, func(client *Client) error {
			_, err := purge(t, client, "concurrent")
			return err
		}) {
			if err != nil && kindsOf(err) != c.allowed {
				t.Errorf("%s: %v", c.name, err)
			}
		}
		nova.await(Queue("concurrent"), 0, 0)
	}
}

func TestMissingQueueConfirmsNothing(t *testing.T) {
	r := realRabbit(t)
	nova, c := r.nova(t, 0), newClient(r.file(t, "least", ""))
	expectError(t, c, "missing", ErrNoQueue)
	nova.declare(classic, altQueue("missing"))
	nova.cast(altQueue("missing"), stale)
	expectError(t, c, "missing", ErrNoQueue)
	nova.expectEmpty(altQueue("missing"))
}

func TestEachAddressHasOneVote(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	nova.declare(classic, Queue("votes"))
	a, b, down := r.addresses[0], r.addresses[1], hangsUp(t)
	confirm(t, newClient(fileFor(t, "least", "", a)), "votes", ByRunningNodes)
	confirm(t, newClient(fileFor(t, "least", "", a, a)), "votes", ByRunningNodes)
	confirm(t, newClient(fileFor(t, "least", "", a, b, down, down)), "votes", ByRunningNodes)
	nova.cast(Queue("votes"), stale)
	expectError(t, newClient(fileFor(t, "least", "", a, a, down)), "votes", ErrUnavailable)
	nova.expectEmpty(Queue("votes"))
}

func TestFailuresAreTyped(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	for i, c := range []struct {
		name, file string
		want       error
		remaining  int // in the main queue
	}{
		{"wrong password", writeFile(t, conf("rabbit://nova:s3cret2@"+r.addresses[0])), ErrRefused, 1},
		{"forbidden vhost", r.file(t, "nova", "other"), ErrRefused, 1},
		{"the user of 0.3.0", r.file(t, "former", ""), ErrRefused, 1},
		{"no permission for the second queue", r.file(t, "partial", ""), ErrRefused, 0},
		{"wrong vhost", r.file(t, "nova", "cell2"), ErrNoQueue, 1},
		{"no broker", fileFor(t, "nova", "", hangsUp(t)), ErrUnavailable, 1},
	} {
		host := fmt.Sprint("failures-", i)
		nova.declare(classic, Queue(host), altQueue(host))
		nova.cast(Queue(host), stale)
		t.Run(c.name, func(t *testing.T) { expectError(t, newClient(c.file), host, c.want) })
		nova.await(Queue(host), c.remaining, 0)
	}
}

func TestFileIsReadAtEachCall(t *testing.T) {
	r := realRabbit(t)
	r.nova(t, 0).declare(classic, Queue("reread"))
	path := t.TempDir() + "/nova.conf"
	c := newClient(path)
	if _, err := purge(t, c, "reread"); !safefile.IsLocal(err) {
		t.Errorf("a missing file: %v", err)
	}
	if err := os.Rename(r.file(t, "least", ""), path); err != nil {
		t.Fatal(err)
	}
	confirm(t, c, "reread", ByAllNodes)
}

func TestSeveralCells(t *testing.T) {
	r := realRabbit(t)
	cell1, cell2 := r.nova(t, 0), dialAsNova(t, r.addresses[0], amqp.Config{Vhost: "cell2"})
	file1, file2 := r.file(t, "nova", ""), r.file(t, "nova", "cell2")
	cell2.declare(classic, Queue("cells"))
	confirm(t, newClient(file1, file2), "cells", ByAllNodes)

	// That queue may be a leftover. It is purged, but does not stand in for one in another cell.
	cell2.cast(Queue("cells"), stale)
	expectError(t, newClient(fileFor(t, "nova", "", hangsUp(t)), file2), "cells", ErrUnavailable)
	cell2.await(Queue("cells"), 0, 0)
	cell1.declare(classic, Queue("cells"))
	cell1.consume(Queue("cells"))
	expectError(t, newClient(file1, file2), "cells", ErrInUse)
}

// It has the cluster to itself, because it allows only one attempt.
func TestManyHostsWithASilentNode(t *testing.T) {
	r := ownRabbit(t)
	nova := r.nova(t, 0)
	var hosts []string
	for i := range 50 {
		hosts = append(hosts, fmt.Sprint("many-", i))
		nova.declare(classic, Queue(hosts[i]))
	}
	var mu sync.Mutex
	var open, most int
	counted := r.tap(t, 0, func(frame []byte) bool {
		mu.Lock()
		defer mu.Unlock()
		if isMethod(frame, connectionOpen) {
			open++
		} else if isMethod(frame, connectionClose) {
			open--
		}
		most = max(most, open)
		return true
	})
	var waits atomic.Int32
	silent := relay(t, func(net.Conn) { waits.Add(1) })
	c := newClient(fileFor(t, "least", "", silent, counted, r.addresses[1]))
	inParallel(hosts, func(host string) error {
		p, err := purge(t, c, host)
		if p != ByRunningNodes {
			t.Errorf("%s: got %+v, %v", host, p, err)
		}
		return err
	})
	mu.Lock()
	defer mu.Unlock()
	if most > 2*maxSessions { // the tap may be late to see that a connection ends
		t.Errorf("%d connections were open together", most)
	}
	if waits.Load() > maxSessions {
		t.Errorf("%d sessions have waited for the silent node", waits.Load())
	}
}

func TestNothingIsSentOrLeftAfterTheContextEnds(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	for name, method := range map[string][]byte{
		"login": connectionOpen, "lookup": queueDeclare, "purge": queuePurge,
		"consume": basicConsume, "cancel": basicCancel,
	} {
		t.Run(name, func(t *testing.T) {
			host := "canceled-" + name
			nova.declare(quorum, Queue(host))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var last string // the channel on which the context has ended
			address := r.tap(t, 0, func(frame []byte) bool {
				const methodFrame = 1
				channel := string(frame[1:3])
				otherQueue := channel != last && (name == "lookup" || name == "purge") // its frame may be under way
				if frame[0] == methodFrame && ctx.Err() != nil && !otherQueue {
					t.Errorf("the method % x was sent", frame[7:11])
				}
				if isMethod(frame, method) && ctx.Err() == nil {
					last = channel
					cancel()
				}
				return true
			})
			_, err := newClient(fileFor(t, "least", "", address)).PurgeQueues(ctx, host, AllQueues)
			if !errors.Is(err, context.Canceled) || !errors.Is(err, ErrUnavailable) {
				t.Errorf("got %v", err)
			}
			confirm(t, newClient(r.file(t, "least", "")), host, ByAllNodes)
		})
	}
}

func TestTLS(t *testing.T) {
	r := realRabbit(t)
	r.nova(t, 0).declare(classic, Queue("tls"))
	byAddress := "least:s3cret@" + r.tlsAddress
	byName := strings.Replace(byAddress, "127.0.0.1", "localhost", 1)
	ca, anyName := "ssl_ca_file = "+r.dir+"/ca.pem", "ssl_enforce_hostname_verification = false"
	for _, c := range []struct {
		name, url string
		options   []string
		want      error
	}{
		{"no CA", byName, nil, ErrUnverified},
		{"another name", byAddress, []string{ca}, ErrUnverified},
		{"another CA", byName, []string{"ssl_ca_file = " + r.dir + "/stranger.pem"}, ErrUnverified},
		{"its CA and its name", byName, []string{ca}, nil},
		{"another name is allowed", byAddress, []string{ca, anyName}, nil},
		{"login by certificate", r.tlsAddress,
			[]string{ca, anyName, "ssl_cert_file = " + r.dir + "/least.pem", "rabbit_login_method = EXTERNAL"}, nil},
		{"a plain port", "least:s3cret@" + r.addresses[0], nil, ErrUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			options := append([]string{rabbitSection, "ssl = true"}, c.options...)
			client := newClient(writeFile(t, conf("rabbit://"+c.url, options...)))
			if c.want == nil {
				confirm(t, client, "tls", ByRunningNodes)
			} else {
				expectError(t, client, "tls", c.want)
			}
		})
	}
}
