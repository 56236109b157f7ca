package check

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// unprotectedCauses are the causes of unprotected hosts that no other topic reports.
var unprotectedCauses = []status.Cause{status.NotMonitored, status.Unknown, status.Unhealthy, status.Unfenceable}

// checkUnrecordedHosts reports the hosts that status lists although they have no record. A single host is only a
// warning, because the supervisors' own alerts page for instances that are down.
func (ck *checker) checkUnrecordedHosts(f Facts) {
	if f.StatusErr != nil {
		ck.add(Warning, Hosts, "", "It is unknown whether the hosts are protected: "+oneLine(f.StatusErr),
			"run nova-evac check on a controller whose supervisor runs")
	}
	for _, w := range (status.Warnings{MismatchedBMCs: f.MismatchedBMCs}).Open() {
		lines := record.Lines(w.Text)
		ck.add(Warning, Power, soleName(w.Hosts), lines[0], lines[1])
	}
	var texts []string
	hosts := map[string][]string{}
	for _, h := range f.StatusHosts {
		if h.Cause == status.Unfenceable && h.Host == record.AllHosts {
			ck.add(Broken, Power, "", h.WaitingFor, "nova-evac status")
			continue
		}
		if h.Cause == status.WrongBMC {
			ck.add(Broken, Power, h.Host, h.WaitingFor, "nova-evac status "+h.Host)
			continue
		}
		if h.Phase != status.Unfenced && h.Phase != status.Guests &&
			(h.Phase != status.Unprotected || !slices.Contains(unprotectedCauses, h.Cause)) {
			continue
		}
		if hosts[h.WaitingFor] == nil {
			texts = append(texts, h.WaitingFor)
		}
		hosts[h.WaitingFor] = append(hosts[h.WaitingFor], h.Host)
	}
	for _, text := range texts {
		about := strings.TrimPrefix(soleName(hosts[text]), record.AllHosts)
		ck.add(Warning, Hosts, about, text, strings.TrimSpace("nova-evac status "+about))
	}
}
