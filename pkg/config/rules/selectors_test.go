package rules

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestASelectorMayBeAnInstancesID(t *testing.T) {
	const id, other = "40b3c0c2-ea61-426f-a05e-a3e9e9a33bfd", "bf26ab95-d280-48f9-a7dd-84dfa809b00c"
	for _, text := range []string{id, "id:" + id, "tag:gpu, " + id} {
		s, err := ParseSelectors(text)
		if err != nil || !s.Select(nova.Server{ID: id}, HostFacts{}) || s.Select(nova.Server{ID: other}, HostFacts{}) {
			t.Errorf("%s: got %v, %v, want it to select only its instance", text, s, err)
		}
	}
	s, _ := ParseSelectors(id)
	got := s.Warnings(t.Context(), nil, []nova.Server{{ID: other}}, func(string) HostFacts { return HostFacts{} })
	if want := []string{`"id:` + id + `" matches no instance`}; !slices.Equal(got, want) {
		t.Errorf("got the warnings %q, want %q", got, want)
	}
	if _, err := Parse("leave id:" + id); err == nil {
		t.Error("got a rule for an ID, want an error")
	}
}
