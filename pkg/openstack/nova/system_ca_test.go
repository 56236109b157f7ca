package nova

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestANewCAInTheSystemStoreNeedsNoRestart(t *testing.T) {
	for _, tt := range []struct {
		name, file string
		service    string // the only one that has a certificate
		isTrusted  bool
	}{
		{"Keystone", "bundle.pem", keystone, true},
		{"Nova", "bundle.pem", compute, true},
		{"placement", "bundle.pem", placement, true},
		{"a file in the directory", "certs/new.pem", compute, true},
		{"a file outside the store", "other.pem", compute, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("SSL_CERT_FILE", filepath.Join(dir, "bundle.pem"))
			t.Setenv("SSL_CERT_DIR", filepath.Join(dir, "certs"))
			cloud := newCloud(t, says(`{"services": []}`))
			secure := httptest.NewUnstartedServer(http.HandlerFunc(cloud.serve))
			secure.Config.ErrorLog = log.New(io.Discard, "", 0)
			secure.StartTLS()
			defer secure.Close()
			at := map[string]string{keystone: cloud.server.URL, compute: cloud.server.URL, placement: cloud.server.URL}
			at[tt.service] = secure.URL
			cloud.login = func(w http.ResponseWriter, _ *http.Request) {
				cloud.valid["t"] = true
				w.Header().Set("X-Subject-Token", "t")
				w.WriteHeader(http.StatusCreated)
				fmt.Fprintf(w, `{"token":{"catalog":[
					{"type":"compute","endpoints":[{"interface":"internal","url":"%s/compute/v2.1"}]},
					{"type":"placement","endpoints":[{"interface":"internal","url":%q}]}]}}`, at[compute], at[placement])
			}
			client := cloud.client(func(o *Options) {
				o.AuthURL = at[keystone] + "/identity"
				again := *o
				o.Renew = func() (Options, error) { return again, nil }
			})
			if _, err := http.Get(secure.URL); err == nil { // crypto/x509 now has its copy of the store
				t.Fatal("the certificate is trusted from the start")
			}

			if err := os.Mkdir(filepath.Join(dir, "certs"), 0o700); err != nil {
				t.Fatal(err)
			}
			ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
			if err := os.WriteFile(filepath.Join(dir, tt.file), ca, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := client.check(t.Context()); (err == nil) != tt.isTrusted {
				t.Errorf("the request to Nova has the error %v", err)
			}
			_, _ = client.do(t.Context(), request{service: placement})
			if _, err := client.do(t.Context(), request{service: placement}); err != nil {
				t.Error("the second request to placement:", err)
			}
		})
	}
}
