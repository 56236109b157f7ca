package hostmonitor

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

func TestHostStateHasTheLivingServiceOfARenamedHost(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		isOnline    bool
		silentFor   time.Duration
		want        string
		wantWarning bool
	}{
		"a renaming has left a service":  {true, 24 * time.Hour, "c1.example.org", true},
		"its nova-compute has just died": {true, 5 * time.Minute, "c1", false},
		"the host has long been down":    {false, 24 * time.Hour, "c1", false},
	} {
		services := []nova.Service{{Host: "c1", Updated: now.Add(-c.silentFor)}, {Host: "c1.example.org", Up: true, Updated: now}}
		h := Facts{
			Now: now, Directory: hostname.NewDirectory(services, "", history.Clock{}),
			View:     cluster.View{Nodes: map[string]cluster.Node{"c1": {Remote: true, Online: c.isOnline}}},
			Coverage: cluster.Coverage{Nodes: map[string]cluster.Cover{"c1": {Plug: "c1", Hooked: true}}},
		}.hosts()[0]
		if got := h.state().Service.Host; got != c.want || h.isUnknownToNova() != c.wantWarning {
			t.Errorf("%s: got %s and the warning %t, want %s and %t", name, got, h.isUnknownToNova(), c.want, c.wantWarning)
		}
	}
}
