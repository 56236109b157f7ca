package chaos

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// ---- ordinary days: what people and clouds do

// ordinaryFaults are the kinds of faults of ordinary days. All are on, unless -ordinary chooses some.
var ordinaryFaults = []struct {
	name  string
	begin func(w *world, some injector)
}{
	{"lists", (*world).loseLists},
	{"unreadable", (*world).instancesVanish},
	{"moves", (*world).migrateInstances},
	{"users", (*world).usersAct},
	{"database", (*world).databaseFails},
	{"results", (*world).resultsAreCutOff},
	{lostWrites, (*world).writesAreLost},
	{hiddenGuests, (*world).cleanupsFail},
	{languages, (*world).hostsTranslate},
	{"fences", (*world).fencesLie},
	{"shell", (*world).operatorFences},
	{"devices", (*world).devicesDie},
	{"watchdogs", (*world).watchdogsFence},
	{"racks", (*world).racksDie},
	{"queue", (*world).destinationReboots},
	{"outages", (*world).servicesFail},
	{"burnt", (*world).breakFirstHost},
	{"cib", (*world).restoreOlderCIB},
	{"broker", (*world).brokerFails},
	{"brokernode", (*world).brokerLosesNode},
	{"cell", (*world).otherCellDies},
	{"drains", (*world).operatorsDrain},
	{"migrate", (*world).commandDrains},
	{"maintenance", (*world).operatorsMaintain},
	{"libvirt", (*world).firstLosesLibvirt},
	{"monitors", (*world).guestsCrash},
	{"storage", (*world).storageFails},
	{"rebuilder", (*world).hostsAskRebuilder},
	{"domains", (*world).leaveOldDomains},
	{"arrivals", func(*world, injector) {}}, // see bootGuests and arrivalsFail
	{"plane", func(*world, injector) {}},    // see runsControlPlane
	{"wrapper", func(*world, injector) {}},  // it is part of the cloud: see wrapComputes
	{"nova", func(*world, injector) {}},     // it has worlds of its own: see restoresNova
}

// injector injects a fault between least and most times in a share of the worlds.
type injector func(about string, share float64, least, most int, do func(about string))

// ordinaryFlag is the value of -ordinary.
var ordinaryFlag = "all"

func init() {
	flag.Func("ordinary", "the faults of ordinary days: a list of names with commas, all, or none (by default all)", func(text string) error {
		known := []string{"all", "none"}
		for _, f := range ordinaryFaults {
			known = append(known, f.name)
		}
		for name := range strings.SplitSeq(text, ",") {
			if !slices.Contains(known, name) {
				return fmt.Errorf("there is no %s", name)
			}
		}
		ordinaryFlag = text
		return nil
	})
}

// hasOrdinaryFault reports whether a kind of ordinary faults is on: in all runs, in this one, or since the guard
// against it is off.
func (w *world) hasOrdinaryFault(name string) bool {
	return w.guards.requiredFaults() == name || ordinaryFlag == "all" || slices.Contains(strings.Split(ordinaryFlag, ","), name)
}

// beginOrdinary begins the ordinary faults that are on.
func (w *world) beginOrdinary(some injector) {
	for _, f := range ordinaryFaults {
		if w.hasOrdinaryFault(f.name) {
			f.begin(w, some)
		}
	}
}
