package event

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

func TestVerificationEventsAndNotifications(t *testing.T) {
	type poll = []verify.Result
	var (
		starting  = verify.Result{State: verify.Starting}
		working   = verify.Result{State: verify.Working, AliveAt: t0}
		suspect   = verify.Result{State: verify.NeedsLook, Cause: verify.NoPackets}
		alive     = verify.Result{State: verify.NeedsLook, Cause: verify.NoPackets, AliveAt: t0}
		broken    = verify.Result{State: verify.NeedsLook, Cause: verify.PortDown}
		noNeutron = verify.Result{State: verify.Unverified, Cause: verify.NoNeutron}
		noCinder  = verify.Result{State: verify.Unverified, Cause: verify.NoCinder}
		dismissed = verify.Result{State: verify.Exempt, Cause: verify.Dismissed}
	)
	for _, c := range []struct {
		name             string
		polls            []poll
		events, notified string
	}{
		{"a healthy instance is not notified", []poll{{}, {starting}, {starting}, {working}}, "started working", ""},
		{"working is notified after a finding", []poll{{}, {suspect}, {working}}, "needs_look working", "needs_look working"},
		{"a first write does not repeat a finding", []poll{{}, {suspect}, {alive}}, "needs_look needs_look", "needs_look"},
		{"another cause is a new finding", []poll{{}, {suspect}, {broken}}, "needs_look needs_look", "needs_look needs_look"},
		{"each instance has its own finding", []poll{{}, {broken, broken}}, "needs_look needs_look", "needs_look needs_look"},
		{"a dismissal is not notified", []poll{{}, {suspect}, {dismissed}}, "needs_look exempt", "needs_look"},
		{"not verified is notified once", []poll{{}, {noNeutron, noNeutron}, {noNeutron, noNeutron, noNeutron}},
			"not_verified not_verified not_verified", "not_verified"},
		{"once for each cause", []poll{{}, {noNeutron, noCinder}}, "not_verified not_verified", "not_verified not_verified"},
		{"a restart repeats nothing", []poll{{suspect, noNeutron}, {working, noNeutron}}, "needs_look not_verified working", "working"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var notifications Notifications
			var events, notified []string
			o := &Observer{Now: func() time.Time { return t0 }, Sinks: []func(Event){func(e Event) {
				events = append(events, string(e.Name))
				if n, wanted := notifications.Of(e); wanted {
					notified = append(notified, string(n.Name))
				}
			}}}
			for _, results := range c.polls {
				for n := range results {
					results[n].Evacuation = n + 1
				}
				o.OnVerifications([]verify.Verification{{Host: "compute-1", Since: t0, Results: results}})
			}
			if strings.Join(events, " ") != c.events || strings.Join(notified, " ") != c.notified {
				t.Errorf("events %q, notified %q", events, notified)
			}
		})
	}
}

func TestALastingFindingKeepsItsDowntimeInTheJournal(t *testing.T) {
	var events []Event
	o := &Observer{Now: func() time.Time { return t0 }, Sinks: []func(Event){func(e Event) { events = append(events, e) }}}
	for down := time.Minute; down <= 24*time.Hour; down += time.Minute {
		r := verify.Result{Evacuation: 1, State: verify.NeedsLook, Cause: verify.PortUnbound, DownAt: t0.Add(down)}
		o.OnVerifications([]verify.Verification{{Host: "compute-1", Since: t0, Results: []verify.Result{r}}})
		last := events[len(events)-1]
		if got := last.DownAt.Sub(t0); got < down*9/10 || last.Repeated != (len(events) > 1) {
			t.Fatalf("after %v: the last event has %v, and Repeated is %v", down, got, last.Repeated)
		}
	}
	if len(events) > 70 {
		t.Errorf("events in a day: got %d, want at most 70", len(events))
	}
}

func TestVerificationTexts(t *testing.T) {
	for want, e := range map[string]Event{
		"Instance `web-1`, evacuated from compute-1, needs a look. `No network: port p is down on compute-2.": resultEvent(verify.Verification{}, verify.Result{
			State: verify.NeedsLook, Cause: verify.PortDown, Instance: "id-1", Name: "web-1", Host: "compute-2", Subject: "p"}),
		"Instance `web-1`, which nova-evac has started on compute-1, needs a look.": resultEvent(
			verify.Verification{OfRestarts: true}, verify.Result{State: verify.NeedsLook, Instance: "id-1", Name: "web-1"}),
		"An instance that was evacuated from compute-1 works now.": {Name: Working, Resolved: true},
		"The instances evacuated from compute-1 cannot be verified: Neutron": resultEvent(verify.Verification{}, verify.Result{
			State: verify.Unverified, Cause: verify.NoNeutron}),
	} {
		e.Host = "compute-1"
		if n, _ := notificationOf(e); !strings.HasPrefix(n.Text, "nova-evac: "+want) {
			t.Errorf("got %q, want %q", n.Text, want)
		}
	}
}

func TestVerificationEventKeepsItsResult(t *testing.T) {
	for state := range eventOfResult {
		r := verify.Result{Evacuation: 7, State: state, Cause: verify.PortDown, Instance: "id-1", Name: "web-1", Host: "compute-2",
			Subject: "p", SilentAt: t0, AliveAt: t0.Add(time.Second)}
		if got := resultEvent(verify.Verification{}, r).Result(); got != r {
			t.Errorf("%+v", got)
		}
	}
}
