package site

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// TestUnansweredShutdowns shuts down a host that is cut off. Maintenance mode keeps the cluster from fencing it.
func TestUnansweredShutdowns(t *testing.T) {
	runSteps(t, []step{
		{"a site", buildSite, nil},
		{"the host waits for an answer", powerOffUnanswered, nil},
		{"a host on batteries waits less", powerOffOnBatteries, nil},
	})
}

// beginUnansweredPowerOff returns when the host's console says what it waits for.
func (s *site) beginUnansweredPowerOff() {
	s.Helper()
	const notice = "for a controller to park this host"
	notices := func() int {
		text, err := os.ReadFile(s.Console(withPackage))
		s.must(err)
		return strings.Count(string(text), notice)
	}
	before := notices()
	s.run("ctl1", "crm_attribute --name maintenance-mode --update true && crm_resource --wait")
	s.must(s.CutOff(s.Context(), withPackage))
	s.run(withPackage, runDetached+"systemctl poweroff")
	s.await("the console to say what the host waits for", func() error {
		if notices() == before {
			return errors.New("it says nothing")
		}
		return nil
	})
}

func powerOffUnanswered(s *site) {
	s.addLocalDisks(withPackage)
	s.expectNoEvacuation(func() {
		s.beginUnansweredPowerOff()
		time.Sleep(timing.DepartTimeout + 10*time.Second) // the fault itself: the silence outlasts the wait for a ban
		s.must(s.Reconnect(s.Context(), withPackage))
		s.awaitWithin(8*time.Minute, "the host to shut down", func() error { return s.isDown(s.Context(), withPackage) })
		s.awaitParked(withPackage)
		s.run("ctl1", "crm_attribute --name maintenance-mode --delete")
		s.disturb(untilFenced)
		s.expectOff(withPackage)
		s.switchPower("on", withPackage)
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	})
	s.awaitService(allHosts...)
	s.expectNoBlankDisk()
}

// powerOffOnBatteries follows the manual. The host leaves unparked, so this comes last.
func powerOffOnBatteries(s *site) {
	page, err := os.ReadFile("../../docs/outages.md")
	s.must(err)
	paragraphs := strings.Split(string(page), "\n\n")
	at := slices.IndexFunc(paragraphs, func(p string) bool { return strings.Contains(p, "TimeoutStopSec=") })
	if at < 0 {
		s.Fatal("the manual has no drop-in for batteries")
	}
	s.run(withPackage, paragraphs[at])
	s.beginUnansweredPowerOff()
	s.awaitWithin(5*time.Minute, "the host to shut down", func() error { return s.isDown(s.Context(), withPackage) })
}
