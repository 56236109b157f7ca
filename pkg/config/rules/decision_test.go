package rules

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestLocalDisks(t *testing.T) {
	local := HostFacts{HasAggregates: true}
	shared := HostFacts{HasAggregates: true, Aggregates: []nova.Aggregate{{Metadata: map[string]string{SharedDisks: "true"}}}}
	both := nova.Server{ID: "a", FromImage: true, Volumes: []string{"v"}}
	marked := func(value string) nova.Server {
		return nova.Server{FromImage: true, ExtraSpecs: map[string]string{LocalDisks: value}}
	}
	for _, c := range []struct {
		name   string
		rules  Set
		server nova.Server
		on     HostFacts
		want   Decision
	}{
		{"with evacuate a disk on the host is made anew", Set{LocalDisks: Evacuate},
			nova.Server{FromImage: true}, HostFacts{}, Decision{}},
		{"it is left if the operator says so", Set{LocalDisks: Leave}, nova.Server{FromImage: true}, local, Decision{Skip: LocalDisk}},
		{"by default it is left, and that is no choice", Set{}, nova.Server{FromImage: true}, local, Decision{Skip: LocalDisk, NotChosen: true}},
		{"a flavor's leave is a choice", Set{}, marked("leave"), local, Decision{Skip: LocalDisk}},
		{"a waiver overrides the default", Set{GivesUpDisks: true}, nova.Server{FromImage: true}, local, Decision{}},
		{"a volume is on no host", Set{LocalDisks: Leave}, nova.Server{}, HostFacts{}, Decision{}},
		{"hosts of an aggregate share their disks", Set{LocalDisks: Leave}, nova.Server{FromImage: true}, shared, Decision{}},
		{"while the aggregates are not known nothing is decided", Set{LocalDisks: Leave}, nova.Server{FromImage: true},
			HostFacts{}, Decision{Missing: Aggregates}},
		{"an ephemeral disk is on the host, whatever the root disk is", Set{LocalDisks: Leave}, nova.Server{Ephemeral: true}, local, Decision{Skip: LocalDisk}},
		{"with an image and volumes, Nova has to tell the root disk", Set{LocalDisks: Leave}, both, local, Decision{Missing: RootDisk}},
		{"it is a volume", Set{LocalDisks: Leave}, both, HostFacts{HasAggregates: true, RootOnVolume: map[string]bool{"a": true}}, Decision{}},
		{"it is none", Set{LocalDisks: Leave}, both, HostFacts{HasAggregates: true, RootOnVolume: map[string]bool{"a": false}}, Decision{Skip: LocalDisk}},
		{"a flavor has its instances evacuated", Set{LocalDisks: Leave}, marked("evacuate"), local, Decision{}},
		{"a flavor has its instances left", Set{LocalDisks: Evacuate}, marked("leave"), local, Decision{Skip: LocalDisk}},
		{"a mark that nobody understands destroys nothing", Set{LocalDisks: Evacuate}, marked("evacuaet"), local, Decision{Skip: LocalDisk}},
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
		if got := (CloudFacts{}).WithAggregates(aggregates).Of(nova.Service{Host: host}); !got.HasAggregates || got.SharesDisks() != want {
			t.Errorf("%s: %+v", host, got)
		}
	}
}

func TestLocalDisksOfAnInstance(t *testing.T) {
	for _, c := range []struct {
		set          Set
		flavor, want string
	}{
		{Set{}, "", ""},
		{Set{LocalDisks: Evacuate}, "", Evacuate},
		{Set{LocalDisks: Leave}, "Evacuate", Evacuate},
		{Set{LocalDisks: Evacuate}, "keep", Leave},
		{Set{LocalDisks: Leave, GivesUpDisks: true}, Leave, Evacuate},
	} {
		var server nova.Server
		if c.flavor != "" {
			server.ExtraSpecs = map[string]string{LocalDisks: c.flavor}
		}
		if got := c.set.localDisksOf(server); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
