package supervisor

import (
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmcproof"
)

// This file connects a supervisor to the bmcproof.Prover.

func (s *Supervisor) newBMCProver() *bmcproof.Prover {
	site := func() bmcproof.Site {
		changes, account, answers := s.Changes(), s.account(), s.guestFindings().Answers
		hosts := make([]bmcproof.Host, len(account.Hosts))
		for n, h := range account.Hosts {
			hosts[n] = bmcproof.Host{Node: h.MonitorNode(), Fingerprint: h.PowerFingerprint}
			if answer, answers := answers[h.Node]; answers {
				hosts[n].Node, hosts[n].Machine, hosts[n].Answers = answer.Node, answer.Machine, true
			}
		}
		return bmcproof.Site{Hosts: hosts, Note: account.BMCNote, Changes: changes}
	}
	return &bmcproof.Prover{
		Node: s.Owner, Site: site, Cluster: s.BMCs, Monitors: s.monitors, EnsureQuorum: s.facts.EnsureQuorum,
		Now: s.Now, Log: s.Log,
	}
}
