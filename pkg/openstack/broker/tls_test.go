package broker

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
)

// tlsNode has the certificate of "localhost". It notes whether a client has begun to speak AMQP, and then hangs up.
type tlsNode struct {
	port       string
	wasTrusted atomic.Bool
}

func startTLSNode(t *testing.T, pem string) *tlsNode {
	config := &tls.Config{Certificates: []tls.Certificate{must(tls.X509KeyPair([]byte(pem), []byte(pem)))}}
	listener, n := must(tls.Listen("tcp", "127.0.0.1:0", config)), &tlsNode{}
	t.Cleanup(func() { listener.Close() })
	_, n.port, _ = net.SplitHostPort(listener.Addr().String())
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			if _, err := conn.Read(make([]byte, 1)); err == nil {
				n.wasTrusted.Store(true)
			}
			conn.Close()
		}
	}()
	return n
}

// trustAsSystem makes a certificate the system's whole store, and returns its file.
func trustAsSystem(t *testing.T, pem string) string {
	file := writeFile(t, pem)
	t.Setenv("SSL_CERT_FILE", file)
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	return file
}

func TestOnlyAVerifiedBrokerGetsALogin(t *testing.T) {
	pems := certificates()
	ca, stranger := "&ssl_ca_file="+writeFile(t, pems["ca.pem"]), "&ssl_ca_file="+writeFile(t, pems["stranger.pem"])
	const anyName = "&" + enforceName + "=false"
	for name, c := range map[string]struct {
		system, host, query string
		isTrusted           bool
	}{
		"the system's CA":                      {"ca.pem", "localhost", "", true},
		"an unknown CA":                        {"stranger.pem", "localhost", "", false},
		"the system's CA, another name":        {"ca.pem", "127.0.0.1", "", false},
		"the system's CA never allows another": {"ca.pem", "127.0.0.1", anyName, false},
		"the file's CA":                        {"stranger.pem", "localhost", ca, true},
		"the file's CA replaces the system's":  {"ca.pem", "localhost", stranger, false},
		"the file's CA, another name":          {"stranger.pem", "127.0.0.1", ca, false},
		"the file allows another name":         {"stranger.pem", "127.0.0.1", ca + anyName, true},
		"that allows no other CA":              {"ca.pem", "127.0.0.1", stranger + anyName, false},
	} {
		t.Run(name, func(t *testing.T) {
			trustAsSystem(t, pems[c.system])
			n := startTLSNode(t, pems["server.pem"])
			client := newClient(writeFile(t, conf("rabbit://nova:s3cret@"+c.host+":"+n.port+"/?ssl=1"+c.query)))
			_, purgeErr := client.PurgeQueues(t.Context(), "compute-1", AllQueues)
			for _, err := range []error{purgeErr, client.Inspect(t.Context(), nil)[0].Err} {
				// An untrusted node must not count as down: it may have messages.
				if errors.Is(err, ErrUnverified) == c.isTrusted || errors.Is(err, ErrUnavailable) != c.isTrusted {
					t.Errorf("got %v", err)
				}
			}
			if n.wasTrusted.Load() != c.isTrusted {
				t.Errorf("the login has begun: %t", !c.isTrusted)
			}
		})
	}
}

// The handshake itself yields no chain where the file allows another name.
func TestSessionKnowsTheCertificateThatItHasVerified(t *testing.T) {
	pems := certificates()
	n := startTLSNode(t, pems["server.pem"])
	url := "rabbit://nova:s3cret@localhost:" + n.port + "/?ssl=1&ssl_ca_file=" + writeFile(t, pems["ca.pem"])
	for _, query := range []string{"", "&" + enforceName + "=false"} {
		way := must(readTransport(writeFile(t, conf(url+query))))
		s := &session{ctx: t.Context(), address: way.nodes[0].address}
		_ = s.connect(way, way.nodes[0]) // the node hangs up after the handshake
		if got := s.certificates(way.tls); len(got) != 1 || got[0].Server != s.address {
			t.Errorf("with %q: got %+v, want one certificate of %s", query, got, s.address)
		}
	}
}

func TestANewCAOfTheSystemNeedsNoRestart(t *testing.T) {
	pems := certificates()
	store, n := trustAsSystem(t, pems["stranger.pem"]), startTLSNode(t, pems["server.pem"])
	client := newClient(writeFile(t, conf("rabbit://nova:s3cret@localhost:"+n.port+"/?ssl=1")))
	before := client.Inspect(t.Context(), nil)[0].Err
	if err := os.WriteFile(store, []byte(pems["ca.pem"]), 0o600); err != nil {
		t.Fatal(err)
	}
	after := client.Inspect(t.Context(), nil)[0].Err
	if !errors.Is(before, ErrUnverified) || !n.wasTrusted.Load() {
		t.Errorf("before: %v; after: %v", before, after)
	}
}
