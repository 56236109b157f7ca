package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// unstableAt returns the entry of compute-1 after three failures.
func unstableAt(now time.Time) []Host {
	return Failures{"compute-1": {now.Add(-time.Hour), now.Add(-time.Minute), now}}.UnstableHosts(now, 24*time.Hour)
}

func TestAnUnstableHostKeepsItsOtherEntryAndGetsTheWarning(t *testing.T) {
	now := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	for want, c := range map[record.Phase]struct {
		recorded []Host
		others   Sources
	}{
		Unprotected:      {},
		record.Evacuated: {recorded: []Host{{Host: "compute-1", Phase: record.Evacuated, Updated: now, Urgency: record.NoAction}}},
		Draining:         {others: Sources{Census: &Census{Draining: []string{"compute-1"}}}},
	} {
		c.others.Known, c.others.KnownHasRecords = slices.Concat(c.recorded, unstableAt(now)), true
		hosts := Build(c.others).Hosts
		if len(hosts) != 1 || hosts[0].Phase != want || hosts[0].NeedsOperator(now) {
			t.Fatalf("got %+v, want one entry in the phase %s, without a call for an operator", hosts, want)
		}
		if !slices.ContainsFunc(hosts[0].displayLines(now), func(line string) bool { return strings.Contains(line, "3 times within 24h") }) {
			t.Errorf("%s: got %q, want the warning", want, hosts[0].displayLines(now))
		}
		if got := Table(hosts, Viewer{Now: now}); !strings.HasPrefix(got, "WARNING for compute-1.") || !strings.Contains(got, "keeps failing") {
			t.Errorf("%s: got %q, want the warning in the headline and in the row", want, got)
		}
	}
}

func TestAnUnstableHostIsStillProtected(t *testing.T) {
	names := []string{"compute-1"}
	s := Snapshot{Hosts: unstableAt(time.Now()), Census: &Census{Names: names, ProtectedNames: names}}
	if got := s.Protection(); !got.IsComplete() {
		t.Errorf("got %+v, want compute-1 protected", got)
	}
}
