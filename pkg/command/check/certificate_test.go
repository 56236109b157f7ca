package check

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/tlsexpiry"
)

// selfSigned returns a certificate for an address, and a file that has it.
func selfSigned(t *testing.T, address string, validFor time.Duration) (tls.Certificate, string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, NotAfter: time.Now().Add(validFor)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, file
}

func serveTLS(t *testing.T, certificate tls.Certificate, handler http.Handler) *httptest.Server {
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

// expiring returns a server's certificate, which has some time left at noon.
func expiring(server string, left time.Duration) []tlsexpiry.Use {
	return []tlsexpiry.Use{{Server: server, Certificate: &x509.Certificate{NotAfter: noon.Add(left)}}}
}

func TestACertificateIsReportedOnceItsRenewalIsOverdue(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		lifetime, left time.Duration
		want           int
	}{
		{365 * day, 30 * day, 0}, {365 * day, 29 * day, 1},
		{45 * day, 12 * day, 0}, {45 * day, 11 * day, 1},
		{day, 7 * time.Hour, 0}, {day, 5 * time.Hour, 1}, {day, -time.Hour, 1},
	} {
		uses := expiring("hooks:443", c.left)
		uses[0].NotBefore = uses[0].NotAfter.Add(-c.lifetime)
		var ck checker
		ck.addExpiring(uses, noon, "webhook", "", "")
		if len(ck.findings) != c.want {
			t.Errorf("%v left of %v: got %d findings, want %d", c.left, c.lifetime, len(ck.findings), c.want)
		}
	}
}

func TestCertificatesOfTheAPIAreReportedOnceEach(t *testing.T) {
	served, cacert := selfSigned(t, "127.0.0.1", time.Hour)
	ours, cert := selfSigned(t, "127.0.0.9", 2*time.Hour)
	private, err := x509.MarshalPKCS8PrivateKey(ours.PrivateKey)
	key := filepath.Join(t.TempDir(), "key.pem")
	err = errors.Join(err, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	server := serveTLS(t, served, http.NotFoundHandler())
	for insecure, want := range map[bool][]string{
		false: {"The certificate of 127.0.0.1:", "The client certificate for 127.0.0.1:"},
		true:  {"The client certificate for 127.0.0.1:"},
	} {
		client, err := nova.Connect(nova.Options{AuthURL: server.URL, Username: "u", Password: "secret", ProjectName: "p",
			CACert: cacert, ClientCert: cert, ClientKey: key, Insecure: insecure})
		if err != nil {
			t.Fatal(err)
		}
		_, _ = client.Roles(t.Context())
		account := Credentials{Resources: "nova-evacuate", Certificates: client.Certificates()}
		var ck checker
		ck.checkCertificates(Facts{Now: time.Now(), Cloud: &Cloud{Accounts: []Credentials{account, account}}})
		if !slices.EqualFunc(ck.findings, want, func(f Finding, start string) bool { return strings.HasPrefix(f.Found, start) }) {
			t.Errorf("insecure=%v: got %+v, want %q", insecure, ck.findings, want)
		}
	}
}

func TestInspectionOfTheWebhookSendsNoRequest(t *testing.T) {
	served, _ := selfSigned(t, "127.0.0.1", time.Hour)
	server := serveTLS(t, served, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the receiver has got %s %s", r.Method, r.URL)
	}))
	cfg := config.Config{Webhook: server.URL + "/s3cret"}
	trusting := server.Client().Transport.(*http.Transport)
	if w := inspectWebhook(t.Context(), cfg, trusting); w.Err != nil || len(w.Certificates) != 1 {
		t.Errorf("got %+v, want one certificate", w)
	}
	w := inspectWebhook(t.Context(), cfg, http.DefaultTransport.(*http.Transport))
	if !errors.As(w.Err, new(*tls.CertificateVerificationError)) || strings.Contains(w.Err.Error(), "s3cret") {
		t.Errorf("with an unknown CA: got %v, want that error, without the URL's path", w.Err)
	}
	cfg.WebhookSecretFile = filepath.Join(t.TempDir(), "missing")
	if w := inspectWebhook(t.Context(), cfg, trusting); w.Err == nil {
		t.Error("a key that is missing is no error")
	}
}

func TestABadCertificateHasItsOwnRemedy(t *testing.T) {
	good, _ := selfSigned(t, "127.0.0.1", time.Hour)
	expired, expiredCA := selfSigned(t, "127.0.0.1", -time.Hour)
	misnamed, otherCA := selfSigned(t, "127.0.0.2", time.Hour)
	for name, tt := range map[string]struct {
		served                tls.Certificate
		cacert, found, remedy string
	}{
		"a private CA":  {good, "", "cacert is not set", "set cacert"},
		"a replaced CA": {good, otherCA, "with cacert", "set cacert"},
		"expired":       {expired, expiredCA, "with cacert", "renew"},
		"another name":  {misnamed, otherCA, "with cacert", "issued for 127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			server := serveTLS(t, tt.served, http.NotFoundHandler())
			client, err := nova.Connect(nova.Options{
				AuthURL: server.URL, Username: "u", Password: "secret", ProjectName: "p", CACert: tt.cacert,
			})
			if err != nil {
				t.Fatal(err)
			}
			_, loginErr := client.Roles(t.Context())
			_, queryErr := client.Services(t.Context())
			var ck checker
			ck.checkAccounts(&Cloud{Accounts: []Credentials{{Err: loginErr}}})
			ck.addQueryError(queryErr, Broken, "A query fails", "")
			for _, f := range ck.findings {
				if !strings.Contains(f.Found, tt.found) || !strings.Contains(f.Remedy, tt.remedy) {
					t.Errorf("%s -> %s; want %q -> %q", f.Found, f.Remedy, tt.found, tt.remedy)
				}
			}
		})
	}
}
