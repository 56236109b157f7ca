package lifecycle

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// evacuatedAndOff returns the state of an empty remote node that nothing but the power's rules can keep off.
func evacuatedAndOff(found record.PowerFound) State {
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Finished(t0).WithFound(found)
	return State{Record: r, Self: "ctl1", HasPower: true, Now: t0, FencedAt: t0, Ownership: Ownership{State: Claimable},
		View: cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"compute-1": {Remote: true}}},
		Match: hostname.Match{State: hostname.Unique,
			Service: nova.Service{Host: "compute-1", ForcedDown: true, DisabledReason: r.NovaMarker().DisabledReason()}}}
}

func TestWhichHostIsPoweredOnUnasked(t *testing.T) {
	disabled := func(h *State) { h.Match.Service.DisabledReason = "replacing a DIMM" }
	awaited := func(h *State) { h.Total, h.Skipped = 2, 2 }
	controller := func(h *State) { h.View.Nodes["compute-1"] = cluster.Node{} }
	const on, warns, alerts = "on", "warns", "alerts"
	columns := []record.PowerFound{record.FoundOn, record.FoundUnknown, record.FoundOff, record.ConfirmedOff}
	for _, c := range []struct {
		name string
		is   []func(*State)
		want [4]string
	}{
		{"an empty host", nil, [4]string{on, on, warns, warns}},
		{"only stopped instances remain", []func(*State){awaited, func(h *State) { h.Off = 2 }},
			[4]string{on, on, warns, warns}},
		{"running instances wait", []func(*State){awaited}, [4]string{on, on, on, alerts}},
		{"a controller", []func(*State){controller}, [4]string{on, on, on, warns}},
		{"a disabled host", []func(*State){disabled}, [4]string{on, warns, warns, warns}},
		{"a disabled controller", []func(*State){disabled, controller}, [4]string{on, warns, warns, warns}},
		{"instances wait for a disabled host", []func(*State){disabled, awaited}, [4]string{on, alerts, alerts, alerts}},
	} {
		for n, found := range columns {
			h := evacuatedAndOff(found)
			for _, apply := range c.is {
				apply(&h)
			}
			s, _ := decided(h, nil)
			got := map[record.Urgency]string{record.Deferred: warns, record.ActionRequired: alerts}[s.Next.Status.Urgency]
			if s.Action == PowerOn {
				got = on
			}
			if got != c.want[n] {
				t.Errorf("%s, found %q: got %q (%s), want %q", c.name, found, got, s.Next.Status, c.want[n])
			}
			asked := h
			asked.Record = h.AskingForPowerOn()
			if s, _ := decided(asked, nil); s.Action != PowerOn {
				t.Errorf("%s, found %q: the end of a maintenance does not power it on: %s", c.name, found, s.Next.Status)
			}
			h.Request = record.RequestAdmit
			if s, _ := decided(h, nil); s.Action != PowerOn {
				t.Errorf("%s, found %q: admit does not power it on: %s", c.name, found, s.Next.Status)
			}
		}
	}
}

func TestAHostThatIsRecordedAsOnGetsOnePowerOn(t *testing.T) {
	ours := func(h *State) { h.PoweredOnIn = h.Gen }
	admitted := func(h *State) { ours(h); h.Request, h.UnreachableSince = record.RequestAdmit, h.Now }
	for _, c := range []struct {
		name string
		is   func(*State)
		want bool
	}{
		{"Pacemaker's reboot has left it off", func(*State) {}, true},
		{"we have powered it on", ours, false},
		{"it was off before that reboot", func(h *State) { h.Found = record.FoundOff }, false},
		{"its BMC has just been busy", func(h *State) { h.Tried.PowerOn = h.Now.Add(-time.Second) }, false},
		{"its maintenance has ended", func(h *State) { ours(h); h.Record = h.AskingForPowerOn() }, true},
		{"an operator asks for it", admitted, true},
		{"that request has had its power-on", func(h *State) { admitted(h); h.RequestHadPowerOn = true }, false},
	} {
		h := evacuatedAndOff(record.FoundOn)
		h.Record, _ = h.WithPowerSeen(record.PowerOn, t0)
		h.Now, h.RecordedOnAt, h.UnreachableSince, h.Unreleased = t0.Add(powerOnTimeout), t0, t0, false
		c.is(&h)
		s, _ := decided(h, nil)
		if got := s.Action == PowerOn; got != c.want {
			t.Errorf("%s: it is powered on: got %t, want %t", c.name, got, c.want)
		}
		if s.Action == PowerOn && !s.Next.Updated.Equal(t0) {
			t.Errorf("%s: the power-on postpones the alert for a host that does not boot", c.name)
		}
	}
}
