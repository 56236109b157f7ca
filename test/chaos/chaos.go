package chaos

import (
	"flag"
	"fmt"
	"time"
)

var (
	seeds = flag.Int("seeds", 10, "how many schedules to run")
	first = flag.Uint64("first", 1, "the seed to begin with: many schedules can run in pieces")
	seed  = flag.Uint64("seed", 0, "run this one only, and show all that happens")
	// Faults that hardly ever meet in a thousand schedules do so if more goes wrong.
	faultFactor = flag.Int("troubles", 1, "how many times as much goes wrong")
	replays     = flag.Int("replays", 1, "how often the tests of exact replays repeat each schedule")
	search      = flag.Uint64("search", 1000, "how many seeds to try if a guard's known seed shows no harm")
	// A change that only moves or renames code leaves each hash as it was.
	digests = flag.String("digests", "", "the file to write a hash of what each schedule did to")
)

// outcome is what came of one run.
type outcome struct {
	config config
	// The violations are broken invariants, and harm that no exemption covers.
	failure
	harms     []harm   // all, covered or not
	operator  []string // what operators had to do
	twoGuests bool     // an instance still has two guests at the end
	crashes   int
	recovery  time.Duration  // from the end of the chaos until all was well
	faults    map[string]int // how often each has occurred
	day       *day
}

// scheduleFlags returns the flags of this run that a replay needs.
func scheduleFlags() (text string) {
	if *faultFactor != 1 {
		text += fmt.Sprint(" -troubles ", *faultFactor)
	}
	if ordinaryFlag != "all" {
		text += " -ordinary " + ordinaryFlag
	}
	if forcedConfig != "" {
		text += " -config " + forcedConfig
	}
	return text
}
