package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// configuration is that of a cluster with some resources.
func configuration(t *testing.T, resources string) cibconfig.Config {
	t.Helper()
	c, err := cibconfig.Parse([]byte("<cib><configuration><resources>" + resources + "</resources></configuration></cib>"))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheClustersResourceGivesItsParameters(t *testing.T) {
	secrets := t.TempDir()
	if err := os.MkdirAll(filepath.Join(secrets, "evac"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(secrets, "evac", "password"), []byte("from the file \n"), 0o600); err != nil {
		t.Fatal(err)
	}
	primitive := func(id, kind, pairs string) string {
		return `<primitive id="` + id + `" class="ocf" provider="openstack" type="` + kind + `">` + pairs +
			`<operations><op id="m" name="monitor" interval="10s"/></operations></primitive>`
	}
	set := func(pairs string) string {
		return `<instance_attributes id="ia">` + pairs + `</instance_attributes>`
	}
	tests := []struct {
		name, cib string
		want      map[string]string
		err       string
	}{
		{"by itself", primitive("evac", "nova-evacuate",
			set(`<nvpair id="a" name="auth_url" value="https://k:5000/v3?a&amp;b"/><nvpair id="b" name="region_name" value="r"/>`)),
			map[string]string{"auth_url": "https://k:5000/v3?a&b", "region_name": "r"}, ""},
		{"inside a clone, with another resource before it",
			`<clone id="c">` + primitive("vip", "IPaddr2", set(`<nvpair name="ip" value="1"/>`)) +
				primitive("evac", "nova-evacuate", set(`<nvpair name="cloud" value="prod"/>`)) + `</clone>`,
			map[string]string{"cloud": "prod"}, ""},
		{"a CIB secret is read from its file",
			primitive("evac", "NovaEvacuate",
				set(`<nvpair name="username" value="u"/><nvpair name="password" value="lrm://"/>`)),
			map[string]string{"username": "u", "password": "from the file"}, ""},
		{"a CIB secret that cannot be read is an error", primitive("other", "NovaEvacuate", set(`<nvpair name="password" value="lrm://"/>`)),
			nil, "password of the resource other is a CIB secret that cannot be read here (run this as root on a cluster node)"},
		{"a CIB secret cannot lead elsewhere", primitive("../x", "NovaEvacuate", set(`<nvpair name="password" value="lrm://"/>`)),
			nil, "not a valid name for a CIB secret"},
		{"the first of two sets counts, one under a rule does not", primitive("evac", "nova-evacuate",
			`<instance_attributes><rule score="0"/><nvpair name="cloud" value="ruled"/></instance_attributes>`+set(`<nvpair name="cloud" value="first"/>`)+set(`<nvpair name="cloud" value="second"/>`)),
			map[string]string{"cloud": "first"}, ""},
		{"ours goes before the older one",
			primitive("old", "NovaEvacuate", set(`<nvpair name="cloud" value="old"/>`)) +
				primitive("new", "nova-evacuate", set(`<nvpair name="cloud" value="new"/>`)),
			map[string]string{"cloud": "new"}, ""},
		{"of two of ours none is guessed", primitive("a", "nova-evacuate", "") + primitive("b", "nova-evacuate", ""),
			nil, "several nova-evacuate resources (a, b): select the cloud"},
		{"no such resource is none", primitive("vip", "IPaddr2", ""), nil, ""},
		{"a resource without parameters has none", primitive("evac", "nova-evacuate", ""), map[string]string{}, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := FromResource(configuration(t, tt.cib), secrets)
			if tt.err == "" && err != nil || tt.err != "" && !strings.Contains(fmt.Sprint(err), tt.err) {
				t.Errorf("error %v, want %q", err, tt.err)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestTheClustersPolicyAppliesWithOtherCredentials(t *testing.T) {
	resource := func() (map[string]string, error) {
		return map[string]string{"auth_url": "http://resource", "username": "supervisor", "before_evacuation": "/bin/true",
			"max_in_flight": "3", "api_timeout": "200"}, nil
	}
	openrc := map[string]string{"OS_AUTH_URL": "http://openrc", "OS_USERNAME": "operator"}
	from, err := Sources{Given: map[string]string{"max_in_flight": "5"}, Resource: resource,
		Env: func(name string) string { return openrc[name] }}.WithClusterPolicy()
	if err != nil {
		t.Fatal(err)
	}
	cfg, _, err := Load(from)
	got := fmt.Sprintln(cfg.Nova.AuthURL, cfg.Nova.Username, cfg.BeforeEvacuation, cfg.Supervisor.Policy.MaxInFlight, cfg.Nova.Timeout)
	if want := "http://openrc operator [/bin/true] 5 3m20s\n"; err != nil || got != want {
		t.Errorf("got %q, want %q: %v", got, want, err)
	}
}
