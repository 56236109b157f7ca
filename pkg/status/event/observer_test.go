package event

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 11, 0, time.UTC)

// observer makes an Observer. told gives the events since the last call, in words.
func observer() (o *Observer, drain func() string) {
	var events []string
	sink := func(e Event) {
		text := string(e.Name)
		for _, part := range []string{e.Owner, e.PreviousOwner, string(e.Hold), e.Instance, e.Dest, e.Why} {
			if part != "" {
				text += " " + part
			}
		}
		if e.Preexisting {
			text += " late"
		}
		if e.Gen > 1 {
			text += fmt.Sprintf(" gen %d", e.Gen)
		}
		events = append(events, text)
	}
	return &Observer{Machine: "ctl1", Now: func() time.Time { return t0 }, Sinks: []func(Event){sink}}, func() string {
		all := strings.Join(events, "; ")
		events = nil
		return all
	}
}

func TestAChangeOfARecordIsAnEvent(t *testing.T) {
	fenced := record.NewlyFenced("compute-1", "", record.Stamp{At: t0, By: "ctl1"})
	claimed := fenced.Claimed("ctl1", false, t0)
	more := claimed
	more.Done, more.Status = 7, record.LegacyStatus("3 rebuilding")
	again := more.Claimed("ctl2", false, t0.Add(time.Second))
	held := again.Held(record.HeldByGuard, record.LegacyStatus("half of the cloud"), t0)
	evacuated := again.Finished(t0)
	back, _ := evacuated.WithPowerSeen(record.PowerOn, t0)
	second := again
	second.Gen, second.Phase, second.Owner = 2, record.Fenced, ""
	for _, c := range []struct {
		name string
		seen []record.Record // a record without a host: there is none
		want string
	}{
		{"no host", []record.Record{{}}, ""},
		{"it was there before", []record.Record{claimed, claimed}, "fenced late; claimed ctl1 late"},
		{"from the beginning to the end", []record.Record{{}, fenced, fenced, claimed, more, evacuated, evacuated,
			back, {}},
			"fenced; claimed ctl1; evacuated 3 rebuilding; returning; gone"},
		{"a takeover", []record.Record{{}, claimed, again}, "fenced; claimed ctl1; claimed ctl2 ctl1"},
		{"its owner gives it back", []record.Record{{}, claimed, claimed.Released(true, t0)},
			"fenced; claimed ctl1; released ctl1"},
		{"held, and resumed", []record.Record{{}, again, held, again},
			"fenced; claimed ctl2; held guard half of the cloud; resumed"},
		{"fenced again", []record.Record{{}, again, second}, "fenced; claimed ctl2; fenced gen 2; released ctl2 gen 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o, drain := observer()
			for _, r := range c.seen {
				var all []record.Stored
				if r.Host != "" {
					all = []record.Stored{{Record: r}}
				}
				o.OnRecords(all)
			}
			if got := drain(); got != c.want {
				t.Errorf("%s\nexpected %s", got, c.want)
			}
		})
	}
}

// shown is a look at instances, each given by its id, its state, and why it is so or where it is rebuilt.
func progressOf(instances ...[3]string) evacuate.Progress {
	p := evacuate.Progress{Why: map[string]record.Message{}}
	for _, i := range instances {
		one := evacuate.Verdict{ID: i[0], Name: "vm-" + i[0], State: record.InstanceState(i[1])}
		if one.State == record.InstanceRebuilding {
			one.Dest = i[2]
		} else {
			p.Why[one.ID] = record.Message{Problem: i[2]}
		}
		p.Instances = append(p.Instances, one)
	}
	return p
}

func TestAChangeOfAnInstanceIsAnEvent(t *testing.T) {
	o, drain := observer()
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Claimed("ctl1", false, t0)
	o.OnRecords([]record.Stored{{Record: r}})
	drain()
	for _, c := range []struct {
		name string
		look evacuate.Progress
		want string
	}{
		{"one waits, one stays", progressOf([3]string{"a", "waiting"}, [3]string{"b", "skipped", "paused"}),
			"skipped b paused"},
		{"the same again", progressOf([3]string{"a", "waiting"}, [3]string{"b", "skipped", "paused"}), ""},
		{"it is sent", progressOf([3]string{"a", "sent"}), "sent a; left b"},
		{"and has a destination", progressOf([3]string{"a", "rebuilding", "compute-2"}), "sent a compute-2"},
		{"it fails", progressOf([3]string{"a", "failed", "no room"}), "failed a no room"},
		{"and waits again", progressOf([3]string{"a", "waiting"}), ""},
		{"and leaves", progressOf(), "left a"},
		{"another has a destination", progressOf([3]string{"c", "rebuilding", "compute-2"}), "sent c compute-2"},
		{"which dies, so it is sent again", progressOf([3]string{"c", "sent"}), "sent c"},
		{"and leaves before its new destination is known", progressOf(), "left c"},
	} {
		o.OnProgress(r, c.look)
		if got := drain(); got != c.want {
			t.Errorf("%s: %q, expected %q", c.name, got, c.want)
		}
	}
	newer := r.Claimed("ctl1", false, t0.Add(time.Second))
	o.OnProgress(newer, progressOf([3]string{"a", "sent"}))
	if got := drain(); got != "claimed ctl1 ctl1; sent a" {
		t.Errorf("a claim that the supervisor has not read yet: %q", got)
	}
	o.OnRecords([]record.Stored{{Record: newer.Claimed("ctl2", false, t0.Add(time.Minute))}})
	drain()
	o.OnProgress(newer, progressOf([3]string{"a", "rebuilding", "compute-2"}))
	if got := drain(); got != "sent a compute-2" {
		t.Errorf("the last look of an owner that another one has replaced: %q", got)
	}
	again := r
	again.Gen, again.Phase, again.Updated = 2, record.Fenced, t0.Add(time.Hour)
	o.OnRecords([]record.Stored{{Record: again}})
	drain()
	o.OnProgress(newer, progressOf([3]string{"a", "failed", "no room"}))
	if got := drain(); got != "" {
		t.Errorf("the last look of an owner whose host was fenced again: %q", got)
	}
}

func TestAnEventSaysHowLongItTook(t *testing.T) {
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0}).Claimed("ctl1", false, t0)
	for _, late := range []bool{false, true} {
		now, took := t0, map[Name]time.Duration{}
		o := Observer{Now: func() time.Time { return now },
			Sinks: []func(Event){func(e Event) { took[e.Name] = e.Duration }}}
		after := func(seconds int, step func()) { now = t0.Add(time.Duration(seconds) * time.Second); step() }
		if !late {
			o.OnRecords(nil)
		}
		o.OnRecords([]record.Stored{{Record: r}})
		after(10, func() { o.OnProgress(r, progressOf([3]string{"a", "sent"})) })
		after(11, func() { o.OnProgress(r, progressOf([3]string{"a", "failed", "no room"})) })
		after(15, func() { o.OnProgress(r, progressOf([3]string{"a", "sent"}, [3]string{"b", "waiting"})) })
		after(22, func() { o.OnProgress(r, progressOf([3]string{"b", "waiting"})) })
		if took[Moved] != 7*time.Second {
			t.Errorf("from the last request until it has left: %v", took[Moved])
		}
		after(30, func() { o.OnProgress(r, progressOf()) })
		if took[Moved] != 0 {
			t.Errorf("nobody has seen when it was sent: %v", took[Moved])
		}
		after(60, func() { o.OnRecords([]record.Stored{{Record: r.Finished(t0)}}) })
		if want := map[bool]time.Duration{false: time.Minute}[late]; took[Evacuated] != want {
			t.Errorf("from the fencing to the end (late: %v): %v", late, took[Evacuated])
		}
	}
}

func TestHoldCarriesItsReason(t *testing.T) {
	var got []record.Reason
	o := Observer{Now: time.Now, Sinks: []func(Event){func(e Event) {
		if n, _ := notificationOf(e); e.Name == Held && n.ReasonCode == e.Reason {
			got = append(got, e.Reason)
		}
	}}}
	because := func(reason record.Reason, text string) record.Status {
		return record.Join(record.NoActionNeeded(reason, text, ""))
	}
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0})
	for _, held := range []record.Record{
		r.Held(record.HeldByGuard, because(record.ReasonStorm, "3 hosts are down."), t0),
		r.Held(record.HeldByGuard, because(record.ReasonStorm, "4 hosts are down."), t0),
		r.Held(record.HeldByGuard, because(record.ReasonMaintenance, "New PSU."), t0),
		r.Held(record.HeldByGuard, record.LegacyStatus("New PSU."), t0),
		r.Held(record.HeldBySource, record.AwaitingOwner, t0),
	} {
		o.OnRecords([]record.Stored{{Record: held}})
	}
	if fmt.Sprint(got) != "[storm maintenance host_powered_on]" {
		t.Error(got)
	}
}
