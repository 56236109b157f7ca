package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/safefile"
)

// patience ends a call that would otherwise hang.
const patience = 2 * time.Minute

func deleteQueues(t *testing.T, c *Client, host, known string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	id, err := c.DeleteQueues(ctx, host, known)
	if ctx.Err() != nil {
		t.Error("the call lasted until its timeout")
	}
	if err != nil && (id != "" || strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "\n")) {
		t.Errorf("got the ID %q and the error %q", id, err)
	}
	return id, err
}

func confirm(t *testing.T, c *Client, host, known string) string {
	t.Helper()
	id, err := deleteQueues(t, c, host, known)
	if err != nil || id == "" {
		t.Errorf("%s: got %q, %v", host, id, err)
	}
	return id
}

func expectError(t *testing.T, c *Client, host, known string, want error) {
	t.Helper()
	if _, err := deleteQueues(t, c, host, known); !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", host, err, want)
	}
}

func newClient(files ...string) *Client { return New(files) }

func TestDeletionDiscardsWhatAFrozenConnectionHolds(t *testing.T) {
	r := realRabbit(t)
	for _, kind := range []string{"classic", "quorum"} {
		t.Run(kind, func(t *testing.T) {
			host, neighbour := "frozen-"+kind, "frozen-"+kind+".example.org"
			nova := dialAsNova(t, r.address, "/")
			nova.declare(kind, Queue(host), altQueue(host), Queue(neighbour))
			var frozen atomic.Bool
			dead := dialAsNova(t, r.tap(t, func([]byte) bool { return !frozen.Load() }), "/")
			held := dead.consume(Queue(host))
			frozen.Store(true)
			nova.cast(Queue(host), "stale")
			<-held

			confirm(t, newClient(r.file(t, "least", "")), host, "")
			nova.expect(false, Queue(host), altQueue(host))
			nova.expect(true, Queue(neighbour))

			// The host returns, and only then does RabbitMQ close its old connection, which requeues messages.
			nova.declare(kind, Queue(host))
			frozen.Store(false)
			dead.conn.Close()
			nova.cast(Queue(host), "fresh")
			if first := <-nova.consume(Queue(host)); string(first.Body) != "fresh" {
				t.Errorf("the host receives %q", first.Body)
			}
		})
	}
}

func TestMissingQueueNeedsProofOfTheBroker(t *testing.T) {
	r := realRabbit(t)
	own, other := r.file(t, "nova", ""), r.file(t, "nova", "cell2")
	nova := dialAsNova(t, r.address, "/")
	first := newClient(own)
	expectError(t, first, "proof", "", ErrNoQueue)
	nova.declare("classic", Queue("proof"))
	id := confirm(t, first, "proof", "")

	if again := confirm(t, first, "proof", ""); again != id {
		t.Errorf("the ID changed from %s to %s", id, again)
	}
	expectError(t, first, "proof-2", "", ErrNoQueue)
	expectError(t, newClient(own), "proof", "", ErrNoQueue)
	expectError(t, newClient(other), "proof", id, ErrNoQueue)
	expectError(t, newClient(), "proof", id, ErrNoQueue)

	nova.declare("classic", altQueue("proof"))
	if again := confirm(t, newClient(other, r.file(t, "least", "")), "proof", id); again != id {
		t.Errorf("another controller has the ID %s, not %s", again, id)
	}
	nova.expect(false, altQueue("proof"))
}

func TestFailuresAreTypedAndLeaveTheQueue(t *testing.T) {
	r := realRabbit(t)
	nova := dialAsNova(t, r.address, "/")
	nova.declare("classic", Queue("failures"))
	hangsUp := relay(t, func(conn net.Conn) { conn.Close() })
	for _, c := range []struct {
		name, url string
		want      error
	}{
		{"wrong password", "nova:s3cret2@" + r.address, ErrRefused},
		{"forbidden vhost", "nova:s3cret@" + r.address + "/other", ErrRefused},
		{"no permission for the second queue", "partial:s3cret@" + r.address, ErrRefused},
		{"wrong vhost", "nova:s3cret@" + r.address + "/cell2", ErrNoQueue},
		{"no broker", "nova:s3cret@" + hangsUp, ErrUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			expectError(t, newClient(writeFile(t, conf("rabbit://"+c.url))), "failures", "", c.want)
		})
	}
	nova.expect(true, Queue("failures"))
}

func TestFileIsReadAtEachCall(t *testing.T) {
	r := realRabbit(t)
	dialAsNova(t, r.address, "/").declare("classic", Queue("reread"))
	path := t.TempDir() + "/nova.conf"
	c := newClient(path)
	if _, err := deleteQueues(t, c, "reread", ""); !safefile.IsLocal(err) {
		t.Errorf("a missing file: %v", err)
	}
	for _, step := range []struct {
		user string
		want error
	}{{"partial", ErrRefused}, {"least", nil}} {
		if err := os.Rename(r.file(t, step.user, ""), path); err != nil {
			t.Fatal(err)
		}
		expectError(t, c, "reread", "", step.want)
	}
}

func TestSeveralCells(t *testing.T) {
	r := realRabbit(t)
	cell1, cell2 := dialAsNova(t, r.address, "/"), dialAsNova(t, r.address, "cell2")
	file1, file2 := r.file(t, "nova", ""), r.file(t, "nova", "cell2")

	t.Run("broken cells do not matter", func(t *testing.T) {
		cell2.declare("classic", Queue("cells-1"))
		dead := writeFile(t, conf("rabbit://"+deadNode(t)))
		confirm(t, newClient(dead, "/missing", file1, file2), "cells-1", "")
		cell2.expect(false, Queue("cells-1"))
	})
	t.Run("a leftover does not stand in for a queue that remains", func(t *testing.T) {
		cell1.declare("classic", Queue("cells-2"))
		c := newClient(r.file(t, "partial", ""), file2)
		expectError(t, c, "cells-2", "", ErrRefused)
		cell2.declare("classic", Queue("cells-2"))
		expectError(t, c, "cells-2", "", ErrRefused)
		cell2.expect(false, Queue("cells-2"))
	})
	t.Run("a leftover does not stand in for the known broker", func(t *testing.T) {
		cell2.declare("classic", Queue("cells-3"))
		id := must(readTransport(file1)).id()
		// RabbitMQ refuses a password only after three seconds, long after the other cell has answered.
		refused := writeFile(t, conf("rabbit://nova:wrong@"+r.address))
		expectError(t, newClient(refused, file2), "cells-3", id, ErrRefused)
	})
	t.Run("two files for one broker", func(t *testing.T) {
		cell1.declare("classic", Queue("cells-4"))
		confirm(t, newClient(r.file(t, "partial", ""), file1, file1), "cells-4", "")
		cell1.expect(false, Queue("cells-4"))
	})
}

// The methods of AMQP 0-9-1, as they appear in a frame.
var (
	connectionOpen  = []byte{0, 10, 0, 40}
	connectionClose = []byte{0, 10, 0, 50}
	queueDeclare    = []byte{0, 50, 0, 10}
	queueDelete     = []byte{0, 50, 0, 40}
)

func isMethod(frame, method []byte) bool { return len(frame) > 7 && bytes.HasPrefix(frame[7:], method) }

func TestManyHostsWithADeadNode(t *testing.T) {
	r := realRabbit(t)
	const hosts = 200
	var queues []string
	for i := range hosts {
		queues = append(queues, Queue(fmt.Sprint("many-", i)))
	}
	nova := dialAsNova(t, r.address, "/")
	nova.declare("classic", queues...)
	var mu sync.Mutex
	var open, most int
	counted := r.tap(t, func(frame []byte) bool {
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
	c := newClient(writeFile(t, conf("rabbit://least:s3cret@"+deadNode(t)+",least:s3cret@"+counted)))
	var wg sync.WaitGroup
	for i := range hosts {
		wg.Go(func() { confirm(t, c, fmt.Sprint("many-", i), "") })
	}
	wg.Wait()
	nova.expect(false, queues...)
	mu.Lock()
	defer mu.Unlock()
	if most > 2*maxSessions { // the tap may be late to see that a connection ends
		t.Errorf("%d connections were open together", most)
	}
}

func TestNothingIsDeletedAfterTheContextEnds(t *testing.T) {
	r := realRabbit(t)
	nova := dialAsNova(t, r.address, "/")
	nova.declare("classic", Queue("canceled"))
	for name, method := range map[string][]byte{"login": connectionOpen, "lookup": queueDeclare, "first": queueDelete} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			address := r.tap(t, func(frame []byte) bool {
				if isMethod(frame, queueDelete) && ctx.Err() != nil {
					t.Error("a deletion was sent")
				}
				if isMethod(frame, method) {
					cancel()
				}
				return true
			})
			c := newClient(writeFile(t, conf("rabbit://nova:s3cret@"+address)))
			_, err := c.DeleteQueues(ctx, "canceled", "")
			if !errors.Is(err, context.Canceled) || !errors.Is(err, ErrUnavailable) {
				t.Errorf("got %v", err)
			}
			// The session has ended when all places are free.
			for range maxSessions {
				c.stateOf(must(readTransport(c.files[0])).id()).sessions <- struct{}{}
			}
			nova.expect(true, Queue("canceled"))
		})
	}
}

func TestTLS(t *testing.T) {
	r := realRabbit(t)
	nova := dialAsNova(t, r.address, "/")
	byAddress := "least:s3cret@" + r.tlsAddress
	byName := strings.Replace(byAddress, "127.0.0.1", "localhost", 1)
	ca, enforce := "ssl_ca_file = "+r.dir+"/ca.pem", "ssl_enforce_hostname_verification = true"
	for i, c := range []struct {
		name, url string
		options   []string
		want      error
	}{
		{"no CA", byAddress, nil, nil},
		{"another name", byAddress, []string{ca}, nil},
		{"another CA", byName, []string{"ssl_ca_file = " + r.dir + "/stranger.pem"}, ErrUnavailable},
		{"the name is enforced", byName, []string{ca, enforce}, nil},
		{"another name is enforced", byAddress, []string{ca, enforce}, ErrUnavailable},
		{"login by certificate", r.tlsAddress,
			[]string{ca, "ssl_cert_file = " + r.dir + "/least.pem", "rabbit_login_method = EXTERNAL"}, nil},
		{"a plain port", "least:s3cret@" + r.address, nil, ErrUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			host := fmt.Sprint("tls-", i)
			nova.declare("classic", Queue(host))
			file := writeFile(t, conf("rabbit://"+c.url, append([]string{rabbitSection, "ssl = true"}, c.options...)...))
			expectError(t, newClient(file), host, "", c.want)
			nova.expect(c.want != nil, Queue(host))
		})
	}
}

func TestInspect(t *testing.T) {
	r := realRabbit(t)
	nova := dialAsNova(t, r.address, "/")
	nova.declare("quorum", Queue("inspect-1"), Queue("inspect-2"))
	nova.consume(Queue("inspect-1"))
	hangsUp := relay(t, func(conn net.Conn) { conn.Close() })
	reports := newClient(
		r.file(t, "least", ""),
		writeFile(t, conf("rabbit://nova:s3cret@"+hangsUp+",nova:s3cret@"+r.address+"/cell2")),
		r.file(t, "partial", ""),
		writeFile(t, conf("rabbit://"+hangsUp)),
		"/missing",
	).Inspect(t.Context(), []string{"inspect-0", "inspect-1", "inspect-2"})

	for i, want := range []Report{
		{Consumers: map[string]int{"inspect-1": 1, "inspect-2": 0}},
		{NodeErr: ErrUnavailable},
		{Err: ErrRefused},
		{Err: ErrUnavailable},
		{Err: os.ErrNotExist},
	} {
		got := reports[i]
		if !errors.Is(got.Err, want.Err) || !errors.Is(got.NodeErr, want.NodeErr) ||
			!maps.Equal(got.Consumers, want.Consumers) {
			t.Errorf("file %d: got %+v, want %+v", i, got, want)
		}
	}
	nova.expect(true, Queue("inspect-1"), Queue("inspect-2"))
}
