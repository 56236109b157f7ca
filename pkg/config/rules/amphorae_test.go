package rules

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestAnAmphoraWaitsForItsHostUnlessARuleMatchesIt(t *testing.T) {
	const amphora = "amphora-0b5e1f7c-3d52-4a0e-9a57-6f0c8a52d1e4"
	for _, c := range []struct {
		name, rules string
		want        SkipReason
	}{
		{amphora, "", Amphora},
		{amphora, "leave tag:stay, evacuate name:web-*", Amphora},
		{amphora, "evacuate name:amphora-*", NoSkip},
		{amphora, "evacuate all", NoSkip},
		{amphora, "leave name:amphora-*", ByRule},
		{"amphora-test", "", NoSkip},
		{amphora + "-copy", "", NoSkip},
	} {
		list, err := Parse(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		set := Set{Instances: list, GivesUpDisks: true} // its disk is not why it waits
		if got := set.Of(nova.Server{Name: c.name, FromImage: true}, HostFacts{}).Skip; got != c.want {
			t.Errorf("%s under %q: got the skip reason %d, want %d", c.name, c.rules, got, c.want)
		}
	}
}
