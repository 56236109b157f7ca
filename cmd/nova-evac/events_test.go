package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestAWebhookIsToldOfAnEvacuation(t *testing.T) {
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}, RebuildTime: time.Second,
		ServiceDownTime: 100 * time.Millisecond,
		Instances:       []novasim.Batch{{Count: 3, Host: "compute-1"}}})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	if err := cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	told := make(chan event.Notification, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var e event.Notification
		if err != nil || json.Unmarshal(body, &e) != nil ||
			r.Header.Get(event.SignatureHeader) != event.Sign(body, "a key") {
			t.Errorf("%s, signed %s", body, r.Header.Get(event.SignatureHeader))
		}
		told <- e
	}))
	defer hook.Close()
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, []byte("a key\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	recordStore := store.File{Path: filepath.Join(dir, "r")}
	env := []string{"OS_AUTH_URL=" + server.URL + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret",
		"OS_PROJECT_NAME=admin"}
	// A record from before the supervisors' start is reported as late.
	if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-9", "",
		record.Stamp{At: time.Now()}).Held(record.HeldByOperator, record.Status{}, time.Now())); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"ctl1", "ctl2"} {
		startSupervisor(t, env, recordStore, filepath.Join(dir, node), node, "--storm-share", "100", "--webhook",
			hook.URL, "--webhook-secret-file", key)
		for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
			if len(querySupervisor(t.Context(), filepath.Join(dir, node), false).Hosts) > 0 {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("the supervisor of %s does not look", node)
			}
		}
	}
	if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-1", "",
		record.Stamp{At: time.Now()})); err != nil {
		t.Fatal(err)
	}
	// The host's owner sends begun. The first supervisor by name sends everything else.
	left := []string{"fenced compute-1", "begun compute-1", "evacuated compute-1",
		"fenced compute-9 late", "held compute-9 late"}
	for end := time.After(2 * time.Minute); len(left) > 0; {
		select {
		case e := <-told:
			got := string(e.Name) + " " + e.Host
			if e.Late {
				got += " late"
			}
			if e.Name == event.NeedsOperator && e.Host == "compute-9" || e.Name == event.Waiting { // on a slow machine
				continue
			}
			n := slices.Index(left, got)
			if n < 0 || e.Generation != 1 || e.ID == "" {
				t.Fatalf("%+v, expected one of %q", e, left)
			}
			left = slices.Delete(left, n, n+1)
		case <-end:
			t.Fatalf("nobody has sent %q", left)
		}
	}
}
