package hostname

import (
	"maps"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestHostsWhereAllNeedsEveryRecordOfAHost(t *testing.T) {
	services := []nova.Service{{Host: "a.org"}, {Host: "b.org"}, {Host: "c.org"}, {Host: "d.org"}, {Host: "d.com"}}
	owned := func(host, owner string) record.Stored {
		return record.Stored{Host: host, Owner: owner}
	}
	all := []record.Stored{
		owned("a", "x"), owned("a.org", "x"), owned("b", ""), owned("b.org", "x"), owned("c", "x"), owned("c.org", ""),
		owned("d", "x"), owned("unknown", "x"),
	}
	directory := NewDirectory(services, "", history.Clock{})
	got := directory.HostsWhereAll(all, func(r record.Stored) bool { return r.Owner != "" })
	if !maps.Equal(got, map[string]bool{"a.org": true}) {
		t.Errorf("got %v", got)
	}
}
