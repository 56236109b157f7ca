package maintenance

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// fail switches the host off, and stores the record that change makes of its fencing.
func (f *fake) fail(change func(record.Record) record.Record) record.Record {
	f.setState(cluster.Closed)
	f.probe = cluster.Unreachable
	_ = f.cloud.ChangeHost(host, novasim.HostChange{Power: "off"}) // the host exists
	time.Sleep(2 * time.Minute)
	r := change(record.NewlyFenced(host, "", record.Stamp{At: time.Now()}))
	if _, err := f.cib.Create(f.Context(), r); err != nil {
		f.Fatal(err)
	}
	return r
}

func (f *fake) stored() record.Record {
	all, _ := f.cib.Query(f.Context())
	return all[0].Record
}

func (f *fake) beginFor(reason string) {
	window := record.Disarmed{At: time.Now(), Reason: reason}
	if _, err := f.maintenance().Begin(f.Context(), window, map[string]string{host: host}); err != nil {
		f.Fatal(err)
	}
}

func (f *fake) end() Ending {
	endings, err := f.maintenance().End(f.Context(), f.windows())
	if err != nil {
		f.Fatal(err)
	}
	return endings[host]
}

func isEvacuated(r record.Record) record.Record { return r.Finished(time.Now()) }

func hasBooted(r record.Record) record.Record {
	r, _ = isEvacuated(r).WithPowerSeen(record.PowerOn, time.Now())
	return r
}

func isHeldBy(by record.Hold) func(record.Record) record.Record {
	return func(r record.Record) record.Record { return r.Held(by, record.Status{}, time.Now()) }
}

func TestEndAsksForAPowerOnAndOverrulesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		state func(record.Record) record.Record
		probe cluster.ProbeResult
		want  PowerOn
	}{
		"evacuated":            {isEvacuated, cluster.Unreachable, Asked},
		"not evacuated yet":    {isHeldBy(record.HeldByGuard), cluster.Unreachable, Asked},
		"held":                 {isHeldBy(record.HeldByOperator), cluster.Unreachable, Held},
		"booted":               {hasBooted, cluster.Reachable, NotDue},
		"booted and off again": {hasBooted, cluster.Unreachable, Asked},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				before := f.fail(c.state)
				f.beginFor("new board")
				f.probe = c.probe
				got, r := f.end().PowerOn, f.stored()
				if got != c.want || r.IsPowerOnAsked() != (c.want == Asked) {
					t.Errorf("got %v and %s, want %v", got, r.Encode(), c.want)
				}
				if r.Request != "" || r.Hold != before.Hold || r.Phase != before.Phase {
					t.Errorf("got %s, want the phase and the hold of %s", r.Encode(), before.Encode())
				}
			})
		})
	}
}

func TestBeginWithdrawsThePowerOnsThatArePending(t *testing.T) {
	simulate(t, func(f *fake) {
		f.fail(func(r record.Record) record.Record {
			return isEvacuated(r).AskingForPowerOn().WithRequest(record.RequestAdmit, time.Now())
		})
		f.beginFor("new board")
		if r := f.stored(); r.IsPowerOnAsked() || r.Request != "" {
			t.Errorf("got %s, want no request", r.Encode())
		}
	})
}

func TestMaintenanceIsInTheMarkerWhenTheCommandReturns(t *testing.T) {
	simulate(t, func(f *fake) {
		service := func() nova.Service {
			services, _ := f.maintenance().Nova.Services(f.Context())
			return directory(services).Named(host).Service
		}
		reason := f.fail(isEvacuated).NovaMarker().DisabledReason()
		if err := (novasim.Direct{Cloud: f.cloud}).ForceDown(f.Context(), service(), reason); err != nil {
			t.Fatal(err)
		}
		f.beginFor("new board")
		if marker, _ := service().FencingMarker(); !marker.Maintenance.IsInForce() {
			t.Errorf("after the beginning: got %q", service().DisabledReason)
		}
		window := f.windows()[0]
		f.end()
		if marker, _ := service().FencingMarker(); !marker.Maintenance.HasEnded(window) {
			t.Errorf("after the end: got %q", service().DisabledReason)
		}
	})
}

func TestMaintenanceFakesNoHeartbeatOfAHostThatAwaitsItsEvacuation(t *testing.T) {
	simulate(t, func(f *fake) {
		f.fail(isHeldBy(record.HeldByGuard))
		f.beginFor("new board")
		f.end()
		f.expectWrites(0, "park")
	})
}
