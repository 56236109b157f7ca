package maintenance

import (
	"context"
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestAMaintenanceAfterADrainIsTakenBackUnlessTheHostIsEmpty(t *testing.T) {
	late := errors.New("a guest has started")
	for name, c := range map[string]struct {
		before         *record.Disarmed
		found          error
		window, reason string
	}{
		"it is empty":           {nil, nil, "new", nova.MaintenanceReason},
		"a guest has started":   {nil, late, "", nova.DrainReason},
		"it was disarmed":       {&record.Disarmed{Host: host, Reason: "old"}, late, "old", nova.DrainReason},
		"it was in maintenance": {&record.Disarmed{Host: host, Reason: "old", Parks: true}, late, "old", nova.MaintenanceReason},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.setState(cluster.Closed)
				err := f.cloud.SetService(host, nova.Disabled(nova.DrainReason))
				if c.before != nil {
					err = errors.Join(err, f.cib.Disarm(f.Context(), *c.before))
				}
				if err != nil {
					f.Fatal(err)
				}
				_, err = f.maintenance().BeginIf(f.Context(), record.Disarmed{Reason: "new"}, map[string]string{host: host},
					func(context.Context) error { return c.found })
				window, reason := "", f.cloud.Host(host).DisabledReason
				for _, w := range f.windows() {
					window += w.Reason
				}
				if !errors.Is(err, c.found) || window != c.window || reason != c.reason {
					f.Errorf("got %v, the window %q and the reason %q", err, window, reason)
				}
			})
		})
	}
}
