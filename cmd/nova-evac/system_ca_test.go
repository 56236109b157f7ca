package main

import (
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// The fence agents read the system's CAs only once. A supervisor must not share that saving.
func TestANewCAReachesARunningSupervisor(t *testing.T) {
	t.Parallel()
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}})
	if err := cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(nil)
	server.Config.Handler = api.New(cloud, api.Config{PublicURL: "https://" + server.Listener.Addr().String()})
	distrusted := make(chan struct{})
	noteDistrust := sync.OnceFunc(func() { close(distrusted) })
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			noteDistrust()
		}
	}
	server.StartTLS()
	defer server.Close()

	dir := t.TempDir()
	recordStore, bundle := store.File{Path: filepath.Join(dir, "r")}, filepath.Join(dir, "bundle.pem")
	env := []string{"OS_AUTH_URL=" + server.URL + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin",
		"SSL_CERT_FILE=" + bundle, "SSL_CERT_DIR=" + t.TempDir()}
	startSupervisor(t, env, recordStore, filepath.Join(dir, "ctl1"), "ctl1", "--storm-share", "100")
	select {
	case <-distrusted:
	case <-time.After(time.Minute):
		t.Fatal("the supervisor has not tried to log in")
	}

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(bundle, ca, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})); err != nil {
		t.Fatal(err)
	}
	awaitRecord(t, recordStore, func(r record.Record) bool { return r.Phase == record.Evacuated })
}
