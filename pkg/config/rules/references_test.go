package rules

import (
	"context"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

const serviceProject = "5f6d1b2e4c1a4a0f8f0a2d5f3f0e7a11"

// smallCloud has one of each. err is the result of all its queries.
type smallCloud struct{ err error }

func (c smallCloud) Services(context.Context) ([]nova.Service, error) {
	return []nova.Service{{Host: "compute-1", Zone: "nova"}, {Host: "compute-2", Zone: "nova"}}, c.err
}

func (c smallCloud) Aggregates(context.Context) ([]nova.Aggregate, error) {
	return []nova.Aggregate{{Name: "gpus", Metadata: map[string]string{"ha": "False"}}}, c.err
}

func (c smallCloud) HasProject(_ context.Context, id string) (bool, error) {
	return id == serviceProject && c.err == nil, c.err
}

func (c smallCloud) ProjectsNamed(_ context.Context, name string) ([]string, error) {
	return map[string][]string{"service": {serviceProject}}[name], c.err
}

func TestRulesThatNameWhatDoesNotExist(t *testing.T) {
	otherID := strings.Repeat("0", 32)
	for selector, c := range map[string]struct{ want, ifDenied string }{
		"project:" + serviceProject: {},
		"project:service":           {"that of this project is " + serviceProject, "does not look like one"},
		"project:" + otherID:        {"no project has this one", ""},
		"aggregate:gpus":            {},
		"aggregate:gpu":             {"did you mean gpus?", ""},
		"aggregate:ha=false":        {},
		"aggregate:ha=true":         {"no aggregate has this property", ""},
		"zone:nova":                 {},
		"zone:Nova":                 {"did you mean nova?", ""},
		"tag:unused":                {},
	} {
		list, err := Parse("leave " + selector)
		if err != nil {
			t.Fatal(err)
		}
		for cloud, want := range map[smallCloud]string{{}: c.want, {nova.ErrRefused}: c.ifDenied} {
			got := Set{Instances: list}.Dangling(t.Context(), cloud)
			if len(got) != min(len(want), 1) || len(got) > 0 && !strings.HasSuffix(got[0].Warning, want) {
				t.Errorf("%s, with the error %v: got %v, want %q", selector, cloud.err, got, want)
			}
		}
	}
	tiers := Tiers{{Tier: 10, Selector: Rule{What: "project", Name: "service"}}}
	got := Set{Tiers: tiers}.Dangling(t.Context(), smallCloud{})
	if len(got) != 1 || !strings.HasPrefix(got[0].String(), `instance_tiers: "10 project:service" matches nothing`) {
		t.Errorf("a tier: got %v", got)
	}
}
