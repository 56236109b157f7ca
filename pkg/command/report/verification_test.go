package report

import (
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// fakeGuest is a cloud with one instance.
type fakeGuest struct {
	server nova.Server
	writes bool
	port   nova.Port
	err    error // of Diagnostics
}

func (g fakeGuest) Server(context.Context, string) (nova.Server, error) { return g.server, nil }

func (g fakeGuest) Diagnostics(context.Context, string) (nova.Diagnostics, error) {
	d := nova.Diagnostics{Running: true, Disks: 1}
	if g.writes {
		d.Writes = 1
	}
	return d, g.err
}

func (g fakeGuest) Ports(context.Context, []string) ([]nova.Port, error) {
	g.port.Instance, g.port.Host = g.server.ID, g.server.Host
	return []nova.Port{g.port}, nil
}

func (fakeGuest) VolumeAttachments(context.Context, []string) ([]nova.VolumeAttachment, error) {
	return nil, nil
}

func TestVerifierFindsThatAFaultLasts(t *testing.T) {
	stored := verify.Result{Evacuation: 1, State: verify.NeedsLook, Cause: verify.PortUnbound}
	for isUnbound, want := range map[bool]time.Time{true: after(60), false: {}} {
		f := oneArrival()
		guest := fakeGuest{server: f.Servers["a"], writes: true, port: nova.Port{Unbound: isUnbound}}
		v := Verifier{Stored: []verify.Verification{{Results: []verify.Result{stored}}}, API: guest,
			Timeout: time.Minute}
		if v.Verify(t.Context(), &f); !f.Verifications["a"].DownAt.Equal(want) {
			t.Errorf("unbound: %v: got %+v, want it down at %v", isUnbound, f.Verifications["a"], want)
		}
	}
}

func TestVerifierSources(t *testing.T) {
	started := event.Event{Name: event.Started, Evacuation: 1}
	working := event.Event{Name: event.Working, Evacuation: 1, SilentAt: after(20), AliveAt: after(31)}
	silent := event.Event{Name: event.NeedsLook, Evacuation: 1, Finding: verify.NoPackets, AliveAt: after(31)}
	healthy := fakeGuest{writes: true}
	for _, c := range []struct {
		name                 string
		journal              []event.Event
		stored               verify.Result
		guest                fakeGuest
		age                  int // seconds since the launch
		superseded, disabled bool

		state verify.State
		cause verify.Cause
		timed bool
	}{
		{name: "journal", journal: []event.Event{started, working, started}, age: 900, state: verify.Working, timed: true},
		{name: "journal of another evacuation", journal: []event.Event{{Name: event.Working, Evacuation: 2}}, state: verify.Starting},
		{name: "store is ahead", journal: []event.Event{started}, stored: working.Result(), state: verify.Working, timed: true},
		{name: "store lags", journal: []event.Event{working}, stored: started.Result(), state: verify.Working, timed: true},
		{name: "stored finding", stored: silent.Result(), guest: healthy, age: 900, state: verify.NeedsLook, cause: verify.NoPackets, timed: true},
		{name: "a supervisor follows it", journal: []event.Event{started}, guest: healthy, age: 180, state: verify.Starting},
		{name: "its supervisor has gone", journal: []event.Event{silent}, guest: healthy, age: 181, state: verify.Working, timed: true},
		{name: "missing evidence keeps a finding", journal: []event.Event{silent}, guest: fakeGuest{err: context.DeadlineExceeded}, age: 181,
			state: verify.NeedsLook, cause: verify.NoPackets, timed: true},
		{name: "probe finds it working", guest: healthy, state: verify.Working},
		{name: "probe during the boot", age: 180, state: verify.Starting},
		{name: "probe after the timeout", age: 181, state: verify.NeedsLook, cause: verify.NoWrites},
		{name: "probe finds an unbound port", guest: fakeGuest{port: nova.Port{Unbound: true}}, state: verify.NeedsLook, cause: verify.PortUnbound},
		{name: "port is not up yet", guest: fakeGuest{port: nova.Port{Down: true}}, age: 60, state: verify.Starting},
		{name: "port stays down", guest: fakeGuest{port: nova.Port{Down: true}}, age: 61, state: verify.NeedsLook, cause: verify.PortDown},
		{name: "no diagnostics", guest: fakeGuest{err: context.DeadlineExceeded}, state: verify.Unverified, cause: verify.NoDiagnostics},
		{name: "earlier fencing", guest: healthy, superseded: true, state: verify.Unverified, cause: causeNotRecorded},
		{name: "disabled", guest: healthy, disabled: true, state: verify.Unverified, cause: causeDisabled},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := oneArrival()
			f.Fencing.Verifications, f.Fencing.Superseded, f.Now = c.journal, c.superseded, after(13+c.age)
			c.guest.server = f.Servers["a"]
			v := Verifier{Stored: []verify.Verification{{Results: []verify.Result{c.stored}}}, API: c.guest, Timeout: 3 * time.Minute}
			if c.disabled {
				v.Timeout = 0
			}
			v.Verify(t.Context(), &f)
			got := Build(f).Instances[0].Verification
			if got.State != c.state || got.Cause != c.cause || got.AliveAt.IsZero() == c.timed ||
				(got.Explanation != nil) != (c.state == verify.NeedsLook) {
				t.Errorf("%+v", got)
			}
		})
	}
}
