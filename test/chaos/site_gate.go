package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/gate"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the gates of a site: see site.go

// siteGate is a host's gate in one boot.
type siteGate struct {
	// bootWait is nil once the gate no longer waits for the boot's record.
	bootWait *gate.BootWait
	// reportedBoot is the value of cluster.BootAttribute.
	reportedBoot string
}

// newGate returns the gate of a host that boots. Its functions run while the site is locked.
func (s *site) newGate(h *siteHost) siteGate {
	if !s.gated || s.noBootWait {
		return siteGate{}
	}
	return siteGate{bootWait: &gate.BootWait{
		Report: func(_ context.Context, boot string, view cluster.View) (cluster.BootProgress, error) {
			h.reportedBoot = boot
			switch {
			case cluster.IsListed(s.nodeLists[cluster.AnsweredBoots], boot):
				return cluster.BootSettled, nil
			case len(view.Supervisors) == 0:
				return cluster.NoSupervisorYet, nil
			}
			return cluster.BootPending, nil
		},
		Withdraw: func(context.Context) error { h.reportedBoot = ""; return nil },
	}}
}

// gateHolds polls a host's gate. r is the host's record, or the zero value. The caller has locked the site.
func (s *site) gateHolds(h *siteHost, r record.Record) bool {
	switch {
	case !s.gated:
		return false
	case h.link != connected, h.cut.cluster, h.poweredAt.After(h.linkSince): // the cluster may not have noticed the boot
		return true
	case r.Gen > 0 && (r.HoldsGate() || !r.AwaitsGuests() && r.Owner == ""):
		h.siteGate = siteGate{}
		return r.HoldsGate()
	case h.bootWait == nil:
		return false
	}
	waits, notice := h.bootWait.Poll(context.Background(), h.name+h.poweredAt.String(), s.view())
	if !waits {
		h.bootWait, h.bootIsUnrecorded = nil, notice != ""
		s.log("the gate of %s has waited for the boot's record. %s", h.name, notice)
	}
	return true
}

// reportedBoots returns the values of cluster.BootAttribute.
func (p *siteProcess) reportedBoots(context.Context, string) (map[string]string, error) {
	boots := map[string]string{}
	return boots, p.inCluster("boots", func(s *site) {
		for _, h := range s.computes {
			if h.reportedBoot != "" && h.link == connected {
				boots[h.name] = h.reportedBoot
			}
		}
	})
}

// endGuestsSlowly begins the shutdown of a host whose nova-compute lingers, as that of Nova 33 does, and records the end
// of each guest. It returns a function that resets the machine, for the case that it can no longer leave cleanly.
func (s *site) endGuestsSlowly(about string, h *siteHost) (reset func()) {
	var ended []string
	if s.gated && s.chance("lingers "+about) < 0.2 && s.recordOfHost(h.name).Gen == 0 {
		s.locked(func() {
			for _, i := range s.cloud.State().Instances {
				runsHere := i.Host == h.name && i.VMState == "active" && len(i.GuestsOn) > 0
				if runsHere && h.computeStarted && h.link == connected && s.cloud.ShutDown(i.ID) == nil {
					ended = append(ended, i.ID)
					s.halted.Store(i.ID, true) // until the host leaves, nothing tells them from guests that have done that
				}
			}
			h.endedGuests = append(h.endedGuests, ended...)
		})
	}
	if len(ended) > 0 {
		s.locked(func() { s.faults["nova-compute lingers in a shutdown"]++ })
		s.log("the guests of %s end, and its nova-compute lingers", h.name)
		s.pause("lingering "+about, time.Minute, 160*time.Second)
		s.locked(func() { h.computeHasExited = h.computeStarted })
		_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Compute: "kill"})
		s.locked(func() { s.expectEndedGuests(h) })
	}
	return func() {
		s.locked(func() {
			if len(ended) > 0 && h.power {
				s.setPower(h, false, 0)
				s.setPower(h, true, s.firmware(about))
				s.noteFailure(h.name)
			}
		})
	}
}

// expectEndedGuests has the guests that a host's shutdown has ended count as down. The caller has locked the site.
func (s *site) expectEndedGuests(h *siteHost) {
	for _, id := range h.endedGuests {
		s.halted.Delete(id)
	}
	h.endedGuests = nil
}
