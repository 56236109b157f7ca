package choice

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

func TestLocalDisks(t *testing.T) {
	local := Host{Told: true}
	shared := Host{Told: true, Aggregates: []nova.Aggregate{{Metadata: map[string]string{SharedDisks: "true"}}}}
	both := nova.Server{ID: "a", FromImage: true, Volumes: []string{"v"}}
	marked := func(value string) nova.Server {
		return nova.Server{FromImage: true, ExtraSpecs: map[string]string{LocalDisks: value}}
	}
	for _, c := range []struct {
		name   string
		rules  Rules
		server nova.Server
		on     Host
		want   Choice
	}{
		{"by default a disk on the host is made anew", Rules{LocalDisks: Evacuate},
			nova.Server{FromImage: true}, Host{}, Choice{}},
		{"it is left if the operator says so", Rules{LocalDisks: Leave}, nova.Server{FromImage: true}, local, Choice{Left: LocalDisk}},
		{"a volume is on no host", Rules{LocalDisks: Leave}, nova.Server{}, Host{}, Choice{}},
		{"hosts of an aggregate share their disks", Rules{LocalDisks: Leave}, nova.Server{FromImage: true}, shared, Choice{}},
		{"while the aggregates are not known nothing is decided", Rules{LocalDisks: Leave}, nova.Server{FromImage: true},
			Host{}, Choice{Missing: Aggregates}},
		{"an ephemeral disk is on the host, whatever the root disk is", Rules{LocalDisks: Leave}, nova.Server{Ephemeral: true}, local, Choice{Left: LocalDisk}},
		{"with an image and volumes, Nova has to tell the root disk", Rules{LocalDisks: Leave}, both, local, Choice{Missing: RootDisk}},
		{"it is a volume", Rules{LocalDisks: Leave}, both, Host{Told: true, RootOnVolume: map[string]bool{"a": true}}, Choice{}},
		{"it is none", Rules{LocalDisks: Leave}, both, Host{Told: true, RootOnVolume: map[string]bool{"a": false}}, Choice{Left: LocalDisk}},
		{"a flavor has its instances evacuated", Rules{LocalDisks: Leave}, marked("evacuate"), local, Choice{}},
		{"a flavor has its instances left", Rules{LocalDisks: Evacuate}, marked("leave"), local, Choice{Left: LocalDisk}},
		{"a mark that nobody understands destroys nothing", Rules{LocalDisks: Evacuate}, marked("evacuaet"), local, Choice{Left: LocalDisk}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := c.rules.Of(c.server, c.on); got != c.want {
				t.Errorf("%+v, expected %+v", got, c.want)
			}
		})
	}
}

func TestHostsShareTheirDisksByTheWordOfAnAggregate(t *testing.T) {
	aggregates := []nova.Aggregate{
		{Name: "all", Hosts: []string{"one", "two", "three"}},
		{Name: "ceph", Hosts: []string{"one"}, Metadata: map[string]string{SharedDisks: "True"}},
		{Name: "no", Hosts: []string{"two"}, Metadata: map[string]string{SharedDisks: "false"}},
	}
	for host, want := range map[string]bool{"one": true, "two": false, "three": false, "on": false} {
		if got := On(nova.Service{Host: host}, aggregates); !got.Told || got.SharesDisks() != want {
			t.Errorf("%s: %+v", host, got)
		}
	}
}
