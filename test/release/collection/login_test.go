package collection

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestThePreflightRefusesMasakariWithoutTheOperatorsWord(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.buildProgram()
	cloud, keystone := s.startCloud()
	problems := func(refuses bool) string {
		return fmt.Sprint(s.module("program", object{"node": "ctl1", "file": s.path("nova-evac"), "password": "secret",
			"login":           object{"auth_url": keystone, "username": "admin", "project_name": "admin"},
			"refuse_masakari": refuses}, "").Problems)
	}
	if got := problems(true); got != "[]" {
		t.Errorf("without Masakari: %s", got)
	}
	s.must(cloud.SetService("compute-1", nova.Disabled(nova.MasakariReason)))
	if got := problems(true); !strings.Contains(got, "nova_evac_masakari_monitor_stopped") {
		t.Errorf("beside Masakari: %s", got)
	}
	if got := problems(false); got != "[]" {
		t.Errorf("with the operator's word: %s", got)
	}
}

func TestThePreflightTriesTheLoginAndTheParameters(t *testing.T) {
	skipUnlessSlow(t)
	s := newSite(t)
	s.buildProgram()
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.Handler = api.New(novasim.New(novasim.Config{Hosts: []string{"compute-1"}}),
		api.Config{PublicURL: "https://" + server.Listener.Addr().String()})
	server.StartTLS()
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))

	ask := func(args object, want string) {
		t.Helper()
		args["node"], args["file"] = "ctl1", t.TempDir()+"/nova-evac"
		s.must(os.Symlink(s.path("nova-evac"), args["file"].(string)))
		got := s.module("program", args, "").Problems
		if len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%v: want the problem %q, got %+v", args, want, got)
		}
	}
	account := object{"auth_url": server.URL, "username": "admin", "project_name": "admin", "user_domain": "Default",
		"project_domain": "Default"}
	for _, c := range []struct {
		more                   object
		cacert, password, want string
	}{
		{nil, ca, "secret", ""},
		{object{"insecure": "true"}, "", "secret\n", ""},
		{object{"region_name": "RegionOne", "endpoint_type": "publicURL"}, ca, "secret", ""},
		{nil, "", "secret", "nova_evac_cacert"},
		{nil, "no certificate", "secret", "nova_evac_cacert"},
		{nil, ca, "mistyped", "nova_evac_password"},
		{object{"region_name": "other"}, ca, "secret", "region_name"},
	} {
		login := maps.Clone(account)
		maps.Copy(login, c.more)
		ask(object{"login": login, "password": c.password, "cacert": c.cacert,
			"shared_disks": object{"compute-1": "ceph"}}, c.want)
	}
	ask(object{"login": account, "password": "secret", "cacert": ca, "shared_disks": object{"compute-9": "ceph"}},
		"compute-9 matches 0 of Nova's compute hosts")
	closed := httptest.NewServer(nil)
	closed.Close()
	ask(object{"login": account, "password": "secret", "cacert": ca,
		"transport_url": "rabbit://u:p@" + closed.Listener.Addr().String()}, "TLS options in nova_evac_transport_url;")
	for want, parameters := range map[string]object{
		"":                           {"instance_monitor": false, "before_evacuation": "/not/installed/yet", "metrics": ""},
		"Did you mean max_in_flight": {"max_inflight": 8},
		"separate rules with commas": {"instance_rules": "leave name:a leave tag:b"},
		"has several lines":          {"before_evacuation": "/bin/true\n/bin/false"},
		"local_disks":                {"local_disks": "keep"},
	} {
		ask(object{"login": account, "password": "secret", "cacert": ca, "parameters": parameters}, want)
	}
}

func TestTheVariableForSharedDisksWritesTheAggregate(t *testing.T) {
	s := newSite(t)
	cloud, keystone := s.startCloud()
	s.storePassword()
	s.edit("plugins/modules/nova.py", "/usr/sbin/nova-evac", s.steps)
	args := object{"shared_disks": object{"compute-1": "ceph", "compute-2": "ceph", "compute-3": ""},
		"login": object{"auth_url": keystone, "username": "admin", "project_name": "admin", "user_domain": "Default",
			"project_domain": "Default"}}
	if first, second := s.module("nova", args, ""), s.module("nova", args, ""); !first.Changed || second.Changed {
		t.Errorf("changed: got %v and then %v, want true and then false", first.Changed, second.Changed)
	}
	want := []nova.Aggregate{{Name: "ceph", Hosts: []string{"compute-1", "compute-2"},
		Metadata: map[string]string{"nova-evac:shared_disks": "true"}}}
	if got := cloud.Aggregates(); !reflect.DeepEqual(got, want) {
		t.Errorf("aggregates: got %+v, want %+v", got, want)
	}
}
