package disks

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestProofRules(t *testing.T) {
	type facts struct {
		was  Proof
		said MarkAnswer
		// first is the answer of the host that has rebuilt it, from which it has moved on.
		first                                                MarkAnswer
		rules                                                rules.Set
		isDeclared, isShared, isOutside, isVolume, isDeleted bool
		hasNoRecord, isUnread, isInDeadCell, isOnSource      bool
	}
	lastMark := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	mark, noMark := MarkAnswer{true, lastMark.Add(-MarkLifetime)}, MarkAnswer{HasAnswered: true}
	oldMark := MarkAnswer{true, mark.Mark.Add(-time.Second)}
	evacuates, waived := rules.Set{LocalDisks: rules.Evacuate}, rules.Set{GivesUpDisks: true}
	for name, c := range map[string]struct {
		facts
		// want is empty if the proof stays as it was.
		want Proof
	}{
		"the mark":                          {facts{said: mark}, Proven},
		"the mark, late":                    {facts{was: ProofUnanswered, said: mark}, Proven},
		"the mark, after the record":        {facts{was: ProofUnanswered, said: mark, hasNoRecord: true}, Proven},
		"an old mark, after the record":     {facts{was: ProofUnanswered, said: oldMark, hasNoRecord: true}, ProofMissing},
		"the mark, of a disk given up":      {facts{said: mark, rules: waived}, Proven},
		"the mark, after it was missing":    {facts{was: ProofMissing, said: mark}, ""},
		"an old mark":                       {facts{said: oldMark}, ProofMissing},
		"an old mark, on a declaration":     {facts{said: oldMark, isDeclared: true}, Proven},
		"an old mark, beside a fresh one":   {facts{said: oldMark, isDeclared: true, isShared: true}, ProofMissing},
		"no mark, after the proof":          {facts{was: Proven, said: noMark, rules: evacuates}, ProofMissing},
		"silence, after the proof":          {facts{was: Proven}, ""},
		"no mark":                           {facts{said: noMark}, ProofMissing},
		"no mark, on a declaration":         {facts{said: noMark, rules: evacuates, isDeclared: true}, ProofMissing},
		"no mark, after a host had it":      {facts{said: noMark, rules: evacuates, isShared: true}, ProofMissing},
		"no mark, outside the cluster":      {facts{said: noMark, isDeclared: true, isOutside: true}, ProofMissing},
		"no mark, and only volumes":         {facts{said: noMark, isVolume: true}, ProofNeedless},
		"no mark, by local_disks":           {facts{said: noMark, rules: evacuates}, ProofNeedless},
		"no mark, by a waiver":              {facts{said: noMark, rules: waived, isDeclared: true}, ProofNeedless},
		"no mark, before a waiver":          {facts{was: ProofAwaited, said: noMark, rules: waived}, ProofMissing},
		"silence":                           {facts{}, ProofAwaited},
		"silence, on a declaration":         {facts{isDeclared: true}, ProofAwaited},
		"silence, outside on a declaration": {facts{isDeclared: true, isOutside: true}, ProofNeedless},
		"silence, outside after a yes":      {facts{isShared: true, isOutside: true}, ProofAwaited},
		"silence, by local_disks":           {facts{rules: evacuates}, ProofNeedless},
		"a deletion":                        {facts{was: ProofMissing, isDeleted: true}, ProofWaived},
		"Nova has not shown it":             {facts{said: mark, isUnread: true}, ""},
		"its cell is down":                  {facts{said: mark, isInDeadCell: true}, ProofAwaited},
		"it has not left":                   {facts{isOnSource: true}, ""},
		"the first host lacks the mark":     {facts{was: ProofAwaited, first: noMark, said: mark}, ProofMissing},
		"it has lost it after the proof":    {facts{was: Proven, first: noMark, said: mark}, Proven},
	} {
		a := Arrival{Source: "source", Rules: c.rules, Proof: c.was, IsDeleted: c.isDeleted, RebuiltOn: "first",
			Storage: record.Storage{LastMark: lastMark, Kind: "files", IsShared: c.isShared},
			Server:  nova.Server{ID: "a", Host: "present", Partial: c.isInDeadCell},
			Answers: map[string]MarkAnswer{"first": c.first, "present": c.said}}
		switch {
		case c.hasNoRecord:
			a.Storage, a.Since = record.Storage{}, lastMark
		case c.isUnread:
			a.Server = nova.Server{}
		case c.isOnSource:
			a.Server.Host = a.Source
		}
		if a.Judge().Needs == rules.RootDisk {
			a.HasDisk = new(!c.isVolume)
		}
		if a.Judge().Needs == rules.Aggregates {
			a.IsDeclared, a.IsOutside = &c.isDeclared, c.isOutside
		}
		if got := a.Judge(); got != (Verdict{Proof: c.want}) {
			t.Errorf("%s: got %+v, want %q", name, got, c.want)
		}
	}
}

func TestAFreshMarkNeedsNoQuery(t *testing.T) {
	a := Arrival{Source: "source", Since: noon, Server: nova.Server{ID: "a", Host: "present"},
		Answers: map[string]MarkAnswer{"present": {true, noon}}}
	if got := a.Judge(); got != (Verdict{Proof: Proven}) {
		t.Errorf("got %+v, want it proven at once", got)
	}
}

func TestProofAsksTheHostsThatMayHaveADisk(t *testing.T) {
	moved := nova.Server{Host: "present", FromImage: true}
	for name, c := range map[string]struct {
		server nova.Server
		proof  Proof
		want   []string
	}{
		"its proof is open":    {moved, ProofAwaited, []string{"present", "first"}},
		"it is proven":         {moved, Proven, []string{"present"}},
		"its proof is missing": {moved, ProofMissing, nil},
		"it has only volumes":  {nova.Server{Host: "present"}, "", nil},
		"it has no host":       {nova.Server{FromImage: true}, "", nil},
		"it has not left":      {nova.Server{Host: "source", FromImage: true}, "", nil},
	} {
		a := Arrival{Source: "source", RebuiltOn: "first", Server: c.server, Proof: c.proof}
		if got := a.HostsToAsk(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
