package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// configuration is that of a cluster with some resources.
func configuration(t *testing.T, resources string) cib.Config {
	t.Helper()
	c, err := cib.Parse([]byte("<cib><configuration><resources>" + resources + "</resources></configuration></cib>"))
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
		// unreadable is the one parameter that is, with its cause.
		unreadable string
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
		{"a CIB secret that cannot be read leaves the other parameters", primitive("other", "NovaEvacuate",
			set(`<nvpair name="passwd" value="lrm://"/><nvpair name="local_disks" value="leave"/>`)),
			map[string]string{"local_disks": "leave"}, "password: passwd of the resource other is a CIB secret that cannot be read here (run this as root on a cluster node)"},
		{"a CIB secret cannot lead elsewhere", primitive("../x", "NovaEvacuate", set(`<nvpair name="password" value="lrm://"/>`)),
			nil, "not a valid name for a CIB secret"},
		{"the first of two sets counts, one under a rule does not", primitive("evac", "nova-evacuate",
			`<instance_attributes><rule score="0"/><nvpair name="cloud" value="ruled"/></instance_attributes>`+set(`<nvpair name="cloud" value="first"/>`)+set(`<nvpair name="cloud" value="second"/>`)),
			map[string]string{"cloud": "first"}, ""},
		{"ours goes before the older one",
			primitive("old", "NovaEvacuate", set(`<nvpair name="cloud" value="old"/>`)) +
				primitive("new", "nova-evacuate", set(`<nvpair name="cloud" value="new"/>`)),
			map[string]string{"cloud": "new"}, ""},
		{"of two of ours, what they agree on counts",
			primitive("a", "nova-evacuate", set(`<nvpair name="cloud" value="prod"/>`)) +
				primitive("b", "nova-evacuate", set(`<nvpair name="cloud" value="prod"/><nvpair name="local_disks" value="leave"/>`)),
			map[string]string{"cloud": "prod"}, "local_disks: the cluster has several nova-evacuate resources (a, b), which differ"},
		{"no such resource is none", primitive("vip", "IPaddr2", ""), nil, ""},
		{"a resource without parameters has none", primitive("evac", "nova-evacuate", ""), map[string]string{}, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := FromResource(configuration(t, tt.cib), secrets)
			var unreadable []string
			for name, cause := range got.Unreadable {
				unreadable = append(unreadable, name+": "+cause.Error())
			}
			if len(unreadable) != min(1, len(tt.unreadable)) || !strings.Contains(strings.Join(unreadable, ""), tt.unreadable) {
				t.Errorf("unreadable: %q, want %q", unreadable, tt.unreadable)
			}
			if diff := cmp.Diff(tt.want, got.Parameters, cmpopts.EquateEmpty()); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestTheResourcesSettingsApplyWithAnyCredentials(t *testing.T) {
	ours := resource("auth_url", "http://resource", "username", "supervisor", "before_evacuation", "/bin/true",
		"after_evacuation", "/bin/false", "max_in_flight", "3", "api_timeout", "200", "state_dir", "/run/other")
	clouds := []string{filepath.Dir(file(t, "clouds.yaml", prodYAML, 0o600))}
	for want, from := range map[string]Sources{
		"http://resource supervisor":     {Given: map[string]string{}},
		"http://openrc operator":         {Given: map[string]string{}, Env: env("OS_AUTH_URL", "http://openrc", "OS_USERNAME", "operator")},
		"http://option ":                 {Given: map[string]string{"auth_url": "http://option"}},
		"https://prod:5000/v3 prod-user": {Given: map[string]string{"cloud": "prod"}},
	} {
		from.Resource, from.CloudsDirs = ours, clouds
		from.Given["max_in_flight"], from.Given["after_evacuation"] = "5", ""
		cfg, _, err := Load(from)
		got := fmt.Sprintln(cfg.Nova.AuthURL, cfg.Nova.Username, cfg.BeforeEvacuation, cfg.AfterEvacuation,
			cfg.Supervisor.Policy.MaxInFlight, cfg.Nova.Timeout, cfg.StateDir)
		if want += " [/bin/true] [] 5 3m20s /run/other\n"; err != nil || got != want || cfg.UnknownPolicy != nil {
			t.Errorf("got %q, want %q: %v, %v", got, want, err, cfg.UnknownPolicy)
		}
	}
}

func TestAnUnreadableParameterMattersOnlyWhereItIsNeeded(t *testing.T) {
	openrc := env("OS_AUTH_URL", "http://openrc")
	secret := func(name string) func() Resource {
		return func() Resource {
			return Resource{Parameters: map[string]string{"auth_url": "http://resource"},
				Unreadable: map[string]error{name: errors.New("a secret")}}
		}
	}
	for _, tt := range []struct {
		name    string
		from    Sources
		fails   bool
		unknown string
	}{
		{"the password", Sources{Resource: secret("password")}, true, ""},
		{"the password, under an openrc", Sources{Resource: secret("password"), Env: openrc}, false, ""},
		{"the password, replaced by a file", Sources{Resource: secret("password"),
			Given: map[string]string{"password_file": file(t, "password", "p\n", 0o600)}}, false, ""},
		{"the webhook", Sources{Resource: secret("webhook")}, false, ""},
		{"a command", Sources{Resource: secret("before_evacuation"), Env: openrc}, false, "before_evacuation"},
		{"a command, replaced by none", Sources{Resource: secret("before_evacuation"),
			Given: map[string]string{"before_evacuation": ""}}, false, ""},
		{"an invalid policy", Sources{Resource: resource("local_disks", "keep", "instance_rules", "leave")}, false, "instance_rules local_disks"},
		{"an invalid limit of the supervisors", Sources{Resource: resource("storm_share", "half")}, false, ""},
		{"an invalid option", Sources{Resource: resource("local_disks", "leave"), Given: map[string]string{"local_disks": "keep"}}, true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			cfg, _, err := Load(tt.from)
			var unknown []string
			if cfg.UnknownPolicy != nil {
				for _, p := range cfg.UnknownPolicy.Parameters {
					unknown = append(unknown, p.Name)
				}
			}
			if (err != nil) != tt.fails || strings.Join(unknown, " ") != tt.unknown {
				t.Errorf("error: %v; unknown: %q", err, unknown)
			}
		})
	}
}
