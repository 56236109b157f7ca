package supervisor

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file tells the status what the supervisor has read, and what it has not. It sends no query.

// readings has the outcomes of the last queries.
type readings struct {
	hasRecords atomic.Bool
	services   atomic.Pointer[serviceList]
}

// serviceList is a result of listing Nova's services.
type serviceList struct {
	services []nova.Service
	err      error
	at       time.Time
}

// beforeVerifying stands for the verifier's results until it has read the stored ones.
var beforeVerifying []verify.Verification

// freshServices returns the last list of Nova's services, unless it has failed or a host may have gone down since.
func (s *Supervisor) freshServices() (services []nova.Service, isFresh bool) {
	last := s.readings.services.Load()
	if last == nil || last.err != nil || s.Now().Sub(last.at) > timing.ServiceDownTime {
		return nil, false
	}
	return last.services, true
}

// Unread returns the sources of which Status may lack something. Call it before Status, whose result is then at least
// as new.
func (s *Supervisor) Unread() (u status.Unread) {
	_, hasServices := s.freshServices()
	hasHosts := len(s.account().Hosts) > 0
	u = u.With(status.SourceRecords, !s.readings.hasRecords.Load() || s.Healthy() != nil)
	u = u.With(status.SourceCluster, s.monitor != nil && !s.monitor.HasObserved())
	u = u.With(status.SourceCluster, s.facts.HasLeaseLapsed())
	u = u.With(status.SourceNova, !hasServices || s.facts.NovaHangs())
	u = u.With(status.SourceVerifications, s.verifier != nil && s.verifications.Load() == &beforeVerifying)
	u = u.With(status.SourceMonitors, hasHosts && s.guests != nil && !s.guestFindings().IsSettled)
	u = u.With(status.SourceDisks, hasHosts && s.does(FindingDisks) && !s.monitor.HasJudgedDisks())
	hasNetworks := s.networks != nil && (hasHosts || s.monitor == nil)
	return u.With(status.SourceNetworks, hasNetworks && !s.networks.IsSettled())
}

// Site returns what a warnings.Watcher and a bmclog.Reader need of the supervisor.
func (s *Supervisor) Site() warnings.Site {
	services, _ := s.freshServices()
	site := warnings.Site{Records: s.facts.CachedRecords(), Directory: s.facts.Directory(services)}
	site.MismatchedBMCs = s.bmcs.Findings().Mismatched
	if s.monitor == nil {
		return site
	}
	account, view := s.account(), s.facts.Views.Last()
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
