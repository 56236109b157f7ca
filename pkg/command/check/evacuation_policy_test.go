package check

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestEvacuationPolicy(t *testing.T) {
	forbidden := &nova.Error{Kind: nova.ErrRefused, Code: 403, Message: "Policy doesn't allow " + nova.EvacuationPolicy}
	failed := &nova.Error{Op: "probe", Kind: nova.ErrAnswered, Code: 500, Message: "no"}
	admin, both := []string{"admin"}, []string{"admin", nova.EvacuatorRole}
	for _, c := range []struct {
		name  string
		roles []string
		err   error
		want  []string
	}{
		{"the user has the role", both, nil, nil},
		{"the user needs no role", admin, nil, []string{"hint policy you"}},
		{"the user lacks the role", admin, forbidden, []string{"broken policy you"}},
		{"the rule names another role", both, forbidden, []string{"broken policy you"}},
		{"there is no instance", both, nova.ErrNothingToProbe, []string{"hint policy you"}},
		{"Nova fails", both, failed, []string{"warning nova "}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, nil)
			f.Cloud.Accounts = []Credentials{{Roles: c.roles, IsProbed: true, EvacuationErr: c.err}}
			var got []string
			for _, finding := range withoutUsualHints(Findings(f)) {
				if finding.Severity != Fine {
					readable(t, finding)
					got = append(got, brief(finding))
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
