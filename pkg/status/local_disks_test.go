package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

func TestAMissingChoiceHidesNoFaultOfTheHost(t *testing.T) {
	disks := Host{Host: "a", Phase: Unprotected, Cause: LocalDisksNotChosen}
	network := Host{Host: "a", Phase: Unprotected, Cause: NoNetwork}
	for _, known := range [][]Host{{disks, network}, {network, disks}} {
		if got := WithUnprotected(nil, known); len(got) != 1 || got[0].Cause != NoNetwork {
			t.Errorf("%s, then %s: got %+v, want only the cause %s", known[0].Cause, known[1].Cause, got, NoNetwork)
		}
	}
}

func TestStoragesShowWhoSharesDisks(t *testing.T) {
	census := &Census{Hosts: 4, Names: []string{"c1", "c2", "c10", "d"}, Storages: []disks.Group{
		{Hosts: []string{"c1", "c10", "c2"}, Kind: instancemonitor.Ceph, Name: "vms"}, {Hosts: []string{"d"}}}}
	want := []string{"Disks shared in the Ceph pool vms: c1, c2, c10.", "Disks that no other host finds: d."}
	if got := Storages(Viewer{Census: census}); got != strings.Join(want, "\n")+"\n" {
		t.Errorf("text: got %q, want %q", got, want)
	}
	if got := (Page{Census: census}).data().Storages; !slices.Equal(got, want) {
		t.Errorf("page: got %q, want %q", got, want)
	}
	if got := census.DiskPeersOf("c10"); !slices.Equal(got, []string{"c1", "c2"}) {
		t.Errorf("peers of c10: got %q, want c1 and c2", got)
	}
}
