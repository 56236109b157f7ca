package check

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestExpiringCredentials(t *testing.T) {
	account := func(resources string, left time.Duration) Credentials {
		return Credentials{Resources: resources, Roles: []string{"admin"}, Expiry: nova.Expiry{At: noon.Add(left)}}
	}
	for _, test := range []struct {
		name     string
		accounts []Credentials
		want     []string
	}{
		{"soon", []Credentials{account("hook", expiryNotice-time.Second)}, []string{"warning login hook"}},
		{"later", []Credentials{account("hook", expiryNotice)}, []string{"hint login hook"}},
		{"a date that Keystone does not enforce", []Credentials{account("hook", -time.Hour)}, nil},
		{"the only login", []Credentials{account("", time.Hour)}, []string{"warning login you"}},
		{"the operator's own", []Credentials{account("", time.Hour), {Resources: "hook", Roles: []string{"admin"}}}, nil},
	} {
		f := sound(t, nil)
		f.Cloud.Accounts = test.accounts
		if got := faults(t, f); !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}

// faults returns the findings that are not fine, in brief.
func faults(t *testing.T, f Facts) (found []string) {
	t.Helper()
	for _, finding := range withoutUsualHints(Findings(f)) {
		readable(t, finding)
		if finding.Severity != Fine {
			found = append(found, brief(finding))
		}
	}
	return found
}
