package evacuate

import (
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestInstancesThatAreDownAreSentBeforeThoseWithALeftoverGuest(t *testing.T) {
	plan := Plan{Instances: []Verdict{
		{ID: "works", State: record.InstanceWaiting},
		{ID: "down", State: record.InstanceWaiting},
		{ID: "removed", State: record.InstanceWaiting, IsInterrupted: true},
	}}
	s := Situation{Leftovers: Leftovers{Sightings: map[string]Sighting{"works": {Exists: true}}}}
	if got, want := sendingOrder(plan, s, settings.DefaultPolicy), []int{2, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("got the order %v, want %v", got, want)
	}
}
