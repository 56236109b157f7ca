package operator

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestWhichHostsAnAdmissionOfAllSkips(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*record.Stored)
		want   string
	}{
		{"held by the storm", func(*record.Stored) {}, ""},
		{"just fenced", func(r *record.Stored) { r.Hold, r.Status = "", record.Status{} }, ""},
		{"admitted before", func(r *record.Stored) { r.Phase, r.Request = record.Evacuated, record.RequestAdmit }, ""},
		{"malformed", func(r *record.Stored) { r.Err = errors.New("gen=x") }, "its record cannot be read"},
		{"awaiting a purge", func(r *record.Stored) { r.PurgeDue, r.Request = true, record.RequestAdmit },
			"its RPC queue has to be purged first"},
		{"to be forgotten", func(r *record.Stored) { r.Request = record.RequestForget }, "it is being forgotten"},
		{"nameless", func(r *record.Stored) { r.Hold = record.HeldByName }, "its name in Nova is unresolved"},
		{"paused", func(r *record.Stored) { r.Hold = record.HeldByOperator }, "an operator holds it"},
		{"evacuated", func(r *record.Stored) { r.Phase = record.Evacuated }, "it is evacuated"},
		{"one has moved", func(r *record.Stored) { r.Done = 1 }, partlyEvacuated},
		{"one has failed", func(r *record.Stored) { r.Failed = 1 }, partlyEvacuated},
		{"its owner died", func(r *record.Stored) { r.Unconfirmed = true }, partlyEvacuated},
		{"resumed", func(r *record.Stored) { r.Hold = record.Resumed }, "its evacuation has begun"},
		{"examined", func(r *record.Stored) { r.Hold, r.Total = "", 3 }, "its evacuation has begun"},
		{"disarmed under its node's name", func(r *record.Stored) { r.Node = "rack-2" }, "it is disarmed"},
		{"in maintenance", func(r *record.Stored) { r.Node, r.Request = "rack-3", record.RequestAdmit }, "it is in maintenance"},
		{"in maintenance mode", func(r *record.Stored) { r.Status.Reason = record.ReasonMaintenance }, "it failed during maintenance"},
	} {
		r := record.Stored{Host: "a", Phase: record.Fenced, Hold: record.HeldByGuard}
		r.Status.Reason = record.ReasonStorm
		tt.change(&r)
		if got := whySkipped(r, hostname.Match{State: hostname.Unique}, []record.Disarmed{{Host: "rack-2"}, {Host: "rack-3", Parks: true}}); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func (f *fixture) holdByStorm(name string) {
	f.put(name, "hold=guard")
	f.setReason(name, record.ReasonStorm)
}

func TestStormSelectsHosts(t *testing.T) {
	const admitted, skipped, omitted = "admitted", "skipped", "omitted"
	evacuating := func(f *fixture) {
		f.die()
		f.forceDown()
		f.evacuate(f.instances[0])
	}
	for _, tt := range []struct {
		name    string
		arrange func(*fixture)
		want    string
	}{
		{"held by the storm", func(f *fixture) { f.holdByStorm(host) }, admitted},
		{"examined, and held again", func(f *fixture) { f.put(host, "hold=guard total=2") }, admitted},
		{"held by an operator", func(f *fixture) { f.put(host, "hold=operator") }, skipped},
		{"Nova has an evacuation that the record lacks", func(f *fixture) {
			f.holdByStorm(host)
			evacuating(f)
		}, skipped},
		{"the same, but admitted by name", func(f *fixture) {
			f.put(host, "wish=admit/1")
			evacuating(f)
		}, admitted},
		{"its evacuations are of an earlier outage", func(f *fixture) {
			evacuating(f)
			time.Sleep(48 * time.Hour)
			f.must(f.cloud.ChangeHost(host, novasim.HostChange{Power: "on"}))
			time.Sleep(time.Hour)
			f.holdByStorm(host)
		}, admitted},
		{"returning", func(f *fixture) { f.put(host, "phase=returning") }, omitted},
		{"returning on request", func(f *fixture) { f.put(host, "phase=returning wish=admit/1") }, admitted},
		{"returning, but malformed", func(f *fixture) { f.put(host, "phase=returning done=x") }, skipped},
		{"returning after a purge", func(f *fixture) {
			f.put(host, "phase=returning")
			f.setReason(host, record.ReasonQueuedRPC)
		}, skipped},
	} {
		run(t, tt.name, func(f *fixture) {
			tt.arrange(f)
			f.holdByStorm(other) // the destination of any evacuation
			f.put("gone", "hold=guard")
			hosts, others, err := f.commands.Storm(f.Context(), nil)
			f.must(err)
			got := omitted
			if slices.Contains(hosts, host) {
				got = admitted
			} else if slices.ContainsFunc(others, func(s Skipped) bool { return s.Host == host }) {
				got = skipped
			}
			if got != tt.want || !slices.Contains(hosts, other) || slices.Contains(hosts, "gone") {
				f.Errorf("it is %s, want it %s; admitted: %v, skipped: %v", got, tt.want, hosts, others)
			}
		})
	}
}

func TestStormIsRecognized(t *testing.T) {
	for _, tt := range []struct {
		name, record string
		reason       record.Reason
		// wantHeld is true if the end of the storm starts the host's evacuation.
		wantHeld bool
		wantErr  error
	}{
		{"held", "hold=guard", record.ReasonStorm, true, nil},
		{"about to be held", "", record.ReasonStorm, true, nil},
		{"held by an older version", "hold=guard waiting_for=fewer hosts to be down", "", true, nil},
		{"an interrupted admission", "hold=guard wish=admit/1", record.ReasonStorm, false, nil},
		{"not held by an older version", "waiting_for=an owner", "", false, ErrNoStorm},
		{"held for maintenance", "hold=guard", record.ReasonMaintenance, false, ErrNoStorm},
		{"resumed", "hold=resumed", record.ReasonStorm, false, ErrNoStorm},
		{"evacuated", "phase=evacuated", record.ReasonStorm, false, ErrNoStorm},
		{"malformed", "hold=guard done=x waiting_for=fewer hosts to be down", "", false, ErrNoStorm},
	} {
		run(t, tt.name, func(f *fixture) {
			f.put(host, tt.record)
			if tt.reason != "" {
				f.setReason(host, tt.reason)
			}
			_, _, err := f.commands.Storm(f.Context(), nil)
			f.wantError(err, tt.wantErr)
			held, err := f.commands.OthersInStorm(f.Context(), nil)
			if err != nil || slices.Contains(held, host) != tt.wantHeld {
				f.Errorf("the storm holds %v (%v)", held, err)
			}
			if others, _ := f.commands.OthersInStorm(f.Context(), []Host{{Record: f.record(host)}}); others != nil {
				f.Errorf("apart from itself, the storm holds %v", others)
			}
		})
	}
}

func TestStormNeedsNova(t *testing.T) {
	for _, method := range []string{"Services", "Evacuations"} {
		run(t, method, func(f *fixture) {
			f.holdByStorm(host)
			f.failNova(method, errOutage)
			_, _, err := f.commands.Storm(f.Context(), nil)
			f.wantError(err, errOutage)
		})
	}
}
