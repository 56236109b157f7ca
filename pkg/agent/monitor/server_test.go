package monitor

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

var crashed = protocol.Domain{ID: "0a1b2c3d-0000-4000-8000-00000000000f", State: protocol.ShutOff,
	Reason: protocol.ShutOffByCrash}

func keyFile(t testing.TB, content string) string {
	path := filepath.Join(t.TempDir(), "authkey")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func clusterKey(t testing.TB) string { return keyFile(t, strings.Repeat("\xff\xfek", 100)) }

// serve runs a server with the cluster's key until the test ends, and returns its address.
func serve(t *testing.T, domains func(context.Context) ([]protocol.Domain, error)) string {
	return serveWithKey(t, clusterKey(t), domains)
}

func serveWithKey(t *testing.T, key string, domains func(context.Context) ([]protocol.Domain, error)) string {
	return run(t, Server{KeyFile: key, Domains: domains})
}

func run(t testing.TB, server Server) string {
	server.Log, server.handshakeLimit = logrus.NewEntry(logrus.New()), cmp.Or(server.handshakeLimit, time.Minute)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- server.Serve(t.Context(), listener) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return listener.Addr().String()
}

func TestAClientWithTheKeyGetsTheReport(t *testing.T) {
	for name, c := range map[string]struct {
		domains []protocol.Domain
		err     error
		want    protocol.Report
	}{
		"a domain": {domains: []protocol.Domain{crashed},
			want: protocol.Report{Domains: []protocol.Domain{crashed}}},
		"none":          {},
		"libvirt fails": {err: errors.New("no socket"), want: protocol.Report{LibvirtError: "no socket"}},
	} {
		address := serve(t, func(context.Context) ([]protocol.Domain, error) { return c.domains, c.err })
		got, err := (&protocol.Client{KeyFile: clusterKey(t)}).Ask(t.Context(), address)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

func TestAClientWithoutTheKeyLearnsNothing(t *testing.T) {
	var queries atomic.Int32
	address := serve(t, func(context.Context) ([]protocol.Domain, error) {
		queries.Add(1)
		return []protocol.Domain{crashed}, nil
	})
	otherKey := keyFile(t, strings.Repeat("x", 64))
	if _, err := (&protocol.Client{KeyFile: otherKey}).Ask(t.Context(), address); !errors.Is(err,
		protocol.ErrOtherKey) {
		t.Errorf("a client of another cluster: %v", err)
	}
	other, _ := protocol.LoadKey(otherKey)
	ours, _ := protocol.LoadKey(clusterKey(t))
	// Anybody can get the certificate from the server.
	copied := tls.Certificate{Certificate: ours.Certificates[0].Certificate,
		PrivateKey: other.Certificates[0].PrivateKey}
	for name, certificates := range map[string][]tls.Certificate{
		"no certificate": nil, "another key": other.Certificates, "the certificate without its key": {copied},
	} {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, Certificates: certificates})
		if err != nil {
			t.Fatalf("%s: %v", name, err) // in TLS 1.3 the client is done before the server has checked it
		}
		if got, err := io.ReadAll(conn); len(got) > 0 || err == nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
		conn.Close()
	}
	if n := queries.Load(); n > 0 {
		t.Errorf("libvirt was queried %d times", n)
	}
}

// It is not parallel, because the limit applies to the real client too.
func TestIdleConnectionsDoNotLockTheSupervisorsOut(t *testing.T) {
	address := run(t, Server{KeyFile: clusterKey(t), Domains: noDomains, handshakeLimit: protocol.HandshakeTimeout})
	for range maxConnections {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	if _, err := (&protocol.Client{KeyFile: clusterKey(t)}).Ask(t.Context(), address); err != nil {
		t.Error(err)
	}
}

// A frozen libvirtd still has its socket, and the kernel accepts connections to it.
func TestAFrozenLibvirtIsReported(t *testing.T) {
	t.Parallel()
	libvirt := Libvirt{Socket: filepath.Join(t.TempDir(), "sock")}
	frozen, err := net.Listen("unix", libvirt.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	server := Server{Domains: libvirt.Domains, Log: logrus.NewEntry(logrus.New())}
	if got := server.report(t.Context()); got.LibvirtError != "no answer within 5s" {
		t.Errorf("got %+v", got)
	}
}

func TestAKeyThatIsInstalledLaterIsRead(t *testing.T) {
	address := serve(t, func(context.Context) ([]protocol.Domain, error) { return nil, nil })
	client := &protocol.Client{KeyFile: filepath.Join(t.TempDir(), "authkey")}
	if _, err := client.Ask(t.Context(), address); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the file: %v", err)
	}
	if err := os.Rename(clusterKey(t), client.KeyFile); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Ask(t.Context(), address); err != nil {
		t.Error(err)
	}
}

func TestAReplacedKeyNeedsNoRestart(t *testing.T) {
	serverKey, client := clusterKey(t), protocol.Client{KeyFile: clusterKey(t)}
	address := serveWithKey(t, serverKey, func(context.Context) ([]protocol.Domain, error) { return nil, nil })
	newKey := strings.Repeat("n", 64)
	if _, err := client.Ask(t.Context(), address); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name, file, content string
		isAnswered          bool
	}{
		{"the monitor's key is being written", serverKey, "", false},
		{"only the monitor has the new key", serverKey, newKey, false},
		{"both have it", client.KeyFile, newKey, true},
	} {
		if err := os.WriteFile(step.file, []byte(step.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Ask(t.Context(), address); (err == nil) != step.isAnswered {
			t.Errorf("%s: the error is %v", step.name, err)
		}
	}
}
