package history

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

var firstFencing = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

func fencedTwice() FencingTime {
	r := record.NewlyFenced("h", "", record.Stamp{At: firstFencing, By: "ctl1"})
	r = r.NextGeneration("", record.Stamp{At: firstFencing.Add(2 * time.Hour), By: "ctl1"})
	return Clock{}.RecordedFencing(r, record.NovaMarker{}, "ctl1", FirstSeen{})
}

// actionsOf takes names, oldest first. | is a fencing of fencedTwice, and sync a stop without a user.
func actionsOf(actions string) (all []nova.Action) {
	at := firstFencing.Add(-time.Hour)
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
	return all
}

func TestALostRebuildStartsNothing(t *testing.T) {
	for _, c := range []struct {
		actions string
		onHost  bool
		want    PowerState
	}{
		{"stop | | evacuate rebuild", true, Stopped},
		{"stop | | evacuate rebuild evacuate", false, Stopped},
		{"stop | | evacuate rebuild", false, Running},
		{"stop | evacuate rebuild |", true, Running},
		{"create | | evacuate rebuild", true, Running},
	} {
		actions := WithoutLostRebuilds(actionsOf(c.actions), fencedTwice(), c.onHost)
		if got := ReadPower(actions, fencedTwice()).Wanted; got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestReadPower(t *testing.T) {
	fenced := fencedTwice()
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
		if got := ReadPower(actionsOf(actions), fenced); got != want {
			t.Errorf("%s: %+v, want %+v", actions, got, want)
		}
	}
}
