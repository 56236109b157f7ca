package maintenance

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// fakeNova is the simulated cloud, whose changes appear among the cluster's writes.
type fakeNova struct {
	novasim.Direct
	f *fake
}

func (n fakeNova) Services(ctx context.Context) ([]nova.Service, error) {
	hangs := false
	if n.f.locked(func() { hangs = n.f.novaHangs }); hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.Direct.Services(ctx)
}

func (n fakeNova) Disable(ctx context.Context, service nova.Service, reason string) error {
	n.f.locked(func() { n.f.writes = append(n.f.writes, "disable") })
	return n.Direct.Disable(ctx, service, reason)
}

func (n fakeNova) Enable(ctx context.Context, service nova.Service) error {
	n.f.locked(func() { n.f.writes = append(n.f.writes, "enable") })
	return n.Direct.Enable(ctx, service)
}

func directory(services []nova.Service) hostname.Directory {
	return hostname.NewDirectory(services, "", history.Clock{})
}

func (f *fake) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// begin takes the remote node into maintenance.
func (f *fake) begin() InNova {
	f.Helper()
	f.setState(cluster.Closed)
	inNova, err := f.maintenance().Begin(f.Context(), record.Disarmed{}, map[string]string{host: host})
	f.must(err)
	return inNova[host]
}

func TestMaintenanceUndoesOnlyItsOwnDisabling(t *testing.T) {
	for name, c := range map[string]struct {
		before, meanwhile string // an operator's reason
		writes            []string
	}{
		"nobody interferes":                {"", "", []string{"disable", "park", "enable"}},
		"an operator had disabled it":      {"new disks", "", []string{"park"}},
		"an operator disables it for good": {"", "scrap", []string{"disable", "park"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.probe = cluster.Unreachable
				if c.before != "" {
					f.must(f.cloud.SetService(host, nova.Disabled(c.before)))
				}
				f.begin()
				if c.meanwhile != "" {
					f.must(f.cloud.SetService(host, nova.Disabled(c.meanwhile)))
				}
				_, err := f.maintenance().End(f.Context(), f.windows())
				f.must(err)
				f.expectWrites(0, c.writes...)
				if reason := f.cloud.Host(host).DisabledReason; reason != c.before+c.meanwhile {
					t.Errorf("its reason is %q", reason)
				}
			})
		})
	}
}

func TestMaintenanceWorksWhileNovaHangs(t *testing.T) {
	simulate(t, func(f *fake) {
		f.novaHangs, f.probe = true, cluster.Unreachable
		began := time.Now()
		if inNova := f.begin(); inNova.Err == nil || time.Since(began) > 2*NovaTimeout+10*time.Second {
			t.Errorf("after %v: %+v", time.Since(began), inNova)
		}
		inNova, err := f.maintenance().End(f.Context(), f.windows())
		if err != nil || inNova[host].Err == nil || len(f.windows()) > 0 {
			t.Errorf("got %v, %+v and the windows %v", err, inNova, f.windows())
		}
		f.expectWrites(0, "park")
	})
}

// The service of the old name has no instances, so the host would count as empty.
func TestMaintenanceRefusesTheServiceOfAnOldName(t *testing.T) {
	simulate(t, func(f *fake) {
		m := f.maintenance()
		m.Directory = func([]nova.Service) hostname.Directory {
			return directory([]nova.Service{
				{Host: host, Enabled: true, Updated: time.Now().AddDate(0, -1, 0)},
				{Host: host + ".example.org", Enabled: true, Up: true, Updated: time.Now()},
			})
		}
		f.probe = cluster.Unreachable
		f.setState(cluster.Closed)
		_, drainErr := m.ServicesOf(f.Context(), []string{host})
		inNova, err := m.Begin(f.Context(), record.Disarmed{}, map[string]string{host: host})
		f.must(err)
		for _, err := range []error{drainErr, inNova[host].Err} {
			if err == nil || !strings.Contains(err.Error(), "delete the stale service") {
				t.Errorf("got %v, want the advice to delete the service", err)
			}
		}
		f.expectWrites(0, "park")
	})
}

func TestMaintenanceNamesTheGuests(t *testing.T) {
	simulate(t, func(f *fake) {
		for _, batch := range []novasim.Batch{
			{Host: host, Name: "runs"}, {Host: host, Name: "off", VMState: "stopped"}, {Host: member, Name: "arrives"},
		} {
			ids, err := f.cloud.AddInstances(batch)
			f.must(err)
			if batch.Host != host {
				f.must(f.cloud.ChangeHost(member, novasim.HostChange{Power: "off"}))
				f.must(f.cloud.SetService(member, nova.Down("")))
				f.must(novasim.Direct{Cloud: f.cloud}.Evacuate(f.Context(), ids[0], host))
			}
		}
		time.Sleep(5 * time.Second)
		inNova := f.begin()
		only := func(servers []nova.Server, name string) bool {
			return len(servers) == 1 && strings.HasPrefix(servers[0].Name, name)
		}
		if !only(inNova.Running, "runs") || !only(inNova.Arriving, "arrives") || inNova.GuestsErr != nil {
			t.Errorf("%+v", inNova)
		}
	})
}

func TestMaintenanceNamesAGuestWhoseInstanceIsInError(t *testing.T) {
	simulate(t, func(f *fake) {
		ids, err := f.cloud.AddInstances(novasim.Batch{Host: host, Count: 2})
		f.must(err)
		f.must(f.cloud.Crash(ids[1]))
		for _, id := range ids {
			f.must(f.cloud.ResetState(id, "error", ""))
		}
		if running := f.begin().Running; len(running) != 1 || running[0].ID != ids[0] {
			t.Errorf("%+v", running)
		}
	})
}

func TestSbdKeepsAConnectedHostFromBeingParked(t *testing.T) {
	simulate(t, func(f *fake) {
		f.connection.FeedsWatchdog = true
		_, err := f.maintenance().Begin(f.Context(), record.Disarmed{}, map[string]string{member: member, host: host})
		if err == nil || !strings.Contains(err.Error(), "systemctl stop pacemaker_remote") || len(f.windows()) > 0 {
			t.Errorf("got %v, and the windows %v", err, f.windows())
		}
		f.expectWrites(0)
		if f.begin(); !slices.Contains(f.writes, "disable") {
			t.Errorf("writes: %q", f.writes)
		}
	})
}
