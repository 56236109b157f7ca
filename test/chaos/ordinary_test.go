package chaos

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// ---- ordinary days: what people and clouds do

// ordinary are the kinds of faults of ordinary days. All are on, unless -ordinary chooses some.
var ordinary = []*struct {
	name  string
	on    bool
	begin func(w *world, some some)
}{
	{"lists", true, (*world).loseLists},
	{"unreadable", true, (*world).instancesVanish},
	{"moves", true, (*world).instancesMove},
	{"users", true, (*world).usersAct},
	{"database", true, (*world).databaseFails},
	{"results", true, (*world).resultsAreCutOff},
	{"fences", true, (*world).fencesLie},
	{"shell", true, (*world).operatorFences},
	{"devices", true, (*world).devicesDie},
	{"watchdogs", true, (*world).watchdogsFence},
	{"racks", true, (*world).racksDie},
	{"queue", true, (*world).destinationReboots},
	{"outages", true, (*world).servicesFail},
	{"burnt", true, (*world).hostBurns},
	{"cib", true, (*world).olderCIB},
	{"arrivals", true, func(*world, some) {}}, // see bootGuests and arrivalsFail
	{"wrapper", true, func(*world, some) {}},  // it is part of the cloud: see wrapComputes
	{"nova", true, func(*world, some) {}},     // it has worlds of its own: see restoresNova
}

// some injects a fault between least and most times in a share of the worlds.
type some func(about string, share float64, least, most int, do func(about string))

func init() {
	flag.Func("ordinary", "the faults of ordinary days: a list of names with commas, all, or none (by default all)", func(text string) error {
		names := strings.Split(text, ",")
		for _, f := range ordinary {
			at := slices.Index(names, f.name)
			if f.on = text == "all" || at >= 0; at >= 0 {
				names = slices.Delete(names, at, at+1)
			}
		}
		if len(names) > 0 && text != "all" && text != "none" {
			return fmt.Errorf("there is no %s", strings.Join(names, ", "))
		}
		return nil
	})
}

// has reports whether a kind of ordinary faults is on: in all runs, in this one, or since the guard against it is off.
func (w *world) has(name string) bool {
	return w.guards.against() == name || slices.Contains(strings.Split(ordinaries(), ","), name)
}

// ordinaries are the names of the faults that are on, as -ordinary takes them.
func ordinaries() string {
	var names []string
	for _, f := range ordinary {
		if f.on {
			names = append(names, f.name)
		}
	}
	if names == nil {
		return "none"
	}
	return strings.Join(names, ",")
}

// beginOrdinary begins the ordinary faults that are on.
func (w *world) beginOrdinary(some some) {
	for _, f := range ordinary {
		if w.has(f.name) {
			f.begin(w, some)
		}
	}
}
