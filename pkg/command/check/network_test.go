package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

func TestAHostWithoutANetworkIsNoCapacity(t *testing.T) {
	f := cloudOf("a", "b", "c")
	f.Cloud.NetworkAgents.Value = nova.NetworkAgents{{Host: "a", Alive: true}, {Host: "b"}, {Host: "c", Alive: true}}
	f.Cloud.boot("a", "db", 1, 2500)
	f.Cloud.boot("a", "web", 1, 1000)
	f.Cloud.boot("c", "other", 1, 1000)
	plan := NewForecast(*f, "a", []evacuate.Prediction{foreseen("db", "active", "", 1)}, nil)
	if got := plan.Instances[0].Hosts; !slices.Equal(got, []string{"c"}) {
		t.Errorf("destinations: got %v, want c", got)
	}
	if notes := strings.Join(plan.Notes, " "); !strings.Contains(notes, "network agent on b") {
		t.Errorf("got the notes %q, want one about b", notes)
	}
	losses := forecast.Losses(f.ForForecast())
	if loss := losses[slices.IndexFunc(losses, func(l forecast.Loss) bool { return l.Host == "a" })]; loss.Unplaced != 1 {
		t.Errorf("instances without room: got %d, want 1", loss.Unplaced)
	}
}
