package chaos

import (
	"strings"
	"testing"
)

func TestScenariosLoseASharedDiskWithoutTheNote(t *testing.T) {
	off, want := guards{noSharingNote: true}, "has lost its disk"
	expectGuardsMatter(t, []guardedStory{
		{"disks-known-storage-stalls", off, want},
		{"disks-known-peer-reboots", off, want},
		{"disks-known-blind-owner", off, want},
	})
}

func TestOutagesLoseASharedDiskWithoutTheNote(t *testing.T) {
	const known = 40
	for n := range *search + 1 {
		seed := known + n
		off := runSiteOf(t, seed, recommendedSite, func(s *site) { s.guards.noSharingNote = true }, false)
		if !strings.Contains(off.violations.String(), givesUpSharedDisk) {
			continue
		}
		t.Logf("found with seed %d", seed)
		for _, v := range runSiteOf(t, seed, recommendedSite, nil, false).violations {
			t.Errorf("seed %d, with the note: %s", seed, v)
		}
		return
	}
	t.Error("no schedule loses a disk")
}
