package chaos

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestEachExemptionIsADocumentedLimit(t *testing.T) {
	var limits []byte
	for _, page := range []string{"docs/limits.md", "docs/reference/known-problems.md"} {
		text, err := os.ReadFile("../../" + page)
		if err != nil {
			t.Fatal(err)
		}
		limits = append(limits, text...)
	}
	seen := map[string]bool{}
	for _, e := range exemptions {
		if !strings.Contains(string(limits), fmt.Sprintf("<a id=%q>", e.id)) {
			t.Errorf("neither the limits nor the known problems have the anchor %s", e.id)
		}
		if seen[e.id] || e.ceiling <= 0 {
			t.Errorf("%s is in the table twice, or has no ceiling", e.id)
		}
		seen[e.id] = true
	}
}

func TestAnExemptionDependsOnTheEventThatDidTheHarm(t *testing.T) {
	began := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	staleStart := novasim.Cause{Action: "start", Request: "req-user", Host: "compute-1", Queued: began, Started: began.Add(time.Hour)}
	ours := novasim.Cause{Action: "evacuate", Request: "req-ours", Accepted: began.Add(time.Minute)}
	later := novasim.Cause{Action: "evacuate", Request: "req-later", Accepted: began.Add(2 * time.Hour)}
	boot := novasim.Cause{Action: novasim.ComputeStart, Host: "compute-1", Started: staleStart.Started}
	inFlight := novasim.Cause{Action: "evacuate", Request: "req-slow", Accepted: began.Add(time.Hour + 15*time.Second)}
	recommended := config{broker: true, gate: true}
	for _, c := range []struct {
		name   string
		start  computeStart
		events []novasim.Cause
		want   string
	}{
		{"a manual power-on without the gate", computeStart{by: byOperator}, []novasim.Cause{staleStart, ours}, "queued-request"},
		{"nova-evac's own power-on", computeStart{by: byNovaEvac}, []novasim.Cause{staleStart, ours}, ""},
		{"a manual power-on behind the gate", computeStart{by: byOperator, config: config{gate: true}}, []novasim.Cause{staleStart, ours}, ""},
		{"admit with the broker and the gate", computeStart{by: byOperator, config: recommended, admitted: true},
			[]novasim.Cause{{Action: "evacuate", Host: "compute-1", Queued: began, Started: began.Add(time.Hour)}, ours}, ""},
		{"forget with the broker and the gate", computeStart{by: byOperator, config: recommended, forgotten: true},
			[]novasim.Cause{staleStart, ours}, "forget-opens-gate"},
		{"the gate finds no record", computeStart{by: byOperator, config: recommended, unrecorded: true},
			[]novasim.Cause{staleStart, ours}, ""},
		{"because the CIB has just lost it", computeStart{by: byOperator, config: recommended, recordLost: true},
			[]novasim.Cause{staleStart, ours}, "lost-record-opens-gate"},
		{"two evacuations after a manual power-on", computeStart{by: byOperator}, []novasim.Cause{later, ours}, ""},
		{"a boot during a request", computeStart{by: byOperator, poweredOn: began.Add(time.Hour - 25*time.Second)},
			[]novasim.Cause{inFlight, boot}, "boot-during-request"},
		{"a boot before it", computeStart{by: byOperator, poweredOn: began.Add(58 * time.Minute)}, []novasim.Cause{inFlight, boot}, ""},
		{"an evacuation long after a stale start", computeStart{by: byOperator}, []novasim.Cause{later, staleStart}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &surroundings{ledger: newLedger()}
			c.start.host, c.start.at = "compute-1", staleStart.Started
			s.ledger.requests[inFlight.Request] = request{cluster: &world{}, inFlight: 45 * time.Second}
			s.ledger.starts = []computeStart{c.start}
			got := ""
			if e := exemptionOf(s.diagnose(novasim.SplitBrain, "vm", "", c.events...)); e != nil {
				got = e.id
			}
			if got != c.want {
				t.Errorf("the exemption is %q, want %q", got, c.want)
			}
		})
	}
}

func TestNoExemptionCoversALostDiskInTheRecommendedConfiguration(t *testing.T) {
	for _, kind := range []string{novasim.Lost, novasim.DeletedEarly} {
		h := harm{kind: kind, cause: earlyBoot, start: computeStart{config: recommendedConfig, forgotten: true}}
		if exemptionOf(h) == nil {
			t.Errorf("%s of an instance on volumes is not covered", kind)
		}
		h.isOfGuardedDisk = true
		if e := exemptionOf(h); e != nil {
			t.Errorf("%s covers %s", e.id, kind)
		}
	}
}

func TestAnExemptionHasACeiling(t *testing.T) {
	for needed, want := range map[int]int{1: 0, 100: 1} {
		r := newReport()
		for n := range 100 {
			var o outcome
			if n < needed {
				o.harms = []harm{{kind: novasim.SplitBrain, cause: otherEvacuator}}
			}
			r.add(uint64(n), o)
		}
		if got := r.exceeded(); len(got) != want {
			t.Errorf("needed in %d of 100 schedules: %q", needed, got)
		}
	}
}
