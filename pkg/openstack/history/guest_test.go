package history

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestWhereTheAccountOfEvacuationsHasAGuestLeft(t *testing.T) {
	const exists = "Instance vm-1 already exists."
	done := time.Date(2026, 1, 1, 3, 0, 0, 0, time.UTC)
	good := func(dest string) nova.EvacuateAction { return nova.EvacuateAction{Dest: dest, Finished: done} }
	failed := func(dest, err string) nova.EvacuateAction {
		return nova.EvacuateAction{Dest: dest, Finished: done, Failed: true, Exception: exceptionOf(err)}
	}
	for _, c := range []struct {
		name    string
		account []nova.EvacuateAction
		want    string
	}{
		{"it was never evacuated", nil, ""},
		{"it came by an evacuation", []nova.EvacuateAction{good("here")}, ""},
		{"a hypervisor has found its guest, and somebody sent it here", []nova.EvacuateAction{failed("d1", exists), good("here")}, "d1"},
		{"and it went there after that guest was destroyed", []nova.EvacuateAction{failed("d1", exists), good("d1"), good("here")}, ""},
		{"a destination has failed before it had a guest", []nova.EvacuateAction{failed("d1", "No space left on device"), good("here")}, ""},
		{"Nova has missed the end of the last one", []nova.EvacuateAction{good("here"), {Dest: "d1"}}, "d1"},
		{"no destination has taken the last one", []nova.EvacuateAction{good("here"), {}}, ""},
		{"another one was asked for before it was over",
			[]nova.EvacuateAction{good("d1"), {Dest: "here", Started: done, Finished: done.Add(time.Minute)}}, "d1"},
		{"a copy of the request went elsewhere",
			[]nova.EvacuateAction{{Dest: "here", OtherDests: []string{"d1"}, Finished: done}}, "d1"},
		{"a copy of the request came here",
			[]nova.EvacuateAction{{Dest: "d1", OtherDests: []string{"here"}, Finished: done}}, "d1"},
		{"the request and its copy came here",
			[]nova.EvacuateAction{{Dest: "here", OtherDests: []string{"here"}, Finished: done}}, ""},
		{"one that was cut short was followed by another", []nova.EvacuateAction{{Dest: "d1"}, good("here")}, ""},
	} {
		for n := range c.account { // they follow one another, unless the case has their times
			if a := &c.account[n]; a.Started.IsZero() {
				a.Started = done.Add(time.Duration(n)*time.Hour - time.Minute)
				if !a.Finished.IsZero() {
					a.Finished = done.Add(time.Duration(n) * time.Hour)
				}
			}
		}
		if got := GuestElsewhere("here", c.account); got != c.want {
			t.Errorf("%s: %q, expected %q", c.name, got, c.want)
		}
	}
}
