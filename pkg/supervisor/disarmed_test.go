package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// disarm has an operator disarm a host, or all hosts, for some time.
func (w *world) disarm(host string, lasts time.Duration) record.Disarmed {
	w.Helper()
	d := record.Disarmed{Host: host, At: time.Now(), Until: time.Now().Add(lasts), Reason: "a new switch"}
	w.must(w.records.Disarm(w.Context(), d))
	return d
}

func TestAHostThatDiesWhileItIsDisarmedWaits(t *testing.T) {
	for _, c := range []struct {
		name, host string
		goesOn     func(w *world, d record.Disarmed)
	}{
		{"until it is armed", "compute-1", func(w *world, d record.Disarmed) { w.must(w.records.Arm(w.Context(), d)) }},
		{"under another of its names", "COMPUTE-1.example.org", func(w *world, d record.Disarmed) { w.must(w.records.Arm(w.Context(), d)) }},
		{"with the whole cloud", record.AllHosts, func(w *world, d record.Disarmed) { w.must(w.records.Arm(w.Context(), d)) }},
		{"until an operator resumes it", "compute-1", func(w *world, _ record.Disarmed) { w.must(w.operator().Resume(w.Context(), "compute-1")) }},
		{"until the time is over", "compute-1", func(w *world, d record.Disarmed) { time.Sleep(time.Until(d.Until)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 5, func(w *world) {
				w.start("ctl1")
				time.Sleep(6 * time.Second) // it has looked once, and sees the maintenance begin
				d := w.disarm(c.host, 20*time.Minute)
				time.Sleep(time.Minute)
				w.fence()
				r := w.awaitRecord("held", func(r record.Record) bool { return r.OnHold() && r.Owner == "" })
				if !strings.Contains(r.Status.String(), d.Reason) || !strings.Contains(r.Status.String(), "Evacuation starts at "+record.FormatTime(d.Until)) {
					w.Errorf("it waits for %s", r.Status)
				}
				w.killController("ctl1")
				w.start("ctl2")
				w.start("ctl3")
				time.Sleep(10 * time.Minute)
				if r := w.record(); !r.OnHold() || w.accepted() > 0 {
					w.Errorf("%d were sent: %s", w.accepted(), r.Encode())
				}
				c.goesOn(w, d)
				if c.name == "until the time is over" { // ctl2 and ctl3 have not seen it begin
					time.Sleep(record.MaxClockSkew)
				}
				w.awaitEvacuated(5)
			})
		})
	}
}

func TestWhatIsDisarmedEndsOnTimeWhereSomebodyHasSeenItBegin(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.start("ctl1")
		time.Sleep(6 * time.Second)
		d := w.disarm("compute-3", time.Hour)
		for _, c := range []struct {
			at   time.Duration
			left int
		}{{time.Hour - time.Second, 1}, {time.Hour + 11*time.Second, 0}} {
			time.Sleep(time.Until(d.At.Add(c.at)))
			if all, _ := w.records.Disarmed(w.Context()); len(all) != c.left {
				w.Errorf("after %v: %+v", c.at, all)
			}
		}
	})
}

func TestWhatHasBegunGoesOnAlthoughTheHostIsDisarmed(t *testing.T) {
	simulate(t, 12, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.disarm(record.AllHosts, time.Hour)
		w.killController("ctl1")
		w.start("ctl2")
		w.awaitEvacuated(12)
	})
}
