package event

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestFencedHasTheLastHeartbeat(t *testing.T) {
	at := func(second int) time.Time { return t0.Add(time.Duration(second) * time.Second).UTC() }
	enabled := func(second int) nova.Service {
		return nova.Service{Host: "compute-1.example.org", Enabled: true, Updated: at(second)}
	}
	disabled := func(second int) nova.Service { s := enabled(second); s.Enabled = false; return s }
	forcedDown := func(second int) nova.Service { s := disabled(second); s.ForcedDown = true; return s }
	for _, c := range []struct {
		name  string
		lists []nova.Service
		want  time.Time
	}{
		{"no list", nil, time.Time{}},
		{"heartbeats", []nova.Service{enabled(1), enabled(11), enabled(11)}, at(11)},
		{"the hook forces it down", []nova.Service{enabled(1), forcedDown(30), forcedDown(31)}, at(1)},
		{"an operator disables the dead host", []nova.Service{enabled(1), disabled(30), disabled(30)}, at(1)},
		{"it is first seen disabled", []nova.Service{disabled(30), disabled(30)}, time.Time{}},
		{"a disabled host has heartbeats", []nova.Service{disabled(1), disabled(11)}, at(11)},
		{"its cell is down", []nova.Service{enabled(1), {Host: "compute-1.example.org", Partial: true}}, at(1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []Event
			o := &Observer{Now: func() time.Time { return at(40) },
				Sinks: []func(Event){func(e Event) { got = append(got, e) }}}
			for _, s := range c.lists {
				o.OnServices([]nova.Service{s, {Host: "compute-2.example.org", Enabled: true, Updated: at(35)}})
			}
			o.OnRecords([]record.Stored{{Record: record.NewlyFenced("compute-1", "", record.Stamp{At: at(40)})}})
			if len(got) != 1 || !got[0].Heartbeat.Equal(c.want) {
				t.Errorf("got %+v, want one event with the heartbeat %v", got, c.want)
			}
		})
	}
}
