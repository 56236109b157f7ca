package disks

import (
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestProofRules(t *testing.T) {
	type facts struct {
		was                                                  Proof
		said                                                 MarkAnswer
		rules                                                rules.Set
		isDeclared, isShared, isOutside, isVolume, isDeleted bool
		hasNoRecord, isUnread, isInDeadCell, isOnSource      bool
	}
	lastMark := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	mark, noMark := MarkAnswer{HasAnswered: true, Mark: lastMark.Add(-MarkLifetime)}, MarkAnswer{HasAnswered: true}
	oldMark := MarkAnswer{HasAnswered: true, Mark: mark.Mark.Add(-time.Second)}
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
	} {
		a := Arrival{Source: "source", Rules: c.rules, Proof: c.was, IsDeleted: c.isDeleted, RebuiltOn: "present",
			Storage: record.Storage{LastMark: lastMark, Kind: "files", IsShared: c.isShared},
			Server:  nova.Server{ID: "a", Host: "present", Partial: c.isInDeadCell},
			Answers: map[string]MarkAnswer{"present": c.said}}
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

func TestProofRulesForAnInstanceThatHasMovedOn(t *testing.T) {
	type facts struct {
		was                     Proof
		first, present, witness MarkAnswer
		wasInDoubt, isShelved   bool
	}
	var (
		no      = MarkAnswer{HasAnswered: true, Absent: []string{"a"}}
		yes     = MarkAnswer{HasAnswered: true, Mark: noon}
		gone    = MarkAnswer{HasAnswered: true, Mark: noon, Absent: []string{"a"}}
		stale   = MarkAnswer{HasAnswered: true, Mark: noon.Add(-2 * MarkLifetime)}
		proven  = Verdict{Proof: Proven}
		missing = Verdict{Proof: ProofMissing}
		awaited = Verdict{Proof: ProofAwaited}
		doubt   = Verdict{Proof: ProofAwaited, IsInDoubt: true}
	)
	for name, c := range map[string]struct {
		facts
		want         Verdict
		needsWitness bool
	}{
		"both have the mark":                  {facts: facts{first: yes, present: yes}, want: proven},
		"only the first answers":              {facts: facts{first: yes}, want: proven},
		"only the present one answers":        {facts: facts{present: yes}, want: proven},
		"the first lacks the mark":            {facts: facts{first: no, present: yes}, want: missing},
		"the first has a stale copy":          {facts: facts{first: stale, present: yes}, want: missing},
		"it has taken its disk along":         {facts: facts{first: gone, present: no}, want: proven},
		"its files are still there":           {facts: facts{first: yes, present: no}, want: doubt},
		"the first is silent":                 {facts: facts{present: no}, want: awaited},
		"it is shelved":                       {facts: facts{first: yes, isShelved: true}, want: proven},
		"it is shelved with a blank disk":     {facts: facts{first: no, isShelved: true}, want: missing},
		"it is shelved, and nobody answers":   {facts: facts{isShelved: true}, want: awaited},
		"proven, and both are silent":         {facts: facts{was: Proven}},
		"proven, and moved to local disks":    {facts: facts{was: Proven, first: gone, present: no}, want: proven},
		"proven, and the first has lost it":   {facts: facts{was: Proven, first: no, present: yes}, want: missing},
		"the same, while a resize renames it": {facts: facts{was: Proven, first: no, present: gone}, want: missing},
		"proven, and the present one has":     {facts: facts{was: Proven, first: yes, present: no}, want: doubt},
		"proven, and that has a stale copy":   {facts: facts{was: Proven, first: yes, present: stale}, want: doubt},
		"proven, shelved, and the first lost": {facts: facts{was: Proven, first: no, isShelved: true}, want: proven},
		"the mount is back": {
			facts: facts{was: Proven, wasInDoubt: true, first: yes, present: yes}, want: proven},
		"the doubted host falls silent": {facts: facts{was: Proven, wasInDoubt: true, first: yes}, want: doubt},

		"all fall silent":             {facts{was: Proven, wasInDoubt: true}, doubt, true},
		"nobody can see its files":    {facts{was: Proven, present: no}, doubt, true},
		"only the first says no":      {facts{was: Proven, first: no}, doubt, true},
		"a witness finds no files":    {facts{was: Proven, present: no, witness: gone}, proven, true},
		"a witness finds them":        {facts{was: Proven, first: no, present: no, witness: yes}, doubt, true},
		"a witness lacks the storage": {facts{was: Proven, present: no, witness: no}, doubt, true},
	} {
		a := Arrival{Source: "source", Since: noon, Proof: c.was, WasInDoubt: c.wasInDoubt, RebuiltOn: "first",
			Server: nova.Server{ID: "a", Host: "present"}, HasDisk: new(true), IsDeclared: new(false),
			Answers: map[string]MarkAnswer{"first": c.first, "present": c.present, "witness": c.witness}}
		if c.isShelved {
			a.Server.Host = ""
		}
		if got := a.Judge(); got != c.want || a.NeedsWitness() != c.needsWitness {
			t.Errorf("%s: got %+v, and needs a witness: %t; want %+v", name, got, a.NeedsWitness(), c.want)
		}
	}
}

func TestADiskThatCannotBeReadIsNotAbsent(t *testing.T) {
	q := instancemonitor.DiskQuestion{Instances: []string{"found", "unknown", "gone"}}
	got := MarkAnswerOf(q, instancemonitor.DiskAnswer{Found: []string{"found"}, Unknown: []string{"unknown"}})
	if !slices.Equal(got.Absent, []string{"gone"}) {
		t.Errorf("absent: got %q, want only the one that is gone", got.Absent)
	}
}

func TestAFreshMarkNeedsNoQuery(t *testing.T) {
	a := Arrival{Source: "source", Since: noon, Server: nova.Server{ID: "a", Host: "present"},
		Answers: map[string]MarkAnswer{"present": {HasAnswered: true, Mark: noon}}}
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
		"its proof is open":    {moved, ProofAwaited, []string{"first", "present"}},
		"it is proven":         {moved, Proven, []string{"first", "present"}},
		"it has stayed":        {nova.Server{Host: "first", FromImage: true}, Proven, []string{"first"}},
		"its proof is missing": {moved, ProofMissing, nil},
		"it has only volumes":  {nova.Server{Host: "present"}, "", nil},
		"it has no host":       {nova.Server{FromImage: true}, "", []string{"first"}},
		"it has not left":      {nova.Server{Host: "source", FromImage: true}, "", nil},
	} {
		a := Arrival{Source: "source", RebuiltOn: "first", Server: c.server, Proof: c.proof}
		if got := a.HostsToAsk(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
