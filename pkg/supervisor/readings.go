package supervisor

import (
	"maps"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
)

// This file tells the status what the supervisor has read, and what it has not. It sends no query.

// Unread returns the sources of which Status may lack something. Call it before Status, whose result is then at least
// as new.
func (s *Supervisor) Unread() (u status.Unread) {
	_, hasServices := s.findings.FreshServices()
	hasHosts := len(s.findings.Account().Hosts) > 0
	u = u.With(status.SourceRecords, !s.hasRecords.Load() || s.Healthy() != nil)
	u = u.With(status.SourceCluster, s.does(Accounting) && !s.monitor.HasObserved())
	u = u.With(status.SourceCluster, s.facts.HasLeaseLapsed())
	u = u.With(status.SourceNova, !hasServices || s.facts.NovaHangs())
	_, areVerificationsRead := s.findings.Verifications()
	u = u.With(status.SourceVerifications, s.does(Verifying) && !areVerificationsRead)
	u = u.With(status.SourceMonitors, hasHosts && s.does(AskingMonitors) && !s.findings.OfGuests().IsSettled)
	u = u.With(status.SourceDisks, hasHosts && s.does(FindingDisks) && !s.monitor.HasJudgedDisks())
	hasNetworks := s.does(Verifying) && (hasHosts || !s.does(Accounting))
	return u.With(status.SourceNetworks, hasNetworks && !s.networks.IsSettled())
}

// Site returns what a warnings.Watcher and a bmclog.Reader need of the supervisor.
func (s *Supervisor) Site() warnings.Site {
	services, _ := s.findings.FreshServices()
	site := warnings.Site{Records: s.facts.CachedRecords(), Directory: s.facts.Directory(services)}
	site.MismatchedBMCs = s.findings.OfBMCs().Mismatched
	if !s.does(Accounting) {
		return site
	}
	account, view := s.findings.Account(), s.facts.Views.Last()
	site.Census, site.Rank, site.Departures = &account.Census, s.facts.Rank(view), account.Departures
	if account.Census.Starting || !view.Quorum {
		return site
	}
	site.Controllers, site.Fencings = maps.Clone(view.Nodes), s.facts.Controllers.Fencings()
	maps.DeleteFunc(site.Controllers, func(_ string, n cluster.Node) bool { return n.Remote })
	for _, h := range account.Hosts {
		delete(site.Controllers, h.Node)
	}
	return site
}
