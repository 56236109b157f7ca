package chaos

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// ---- ordinary days: what people and clouds do

// ordinary are the kinds of faults of ordinary days. All are on, unless -ordinary chooses some.
var ordinary = []struct {
	name  string
	begin func(w *world, some some)
}{
	{"lists", (*world).loseLists},
	{"unreadable", (*world).instancesVanish},
	{"moves", (*world).instancesMove},
	{"users", (*world).usersAct},
	{"database", (*world).databaseFails},
	{"results", (*world).resultsAreCutOff},
	{"fences", (*world).fencesLie},
	{"shell", (*world).operatorFences},
	{"devices", (*world).devicesDie},
	{"watchdogs", (*world).watchdogsFence},
	{"racks", (*world).racksDie},
	{"queue", (*world).destinationReboots},
	{"outages", (*world).servicesFail},
	{"burnt", (*world).hostBurns},
	{"cib", (*world).olderCIB},
	{"broker", (*world).brokerFails},
	{"drains", (*world).operatorsDrain},
	{"arrivals", func(*world, some) {}}, // see bootGuests and arrivalsFail
	{"wrapper", func(*world, some) {}},  // it is part of the cloud: see wrapComputes
	{"nova", func(*world, some) {}},     // it has worlds of its own: see restoresNova
}

// some injects a fault between least and most times in a share of the worlds.
type some func(about string, share float64, least, most int, do func(about string))

// ordinaries is the value of -ordinary.
var ordinaries = "all"

func init() {
	flag.Func("ordinary", "the faults of ordinary days: a list of names with commas, all, or none (by default all)", func(text string) error {
		known := []string{"all", "none"}
		for _, f := range ordinary {
			known = append(known, f.name)
		}
		for name := range strings.SplitSeq(text, ",") {
			if !slices.Contains(known, name) {
				return fmt.Errorf("there is no %s", name)
			}
		}
		ordinaries = text
		return nil
	})
}

// has reports whether a kind of ordinary faults is on: in all runs, in this one, or since the guard against it is off.
func (w *world) has(name string) bool {
	return w.guards.against() == name || ordinaries == "all" || slices.Contains(strings.Split(ordinaries, ","), name)
}

// beginOrdinary begins the ordinary faults that are on.
func (w *world) beginOrdinary(some some) {
	for _, f := range ordinary {
		if w.has(f.name) {
			f.begin(w, some)
		}
	}
}
