package monitor

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// fakeKeepalive ends with the error that it is sent.
type fakeKeepalive chan error

func (k fakeKeepalive) Wait(ctx context.Context) error {
	select {
	case err := <-k:
		return err
	case <-ctx.Done():
		return nil
	}
}

func TestWhenAMonitorIsInASilence(t *testing.T) {
	for name, c := range map[string]struct {
		steps string
		want  []bool
	}{
		"the host is cut off":                          {"open open lose lose", []bool{true}},
		"a supervisor connects again":                  {"open lose open", []bool{true, false}},
		"a question arrives":                           {"open lose ask", []bool{true, false}},
		"the supervisors stop":                         {"open open close close", nil},
		"one controller dies":                          {"open open lose", nil},
		"one dies, and the other stops much later":     {"open open lose ask close", nil},
		"one is lost, and the other lacks quorum":      {"open open lose close", []bool{true}},
		"the supervisors open no keepalive connection": {"ask ask", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			var got []bool
			contact, ends := contact{onSilence: func(isSilent bool) { got = append(got, isSilent) }}, make(fakeKeepalive)
			for step := range strings.FieldsSeq(c.steps) {
				switch step {
				case "open":
					contact.arrive()
					go contact.follow(t.Context(), ends)
				case "ask":
					contact.arrive()
				case "lose":
					ends <- protocol.ErrFellSilent
				case "close":
					ends <- nil
				}
				synctest.Wait()
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: the calls of OnSilence: got %v, want %v", name, got, c.want)
			}
		})
	}
}

type addressedConn struct {
	net.Conn
	local, remote string
}

func (c addressedConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.ParseIP(c.local)} }
func (c addressedConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.remote)} }

func TestAFullMembersOwnSupervisorEndsNoSilence(t *testing.T) {
	for conn, want := range map[addressedConn]bool{
		{local: "192.0.2.1", remote: "192.0.2.2"}:        true,
		{local: "192.0.2.1", remote: "::ffff:192.0.2.1"}: false,
		{local: "127.0.1.1", remote: "127.0.0.1"}:        false,
	} {
		if got := isFromAnotherMachine(conn); got != want {
			t.Errorf("from %s to %s: got %t, want %t", conn.remote, conn.local, got, want)
		}
	}
}

func TestAMonitorThatStopsIsNoSilence(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server := Server{KeyFile: clusterKey(t), Domains: noDomains, OnSilence: func(bool) {},
		Log: logrus.NewEntry(logrus.New())}
	running, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- server.Serve(running, listener) }()
	keepalive, err := (&protocol.Client{KeyFile: clusterKey(t)}).OpenKeepalive(t.Context(), listener.Addr().String())
	must(t, err)
	stop()
	must(t, keepalive.Wait(t.Context()))
	must(t, <-ended)
}

func TestKeepaliveConnectionsAreLimitedAndDelayNoReport(t *testing.T) {
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains, OnSilence: func(bool) {}})
	client, closed := &protocol.Client{KeyFile: clusterKey(t)}, make(chan error, maxKeepalives+1)
	for range maxKeepalives + 1 {
		keepalive, err := client.OpenKeepalive(t.Context(), address)
		must(t, err)
		go func() { closed <- keepalive.Wait(t.Context()) }()
	}
	must(t, <-closed)
	_, err := client.Ask(t.Context(), address)
	if err != nil || len(closed) > 0 {
		t.Errorf("got %v with %d more connections closed, want a report and none", err, len(closed))
	}
}

func TestAnOlderMonitorTakesNoKeepaliveConnection(t *testing.T) {
	_, err := (&protocol.Client{KeyFile: clusterKey(t)}).OpenKeepalive(t.Context(), serve(t, noDomains))
	if !errors.Is(err, protocol.ErrTooOld) {
		t.Errorf("got %v, want %v", err, protocol.ErrTooOld)
	}
}
