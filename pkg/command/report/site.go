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
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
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
	// History returns what the cluster remembers of failures and fencings. It may be called often, and is nil without a
	// cluster.
	History func() (cluster.FailureHistory, error)
	// Gaps lists the sources that could not be read.
	Gaps []string
}

// ErrNoOutage means that nothing is known of a host's outages.
var ErrNoOutage = errors.New("Nova shows no evacuation from it, and no fencing of it is recorded here")

// SelectionError means that a generation or a project does not exist.
type SelectionError struct{ error }

// Site makes the reports of a controller. Create one with NewSite.
type Site struct {
	Sources
	// events and records are those of Sources, by the hosts' names in Nova, or else by their own.
	events  map[string][]event.Event
	records map[string]*record.Record
	// names and projects are the values for Facts.ProjectNames and Facts.Projects.
	names    map[string]string
	projects []string
}

// NewSite asks Keystone for the projects. project, unless it is empty, limits all reports to the instances of the
// project with this ID, or of all with this name.
func NewSite(ctx context.Context, from Sources, project string) (*Site, error) {
	s := &Site{Sources: from, events: map[string][]event.Event{}, records: map[string]*record.Record{}}
	hosts := map[string]string{} // by the name of their record
	for _, r := range s.Records {
		if r.Err == nil {
			hosts[r.Host] = cmp.Or(s.Directory.Of(r.Record).Service.Host, r.Host)
			s.records[hosts[r.Host]] = &r.Record
		}
	}
	for _, e := range s.Journal {
		if hosts[e.Host] == "" {
			hosts[e.Host] = e.Host
			if m := s.Directory.Named(e.Host); m.State == hostname.Unique {
				hosts[e.Host] = m.Service.Host
			}
		}
		if e.Host != "" && e.Host != record.AllHosts {
			s.events[hosts[e.Host]] = append(s.events[hosts[e.Host]], e)
		}
	}
	var err error
	s.names, err = s.Cloud.ProjectNames(ctx)
	if err != nil && !nova.IsDenied(err) {
		s.Gaps = append(slices.Clone(s.Gaps), fmt.Sprintf(gapNames, err))
	}
	if project != "" {
		s.projects, err = s.findProjects(project, err)
		return s, err
	}
	return s, nil
}

// findProjects returns the IDs that the value of --project stands for. namesErr is the error of listing the projects.
func (s *Site) findProjects(wanted string, namesErr error) (ids []string, err error) {
	known := map[string]string{}
	for _, e := range s.Journal { // it also has those that were deleted since
		if e.Project != "" {
			known[e.Project] = cmp.Or(e.ProjectName, known[e.Project])
		}
	}
	maps.Copy(known, s.names)
	if _, isID := known[wanted]; isID {
		return []string{wanted}, nil
	}
	for id, name := range known {
		if strings.EqualFold(name, wanted) { // as Keystone compares them
			ids = append(ids, id)
		}
	}
	switch {
	case len(ids) > 0:
		return ids, nil
	case nova.LooksLikeProjectID(wanted):
		return []string{wanted}, nil
	case namesErr != nil:
		return nil, fmt.Errorf("--project %s: use the project's ID, because its name cannot be looked up: %w",
			wanted, namesErr)
	}
	return nil, SelectionError{fmt.Errorf("--project %s: no project has this name or ID%s", wanted,
		suggest.Hint(suggest.Closest(wanted, slices.Sorted(maps.Values(known)))))}
}

// Latest returns the report of a host's fencing with the number gen, or of its last one if gen is 0.
func (s *Site) Latest(ctx context.Context, service nova.Service, gen int) (Report, error) {
	f, err := SelectFencing(s.records[service.Host], s.events[service.Host], gen, s.Here)
	if err != nil {
		return Report{}, SelectionError{err}
	}
	return s.report(ctx, service, f, s.Gaps)
}

// At returns the report of the host's outage that was in progress at a time, or else of the one nearest to it.
func (s *Site) At(ctx context.Context, service nova.Service, at time.Time) (Report, error) {
	all, err := s.outages(ctx, service.Host)
	if err != nil {
		return Report{}, err
	}
	if len(all) == 0 { // the cluster's history may still have one
		return s.Latest(ctx, service, 0)
	}
	return s.report(ctx, service, outageAt(all, at).Fencing, s.Gaps)
}

// Since returns the outages that had not ended at a time. They are those of one host, or of all if host is "".
func (s *Site) Since(ctx context.Context, host string, since time.Time) (Period, error) {
	p := Period{Since: since.UTC().Truncate(time.Second), Outages: []Report{}, Gaps: s.periodGaps(since),
		isOfProject: len(s.projects) > 0}
	hosts := []string{host}
	if host == "" {
		var err error
		if hosts, err = s.hostsSince(ctx, since); err != nil {
			return Period{}, err
		}
	}
	for _, host := range hosts {
		m := s.Directory.Named(host)
		if m.State == hostname.Ambiguous {
			p.Gaps = append(p.Gaps, fmt.Sprintf(gapUnknown, host))
			continue
		}
		m.Service.Host = cmp.Or(m.Service.Host, host) // a host that was removed keeps its evacuation records
		reports, err := s.reportsSince(ctx, m.Service, since)
		if err != nil {
			return Period{}, fmt.Errorf("host %s: %w", host, err)
		}
		p.add(reports)
	}
	slices.SortStableFunc(p.Outages, func(a, b Report) int { return a.Fenced.Compare(b.Fenced) })
	return p, nil
}

// periodGaps returns the gaps of a Period that concern all hosts.
func (s *Site) periodGaps(since time.Time) []string {
	gaps := append([]string{}, s.Gaps...)
	switch {
	case len(s.Journal) == 0:
		return append(gaps, fmt.Sprintf(gapShort, "", "is empty"))
	case s.Journal[0].Time.After(since):
		return append(gaps, fmt.Sprintf(gapShort, " before "+s.Journal[0].Time.UTC().Format(time.RFC3339),
			"begins then"))
	}
	return gaps
}

// hostsSince returns the sorted names of the hosts that may have had an outage since a time.
func (s *Site) hostsSince(ctx context.Context, since time.Time) ([]string, error) {
	evacuations, err := s.Cloud.RecentEvacuations(ctx, s.Now().Sub(since))
	var hosts []string
	for _, m := range evacuations {
		if !slices.Contains(hosts, m.Source) {
			hosts = append(hosts, m.Source)
			s.renameRemoved(m.Source)
		}
	}
	hosts = slices.AppendSeq(hosts, maps.Keys(s.records))
	for host, events := range s.events {
		if slices.ContainsFunc(events, func(e event.Event) bool { return e.Gen > 0 && !e.Time.Before(since) }) {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), err
}

// renameRemoved files the events and the record of a host whose service was deleted under its former name in Nova.
func (s *Site) renameRemoved(host string) {
	for _, alias := range slices.Sorted(maps.Keys(s.events)) {
		isRemoved := s.Directory.Named(alias).State == hostname.Unknown
		if alias == host || !isRemoved || !hostname.Matches(alias, host) {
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

// reportsSince returns the reports of a host's outages that had not ended at a time, oldest first.
func (s *Site) reportsSince(ctx context.Context, service nova.Service, since time.Time) (reports []Report, err error) {
	all, err := s.outages(ctx, service.Host)
	if err != nil {
		return nil, err
	}
	for _, o := range all {
		if !o.lastsUntil(since) {
			continue
		}
		r, err := s.report(ctx, service, o.Fencing, nil)
		if err != nil {
			return nil, err
		}
		reports = append(reports, r)
	}
	return reports, nil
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

// report gathers the facts of a fencing, and builds its report, which also has the given gaps.
func (s *Site) report(ctx context.Context, service nova.Service, f Fencing, gaps []string) (Report, error) {
	gaps = slices.Clone(gaps)
	if s.History != nil && f.Record == nil {
		history, err := s.History()
		if err != nil && f.Since.IsZero() {
			gaps = append(gaps, fmt.Sprintf(gapHistory, err))
		}
		f = f.withHistory(history, service.Host)
	}
	facts, err := Gather(ctx, s.Cloud, service, f, s.Now)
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
	facts.Gaps, facts.ProjectNames, facts.Projects = append(facts.Gaps, gaps...), s.names, s.projects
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
