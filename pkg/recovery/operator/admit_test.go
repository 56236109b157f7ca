package operator

import (
	"context"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// unreadableWindows is a store whose records can be read, and whose windows cannot.
type unreadableWindows struct{ store.Store }

func (unreadableWindows) Disarmed(context.Context) ([]record.Disarmed, error) { return nil, errOutage }

// The host still has NoNetworkReason if Nova was down when its maintenance began.
func TestAdmitRefusesAHostInMaintenance(t *testing.T) {
	for name, c := range map[string]struct {
		window      record.Disarmed
		change      func(*Commands)
		wantEnabled bool
		wantErr     error
	}{
		"another host's maintenance": {window: record.Disarmed{Host: other, Parks: true}, wantEnabled: true},
		"it is only disarmed":        {window: record.Disarmed{Host: host}, wantEnabled: true},
		"its maintenance":            {window: record.Disarmed{Host: "compute-1", Parks: true}, wantErr: ErrInMaintenance},
		"under a mapped name": {
			window: record.Disarmed{Host: "node-1", Parks: true}, change: func(o *Commands) { o.Node = nodeOne },
			wantErr: ErrInMaintenance,
		},
		"its node is unknown": {
			window: record.Disarmed{Host: "node-1", Parks: true}, wantErr: errOutage,
			change: func(o *Commands) { o.Node = unavailableNode },
		},
		"the windows are unknown": {
			window: record.Disarmed{Host: other}, wantErr: errOutage,
			change: func(o *Commands) { o.Records = unreadableWindows{o.Records} },
		},
	} {
		run(t, name, func(f *fixture) {
			f.must(f.cloud.SetService(host, nova.Disabled(nova.NoNetworkReason)))
			f.must(f.records.Disarm(f.Context(), c.window))
			if c.change != nil {
				c.change(&f.commands)
			}
			f.wantError(f.commands.Admit(f.Context(), host), c.wantErr)

			services, err := f.commands.Nova.Services(f.Context())
			f.must(err)
			for _, s := range services {
				if s.Host == host && s.Enabled != c.wantEnabled {
					f.Errorf("enabled: got %v, want %v", s.Enabled, c.wantEnabled)
				}
			}
		})
	}
}
