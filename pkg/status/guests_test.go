package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestNoOtherEntryHidesAPageForGuests(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	page := Host{Host: "compute-1.example.org", Node: "compute-1", Phase: Guests, Cause: Crashed, GuestsDown: 1,
		Reason: record.ReasonGuestCrashed, WaitingFor: "A guest has crashed."}
	booting := Host{Host: "compute-1", Phase: record.Returning, Updated: now}.
		WithStatus(record.Join(record.NoActionNeeded(record.ReasonBooting, "It is booting.", "")))
	for name, c := range map[string]struct {
		recorded []Host
		others   Sources
		phase    record.Phase
		also     string
	}{
		"none":     {phase: Guests},
		"a record": {recorded: []Host{booting}, phase: record.Returning, also: "It is booting."},
		"a disarm": {others: Sources{Disarmed: []record.Disarmed{{Host: "compute-1", At: now}}}, phase: Disarmed},
		"a warning": {others: Sources{Known: []Host{{Host: page.Host, Phase: Unprotected, Urgency: record.Deferred}}},
			phase: Guests},
	} {
		c.others.Known, c.others.KnownHasRecords = slices.Concat(c.recorded, c.others.Known, []Host{page}), true
		hosts := Build(c.others).Hosts
		if len(hosts) != 1 || hosts[0].Phase != c.phase || hosts[0].ConcernAt(now).Reason != page.Reason ||
			!strings.HasPrefix(hosts[0].WaitingFor, page.WaitingFor) || !strings.Contains(hosts[0].WaitingFor, c.also) {
			t.Errorf("%s: the entries are %+v", name, hosts)
		}
		headline := Snapshot{Hosts: hosts}.Headline(now)
		if !strings.HasPrefix(headline, "YOU HAVE TO ACT") || !strings.Contains(headline, "Down: 1 instance") {
			t.Errorf("%s: %s", name, headline)
		}
	}
}

func TestAHostStaysProtectedWhateverItsMonitorShows(t *testing.T) {
	names := []string{"compute-1"}
	for _, c := range []struct {
		entry     Host
		protected bool
	}{
		{Host{Phase: Guests, Cause: Crashed}, true},
		{Host{Phase: Unprotected, Cause: NoMonitor}, true},
		{Host{Phase: Unprotected, Cause: NoLibvirt}, false},
	} {
		c.entry.Host = names[0]
		s := Snapshot{Hosts: []Host{c.entry}, Census: &Census{Names: names, ProtectedNames: names}}
		if got := s.Protection().IsComplete(); got != c.protected {
			t.Errorf("%s: it is protected: %v", c.entry.Cause, got)
		}
	}
}
