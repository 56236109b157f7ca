package hostname

import (
	"maps"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestHostsWhereAllNeedsEveryRecordOfAHost(t *testing.T) {
	services := []nova.Service{{Host: "a.org"}, {Host: "b.org"}, {Host: "c.org"}, {Host: "d.org"}, {Host: "d.com"}}
	owned := func(host, owner string) cib.Stored {
		return cib.Stored{Record: record.Record{Host: host, Owner: owner}}
	}
	all := []cib.Stored{
		owned("a", "x"), owned("a.org", "x"), owned("b", ""), owned("b.org", "x"), owned("c", "x"), owned("c.org", ""),
		owned("d", "x"), owned("unknown", "x"),
	}
	cloud := NewDirectory(services, "", history.Clock{})
	got := cloud.HostsWhereAll(all, func(r cib.Stored) bool { return r.Owner != "" })
	if !maps.Equal(got, map[string]bool{"a.org": true}) {
		t.Errorf("got %v", got)
	}
}
