package maintenance

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func (f *fake) maintenance(beingSwitched ...string) Command {
	return Command{Cluster: f, Disarmings: f.cib, Records: f.cib, View: f.View, Coverage: f.Coverage, Probe: f.Probe,
		BeingSwitched: func(context.Context) ([]string, error) { return beingSwitched, nil },
		Nova:          fakeNova{novasim.Direct{Cloud: f.cloud}, f}, Directory: directory,
		Now: time.Now, Notice: func(string) {}}
}

func (f *fake) windows() []record.Disarmed {
	windows, _ := f.cib.Disarmed(f.Context())
	return windows
}

func TestMaintenanceBeginsOnlyWhenNothingSwitchesTheMachine(t *testing.T) {
	closed := func(f *fake) { f.setState(cluster.Closed) }
	withRecord := func(change func(record.Record) record.Record) func(*fake) {
		return func(f *fake) {
			closed(f)
			_, _ = f.cib.Create(f.Context(), change(record.NewlyFenced(host, "", record.Stamp{At: time.Now()})))
		}
	}
	for name, c := range map[string]struct {
		state    func(*fake)
		switched []string
		returns  bool
	}{
		"the cluster has disconnected": {closed, nil, true},
		"maintenance mode":             {func(f *fake) { f.view.MaintenanceMode = true }, nil, true},
		"it is being evacuated":        {withRecord(func(r record.Record) record.Record { return r.Claimed("ctl1", false, r.Since) }), nil, true},
		"it is evacuated":              {withRecord(func(r record.Record) record.Record { return r.Finished(r.Since) }), nil, true},
		"it is still connected":        {func(*fake) {}, nil, false},
		"a start is in progress":       {func(f *fake) { f.setState(cluster.Connecting) }, nil, false},
		"Pacemaker is switching it":    {closed, []string{host}, false},
		"it is being powered on": {withRecord(func(r record.Record) record.Record {
			return r.Finished(r.Since).WithOwner("ctl1", r.Since)
		}), nil, false},
		"admit is about to power it on": {withRecord(func(r record.Record) record.Record {
			return r.WithRequest(record.RequestAdmit, r.Since)
		}), nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				c.state(f)
				ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
				defer cancel()
				_, err := f.maintenance(c.switched...).Begin(ctx, record.Disarmed{At: time.Now(), Reason: "fans"}, map[string]string{host: host})
				if c.returns && err != nil || !c.returns && !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v", err)
				}
				f.expectWrites(0, "disable", "park")
				if w := f.windows(); len(w) != 1 || !w[0].Parks || w[0].Expired(time.Now().AddDate(9, 0, 0), "", time.Now()) {
					t.Errorf("windows: %+v", w)
				}
			})
		})
	}
}

func TestMaintenanceIsRefused(t *testing.T) {
	for name, change := range map[string]func(*fake){
		"a supervisor would ignore it": func(f *fake) { f.older = true },
		"a member is lost":             func(f *fake) { f.view.Nodes[member] = cluster.Node{Unclean: true} },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				change(f)
				ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
				defer cancel()
				if _, err := f.maintenance().Begin(ctx, record.Disarmed{}, map[string]string{host: host}); err == nil || len(f.windows()) > 0 {
					f.Errorf("got %v, and the windows %v", err, f.windows())
				}
				f.expectWrites(0)
			})
		})
	}
}

func TestMaintenanceEnds(t *testing.T) {
	for probe, absent := range map[cluster.ProbeResult][]string{cluster.Connectable: nil, cluster.Unreachable: {host}} {
		simulate(t, func(f *fake) {
			f.probe = probe
			f.setState(cluster.Closed)
			m := f.maintenance()
			if _, err := m.Begin(f.Context(), record.Disarmed{}, map[string]string{host: host, member: member}); err != nil {
				t.Fatal(err)
			}
			if probe == cluster.Connectable {
				time.AfterFunc(time.Minute, f.unpark)
			}
			endings, err := m.End(f.Context(), f.windows())
			got := slices.DeleteFunc([]string{host, member}, func(name string) bool { return !endings[name].IsAbsent })
			if err != nil || !slices.Equal(got, absent) || len(f.windows()) > 0 {
				t.Errorf("absent: %v, %v; windows: %v", got, err, f.windows())
			}
			unpark := map[bool][]string{true: {"unpark"}}[absent == nil]
			f.expectWrites(0, slices.Concat([]string{"disable", "disable", "park"}, unpark, []string{"enable", "enable"})...)
		})
	}
}
