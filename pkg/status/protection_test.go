package status

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestProtection(t *testing.T) {
	const a, b = "a.example.org", "b.example.org"
	both, onlyA, onlyB := []string{a, b}, []string{a}, []string{b}
	fine := &Census{Names: both, ProtectedNames: both}
	pending := &Census{Names: both, ProtectedNames: onlyA, Pending: onlyB}
	spare := &Census{Names: both, ProtectedNames: onlyA, Unused: onlyB}
	for _, c := range []struct {
		name     string
		shown    Snapshot
		names    []string
		want     Protection
		complete bool
	}{
		{"all are fine", Snapshot{Census: fine}, nil, Protection{Protected: both}, true},
		{"no census", Snapshot{}, nil, Protection{}, false},
		{"the supervisor starts", Snapshot{Census: &Census{Starting: true}}, nil, Protection{}, false},
		{"one is being checked", Snapshot{Census: pending}, nil, Protection{Protected: onlyA, Unprotected: onlyB}, false},
		{"the other is named", Snapshot{Census: pending}, []string{"a"}, Protection{Protected: onlyA}, true},
		{"one is out of use", Snapshot{Census: spare}, nil, Protection{Protected: onlyA}, true},
		{"that one is named", Snapshot{Census: spare}, []string{"b"}, Protection{Unprotected: onlyB}, false},
		{"an unknown name", Snapshot{Census: fine}, []string{"a", "c"}, Protection{Protected: onlyA, Unknown: []string{"c"}}, false},
		{"nobody has chosen for the local disks of one", Snapshot{
			Census: &Census{Names: both, ProtectedNames: onlyA, LocalDisks: onlyB},
			Hosts:  []Host{{Host: "b", Phase: Unprotected, Cause: LocalDisksNotChosen, WaitingFor: "Choose."}},
		}, nil, Protection{Protected: both, DiskWarnings: []string{"Choose."}}, true},
		{"one has lost its storage", Snapshot{
			Census: &Census{Names: both, ProtectedNames: onlyA, DiskWarnings: onlyB},
			Hosts:  []Host{{Host: "b", Phase: Unprotected, Cause: StorageLost, WaitingFor: "Mount it."}},
		}, nil, Protection{Protected: both, DiskWarnings: []string{"Mount it."}}, true},
		{"that one has failed since", Snapshot{
			Census: &Census{Names: both, ProtectedNames: onlyA, LocalDisks: onlyB},
			Hosts:  []Host{{Host: "b", Phase: record.Fenced}},
		}, nil, Protection{Protected: onlyA, Unprotected: onlyB}, false},
		{"no quorum", Snapshot{Census: fine, NoQuorum: true}, nil, Protection{Unprotected: both}, false},
		{"a record is newer than the census", Snapshot{Census: fine, Hosts: []Host{{Host: "b", Phase: record.Fenced}}},
			nil, Protection{Protected: onlyA, Unprotected: onlyB}, false},
		{"all are disarmed", Snapshot{Census: fine, Hosts: []Host{{Host: record.AllHosts, Phase: Disarmed}}},
			nil, Protection{Unprotected: both}, false},
		{"its former instances are verified", Snapshot{Census: fine, Hosts: []Host{{Host: b, Phase: Verifying}}},
			nil, Protection{Protected: both}, true},
	} {
		got := c.shown.Protection(c.names...)
		if diff := cmp.Diff(c.want, got); diff != "" || got.IsComplete() != c.complete {
			t.Errorf("%s: complete is %t\n%s", c.name, got.IsComplete(), diff)
		}
	}
}

func TestProtectionWithFailingFenceDevices(t *testing.T) {
	census := &Census{Names: []string{"a", "b", "c"}, ProtectedNames: []string{"a"}}
	shown := Snapshot{Census: census, Hosts: []Host{
		{Host: "b", Node: "node-b", Phase: Unprotected, Cause: Unfenceable},
		{Host: "c", Phase: Unprotected, Cause: NotMonitored},
		{Host: "ctl1", Phase: Unprotected, Cause: Unfenceable},
	}}
	for _, c := range []struct{ names, allowed, unprotected []string }{
		{nil, []string{"node-b", "ctl1"}, []string{"c"}},
		{nil, nil, []string{"b", "c", "ctl1"}},
		{nil, []string{"c"}, []string{"b", "c", "ctl1"}},
		{[]string{"a", "b"}, nil, []string{"b"}},
		{[]string{"a", "b"}, []string{"b"}, nil},
	} {
		got := shown.AllowingUnfenceable(c.allowed).Protection(c.names...)
		if diff := cmp.Diff(c.unprotected, got.Unprotected); diff != "" {
			t.Errorf("%v, allowing %v:\n%s", c.names, c.allowed, diff)
		}
	}
}
