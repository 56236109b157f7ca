package forecast

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

func TestForecastJudgesHostsAsInstancesArrive(t *testing.T) {
	f := cloudOf("dead", "a", "b")
	for _, id := range []string{"apart-1", "apart-2", "together-1"} {
		f.Cloud.boot("dead", id, 1, 512)
	}
	f.Cloud.boot("dead", "large", 1, 2500)
	f.Cloud.boot("a", "apart-3", 1, 1024)
	f.Cloud.boot("a", "together-2", 1, 1024)
	f.Cloud.Groups.Value = []nova.Group{
		{ID: "apart", Policy: softAntiAffinity, Members: []string{"apart-1", "apart-2", "apart-3"}},
		{ID: "together", Policy: softAffinity, Members: []string{"together-1", "together-2"}},
	}
	forecast := NewScheduler(*f).Forecast()
	expect := func(o evacuate.Outlook, instance, host string, want evacuate.Fit) {
		t.Helper()
		if got := o.Fit(instance, host); got != want {
			t.Errorf("%s on %s: %+v, want %+v", instance, host, got, want)
		}
	}
	o := forecast()
	expect(o, "apart-1", "a", evacuate.Fit{Crowding: 1, Free: 4})
	expect(o, "apart-1", "b", evacuate.Fit{Free: 8})
	expect(o, "together-1", "a", evacuate.Fit{Crowding: -1, Free: 4})
	expect(o, "large", "a", evacuate.Fit{Refused: true, Free: 2048.0 / 2500})
	expect(o, "large", "new", evacuate.Fit{})

	o.Add("apart-1", "b")
	o.Add("apart-1", "b") // both Nova and the ledger report it
	expect(o, "apart-2", "b", evacuate.Fit{Crowding: 1, Free: 7})
	expect(forecast(), "apart-2", "b", evacuate.Fit{Free: 8})
}
