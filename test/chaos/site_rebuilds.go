package chaos

import (
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- faults that begin during an evacuation: see site.go

// rebuildTime is how long a site's hosts take to rebuild an instance.
const rebuildTime = 10 * time.Second

// metRebuild is counted among the faults.
const metRebuild = "(a fault begins during a rebuild)"

// awaitNextFault waits for up to 25 minutes. Chance alone would hardly ever hit a rebuild, so an evacuation ends half of
// these waits.
func (s *site) awaitNextFault(about string) {
	longest := time.Duration(s.chance("gap "+about)*float64(25*time.Minute)) + 2*time.Second
	gap := s.duration("next "+about, time.Second, longest)
	switch {
	case s.chance("aims "+about) >= 0.5:
		time.Sleep(gap)
	case s.awaitEvacuation(gap):
		s.pause("into the rebuild "+about, time.Millisecond, rebuildTime)
	}
}

// awaitEvacuation waits until a supervisor requests an evacuation, and reports whether one has within the limit.
func (s *site) awaitEvacuation(limit time.Duration) bool {
	select {
	case <-s.evacuations:
		return true
	case <-time.After(limit):
		return false
	}
}

func (s *site) announceEvacuation() {
	select {
	case s.evacuations <- struct{}{}:
	default:
	}
}

func isRebuilding(i novasim.InstanceState) bool { return strings.HasPrefix(i.TaskState, "rebuild") }

// noteRebuilds counts a fault that begins now, if an instance is being rebuilt.
func (s *site) noteRebuilds() {
	if slices.ContainsFunc(s.cloud.State().Instances, isRebuilding) {
		s.note(metRebuild)
	}
}
