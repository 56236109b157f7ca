package instancemonitor

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

var errNoNova = errors.New("it is down")

// hypervisors has Nova's address of each host. Nova fails for any other.
type hypervisors map[string]string

func (all hypervisors) Hypervisor(_ context.Context, host string) (nova.Hypervisor, error) {
	address, isListed := all[host]
	if !isListed {
		return nova.Hypervisor{}, errNoNova
	}
	return nova.Hypervisor{Host: host, Address: address}, nil
}

func TestHostClientFindsTheAddress(t *testing.T) {
	nameless := Node{Name: "remote.example.org"} // it has the name that Nova has for another node
	nodes := []Node{
		{Name: "remote", Connection: "192.0.2.1:3121", Host: "remote.example.org"}, nameless,
		{Name: "v6", Connection: "[2001:db8::2]:4000", Host: "v6"},
		{Name: "ctl1", Host: "ctl1.example.org"}, {Name: "ctl2", Host: "ctl2.example.org"},
	}
	c := NewHostClient("", Among(nodes), hypervisors{"remote.example.org": "192.0.2.101",
		"ctl1.example.org": "192.0.2.11", "ctl2.example.org": "127.0.0.1", "outside": "192.0.2.200", "vague": ""})
	// No address is dialled: each becomes the error.
	c.resolve = func(_ context.Context, address string) ([]string, error) { return nil, errors.New(address) }
	for _, ask := range []struct{ host, want string }{
		{"remote.example.org", "192.0.2.1:3122"},
		{"v6", "[2001:db8::2]:3122"},
		{"ctl1.example.org", "192.0.2.11:3122"},
		{"ctl2.example.org", "ctl2:3122"},
		{nameless.Key(), "remote.example.org:3122"},
		{"outside", "192.0.2.200:3122"},
		{"vague", "vague:3122"},
		{"unlisted", "find its address: " + errNoNova.Error()},
	} {
		host, want := ask.host, ask.want
		_, reportErr := c.Report(t.Context(), host)
		_, disksErr := c.Disks(t.Context(), host, DiskQuestion{})
		_, guestsErr := c.Guests(t.Context(), host, GuestRequest{})
		for _, got := range []error{reportErr, disksErr, guestsErr} {
			if got == nil || got.Error() != want {
				t.Errorf("%s: got %v, want %s", host, got, want)
			}
		}
	}
}

// answerAs runs a monitor that says that it is a host's, until the test ends. It returns its address.
func answerAs(t *testing.T, host, keyFile string) string {
	config, err := LoadKey(keyFile)
	must(t, err)
	config.NextProtos = []string{DisksProtocol, GuestsProtocol}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	must(t, err)
	storage := Storage{Host: host, Kind: Files}
	replies := map[string]any{
		"":             Report{Domains: []Domain{{ID: instance(1)}}, Marks: &Marks{Storage: storage, Written: time.Now()}},
		DisksProtocol:  DiskReply{Storage: storage},
		GuestsProtocol: GuestReply{Host: host},
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			plain, err := listener.Accept()
			if err != nil {
				return
			}
			conn := plain.(*tls.Conn)
			_ = conn.Handshake() // the client reports each failure
			protocol := conn.ConnectionState().NegotiatedProtocol
			if protocol != "" {
				_ = json.NewDecoder(conn).Decode(new(any))
			}
			_ = json.NewEncoder(conn).Encode(replies[protocol])
			conn.Close()
		}
	})
	t.Cleanup(func() { listener.Close(); serving.Wait() })
	return listener.Addr().String()
}

// clientOf returns a client for which the host a has these addresses.
func clientOf(keyFile string, addresses ...string) *HostClient {
	c := NewHostClient(keyFile, Among(nil), hypervisors{"a": ""})
	c.resolve = func(context.Context, string) ([]string, error) { return addresses, nil }
	return c
}

func TestHostClientChecksWhoHasAnswered(t *testing.T) {
	key := clusterKey(t)
	for host, want := range map[string]string{"a": "", "b": "the monitor of b answers at its address"} {
		c := clientOf(key, answerAs(t, host, key))
		_, err := c.Disks(t.Context(), "a", DiskQuestion{})
		expectError(t, err, want)
		_, err = c.Guests(t.Context(), "a", GuestRequest{})
		expectError(t, err, want)
		report, err := c.Report(t.Context(), "a")
		must(t, err)
		if report.Marks.Error != want || report.Marks.Written.IsZero() == (want == "") || len(report.Domains) != 1 {
			t.Errorf("the report of %s: got %+v with %+v, want its domain and the error %q", host, report, report.Marks, want)
		}
	}
}

func TestHostClientTriesEachAddress(t *testing.T) {
	key := clusterKey(t)
	own, ofOtherKey := answerAs(t, "a", key), answerAs(t, "a", keyFile(t, strings.Repeat("x", 64)))
	refusing := refusingAddress(t)
	for name, c := range map[string]struct {
		addresses []string
		want      error
	}{
		"it listens at the second":   {[]string{refusing, own}, nil},
		"it listens at none":         {[]string{refusing, refusing}, ErrRefused},
		"the first has another key":  {[]string{ofOtherKey, refusing}, ErrOtherKey},
		"the second has another key": {[]string{refusing, ofOtherKey}, ErrOtherKey},
	} {
		if _, err := clientOf(key, c.addresses...).Report(t.Context(), "a"); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
