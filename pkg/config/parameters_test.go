package config

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

func TestParametersKnowsTheFieldsNames(t *testing.T) {
	tests := []struct {
		name         string
		given, known map[string]string
	}{
		{"a dash is an underscore", map[string]string{"auth-url": "a", "region-name": "r", "password-file": "/p"},
			map[string]string{"auth_url": "a", "region_name": "r", "password_file": "/p"}},
		{"old names stand for new ones",
			map[string]string{"login": "u", "passwd": "p", "tenant-name": "t", "compute-domain": "d"},
			map[string]string{"username": "u", "password": "p", "project_name": "t", "domain": "d"}},
		{"where both are given the new one counts",
			map[string]string{"login": "old", "username": "new", "tenant_name": "old", "project-name": "new"},
			map[string]string{"username": "new", "project_name": "new"}},
		{"an empty value was not given", map[string]string{"username": "", "login": "u", "cloud": " "}, map[string]string{"username": "u"}},
		{"spaces around a value go, but not those of a password", map[string]string{"auth_url": " a ", "password": " p "},
			map[string]string{"auth_url": "a", "password": " p "}},
		{"an unknown parameter is left out", map[string]string{"crm_feature_set": "3.16", "record-only": "1"}, map[string]string{"record_only": "1"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.known, Canonicalize(tt.given)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestEveryParameterHasOneDefinition(t *testing.T) {
	spellings, variables, keys, letters := map[string]string{}, map[string]string{}, map[string]string{}, map[string]string{}
	once := func(seen map[string]string, what, of string) {
		if other, twice := seen[what]; twice {
			t.Errorf("%s stands for %s and for %s", what, other, of)
		}
		seen[what] = of
	}
	for _, p := range parameters {
		for _, spelling := range p.Spellings() {
			once(spellings, spelling, p.Name)
		}
		for _, variable := range p.Env {
			once(variables, variable, p.Name)
		}
		for _, key := range p.Clouds {
			once(keys, key, p.Name)
		}
		if p.Letter != "" {
			once(letters, p.Letter, p.Name)
		}
	}
	for name, rivals := range alternatives {
		for _, rival := range append(rivals, name) {
			if spellings[rival] != rival {
				t.Errorf("%s is no parameter", rival)
			}
		}
	}
}

func TestEveryFieldOfAConfigIsFilledByOneParameter(t *testing.T) {
	var c Config
	filled := map[any]string{}
	for _, p := range table(&c) {
		if p.dest == nil {
			continue
		}
		if other, twice := filled[p.dest]; twice {
			t.Errorf("%s and %s fill the same field", other, p.Name)
		}
		filled[p.dest] = p.Name
	}
	policy := &c.Supervisor.Policy
	for _, of := range []any{&c, &c.Nova, &c.Supervisor, &c.Supervisor.Guard, &c.Supervisor.Flapping,
		&c.Supervisor.Health, policy, &policy.Rules} {
		for field, at := range reflect.ValueOf(of).Elem().Fields() {
			// These are the program's own, or follow from others.
			own := []string{"Nova", "Supervisor", "Guard", "Flapping", "Health", "Policy", "Rules", "KeepOff", "APITimeout", "RetryMin", "RetryMax",
				"UserAgent", "Dial", "Observe", "Log", "Renew", "UnknownPolicy", "Trials", "CloudUnreadable",
				"GivesUpDisks", "Reserve", "InstanceMonitorIsSet"}
			if filled[at.Addr().Interface()] == "" && !slices.Contains(own, field.Name) {
				t.Errorf("no parameter fills %s", field.Name)
			}
		}
	}
}

func TestEveryDefinitionIsWhole(t *testing.T) {
	for _, p := range parameters {
		t.Run(p.Name, func(t *testing.T) {
			if (p.Short != "") != offered(p) || strings.HasSuffix(p.Short, ".") ||
				(offered(p) || p.Env != nil) && !strings.HasSuffix(p.Long, ".") {
				t.Errorf("one line %q, sentence %q", p.Short, p.Long)
			}
			if (p.Placeholder == "") == (offered(p) && p.Kind != YesNo) {
				t.Errorf("the word for its value is %q", p.Placeholder)
			}
			if (p.Values == nil) == (p.Kind == OneOf || p.Kind == SomeOf) {
				t.Errorf("it can be any of %q", p.Values)
			}
			if p.Default != "" && p.WhenUnset != "" {
				t.Error("it has a default, and words for where there is none")
			}
			if p.dest == nil {
				return
			}
			if err := p.set(p.Default); err != nil {
				t.Error("its default cannot be read:", err)
			}
			want := map[Kind]any{Text: new(string), Password: new(nova.Secret), YesNo: new(bool), Number: new(int),
				Seconds: new(time.Duration), OneOf: new(string), File: new(string), SomeOf: new([]string), Address: new(string),
				Files: new([]string), URL: new(string), Rules: new(rules.List), Tiers: new(rules.Tiers), Command: new(tools.Line),
				Attributes: new([]string), Names: new([]string), Restarts: new(rules.Restarts),
				Hangs: new(rules.Hangs)}[p.Kind]
			if reflect.TypeOf(p.dest) != reflect.TypeOf(want) {
				t.Errorf("it fills a %T, its kind needs a %T", p.dest, want)
			}
		})
	}
	for _, value := range lookup("endpoint_type").Values {
		if _, err := nova.Endpoint(value); err != nil {
			t.Error(err)
		}
	}
}

func TestZeroIsAValidDelayInAnyUnit(t *testing.T) {
	for name, valid := range map[string]bool{"evacuate_delay": true, "verify_timeout": true, "command_timeout": false} {
		for _, text := range []string{"0", "0s", "0m", "0.0"} {
			if d, err := lookup(name).parseSeconds(text); (err == nil) != valid || d != 0 {
				t.Errorf("%s=%s gives %v, %v", name, text, d, err)
			}
		}
		if _, err := lookup(name).parseSeconds("-1s"); err == nil {
			t.Errorf("%s may be negative", name)
		}
	}
}

func TestASwitchThatIsOnByDefaultCanBeSwitchedOff(t *testing.T) {
	for text, want := range map[string]bool{"yes": true, "no": false, "0": false, "on": true} {
		on := !want
		if err := (Parameter{Name: "p", Kind: YesNo, Default: "yes", dest: &on}).set(text); err != nil || on != want {
			t.Errorf("%q gives %v, %v", text, on, err)
		}
	}
}
