package verify

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// oneInstance is a cloud in which one instance was evacuated from the host old at t0.
type oneInstance struct {
	Evidence
	listErr    error
	operations []nova.Operation
	aggregates []nova.Aggregate
	// aggregatesErr is the error of Aggregates.
	aggregatesErr error
}

func (c *oneInstance) Aggregates(context.Context) ([]nova.Aggregate, error) {
	return c.aggregates, c.aggregatesErr
}

func (c *oneInstance) RootOnVolume(_ context.Context, s nova.Server) (bool, error) {
	return s.RootDevice != "", nil
}

func (c *oneInstance) Skew() nova.Skew { return nova.Skew{} }

func (c *oneInstance) Evacuations(_ context.Context, _ string, since time.Time) ([]nova.Migration, error) {
	if since.After(t0) {
		return nil, c.listErr
	}
	return []nova.Migration{
		{ID: 9, Instance: "rebuilding", Source: "old", Status: nova.StatusPreMigrating},
		{ID: 8, Instance: "inbound", Source: "third", Dest: "old", Status: nova.StatusDone},
		{ID: 7, Instance: "i", Source: "old", Status: nova.StatusDone},
		{ID: 6, Instance: "i", Source: "old", Status: nova.StatusCompleted},
	}, c.listErr
}

func (c *oneInstance) Server(context.Context, string) (nova.Server, error) {
	return c.Evidence.Server, c.ServerErr
}

func (c *oneInstance) ServersChangedSince(context.Context, time.Time) ([]nova.Server, error) {
	return nil, nil
}

func (c *oneInstance) ServersInError(context.Context, time.Time) ([]nova.Server, error) {
	return nil, nil
}

func (c *oneInstance) Servers(context.Context, string) ([]nova.Server, error) { return nil, nil }

func (c *oneInstance) Operations(context.Context, string) ([]nova.Operation, error) {
	return c.operations, nil
}

func (c *oneInstance) Diagnostics(context.Context, string) (nova.Diagnostics, error) {
	return c.Guest, c.GuestErr
}

func (c *oneInstance) Ports(context.Context, []string) ([]nova.Port, error) {
	return c.Evidence.Ports, c.PortsErr
}

func (c *oneInstance) VolumeAttachments(context.Context, []string) ([]nova.VolumeAttachment, error) {
	return c.Attachments, c.AttachmentsErr
}

// follow polls for a day and an hour, and returns the changes of the instance's result, and the last result. at changes
// the healthy cloud as it is a number of seconds after the arrival.
func follow(t *testing.T, delay time.Duration, at func(c *oneInstance, second int)) (changes []string, last Result) {
	cloud, now := &oneInstance{}, t0
	tracker := Tracker{Nova: cloud, Timeout: usualTimeout, Now: func() time.Time { return now }}
	tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
	for ; now.Sub(t0) < Retention+time.Hour && (last.State == "" || last.State.Open()); now = now.Add(PollInterval) {
		*cloud = oneInstance{Evidence: healthy()}
		at(cloud, int(now.Sub(t0).Seconds()))
		tracker.Poll(t.Context(), []string{"c1"}, delay)
		results := tracker.Get("c1").Results
		if len(results) != 1 || results[0].Evacuation != 7 {
			t.Fatalf("the results are %+v", results)
		}
		if r := results[0]; r.State != last.State || r.Cause != last.Cause {
			changes = append(changes, fmt.Sprint(now.Sub(t0), " ", r.State, " ", r.Cause))
		}
		last = results[0]
	}
	return changes, last
}

func TestTracker(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(c *oneInstance, second int)
		want []string
	}{
		"a subport is down, also while Neutron fails": {func(c *oneInstance, second int) {
			switch {
			case second < 100:
				c.Evidence.Ports[0].DownSubport = "s"
			case second < 1000:
				c.Evidence.Ports, c.PortsErr = nil, forbidden
			}
		}, []string{"0s starting ", "1m0s needs_look subport_down", "16m50s working "}},
		"a slow boot is no suspicion": {func(c *oneInstance, s int) {
			if s < 175 {
				c.Guest.Writes = 0
			}
		}, []string{"0s starting ", "3m0s working "}},
		"a lock is suspected, and resolved": {func(c *oneInstance, s int) {
			if s < 600 {
				c.Guest.Writes = 0
			}
		}, []string{"0s starting ", "3m0s needs_look no_writes", "10m30s working "}},
		"a finding expires": {func(c *oneInstance, _ int) { c.Guest.Writes = 0 },
			[]string{"0s starting ", "3m0s needs_look no_writes", "24h0m10s exempt gone"}},
		"a port that is wired up late does not page": {func(c *oneInstance, s int) { c.Evidence.Ports[0].Down = s < 55 },
			[]string{"0s starting ", "1m0s working "}},
		"an outage of Neutron does not resolve a page": {func(c *oneInstance, s int) {
			if c.Evidence.Ports[0].Down = s < 900; s > 100 && s < 800 {
				c.Evidence.Ports, c.PortsErr, c.Guest.NICs[0].SentPackets = nil, failing, 0
			}
		}, []string{"0s starting ", "1m0s needs_look port_down", "15m10s working "}},
		"one refusal does not resolve a page": {func(c *oneInstance, s int) {
			if c.Attachments[0].Host = "old"; s > 100 && s < 200 {
				c.Attachments, c.AttachmentsErr = nil, forbidden
			}
		}, []string{"0s starting ", "1m0s needs_look volume_detached", "24h0m10s exempt gone"}},
		"a repair resolves a page although another source fails": {func(c *oneInstance, s int) {
			c.Evidence.Ports[0].Down, c.AttachmentsErr = s < 100, failing
		}, []string{"0s starting ", "1m0s needs_look port_down", "6m0s not_verified no_cinder"}},
		"a repair during a short outage does not end the verification": {func(c *oneInstance, s int) {
			c.Evidence.Ports[0].Down, c.Guest.Writes = s < 100, 0
			if s >= 100 && s < 200 {
				c.GuestErr = failing
			}
		}, []string{"0s starting ", "1m0s needs_look port_down", "3m30s needs_look no_writes", "24h0m10s exempt gone"}},
		"a guest that dies at boot is named although Nova stops it": {func(c *oneInstance, s int) {
			if c.Guest = (nova.Diagnostics{}); s > 15 {
				c.Evidence.Server.VMState = "stopped"
			}
		}, []string{"0s starting ", "20s needs_look not_running", "24h0m10s exempt gone"}},
		"a port that flaps is named in the end": {func(c *oneInstance, s int) {
			c.Evidence.Ports[0].Down, c.Evidence.Ports[0].Unbound = s < 400, s < 400 && s%40 < 20
		}, []string{"0s starting ", "6m0s needs_look port_unbound", "6m50s working "}},
		"forbidden diagnostics": {func(c *oneInstance, _ int) { c.GuestErr = forbidden }, []string{"0s not_verified no_diagnostics"}},
		"a failing Cinder":      {func(c *oneInstance, _ int) { c.AttachmentsErr = failing }, []string{"0s starting ", "6m0s not_verified no_cinder"}},
		"Nova fails after the first list": {func(c *oneInstance, s int) {
			if c.Guest.Writes = 0; s > 0 {
				c.listErr = failing
			}
		}, []string{"0s starting ", "6m0s not_verified no_nova"}},
		"its user stops a suspect": {func(c *oneInstance, s int) {
			if c.Guest.Writes = 0; s > 200 {
				c.Evidence.Server.VMState = "stopped"
			}
		}, []string{"0s starting ", "3m0s needs_look no_writes", "3m50s exempt inactive"}},
	} {
		t.Run(name, func(t *testing.T) {
			got, _ := follow(t, 0, c.at)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestTrackerBoundsTheFirstWrite(t *testing.T) {
	_, r := follow(t, 0, func(c *oneInstance, s int) {
		if s < 25 {
			c.Guest.Writes = 0
		}
		if s < 55 {
			c.Guest.NICs[0].SentPackets = 0
		}
	})
	if after, by := r.SilentAt.Sub(t0), r.AliveAt.Sub(t0); after != 20*time.Second || by != 31*time.Second {
		t.Errorf("the first write came between %v and %v", after, by)
	}
}

func TestTrackerLeavesTheFirstTurnToAnother(t *testing.T) {
	got, _ := follow(t, 30*time.Second, func(*oneInstance, int) {})
	if diff := cmp.Diff([]string{"0s starting ", "30s working "}, got); diff != "" {
		t.Error(diff)
	}
}

// hungGuest is a cloud with three instances on one host. The diagnostics of the first never respond.
type hungGuest struct{ oneInstance }

func (hungGuest) Evacuations(context.Context, string, time.Time) (all []nova.Migration, err error) {
	for n, id := range []string{"a", "b", "c"} {
		all = append(all, nova.Migration{ID: n + 1, Instance: id, Source: "old", Status: nova.StatusDone})
	}
	return all, nil
}

func (hungGuest) Server(_ context.Context, id string) (nova.Server, error) {
	return nova.Server{ID: id, Host: "new", VMState: "active"}, nil
}

func (hungGuest) Diagnostics(_ context.Context, id string) (nova.Diagnostics, error) {
	if id == "a" {
		return nova.Diagnostics{}, &nova.Error{Kind: nova.ErrUnknownOutcome}
	}
	return nova.Diagnostics{Running: true, Disks: 1, Writes: 1}, nil
}

func TestTrackerProbesAHungGuestLast(t *testing.T) {
	tracker := Tracker{Nova: &hungGuest{}, Timeout: usualTimeout, Now: func() time.Time { return t0 }}
	tracker.Track(Verification{Host: "c1", Source: "old", Since: t0})
	for _, want := range []int{0, 2} {
		if tracker.Poll(t.Context(), []string{"c1"}, 0); tracker.Get("c1").Count(Working) != want {
			t.Errorf("want %d working: %s", want, tracker.Get("c1").Encode())
		}
	}
}

// usualTimeout is the default of verify_timeout.
const usualTimeout = 3 * time.Minute
