package config

import (
	"cmp"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// startupProblems returns all errors and warnings that the start of a supervisor reports for some parameters.
func startupProblems(given map[string]string) string {
	all := map[string]string{"auth_url": "https://keystone:5000", "username": "u", "password": "p", "project_name": "p",
		"webhook": "https://example.org/hook"}
	maps.Copy(all, given)
	cfg, warnings, err := Load(Sources{Given: all, CloudsDirs: []string{}})
	if err = errors.Join(err, cfg.Validate(), cfg.CheckCommands()); err != nil {
		warnings = append(warnings, err.Error())
	}
	return strings.Join(append(warnings, cfg.FileWarnings()...), "\n")
}

func TestLimitsCoverEveryNumberAndDuration(t *testing.T) {
	for _, p := range parameters {
		if p.Kind != Number && p.Kind != Seconds {
			continue
		}
		t.Run(p.Name, func(t *testing.T) {
			if p.Kind == Number && p.Max <= 0 || p.Kind == Seconds && p.MaxDuration <= 0 {
				t.Fatal("it has no upper limit: set Max or MaxDuration")
			}
			if p.LimitWarning(p.Default) != "" || p.LimitWarning(p.Limit()) != "" {
				t.Error("its default, or the limit itself, is above the limit")
			}
			const huge = "999999999"
			n, numberErr := p.parseNumber(huge)
			d, durationErr := p.parseSeconds(huge)
			switch {
			case p.StrictMax:
				if numberErr == nil {
					t.Errorf("it is read as %d", n)
				}
			case p.Kind == Number && (n != p.Max || numberErr != nil):
				t.Errorf("it is read as %d: %v", n, numberErr)
			case p.Kind == Seconds && (d != p.MaxDuration || durationErr != nil):
				t.Errorf("it is read as %v: %v", d, durationErr)
			case p.LimitWarning(huge) == "":
				t.Error("it is lowered without a warning")
			}
			if got := startupProblems(map[string]string{p.Name: huge}); p.dest != nil && !strings.Contains(got, p.Name) {
				t.Errorf("the start does not name it: %q", got)
			}
		})
	}
}

// TestStartupChecksEveryParameter gives each parameter a bad value. A new parameter fails here until the start names
// it, or until checkedElsewhere says why it cannot.
func TestStartupChecksEveryParameter(t *testing.T) {
	if got := startupProblems(nil); got != "" {
		t.Fatalf("a good configuration has problems: %s", got)
	}
	missing := filepath.Join(t.TempDir(), "missing", "file")
	byKind := map[Kind]string{YesNo: "perhaps", Number: "0", Seconds: "soon", OneOf: "sideways", SomeOf: "sideways",
		Address: "0.0.0.0:80", URL: "here", Rules: "leave", Restarts: "evacuate all", Hangs: "restart all",
		Tiers: "here", File: missing, Files: missing,
		Command: missing, Attributes: "storage=0"}
	byName := map[string]string{"auth_url": "here", "compute_endpoint_override": "here", "max_microversion": "1",
		"cloud": "unknown", "records": missing}
	needs := map[string]map[string]string{
		"password_file": {"password": ""}, "cert": {"key": missing}, "key": {"cert": "preflight_test.go"},
	}
	checkedElsewhere := map[string]string{
		"the login at the start": `username user_id password project_name project_id user_domain user_domain_id
			project_domain project_domain_id application_credential_id application_credential_name
			application_credential_secret region_name`,
		"the daemon's preflight, which queries Nova": "reserve",
		"nova-evac check, against Nova's host names": "domain ignore_outside_hosts",
		"the agent that reads it":                    "action plug host state_dir log_file nova_timeout on_wait record_only",
	}
	exempt := strings.Fields(strings.Join(slices.Collect(maps.Values(checkedElsewhere)), " "))
	for _, p := range parameters {
		if slices.Contains(exempt, p.Name) {
			continue
		}
		bad := cmp.Or(byName[p.Name], byKind[p.Kind])
		if bad == "" {
			t.Errorf("%s: add a bad value, or say where it is checked", p.Name)
			continue
		}
		given := map[string]string{p.Name: bad}
		maps.Copy(given, needs[p.Name])
		if got := startupProblems(given); !strings.Contains(got, p.Name) {
			t.Errorf("%s=%s is not named at the start: %q", p.Name, bad, got)
		}
	}
}
