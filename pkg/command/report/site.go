package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Cloud is the part of nova.Client that a Site uses.
type Cloud interface {
	Nova
	verify.API
	verify.DiskAPI
	RecentEvacuations(ctx context.Context, within time.Duration) ([]nova.Migration, error)
	ProjectNames(ctx context.Context) (map[string]string, error)
}

// Sources are what one controller can tell of the outages.
type Sources struct {
	Cloud Cloud
	// Directory has Nova's compute services.
	Directory hostname.Directory
	Records   []record.Stored
	// Verifications are the stored ones, and VerifyTimeout is the parameter verify_timeout.
	Verifications []verify.Verification
	VerifyTimeout time.Duration
	// Journal has the events of this machine, whose name is Here, and whose clock is Now.
	Journal []event.Event
	Here    string
	Now     func() time.Time
	// JournalRead is a time just before Journal and Records were read.
	JournalRead time.Time
	// History returns what the cluster remembers of failures and fencings. It may be called often, and is nil without a
	// cluster.
	History func() (cluster.FailureHistory, error)
	// Archives are the histories to read. The first is this machine's.
	Archives []archive.Dir
	// Gaps lists the sources that could not be read.
	Gaps []string
}

// ErrNoOutage means that nothing is known of a host's outages.
var ErrNoOutage = errors.New("Nova shows no evacuation from it, and no fencing of it is recorded here")

// SelectionError means that a generation or a project does not exist, or is ambiguous.
type SelectionError struct{ error }

// Site makes the reports of a controller. Create one with NewSite.
type Site struct {
	Sources
	// events and records are those of Sources, by the hosts' names in Nova, or else by their own.
	events  map[string][]event.Event
	records map[string]*record.Record
	// journalBegan is the time of the journal's first event, or zero. Journal itself is dropped: a full one takes 12 MB,
	// and a Keeper has its Site for minutes.
	journalBegan time.Time
	// names and fencings are the values for Facts.ProjectNames and Facts.Fencings.
	names    map[string]string
	fencings map[string][]time.Time
	// project is the ID of the project to which all reports are limited, or "".
	project string
	// files has the outages of Archives, by host. watches has the Watch of each archive.
	files   map[string][]file
	watches []archive.Watch
	// concurrency limits the concurrent requests to Nova.
	concurrency int
}

// NewSite asks Keystone for the projects. project, unless it is empty, limits all reports to the instances of the
// project with this ID or name.
func NewSite(ctx context.Context, from Sources, project string) (*Site, error) {
	s := &Site{Sources: from, events: map[string][]event.Event{}, records: map[string]*record.Record{},
		fencings: map[string][]time.Time{}, concurrency: maxConcurrentRequests}
	s.Gaps, s.Journal = slices.Clone(s.Gaps), nil
	if len(from.Journal) > 0 {
		s.journalBegan = from.Journal[0].Time
	}
	hosts := map[string]string{} // by the name of their record
	for _, r := range s.Records {
		if r.Err == nil {
			hosts[r.Host] = cmp.Or(s.Directory.Of(r.Record).Service.Host, r.Host)
			s.records[hosts[r.Host]] = &r.Record
			s.fencings[hosts[r.Host]] = []time.Time{r.Since}
		}
	}
	for _, e := range from.Journal {
		if hosts[e.Host] == "" {
			hosts[e.Host] = e.Host
			if m := s.Directory.Named(e.Host); m.State == hostname.Unique {
				hosts[e.Host] = m.Service.Host
			}
		}
		if e.Host != "" && e.Host != record.AllHosts {
			s.events[hosts[e.Host]] = append(s.events[hosts[e.Host]], e)
		}
		if e.Name == event.Fenced {
			s.fencings[hosts[e.Host]] = append(s.fencings[hosts[e.Host]], e.Since)
		}
	}
	s.listArchives()
	var err error
	s.names, err = s.Cloud.ProjectNames(ctx)
	if err != nil && !nova.IsDenied(err) {
		s.Gaps = append(s.Gaps, fmt.Sprintf(gapNames, err))
	}
	if project != "" {
		s.project, err = s.findProject(project, from.Journal, err)
		return s, err
	}
	return s, nil
}

// findProject returns the ID that the value of --project stands for. namesErr is the error of listing the projects.
func (s *Site) findProject(wanted string, journal []event.Event, namesErr error) (string, error) {
	known := map[string]string{}
	for _, e := range journal { // it also has those that were deleted since
		if e.Project != "" {
			known[e.Project] = cmp.Or(e.ProjectName, known[e.Project])
		}
	}
	maps.Copy(known, s.names)
	if _, isID := known[wanted]; isID {
		return wanted, nil
	}
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(known)) {
		if strings.EqualFold(known[id], wanted) { // as Keystone compares them
			ids = append(ids, id)
		}
	}
	switch {
	case len(ids) == 1:
		return ids[0], nil
	case len(ids) > 1: // each domain may have one, and they may be different customers
		return "", SelectionError{fmt.Errorf("--project %s: %d projects have or had this name; use one of their IDs: %s",
			wanted, len(ids), strings.Join(ids, ", "))}
	case nova.LooksLikeProjectID(wanted):
		return wanted, nil
	case namesErr != nil:
		return "", fmt.Errorf("--project %s: use the project's ID, because its name cannot be looked up: %w",
			wanted, namesErr)
	}
	return "", SelectionError{fmt.Errorf("--project %s: no project has this name or ID%s", wanted,
		suggest.Hint(suggest.Closest(wanted, slices.Sorted(maps.Values(known)))))}
}

// RemovedHost returns the service of a host that Nova no longer has. It has only the name under which the history
// knows the host, or else the given one.
func (s *Site) RemovedHost(name string) nova.Service {
	matches := slices.DeleteFunc(slices.Collect(maps.Keys(s.files)), func(host string) bool {
		return !hostname.Matches(name, host)
	})
	if len(matches) == 1 {
		name = matches[0]
	}
	s.renameRemoved(name)
	return nova.Service{Host: name}
}

// Remembers reports whether the history or the journal has anything of a host.
func (s *Site) Remembers(host string) bool { return len(s.files[host]) > 0 || len(s.events[host]) > 0 }

// Latest returns the report of a host's fencing with the number gen, or of its last one if gen is 0.
func (s *Site) Latest(ctx context.Context, service nova.Service, gen int) (Report, error) {
	if files := s.files[service.Host]; len(files) > 0 {
		from := files[len(files)-1].From
		if gen != 0 {
			from = files[0].From
		}
		all, err := s.hostOutages(ctx, service, span{from: from})
		if err != nil {
			return Report{}, err
		}
		for _, k := range slices.Backward(all) {
			if gen == 0 || k.Report.Gen == gen {
				return s.single(k.Report), nil
			}
		}
	}
	f, err := SelectFencing(s.records[service.Host], s.events[service.Host], gen, s.Here)
	if err != nil {
		return Report{}, SelectionError{err}
	}
	r, err := s.report(ctx, service, f)
	return s.single(r), err
}

// At returns the report of the host's outage that was in progress at a time, or else of the one nearest to it.
func (s *Site) At(ctx context.Context, service nova.Service, at time.Time) (Report, error) {
	var candidates []pastOutage
	isFinished := false
	for _, f := range s.files[service.Host] {
		o := pastOutage{began: s.toOwnClock(f.From), ended: s.toOwnClock(cmp.Or(f.To, f.From))}
		candidates = append(candidates, o)
		isFinished = isFinished || !f.IsOpen() && !at.Before(o.began) && o.lastsUntil(at)
	}
	if !isFinished {
		others, err := s.outages(ctx, service.Host)
		if err != nil {
			return Report{}, err
		}
		candidates = append(candidates, others...)
	}
	if len(candidates) == 0 { // the cluster's history may still have one
		return s.Latest(ctx, service, 0)
	}
	nearest := s.outline(candidates[outageAt(candidates, at)])
	until := timing.Later(nearest.Began, timing.Earlier(s.toNovaClock(at), nearest.Until))
	all, err := s.hostOutages(ctx, service, span{nearest.Began, until.Add(timing.ClockMargin)})
	switch {
	case err != nil:
		return Report{}, err
	case len(all) == 0 && len(s.Gaps) > 0:
		return Report{}, fmt.Errorf("missing: %s", strings.Join(s.Gaps, "; "))
	case len(all) == 0:
		return Report{}, ErrNoOutage
	}
	candidates = nil
	for _, k := range all {
		if k.Report.Gen > 1 { // its downtimes begin with the first generation
			k.Began = k.Report.Fenced
		}
		candidates = append(candidates, pastOutage{began: s.toOwnClock(k.Began), ended: s.toOwnClock(k.Until)})
	}
	return s.single(all[outageAt(candidates, at)].Report), nil
}

// single returns a report as it is shown by itself: with the gaps of the sources.
func (s *Site) single(r Report) Report {
	r = s.shown(r)
	r.Gaps = append(r.Gaps, s.Gaps...)
	return r
}

// shown returns a report with the projects' present names, and limited to the selected project.
func (s *Site) shown(r Report) Report {
	for n, i := range r.Instances {
		r.Instances[n].ProjectName = cmp.Or(s.names[i.Project], i.ProjectName)
	}
	if s.project != "" {
		return r.ofProject(s.project)
	}
	return r
}

// Between returns the outages that had not ended at since, and had begun before until, unless that is zero. They are
// those of one host, or of all if host is "".
func (s *Site) Between(ctx context.Context, host string, since, until time.Time) (Period, error) {
	p := Period{Since: since.UTC().Truncate(time.Second), Until: until.UTC().Truncate(time.Second),
		Outages: []Report{}, project: s.project, projectName: s.names[s.project]}
	within := span{p.Since, p.Until}
	unkept, err := s.unkeptEvacuations(ctx, within)
	if err != nil {
		return Period{}, err
	}
	hosts := []string{host}
	if host == "" {
		hosts = s.hostsIn(within, unkept)
	}
	for _, host := range hosts {
		service, isClear := s.serviceOf(host)
		if !isClear {
			s.Gaps = append(s.Gaps, fmt.Sprintf(gapUnknown, host))
			continue
		}
		all, err := s.outagesIn(ctx, service, within, unkept[service.Host], alwaysDue)
		if err != nil {
			return Period{}, fmt.Errorf("host %s: %w", host, err)
		}
		var reports []Report
		for _, k := range all {
			if within.overlaps(k.Began, k.Until) {
				reports = append(reports, s.shown(k.Report))
			}
		}
		p.add(reports)
	}
	slices.SortStableFunc(p.Outages, func(a, b Report) int { return a.Fenced.Compare(b.Fenced) })
	p.sum()
	s.noteMissed(&p)
	return p, nil
}

// serviceOf returns a host's nova-compute, or false if the name is ambiguous. That of a removed host has only its name.
func (s *Site) serviceOf(host string) (service nova.Service, isClear bool) {
	m := s.Directory.Named(host)
	if len(s.files[host]) > 0 && m.Service.Host != host { // another host may have a similar name by now
		return nova.Service{Host: host}, true
	}
	m.Service.Host = cmp.Or(m.Service.Host, host)
	return m.Service, m.State != hostname.Ambiguous
}

// maxMissedInText is how many missed times a gap lists. The JSON has all.
const maxMissedInText = 10

// noteMissed sets the times that no history has watched, and the gaps that concern all hosts.
func (s *Site) noteMissed(p *Period) {
	var periods []archive.Span
	var controllers []string
	for _, w := range s.watches {
		if len(w.Periods) > 0 {
			periods, controllers = append(periods, w.Periods...), append(controllers, w.Controller)
		}
	}
	now := s.Now().UTC().Truncate(time.Second)
	whole := archive.Span{From: p.Since, To: timing.Earlier(cmp.Or(p.Until, now), now)}
	p.Gaps = append([]string{}, s.Gaps...)
	p.Missed = append([]archive.Span{}, archive.Missed(whole, periods)...)
	if n := len(p.Missed); n > 0 && len(periods) > 0 && now.Sub(p.Missed[n-1].From) < 2*watchInterval {
		if last := p.Missed[n-1]; last.To.Equal(whole.To) { // a running supervisor has yet to write that down
			p.Missed = p.Missed[:n-1]
		}
	}
	var times []string
	for _, m := range p.Missed {
		times = append(times, "from "+m.From.UTC().Format(time.RFC3339)+" to "+m.To.UTC().Format(time.RFC3339))
	}
	switch {
	case len(periods) == 0 && s.journalBegan.IsZero():
		p.Gaps = append(p.Gaps, fmt.Sprintf(gapShort, "", "is empty"))
	case len(times) == 0, len(periods) == 0 && !s.journalBegan.After(p.Since):
	case len(periods) == 0:
		p.Gaps = append(p.Gaps, fmt.Sprintf(gapShort, " before "+s.journalBegan.UTC().Format(time.RFC3339),
			"begins then, and it has no history"))
	case len(controllers) == 1:
		p.Gaps = append(p.Gaps, fmt.Sprintf(gapMissed, hostname.Abridged(times, maxMissedInText), controllers[0]+" was"))
	default:
		p.Gaps = append(p.Gaps, fmt.Sprintf(gapMissed, hostname.Abridged(times, maxMissedInText),
			hostname.Few(controllers)+" were"))
	}
}

// hostsIn returns the sorted names of the hosts that may have had an outage within a span.
func (s *Site) hostsIn(within span, unkept map[string][]nova.Migration) []string {
	hosts := slices.AppendSeq(slices.Collect(maps.Keys(unkept)), maps.Keys(s.records))
	for host, events := range s.events {
		if slices.ContainsFunc(events, func(e event.Event) bool { return e.Gen > 0 && !e.Time.Before(within.from) }) {
			hosts = append(hosts, host)
		}
	}
	for host, files := range s.files {
		if slices.ContainsFunc(files, func(f file) bool { return within.overlaps(f.From, f.To) }) {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// renameRemoved files the events and the record of a host whose service was deleted under its former name in Nova.
func (s *Site) renameRemoved(host string) {
	for _, alias := range slices.Sorted(maps.Keys(s.events)) {
		if alias == host || !hostname.Matches(alias, host) || s.Directory.Named(alias).State != hostname.Unknown {
			continue
		}
		s.events[host] = append(s.events[host], s.events[alias]...)
		if r := s.records[alias]; r != nil {
			s.records[host] = r
		}
		delete(s.events, alias)
		delete(s.records, alias)
	}
}

// outages returns all known outages of a host, oldest first.
func (s *Site) outages(ctx context.Context, host string) ([]pastOutage, error) {
	evacuations, err := s.Cloud.Evacuations(ctx, host, time.Time{})
	if err != nil {
		return nil, err
	}
	evacuations = slices.DeleteFunc(evacuations, func(m nova.Migration) bool { return m.Source != host })
	return outagesOf(s.records[host], s.events[host], s.Here, evacuations, s.Cloud.Skew()), nil
}

// report gathers the facts of a fencing, and builds its report.
func (s *Site) report(ctx context.Context, service nova.Service, f Fencing) (Report, error) {
	var gaps []string
	if s.History != nil && f.Record == nil {
		history, err := s.History()
		if err != nil && f.Since.IsZero() {
			gaps = append(gaps, fmt.Sprintf(gapHistory, err))
		}
		f = f.withHistory(history, service.Host)
	}
	facts, err := gather(ctx, s.Cloud, service, f, s.Now, s.concurrency)
	if err != nil {
		return Report{}, err
	}
	f = facts.Fencing
	if f.Since.IsZero() && len(facts.Migrations) == 0 {
		return Report{}, ErrNoOutage
	}
	verifier := Verifier{Stored: s.Verifications, API: s.Cloud, Timeout: s.VerifyTimeout}
	verifier.Verify(ctx, &facts)
	verifier.JudgeDisks(ctx, &facts, s.Cloud)
	if s.History != nil && f.Failure.IsZero() && !f.Since.IsZero() && f.Gen <= 1 && f.Reboot.IsZero() {
		history, err := s.History()
		if err != nil {
			gaps = append(gaps, fmt.Sprintf(gapFailure, err))
		}
		facts.Fencing.Failure = history.Before(cmp.Or(f.Node, hostname.NodeIn(history.Config, service.Host)), f.Since)
	}
	facts.Gaps, facts.ProjectNames, facts.Fencings = append(facts.Gaps, gaps...), s.names, s.fencings
	return Build(facts), ctx.Err()
}

// withHistory returns the fencing with the History of a host, which has that name in Nova.
func (f Fencing) withHistory(history cluster.FailureHistory, host string) Fencing {
	node := hostname.NodeIn(history.Config, host)
	for _, past := range history.Fencings {
		if !past.Failed && (past.Target == node || hostname.Matches(past.Target, host)) {
			f.History, f.MayBeSpared = append(f.History, past.Completed), past.MayRun
		}
	}
	return f
}
