package chaos

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- shutdowns, reboots and blackouts
//
// These take tens of minutes, and depend on when Pacemaker starts a transition. So they have schedules of their own, with
// few faults and another model of the cluster.

const (
	// unlistedLimit is how long a guest may be down without its host being in status.
	unlistedLimit = 5 * time.Minute
	// namingTime is how long a supervisor needs to name a host, also after its own start.
	namingTime = 2 * time.Minute
	// quietTime is how long the supervisors have after the last fault, before an operator comes.
	quietTime = 30 * time.Minute
)

// siteFault is a fault of a site. It is given a host.
type siteFault struct {
	name   string
	inject func(s *site, about string, h *siteHost)
}

// begin starts the cluster and the checks, and lets some calm minutes pass.
func (s *site) begin() {
	s.boots.Go(s.runCluster)
	s.boots.Go(s.watchStatus)
	s.startCluster("first")
	s.pause("calm", 3*time.Minute, 5*time.Minute)
}

func (s *site) violate(format string, args ...any) { s.violateAs(brokenRule, format, args...) }

func (s *site) violateAs(c class, format string, args ...any) {
	s.locked(func() { s.violateLocked(c, format, args...) })
}

// violateLocked is violateAs for a caller that has locked the site.
func (s *site) violateLocked(c class, format string, args ...any) {
	s.log("VIOLATION: %s", s.siteViolations.add(c, format, args...).text)
}

func (s *site) isStopped(id string) bool {
	_, halted := s.halted.Load(id)
	return s.stopped[id] || halted
}

func (s *site) recordOfHost(host string) record.Record {
	all, _ := s.records.Query(context.Background())
	r, _ := store.Find(all, host)
	return r.Record
}

// downInstances returns the instances that are meant to run, and do not.
func (s *site) downInstances() []novasim.InstanceState {
	return slices.DeleteFunc(s.cloud.State().Instances, func(i novasim.InstanceState) bool {
		return s.isStopped(i.ID) || len(i.GuestsOn) > 0 || s.staysStopped(i)
	})
}

func (s *site) staysStopped(i novasim.InstanceState) bool {
	_, abandoned := s.abandoned.Load(i.ID)
	return abandoned && i.VMState == "stopped"
}

func (s *site) startCluster(about string) {
	for _, controller := range siteControllers {
		s.pause(about+controller, 10*time.Millisecond, 3*time.Second)
		s.start(controller)
	}
}

// leave has a host that is in service shut down cleanly, and reports whether it has. The cluster need not reach it.
func (s *site) leave(h *siteHost, why cluster.Departure, then func()) (left bool) {
	r := s.recordOfHost(h.name)
	recorded, unanswered, unconnected := r.Gen > 0 && !r.AwaitsGuests(), false, false
	s.locked(func() {
		isLeaving := h.isDeparting || time.Now().Before(h.oldDaemonUntil)
		if left = h.power && h.computeStarted && !recorded && !isLeaving; !left {
			return
		}
		s.expectEndedGuests(h) // a second command may cut a slow shutdown short
		if !h.reachesController() || s.clusterDown {
			s.faults["a host without a working connection shuts down"]++
			if unanswered = s.packaged && h.isLinkSilent(); !unanswered {
				h.leftAt, h.leftUnreached = time.Now(), h.parked == cluster.NotParked
				h.noticed = !h.leftUnreached
				if unconnected = s.packaged && !h.member; !unconnected {
					then()
				}
			}
			return
		}
		if unanswered = s.mayLoseController(h); !unanswered {
			s.depart(h, why)
			then()
		}
	})
	if unanswered {
		return s.leaveUnanswered(h, why, then)
	}
	if unconnected {
		return s.closePort(h, then)
	}
	return left
}

func (s *site) reboot(about string, h *siteHost) {
	if s.chance("twice "+about) < 0.15 {
		s.rebootTwice(about, h)
		return
	}
	switch {
	case !s.rebootOnce(about, h):
	case s.chance("crashes after "+about) < 0.25:
		s.crashAfterBoot(about, h)
	default:
		s.delayStorage(about, h)
		s.rebootAgain(about, h)
	}
}

func (s *site) rebootOnce(about string, h *siteHost) bool {
	reset := s.endGuestsSlowly(about, h)
	left := s.leave(h, cluster.Rebooting, func() {
		s.stopLibvirtFirst(h)
		s.setPower(h, false, 0)
		s.setPower(h, true, s.firmware(about))
	})
	if !left {
		reset()
	}
	return left
}

func (s *site) crash(_ string, h *siteHost) {
	s.noteFailure(h.name)
	s.locked(func() {
		s.setPower(h, false, 0)
		h.leftAt = time.Time{}
	})
}

// blackout cuts all power. The machines that were on boot when it returns, each at its own pace.
func (s *site) blackout(about string, _ *siteHost) {
	var were []*siteHost
	dark := false
	s.locked(func() {
		if dark = s.clusterDown; dark {
			return
		}
		for _, h := range s.computes {
			if h.power {
				were = append(were, h)
			}
			isLongOff := !h.shutDownAt.IsZero() && time.Since(h.shutDownAt) > timing.GoneTime+6*time.Minute
			h.wasOffBeforeSite = h.wasOffBeforeSite || isLongOff && s.lastCrashAt.Before(h.shutDownAt.Add(-time.Minute))
			if s.packaged && s.chance("UPS "+about) < 0.5 && h.link == connected && h.power && !h.member {
				h.parked = cluster.Left
			}
			s.abandonStopped(h, 0)
			s.stopLibvirtFirst(h) // a UPS has the hosts shut down
			s.setPower(h, false, 0)
		}
		s.stopCluster()
	})
	if dark {
		return
	}
	for _, controller := range siteControllers {
		s.kill(controller)
	}
	s.pause("dark "+about, time.Minute, 20*time.Minute)
	s.log("the power returns")
	var storage sync.WaitGroup
	defer storage.Wait()
	storage.Go(func() { s.delayStorage(about, s.computes...) })
	late := time.Duration(max(0, s.chance("late "+about)-0.4) * float64(5*time.Minute))
	s.locked(func() {
		for _, h := range were {
			s.setPower(h, true, late+s.firmware(about+h.name)/4+h.diskCheck)
			h.diskCheck = 0
		}
	})
	s.pause("controllers "+about, time.Minute, 2*time.Minute)
	s.log("the cluster starts")
	s.locked(func() {
		s.startPacemaker()
		s.novaDownUntil = time.Now().Add(time.Duration(s.chance("nova "+about) * float64(3*time.Minute)))
		s.brokerDownUntil = s.novaDownUntil
	})
	storage.Go(func() { s.awaitDatabase(about) })
	s.pause("resources "+about, time.Second, 40*time.Second)
	s.startCluster(about)
}

func (s *site) processes() (all []*siteProcess) {
	s.locked(func() {
		for _, controller := range slices.Sorted(maps.Keys(s.running)) {
			all = append(all, s.running[controller])
		}
	})
	return all
}

// watchStatus checks on every controller that status has each guest that has been down for unlistedLimit.
func (s *site) watchStatus() {
	// An instance may run and fail again between two checks. Each loss of power begins another outage.
	type outage struct {
		instance  string
		lostPower time.Time
	}
	downSince := map[outage]time.Time{}
	for !s.ended.Load() {
		time.Sleep(30*time.Second + 53*time.Nanosecond)
		since := map[outage]time.Time{}
		for _, i := range s.downInstances() {
			o := outage{i.ID, i.Down}
			since[o] = cmp.Or(downSince[o], time.Now())
			for _, p := range s.processes() {
				if time.Since(since[o]) >= unlistedLimit && time.Since(p.began) >= namingTime && !s.ended.Load() {
					s.checkListed(p, i)
				}
			}
		}
		downSince = since
		s.checkNoOperatorIsBlamed()
		s.checkComputeHasTimeToStart()
		s.checkSilentHosts()
	}
}

// checkListed requires that status has an instance's host as one with instances down, or says that Nova does not answer.
func (s *site) checkListed(p *siteProcess, i novasim.InstanceState) {
	listed := func(h status.Host) bool { return h.Host == i.Host && h.Phase != status.Unprotected }
	if slices.ContainsFunc(p.supervisor.Status(), listed) {
		return
	}
	var disarmed bool // also if that ends while the supervisor answers
	s.locked(func() { disarmed = s.has(disarming, i.Host) })
	response := p.supervisor.Handle(context.Background(), control.Request{Op: control.OpStatus})
	stored, _ := s.records.Query(context.Background())
	hosts := status.Build(status.Sources{Records: stored, Known: response.Hosts, Census: response.Census}).Hosts
	still := slices.ContainsFunc(s.downInstances(), func(now novasim.InstanceState) bool { return now.ID == i.ID })
	if slices.ContainsFunc(hosts, listed) || response.Census != nil && response.Census.NovaUnavailable || !still || p.dead.Load() {
		return
	}
	var novaRanFor time.Duration
	s.locked(func() { novaRanFor, disarmed = time.Since(s.novaDownUntil), disarmed || s.has(disarming, i.Host) })
	if response.Census != nil && slices.Contains(response.Census.Maintenance, i.Host) && disarmed {
		return // an operator has chosen the wait, and the headline names the host
	}
	if response.Census != nil && slices.Contains(response.Census.Pending, i.Host) && novaRanFor < time.Minute {
		return // its probes began only when Nova answered again, and the headline names it as being checked
	}
	var isStarting bool
	s.locked(func() { h := s.compute(i.Host); isStarting = h.kernelRuns() && time.Since(h.armedAt) < namingTime })
	isNamed := len(status.Named(hosts, i.Host)) > 0 || response.Census != nil && slices.Contains(response.Census.Pending, i.Host)
	if isStarting && isNamed {
		return // its gate has held nova-compute until the window ended, and the headline names it as parked or being checked
	}
	var isBooting bool
	s.locked(func() {
		h := s.compute(i.Host)
		wasLate := h.isLate() || !h.member && h.connectedAt.After(p.began)
		isBooting = s.spares && wasLate && time.Since(s.startedAt) < timing.NormalBoot+time.Minute
	})
	if isBooting && isNamed {
		return // a host that is late at the cluster's start has the time of a normal boot, and the headline names it
	}
	if isNamed && s.hasJustAnsweredAgain(i.Host) {
		return // nothing shows yet that it has rebooted while it was silent, and the headline names it as being checked
	}
	headline := status.Summary(hosts, status.Pace{}, status.Viewer{Now: p.supervisor.Now(), Census: response.Census})
	s.violateAs(downUnsaid, "%.8s of %s is down, and status on %s says: %s", i.ID, i.Host, p.node, headline)
}

// confirmFencing has an operator switch a host off, and tell Pacemaker. That calls no hook.
func (s *site) confirmFencing(name string) {
	s.log("an operator confirms that %s is off", name)
	s.noteCut(name, record.HasFailed)
	s.locked(func() {
		h := s.compute(name)
		s.setPower(h, false, 0)
		h.setLink(offline)
		h.fenced, h.isConfirmedOff = true, true
		s.endFencing(cluster.Fencing{Target: name, Confirmed: true})
	})
}
