package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- a database that recovers from a blackout only with the full member that computes, as Galera does

const (
	// bootstrapTime is how long it takes until an operator starts the database without that member.
	bootstrapTime = 10 * time.Minute
	// earlyPowerOnLimit is how long a late member with a gate may stay off meanwhile.
	earlyPowerOnLimit = 4 * time.Minute
)

// awaitDatabase keeps Nova down until the member has joined the cluster, which has just started.
func (s *site) awaitDatabase(about string) {
	h := s.computes[0]
	if !h.member || s.chance("database "+about) >= 0.7 {
		return
	}
	s.locked(func() { s.faults["Nova's database waits for a member"]++ })
	const interval = 5*time.Second + 59*time.Nanosecond
	began, dueSince := time.Now(), time.Now()
	wasPoweredOn := false // the manual promises one power-on, and none after a further crash
	for waits := true; waits; time.Sleep(interval) {
		r := s.recordOfHost(h.name)
		isOnlyLate := r.Gen == 1 && r.Late && r.Hold == record.HeldByGuard
		s.locked(func() {
			waits = h.link != connected && !s.clusterDown && time.Since(began) < bootstrapTime
			s.novaDownUntil = latest(s.novaDownUntil, time.Now().Add(2*interval))
			s.lastFaultAt = latest(s.lastFaultAt, s.novaDownUntil)
			hasAnnouncedGate := s.gated && s.packaged && !s.noEvidence
			wasPoweredOn = wasPoweredOn || h.power && r.PoweredOnIn > 0
			if h.power || wasPoweredOn || !isOnlyLate || !hasAnnouncedGate || len(s.vetoes) > 0 || h.hasOperator {
				dueSince = time.Now()
			}
		})
		if time.Since(dueSince) > earlyPowerOnLimit {
			s.violate("%s stays off, and Nova's database waits for it", h.name)
			return
		}
	}
}

func (p *siteProcess) GatedMembers(context.Context) (nodes []string, err error) {
	err = p.inCluster("gated members", func(s *site) { nodes = s.gatedMembers })
	return nodes, err
}

func (p *siteProcess) NoteGatedMembers(_ context.Context, nodes []string) error {
	return p.inCluster("note gated members", func(s *site) {
		s.gatedMembers = nodes
		s.configurationChanged()
	})
}
