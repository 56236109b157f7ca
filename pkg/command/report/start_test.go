package report

import (
	"fmt"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

func TestOutageBeginsAfterTheLastSignOfLife(t *testing.T) {
	heard := func(second int) []event.Event { return []event.Event{{Name: event.Fenced, Heartbeat: after(second)}} }
	first := Fencing{Gen: 1, Since: after(-600), Events: heard(-620)}
	again := func(events []event.Event) Fencing { return Fencing{Gen: 2, Events: events, Earlier: []Fencing{first}} }
	boot := record.Outage{From: after(-250), To: after(0)}
	firstOnly := record.NewlyFenced("compute-1", "", record.Stamp{At: after(-600)})
	for _, c := range []struct {
		name    string
		f       Fencing
		actions []nova.Action
		want    string // the limits in seconds since the fencing, and what they enclose
	}{
		{"nothing is known", Fencing{}, nil, "0 1 fencing"},
		{"Pacemaker's failure", Fencing{Failure: timedOut, Events: heard(-200)}, nil, "-14 -10 failure"},
		{"a heartbeat narrows it", Fencing{Failure: timedOut, Events: heard(-12)}, nil, "-12 -10 failure"},
		{"a heartbeat follows it", Fencing{Failure: timedOut, Events: heard(-5)}, nil, "-14 1 failure"},
		{"only a heartbeat", Fencing{Events: heard(-200)}, nil, "-200 1 last_heartbeat"},
		{"a heartbeat after the host's return", Fencing{Events: heard(200)}, nil, "0 1 fencing"},
		{"only the wait", Fencing{WaitBegan: after(-120)}, nil, "-120 -119 silence"},
		{"a pulled plug", Fencing{Events: heard(-140), WaitBegan: after(-120)}, nil, "-140 -119 last_heartbeat"},
		{"Pacemaker has only a later failure", Fencing{Failure: timedOut, Events: heard(-140), WaitBegan: after(-120)},
			nil,
			"-140 -119 last_heartbeat"},
		{"a failed fencing, and one of an earlier outage",
			Fencing{Events: heard(-140), FencingFailed: timesAfter(-900, -70)}, nil, "-140 -70 last_heartbeat"},
		{"a reboot", Fencing{Reboot: record.Outage{From: after(-90), To: after(-30)}}, nil, "-90 -30 failure"},
		{"a reset behind the gate", Fencing{Reboot: boot, WaitBegan: after(-60), Events: heard(-75)}, nil, "-75 -59 failure"},
		{"a heartbeat after that boot", Fencing{Reboot: boot, WaitBegan: after(-60), Events: heard(-20)}, nil, "-250 -59 failure"},
		{"the guests of an earlier boot", Fencing{ID: firstOnly.ID, Reboot: boot, WaitBegan: after(-60), Events: heard(-75)},
			nil, "-250 -59 failure"},
		{"the host has not come back between two fencings", again(heard(-620)), nil, "-620 -599 last_heartbeat"},
		{"it may have", again(nil), nil, "-620 1 last_heartbeat"},
		{"it has, and the start has failed", again(heard(-20)),
			[]nova.Action{{Name: "reboot", Started: after(-300), Failed: true}}, "-620 1 last_heartbeat"},
		{"it has, and the instance has run", again(heard(-20)),
			[]nova.Action{{Name: "reboot", Started: after(-300)}}, "-20 1 last_heartbeat"},
		{"only the record has the first fencing", Fencing{Gen: 2, Record: &firstOnly}, nil, "-600 1 fencing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.f.Since = t0
			b := newBuilder(Facts{Fencing: c.f, ActionLogs: map[string][]nova.Action{"a": c.actions}})
			b.fenced = t0.Add(halfSecond)
			s := b.startFor(Report{start: b.outageStart()}, "a")
			if got := fmt.Sprint(s.earliest.Sub(t0).Seconds(), s.latest.Sub(t0).Seconds(), " ", s.from); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
