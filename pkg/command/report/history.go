package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file reads a host's outages from the history, and asks Nova about those that are open or missing there. The
// command and the Keeper both do that, and the Keeper stores the result.

// kept is an outage in the history. Every later release has to read its JSON: keys may be added, but never renamed.
type kept struct {
	// Began and Until enclose what is known to belong to the outage, by Nova's clock.
	Began time.Time `json:"began"`
	Until time.Time `json:"until"`
	// Finished is true if nothing of the outage is expected to change.
	Finished bool `json:"finished"`
	// JournalRead is the time up to which the report has the events of its controller, by that machine's clock.
	JournalRead time.Time `json:"journal_read"`
	// The host failed between StartEarliest and StartLatest, if StartFrom is a sign of life. WasSilent is true if it
	// kept its power for a while.
	StartEarliest time.Time         `json:"start_earliest"`
	StartLatest   time.Time         `json:"start_latest"`
	StartFrom     InterruptionStart `json:"start_from"`
	WasSilent     bool              `json:"was_silent,omitempty"`
	Report        Report            `json:"report"`

	// files are those of this machine's history that it was read from. isNew is true if Nova was asked about it since.
	files []archive.Entry
	isNew bool
}

// file is an outage's file in one of Sources.Archives.
type file struct {
	archive.Entry
	dir archive.Dir
}

// maxVerificationTime is how long after a report's fencing an open verification keeps the outage open. The supervisors
// follow a finding for a day.
const maxVerificationTime = 25 * time.Hour

// newKept returns an outage with a report that was just built or merged. Its times are by Nova's clock.
func newKept(r Report, began, ended time.Time) kept {
	k := kept{Began: timing.Earlier(began, r.Fenced), Until: timing.Later(ended, r.Fenced), Report: r, isNew: true}
	for _, i := range r.Instances {
		o := i.Interruption
		k.Began = timing.Earlier(k.Began, cmp.Or(o.DownFrom, k.Began))
		k.Until = timing.Later(k.Until, timing.Later(o.DownUntil, o.Ended))
		if n := len(i.Attempts); n > 0 {
			k.Until = timing.Later(k.Until, i.Attempts[n-1].Began)
		}
	}
	k.Finished = r.Phase == "" && !r.isGrowing()
	if r.Phase != "" {
		k.Until = r.Generated
	}
	return k
}

// isGrowing reports whether a downtime may grow without an event in the journal.
func (r Report) isGrowing() bool {
	return slices.ContainsFunc(r.Instances, func(i Instance) bool {
		isDown := i.State.down() && !i.Stopped && r.Superseded.IsZero()
		isFollowed := i.Verification.State.Open() && r.Generated.Sub(cmp.Or(i.Since, r.Fenced)) < maxVerificationTime
		return isDown || isFollowed
	})
}

// covers reports whether a fencing or an evacuation at a time belongs to the outage.
func (k kept) covers(t time.Time) bool {
	until := timing.Earlier(k.Until, cmp.Or(k.Report.Superseded, k.Until))
	return !t.Before(k.Began.Add(-timing.ClockMargin)) && !t.After(until)
}

// is reports whether two outages are the same. If only Nova has shown one of them, its time decides.
func (k kept) is(other kept) bool {
	a, b := k.Report, other.Report
	if a.Gen > 0 && b.Gen > 0 {
		return a.ID == b.ID && a.Gen == b.Gen
	}
	return a.Gen == 0 && other.covers(a.Fenced) || b.Gen == 0 && k.covers(b.Fenced)
}

// with returns what two versions of an outage know together.
func (k kept) with(other kept) kept {
	older, newer := k, other
	if newer.Report.Generated.Before(older.Report.Generated) {
		older, newer = newer, older
	}
	both := newKept(mergeReports(older.Report, newer.Report), timing.Earlier(k.Began, other.Began),
		timing.Later(k.Until, other.Until))
	both.JournalRead, both.files = timing.Later(k.JournalRead, other.JournalRead), slices.Concat(k.files, other.files)
	both.isNew = k.isNew || other.isNew
	isOfTwoControllers := !both.isNew && len(k.files) != len(other.files)
	if isOfTwoControllers && len(older.Report.Gaps) < len(newer.Report.Gaps) {
		both.Report.Gaps = older.Report.Gaps
	}
	return both
}

// addOutage adds an outage to those of its host, or merges it with its other version.
func addOutage(all []kept, k kept) []kept {
	n := slices.IndexFunc(all, k.is)
	if n < 0 {
		return append(all, k)
	}
	all[n] = all[n].with(k)
	return all
}

// save stores an outage in place of its earlier versions.
func (k kept) save(dir archive.Dir) error {
	r := k.Report
	k.StartEarliest, k.StartLatest, k.StartFrom, k.WasSilent = r.start.earliest, r.start.latest, r.start.from, r.wasSilent
	e := archive.Entry{Host: r.Host, Key: fmt.Sprintf("%s.%d", cmp.Or(r.ID, "nova"), r.Gen), From: k.Began}
	if k.Finished {
		e.To = k.Until
	}
	return dir.Save(e, k, k.files...)
}

// load is the reverse of save.
func (f file) load() (k kept, err error) {
	if err := f.dir.Load(f.Entry, &k); err != nil {
		return kept{}, err
	}
	r := &k.Report
	r.start, r.wasSilent = start{interval{k.StartEarliest, k.StartLatest}, k.StartFrom}, k.WasSilent
	r.hasVerification, r.Instances = true, slices.Clone(r.Instances) // the decoder has left room for more
	for n, i := range r.Instances {
		r.Instances[n].cause = i.Why
	}
	return k, nil
}

// listArchives sets files and watches.
func (s *Site) listArchives() {
	s.files = map[string][]file{}
	for _, dir := range s.Archives {
		entries, entriesErr := dir.Entries()
		watch, watchErr := dir.Watch()
		if err := cmp.Or(entriesErr, watchErr); err != nil {
			s.Gaps = append(s.Gaps, fmt.Sprintf(gapUnreadable, err))
		}
		s.watches = append(s.watches, watch)
		for _, e := range entries {
			s.files[e.Host] = append(s.files[e.Host], file{e, dir})
		}
	}
	for host, files := range s.files {
		slices.SortStableFunc(files, func(a, b file) int { return a.From.Compare(b.From) })
		s.renameRemoved(host)
	}
}

// stored returns a host's outages in the histories that overlap a span, or are open. A damaged file becomes a gap.
// isWhole is false if a file could not be read.
func (s *Site) stored(host string, within span) (all []kept, isWhole bool) {
	isWhole = true
	for _, f := range s.files[host] {
		if !within.overlaps(f.From, f.To) {
			continue
		}
		k, err := f.load()
		if err != nil {
			isWhole = false
			if !errors.Is(err, fs.ErrNotExist) { // its supervisor may just have replaced it
				s.Gaps = append(s.Gaps, fmt.Sprintf(gapUnreadable, err))
			}
			continue
		}
		if f.dir == s.Archives[0] {
			k.files = []archive.Entry{f.Entry}
		} else {
			k.JournalRead = time.Time{}
		}
		all = addOutage(all, k)
	}
	return all, isWhole
}

// outline returns what is known of an outage before Nova is asked about it.
func (s *Site) outline(o pastOutage) kept {
	began := s.toNovaClock(o.began)
	return kept{Began: began, Until: s.toNovaClock(cmp.Or(o.ended, s.Now())),
		Report: Report{ID: o.ID, Gen: o.Gen, Fenced: began}}
}

// toNovaClock and toOwnClock convert between this machine's clock and Nova's.
func (s *Site) toNovaClock(t time.Time) time.Time { return t.Add(clockOffset(s.Cloud.Skew())).UTC() }

func (s *Site) toOwnClock(t time.Time) time.Time { return t.Add(-clockOffset(s.Cloud.Skew())) }

// unkeptEvacuations returns, by host, Nova's evacuation records that may belong to a span's outages, and that no Keeper
// has looked at. It asks Nova only if the span reaches beyond what this machine has kept.
func (s *Site) unkeptEvacuations(ctx context.Context, within span) (map[string][]nova.Migration, error) {
	from := within.from
	if len(s.watches) > 0 && s.watches[0].Kept != (archive.Span{}) && !from.Before(s.watches[0].Kept.From) {
		from = timing.Later(from, s.watches[0].Kept.To)
	}
	if !within.to.IsZero() && !from.Before(within.to) {
		return nil, nil
	}
	evacuations, err := s.Cloud.RecentEvacuations(ctx, s.Now().Sub(from)+timing.ClockMargin)
	byHost := map[string][]nova.Migration{}
	for _, m := range evacuations {
		if byHost[m.Source] == nil {
			s.renameRemoved(m.Source)
		}
		byHost[m.Source] = append(byHost[m.Source], m)
	}
	return byHost, err
}

// hostOutages is outagesIn for the report of one outage.
func (s *Site) hostOutages(ctx context.Context, service nova.Service, within span) ([]kept, error) {
	unkept, err := s.unkeptEvacuations(ctx, within)
	if err != nil {
		return nil, err
	}
	return s.outagesIn(ctx, service, within, unkept[service.Host], alwaysDue)
}

// alwaysDue asks Nova about every open outage.
func alwaysDue(kept) bool { return true }

// outagesIn returns a host's outages that overlap a span or are open, oldest first. unkept are the host's result of
// unkeptEvacuations. Nova is asked about an outage that the histories lack, of which the journal has news, or that is
// open and for which isDue returns true. After an error, the result has the outages up to then.
func (s *Site) outagesIn(
	ctx context.Context, service nova.Service, within span, unkept []nova.Migration, isDue func(open kept) bool,
) (all []kept, err error) {
	host := service.Host
	all, isWhole := s.stored(host, within)
	defer func() {
		slices.SortStableFunc(all, func(a, b kept) int { return a.Report.Fenced.Compare(b.Report.Fenced) })
	}()
	find := func(o pastOutage) int { return slices.IndexFunc(all, s.outline(o).is) }
	isOpenAndDue := func(k kept) bool {
		hasLostItsRecord := k.Report.Phase != "" && s.records[host] == nil
		return !k.Finished && !k.isNew && (hasLostItsRecord || isDue(k))
	}
	needsNova := func(o pastOutage) bool {
		n := find(o)
		if n < 0 {
			return within.overlaps(s.outline(o).Began, s.outline(o).Until)
		}
		k := all[n]
		hasOtherRecord := (o.Record != nil) != (k.Report.Phase != "")
		return isOpenAndDue(k) || !k.isNew && (hasOtherRecord || s.hasNews(host, o, k))
	}
	isUnknown := func(m nova.Migration) bool {
		isKept := slices.ContainsFunc(all, func(k kept) bool { return k.covers(m.Created) })
		return !isKept && within.overlaps(m.Created.Add(-maxEvacuationGap), time.Time{})
	}
	journaled := outagesOf(s.records[host], s.events[host], s.Here, nil, s.Cloud.Skew())
	if isWhole && !slices.ContainsFunc(journaled, needsNova) && !slices.ContainsFunc(unkept, isUnknown) &&
		!slices.ContainsFunc(all, isOpenAndDue) {
		return all, nil
	}
	known, err := s.outages(ctx, host)
	if err != nil {
		return all, err
	}
	for _, o := range known {
		if !needsNova(o) {
			continue
		}
		if n := find(o); n >= 0 {
			for _, i := range all[n].Report.Instances {
				o.Instances = append(o.Instances, i.ID)
			}
		}
		r, err := s.report(ctx, service, o.Fencing)
		if err != nil {
			return all, err
		}
		k := newKept(r, s.outline(o).Began, s.outline(o).Until)
		if r.Gen != o.Gen { // Nova has shown a later fencing, which the journal lacks
			k = newKept(r, r.Fenced, r.Fenced)
		}
		k.JournalRead = s.JournalRead
		all = addOutage(all, k)
	}
	for n, k := range all {
		if isOpenAndDue(k) { // neither the journal nor Nova has it any more
			all[n].Finished, all[n].isNew, all[n].Report.Phase = true, true, ""
		}
	}
	return all, nil
}

// hasNews reports whether the journal has an event of an outage that its stored version lacks. A verification may
// follow the end of its fencing.
func (s *Site) hasNews(host string, o pastOutage, k kept) bool {
	for _, e := range slices.Backward(s.events[host]) {
		if !e.Time.After(k.JournalRead) {
			return false
		}
		isOfFencing := e.Gen > 0 && e.Gen == o.Gen && e.ID == o.ID
		isAwaited := !k.Finished || s.toNovaClock(e.Time).Before(k.Until.Add(restartWindow))
		if isOfFencing || e.IsVerification() && isAwaited {
			return true
		}
	}
	return false
}
