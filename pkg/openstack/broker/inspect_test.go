package broker

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"
)

func TestInspect(t *testing.T) {
	r := realRabbit(t)
	nova := r.nova(t, 0)
	nova.declare(quorum, Queue("inspect-1"), Queue("inspect-2"))
	nova.consume(Queue("inspect-1"))
	nova.cast(Queue("inspect-2"), "waiting")
	watched := r.tap(t, 0, func(frame []byte) bool {
		if bytes.Contains(frame, []byte("inspect-")) && !isMethod(frame, queueDeclare) {
			t.Errorf("a host's queue is touched: %q", frame)
		}
		return true
	})
	found := map[string]int{"inspect-1": 1, "inspect-2": 0}
	for _, c := range []struct {
		name, file string
		want       Report
		lacking    string // the user who lacks a permission
	}{
		{"the manual's user", r.file(t, "least", ""), Report{Consumers: found}, ""},
		{"one address", fileFor(t, "nova", "", watched, watched), Report{Consumers: found, SingleAddress: true}, ""},
		{"a node is down", fileFor(t, "nova", "cell2", hangsUp(t), r.addresses[1], r.addresses[2]),
			Report{NodeErr: ErrUnavailable}, ""},
		{"half of the nodes are down", fileFor(t, "nova", "", hangsUp(t), r.addresses[1]), Report{Err: ErrUnavailable}, ""},
		{"the user of 0.3.0", r.file(t, "former", ""), Report{Err: ErrRefused}, "former"},
		{"only the main queue", r.file(t, "partial", ""), Report{Err: ErrRefused}, "partial"},
		{"a forbidden vhost", r.file(t, "nova", "other"), Report{Err: ErrRefused}, ""},
		{"no file", "/missing", Report{Err: os.ErrNotExist}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			eventually(t, func() error {
				got := newClient(c.file).Inspect(t.Context(), []string{"inspect-0", "inspect-1", "inspect-2"})[0]
				if !errors.Is(got.Err, c.want.Err) || !errors.Is(got.NodeErr, c.want.NodeErr) ||
					got.SingleAddress != c.want.SingleAddress || !maps.Equal(got.Consumers, c.want.Consumers) ||
					len(got.Unseen) > 0 {
					return fmt.Errorf("got %+v, want %+v", got, c.want)
				}
				p, lacks := errors.AsType[*PermissionError](got.Err)
				if lacks != (c.lacking != "") || lacks && (p.User != c.lacking || p.Vhost != "/" || p.NeedsConfigure) {
					return fmt.Errorf("got %#v", p)
				}
				return nil
			})
		})
	}
	nova.receive(nova.consume(Queue("inspect-2")), "waiting")
}
