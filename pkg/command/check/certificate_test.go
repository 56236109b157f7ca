package check

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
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
			server := httptest.NewUnstartedServer(http.NotFoundHandler())
			server.TLS = &tls.Config{Certificates: []tls.Certificate{tt.served}}
			server.Config.ErrorLog = log.New(io.Discard, "", 0)
			server.StartTLS()
			defer server.Close()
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
