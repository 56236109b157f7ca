package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// losesHostWithCopiedDevice returns a day on which compute-1, whose device addresses the BMC of compute-2, loses its
// network while its guests run. An operator corrects the address only after the long wait, and does nothing else.
func losesHostWithCopiedDevice(spares, isMember bool, wantPage string) func(*site) {
	return func(s *site) {
		host := s.computes[0]
		s.locked(func() {
			s.spares, host.member, s.wrongBMCs = spares, isMember, map[string]string{host.name: s.computes[1].name}
			s.configurationChanged()
		})
		s.cutOff(host, lines{cluster: true, heartbeats: true})
		for _, wait := range []time.Duration{2 * namingTime, timing.GoneTime} {
			time.Sleep(wait)
			s.checkPage(host.name, wantPage)
		}
		s.locked(func() {
			s.wrongBMCs = nil
			s.configurationChanged()
		})
		time.Sleep(2 * timing.GoneTime)
		for _, b := range s.cloud.Report().Breaches {
			s.violateAs(classOf(b.Kind), "%s: %.8s: %s", b.Kind, b.Instance, b.What)
		}
	}
}

// checkPage requires that status calls an operator to a host, with a text.
func (s *site) checkPage(name, want string) {
	entries := status.Named(s.processes()[0].supervisor.Status(), name)
	if len(entries) != 1 || entries[0].Urgency != record.ActionRequired || !strings.Contains(entries[0].WaitingFor, want) {
		s.violateAs(downUnsaid, "%s has no page with %q: %+v", name, want, entries)
	}
}

func TestTwoHostsWithOneBMC(t *testing.T) {
	const spared, hit = "has not tried to power it off", "may have powered compute-2 off"
	for name, c := range map[string]struct {
		day  func(*site)
		want string
	}{
		"a remote node is spared":             {losesHostWithCopiedDevice(true, false, spared), "compute-2 off, which is healthy"},
		"a full member is spared":             {losesHostWithCopiedDevice(true, true, spared), "compute-2 off, which is healthy"},
		"a remote node's fencing is no proof": {losesHostWithCopiedDevice(false, false, hit), "split_brain"},
		"a full member's fencing is no proof": {losesHostWithCopiedDevice(false, true, hit), "split_brain"},
	} {
		t.Run(name, func(t *testing.T) { expectGuardMatters(t, c.day, func(s *site) { s.noSharedPower = true }, c.want) })
	}
}
