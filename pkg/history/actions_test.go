package history

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestReadPower(t *testing.T) {
	first := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	r := record.NewlyFenced("h", "", record.Stamp{At: first, By: "ctl1"})
	r = r.NextGeneration("", record.Stamp{At: first.Add(2 * time.Hour), By: "ctl1"})
	fenced := Clock{}.RecordedFencing(r, record.NovaMarker{}, "ctl1", FirstSeen{})
	// The actions are oldest first. | is a fencing, and sync a stop without a user.
	for actions, want := range map[string]Power{
		"create | |":                      {},
		"stop | |":                        {Wanted: Stopped},
		"sync | |":                        {Wanted: Stopped},
		"stop rescue unrescue | |":        {},
		"create rebuild | |":              {},
		"stop rebuild | | evacuate":       {Wanted: Stopped},
		"stop rebuild lock rebuild | |":   {Wanted: Stopped},
		"stop rebuild start | |":          {},
		"stop evacuate rebuild | |":       {},
		"pause rebuild | |":               {},
		"create | | sync rebuild":         {StoppedByCrash: true},
		"create | | sync":                 {StoppedByCrash: true},
		"create | sync |":                 {StoppedByCrash: true},
		"create | sync reboot | sync":     {StoppedByCrash: true},
		"create | | reboot evacuate sync": {StoppedByCrash: true},
		"pause | | sync":                  {Wanted: Paused, StoppedByCrash: true},
		"create | | stop":                 {Wanted: Stopped, SinceFencing: true},
		"create | | sync reboot":          {SinceFencing: true},
		"create | | sync reboot sync":     {Wanted: Stopped, SinceFencing: true},
		"create | | sync start stop lock": {Wanted: Stopped, SinceFencing: true},
		"suspend | | evacuate":            {Wanted: Suspended},
	} {
		var all []nova.Action
		at := first.Add(-time.Hour)
		for name := range strings.FieldsSeq(actions) {
			switch name {
			case "|":
				at = at.Add(2 * time.Hour)
			case "sync":
				all = append([]nova.Action{{Name: "stop", Started: at, ByNova: true}}, all...)
			default:
				all = append([]nova.Action{{Name: name, Started: at}}, all...)
			}
		}
		if got := ReadPower(all, fenced); got != want {
			t.Errorf("%s: %+v, want %+v", actions, got, want)
		}
	}
}

func TestFaultsThatProveNoGuest(t *testing.T) {
	for fault, proves := range map[string]bool{
		"Image 7c1f could not be found.": true,
		"libvirtError":                   true,
		"RemoteError":                    false,
		"ConnectFailure":                 false,
		"Failed to get resource provider with UUID 6f0c": false,
		"Unable to connect to Placement":                 false,
	} {
		if provesNoGuest(fault) != proves {
			t.Errorf("%q proves that the destination has no guest: %v", fault, !proves)
		}
	}
}
