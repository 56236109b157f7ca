package chaos

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// checkGroups notes a violation if two members of an anti-affinity group share a host.
func (s *stage) checkGroups() {
	for _, g := range s.cloud.Groups() {
		var hosts []string
		for _, id := range g.Members {
			hosts = append(hosts, s.hostOf(id))
		}
		if slices.Sort(hosts); len(slices.Compact(hosts)) < len(g.Members) {
			s.violate("two members of %s share a host", g.ID)
		}
	}
}

// Each of these stories keeps its disks only because of one guard.
func TestScenariosLoseADiskWhenAGuardIsOff(t *testing.T) {
	expectGuardsMatter(t, []guardedStory{
		{"disks-stale-copy", guards{noAsking: true}, "the last copy of its data is deleted"},
		{"disks-two-pools", guards{noAsking: true}, "has lost its disk"},
		{"disks-stale-copy", guards{noFreshness: true}, "the last copy of its data is deleted"},
		{"disks-mount-vanishes", guards{noProof: true}, "the last copy of its data is deleted"},
	})
}

// guardedStory is a story that has a violation with some text if a guard is off.
type guardedStory struct {
	story string
	off   guards
	want  string
}

func expectGuardsMatter(t *testing.T, all []guardedStory) {
	stories := readStories(t)
	for _, c := range all {
		t.Run(c.story, func(t *testing.T) {
			t.Parallel()
			n := slices.IndexFunc(stories, func(st story) bool { return filepath.Base(st.path) == c.story+".txt" })
			if n < 0 {
				t.Fatal("there is no such story")
			}
			if _, found := stories[n].play(t, c.off); !strings.Contains(found.String(), c.want) {
				t.Errorf("got the violations %q, want one with %q", found, c.want)
			}
		})
	}
}
