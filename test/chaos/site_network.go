package chaos

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- network failures, and hosts that hang, at a site whose fence agents spare silent hosts: see site.go

const (
	// countTime is how long an agent takes to count the silent hosts, and bmcTimeout to give up on a BMC.
	countTime, bmcTimeout = 4 * time.Second, 20 * time.Second
	// failureTimeout is how long the cluster rests once each controller has failed to connect to a host.
	failureTimeout = 80 * time.Second
	// stragglerTime is how long after the return of a silent host no other one may be fenced.
	stragglerTime = 2 * time.Minute
)

var errSilentBMC = errors.New("the BMC does not answer")

// siteNetwork is a site's part in network failures.
type siteNetwork struct {
	// spares is true if the rules of package sparing decide each fencing. Only then does the network fail.
	spares bool
	// devicesCannotReport is true if the power devices can only cut the power.
	devicesCannotReport bool
	bmcs                bmcKind
	// wrongBMCs has, by host, the neighbour whose BMC its fence device addresses: see site_shared_power_test.go.
	wrongBMCs map[string]string
	// lastReturn is when a running host that had been spared for a while last got its network back.
	lastReturn time.Time
	// controllerLostAt is when a controller last took a part of RabbitMQ with it.
	controllerLostAt time.Time
	// onVerdict is told each decision of a fence agent, while the site is locked. Optional.
	onVerdict func(host string, outcome sparing.Outcome, reason string)
	// Guards that are off: see TestNetworkFailuresFindTheViolation.
	noSilentDevices, noSharedPower, noEntryAges           bool
	mislead                                               func(*sparing.Evidence)
	noFollowing, noFencedMark, noReturns, noEnd, hookRuns bool
}

// lines are the connections of a host that a failure has cut.
type lines struct {
	cluster, heartbeats, bmc bool
	// refuses is true if a firewall rejects the cluster's connections.
	refuses bool
}

// siteLine is a host's part in network failures. The site's mutex guards it.
type siteLine struct {
	// cut lasts from cutAt until backAt.
	cut           lines
	cutAt, backAt time.Time
	// bmcSilentAt is the last second in which its BMC had been silent for bmcTimeout.
	bmcSilentAt time.Time
	// lastBeatAt is the last second in which it was spared, and sent heartbeats.
	lastBeatAt time.Time
	// diskCheck is added to its boot after the next blackout.
	diskCheck time.Duration
	// isBroken: it takes power, and never boots.
	isBroken bool
	// hasStrangersBMC is true if its fence device switches a machine outside the cluster.
	hasStrangersBMC bool
	// hangs is true while the power is on, and nothing runs.
	hangs bool
	// fatalAt is the time of the newest fatal entry in its BMC's log: see site_crashes.go.
	fatalAt time.Time
	// isConfirmedOff is true from an operator's confirmation until the next power-on. No later sparing undoes that.
	isConfirmedOff bool
	agentState
}

// agentState is what the cluster has made of a silent host since its own start.
type agentState struct {
	verdict sparing.Verdict
	agentRun
	// unreached is true from the cluster's start until it connects to the host.
	unreached bool
	// heardAt is when it was last spared although its heartbeats had gone on; zero once it is connected or off.
	heardAt time.Time
	// emptyAt is when a check last found it spared and without an active instance.
	emptyAt time.Time
	// passedOn is the revision of the link whose fencing has been left to the BMC, at passedAt.
	passedOn int
	passedAt time.Time
	// requestedAt is when a supervisor last asked for the host's fencing.
	requestedAt time.Time
	// sparedAt is when a remote node was first spared as silent. It is zero once it is connected or off.
	sparedAt time.Time
	// lastSilentAt is the last second in which it was spared and silent.
	lastSilentAt time.Time
	// retryAt is when the failures of its connection expire; zero if the cluster may connect.
	retryAt time.Time
}

func (h *siteHost) isSpared() bool { return !h.sparedAt.IsZero() }
func (h *siteHost) isSilent() bool { return h.cut.cluster || !h.kernelRuns() }
func (h *siteHost) isMissed() bool { return h.cut.cluster && time.Since(h.cutAt) >= detectTime }

func (h *siteHost) wasCutOffWithin(d time.Duration) bool {
	return h.cut.cluster || time.Since(h.backAt) < d
}

// hasOnlyBeenCutOff reports whether the host has run since before its last network failure.
func (h *siteHost) hasOnlyBeenCutOff() bool { return h.daemonRuns() && h.daemonAt.Before(h.cutAt) }

func (s *site) hangs(name string) (hangs bool) {
	s.locked(func() {
		hangs = slices.ContainsFunc(s.computes, func(h *siteHost) bool { return h.name == name && h.hangs })
	})
	return hangs
}

// hasJustAnsweredAgain reports whether a host that was spared has been reachable for less than two minutes.
func (s *site) hasJustAnsweredAgain(name string) (has bool) {
	s.locked(func() { h := s.compute(name); has = !h.isSilent() && time.Since(h.lastSilentAt) < namingTime })
	return has
}

func (s *site) bmcIsSilent(name string) (silent bool) {
	s.locked(func() { silent = s.compute(name).cut.bmc })
	return silent
}

// rackOf returns up to n hosts that are in service, beginning with first.
func (s *site) rackOf(first *siteHost, n int) (rack []*siteHost) {
	at := slices.Index(s.computes, first)
	s.locked(func() {
		for _, h := range slices.Concat(s.computes[at:], s.computes[:at]) {
			if len(rack) < n && h.link == connected && h.computeStarted && !h.cut.cluster {
				rack = append(rack, h)
			}
		}
	})
	return rack
}

func (s *site) hang(about string, h *siteHost) {
	runs := false
	if s.locked(func() { runs = h.computeStarted }); !runs {
		return
	}
	s.log("%s hangs", h.name)
	s.crash(about, h)
	s.locked(func() {
		s.setPower(h, true, 1000*time.Hour)
		h.hangs = true
	})
}

func hang(hosts int) func(*site, string, *siteHost) {
	return func(s *site, about string, first *siteHost) {
		for _, h := range s.rackOf(first, hosts) {
			s.hang(about, h)
			s.mayLogPanic(about, h, hosts == 1)
		}
		s.mayRestartSupervisors(about, timing.GoneTime)
	}
}

func (s *site) cutOff(h *siteHost, cut lines) {
	s.log("%s is cut off: %+v", h.name, cut)
	s.locked(func() {
		h.cut, h.cutAt = cut, time.Now()
		_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Isolated: new(cut.cluster)})
		if cut.heartbeats {
			_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Compute: "kill"})
		}
	})
}

func (s *site) reconnect(h *siteHost) {
	s.log("the network of %s is back", h.name)
	s.locked(func() {
		if h.cut.heartbeats && h.computeStarted && !h.computeHasExited { // it has never stopped, so it passes no gate
			_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Compute: "start"})
		}
		if h.isSpared() && h.kernelRuns() && time.Since(h.sparedAt) > namingTime {
			s.lastReturn = time.Now()
		}
		_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Isolated: new(false)})
		h.cut, h.backAt = lines{}, time.Now()
	})
}

// mayRestartSupervisors leaves some failures without a supervisor that has seen them begin.
func (s *site) mayRestartSupervisors(about string, within time.Duration) {
	if s.chance("restarts "+about) >= 0.25 {
		return
	}
	s.pause("restarts "+about, time.Second, within)
	s.locked(func() { s.faults["the supervisors restart while hosts are silent"]++ })
	for _, controller := range siteControllers {
		s.kill(controller)
		s.pause("restart "+about+controller, time.Second, monitorTime)
		s.start(controller)
	}
}

// ---- Pacemaker and the fence agents

// runAgent is one second of a host's fencing. It reports whether that keeps the host from its BMC. The caller has locked
// the site.
func (s *site) runAgent(h *siteHost, records []record.Stored) (holds bool) {
	if h.isSpared() && h.isSilent() {
		h.lastSilentAt = time.Now()
	}
	if h.isSpared() && s.sendsHeartbeats(h) {
		h.lastBeatAt = time.Now()
	}
	if h.cut.bmc && time.Since(h.cutAt) >= bmcTimeout {
		h.bmcSilentAt = time.Now()
	}
	if !h.retryAt.IsZero() && time.Now().After(h.retryAt) {
		h.retryAt, h.droppedAt = time.Time{}, time.Time{}
		s.transition()
	}
	if !s.spares || h.link != unclean {
		return false
	}
	if h.passedOn == h.revision {
		if h.cut.bmc && time.Since(h.passedAt) >= bmcTimeout {
			s.endWithoutCut(h, true)
		}
		return h.cut.bmc
	}
	e := s.evidence(h, records)
	if s.mislead != nil {
		s.mislead(&e)
	}
	rule := sparing.Decide(e)
	if rule.Outcome == sparing.Undecided {
		return true
	}
	s.log("the verdict on %s is %q: %s", h.name, rule.Outcome, rule.Reason)
	s.faults["a verdict: "+rule.Reason]++
	if s.onVerdict != nil {
		s.onVerdict(h.name, rule.Outcome, rule.Reason)
	}
	earlier := h.verdict.Outcome
	h.verdict = e.Verdict(rule.Outcome, s.stamp("ctl3", h.linkSince), s.clock("ctl3")())
	if rule.Outcome == sparing.Cut {
		h.passedOn, h.passedAt = h.revision, time.Now()
		s.checkVerdict(h, earlier, records)
		s.checkCutOfLivingHost(h, records)
		s.checkCutWhileDisarmed(h, records)
		s.checkCutAfterPanics(h, records)
		return true
	}
	if rule.Outcome.LeavesUnreached() && !h.member && !h.isConfirmedOff {
		h.sparedAt = cmp.Or(h.sparedAt, time.Now())
	}
	if rule.Outcome == sparing.SparedAlive {
		h.heardAt = time.Now()
	}
	if s.hookRuns {
		_, _, _ = store.NoteFenced(context.Background(), s.records, h.name, "", record.Stamp{At: time.Now()})
	}
	s.endWithoutCut(h, h.member)
	return true
}

// endWithoutCut ends a fencing that leaves the power on. The caller has locked the site.
func (s *site) endWithoutCut(h *siteHost, failed bool) {
	startsHaveFailed := !h.member && !h.droppedAt.Equal(h.linkSince)
	if startsHaveFailed {
		h.retryAt, h.connectedAt = time.Now().Add(failureTimeout), time.Time{}
	}
	h.fenced = h.fenced || !failed
	h.setLink(offline)
	if h.member && h.isSilent() {
		h.setLink(unclean)
	}
	s.endFencing(cluster.Fencing{Target: h.name, Failed: failed})
}

func mustStayOff(h *siteHost, records []record.Stored) bool {
	r, recorded := store.Find(records, h.name)
	return h.banned || recorded && r.Phase != record.Returning
}

// expectedToAnswer returns the remote nodes whose silence counts. The caller has locked the site.
func (s *site) expectedToAnswer(records []record.Stored) []*siteHost {
	return slices.DeleteFunc(slices.Clone(s.computes), func(h *siteHost) bool {
		return h.member || h.parked != cluster.NotParked || s.has(stoppedConnection, h.name) || mustStayOff(h, records)
	})
}

// verdicts returns the values of sparing.VerdictAttribute.
func (p *siteProcess) verdicts() (map[string]string, error) {
	verdicts := map[string]string{}
	return verdicts, p.inCluster("verdicts", func(s *site) {
		for _, h := range s.computes {
			if h.verdict.Outcome != sparing.Undecided {
				verdicts[cluster.KeyOf(h.name)] = h.verdict.String()
			}
		}
	})
}

// ---- the checks. They state the manual's promises, and do not ask the table

// checkVerdict judges the decision to cut a host's power. The caller has locked the site.
func (s *site) checkVerdict(h *siteHost, earlier sparing.Outcome, records []record.Stored) {
	isThisFailure := h.wasCutOffWithin(5*time.Minute) && h.cutAt.After(s.startedAt)
	if !h.hasOnlyBeenCutOff() || !isThisFailure || mustStayOff(h, records) {
		return
	}
	silent := slices.DeleteFunc(s.expectedToAnswer(records), func(other *siteHost) bool {
		return !other.isSilent() || other != h && (s.sendsHeartbeats(other) || !other.heardAt.IsZero())
	})
	switch {
	case !h.cut.cluster:
		s.violateLocked(lostPower, "the cluster powers %s off, which is back", h.name)
	case time.Since(h.cutAt) < time.Minute:
		s.violateLocked(lostPower, "the cluster powers %s off, which was cut off less than a minute ago", h.name)
	case len(silent) >= 3 && !h.member:
		s.violateLocked(lostPower, "the cluster powers %s off, which is one of many silent hosts", h.name)
	case h.isSpared() && earlier == sparing.SparedSilent && h.requestedAt.Before(h.cutAt):
		s.violateLocked(lostPower, "the cluster powers %s off, which it has spared before", h.name)
	}
}

// checkRequest judges a supervisor's request to fence a host that is late or cut off.
func (p *siteProcess) checkRequest(node string) {
	s, r := p.s, p.s.recordOfHost(node)
	s.locked(func() {
		h := s.compute(node)
		h.requestedAt = time.Now()
		switch sinceReturn := time.Since(s.lastReturn); {
		case r.Gen > 0 && !r.AwaitsGuests(), p.dead.Load():
		case s.spares && h.isLate() && h.power && !h.hangs && time.Since(h.poweredAt) > fenceRace:
			s.violateLocked(lostPower, "%s has %s fenced, which the cluster has never reached", p.node, node)
		case !h.cut.cluster, !h.hasOnlyBeenCutOff():
		case time.Since(h.cutAt) < timing.GoneTime-fenceRace:
			s.violateLocked(lostPower, "%s has %s fenced before it is gone for ten minutes", p.node, node)
		case h.hasJustBeenArmed():
			s.violateLocked(lostPower, "%s has %s fenced, which has only just been armed", p.node, node)
		case time.Since(h.bmcSilentAt) < portDelay && !s.devicesCannotReport:
			s.violateLocked(lostPower, "%s has %s fenced, whose BMC is silent or has just returned", p.node, node)
		case s.cloud.Host(node).Up:
			s.violateLocked(lostPower, "%s has %s fenced, which sends heartbeats", p.node, node)
		case s.hasLongBeenSeenToWrite(h):
			s.violateLocked(lostPower, "%s has %s fenced, whose mark advances", p.node, node)
		case h.isSpared() && sinceReturn > fenceRace && sinceReturn < stragglerTime-time.Second:
			s.violateLocked(lostPower, "%s has %s fenced, although others have just returned", p.node, node)
		}
	})
}

// noteCut precedes each cut of a host's power. A host that is silent for so long counts as failed.
func (s *site) noteCut(name string, cause record.Cause) {
	s.locked(func() {
		h := s.compute(name)
		isOutByIntent := h.parked != cluster.NotParked || h.away || s.has(stoppedConnection, name) || !h.leftAt.IsZero()
		if h.isSpared() && !isOutByIntent && !h.isLate() && (cause == record.HadLeft || cause == record.WasLate) {
			s.violateLocked(brokenRule, "%s was spared, and counts as shut down", name)
		}
		if h.cutAt.After(h.connectedAt) && !h.isLate() {
			s.noteFailure(name)
		}
		h.sparedAt, h.retryAt, h.verdict.Outcome = time.Time{}, time.Time{}, sparing.Cut
		h.heardAt = time.Time{}
	})
}

func (p *siteProcess) checkSourceIsNotSpared(id string) {
	p.s.locked(func() {
		for _, h := range p.s.computes {
			if h.isSpared() && slices.ContainsFunc(p.s.cloud.State().Instances, func(i novasim.InstanceState) bool {
				return i.ID == id && i.Host == h.name
			}) {
				p.s.violateLocked(splitBrain, "%s evacuates %.8s from %s, which is spared", p.node, id, h.name)
			}
		}
	})
}

// checkSilentHosts requires a page for each spared host with guests, and its end. An alert may be lost, so one controller
// suffices for the page.
// After two network failures while RabbitMQ is down, the page is known to end some seconds late.
func (s *site) checkSilentHosts() {
	if !s.spares {
		return
	}
	var entries []status.Host
	for _, p := range s.processes() {
		entries = append(entries, p.supervisor.Status()...)
	}
	s.locked(func() {
		for _, h := range s.computes {
			pages := func(cause status.Cause) bool {
				return slices.ContainsFunc(entries, func(e status.Host) bool {
					return e.Host == h.name && e.Phase == status.Unfenced && e.Cause == cause
				})
			}
			switch {
			case h.isSpared() && h.leftAt.IsZero() && pages(status.ShutDown):
				s.violateLocked(brokenRule, "%s is spared, and status has it as shut down", h.name)
			case pages(status.Unknown) && s.hasOnlyHadABlip(h):
				s.violateLocked(brokenRule, "%s pages, although it was back within its wait", h.name)
			case pages(status.Silent) && s.hasLongBeenHeard(h) && time.Since(h.sparedAt) > time.Minute:
				s.violateLocked(brokenRule, "%s pages as silent, although Nova hears from it", h.name)
			case s.isHeardPageDue(h) && !pages(status.NotMonitored) && !pages(status.Unknown):
				s.violateLocked(downUnsaid, "only Nova has heard from %s for two minutes, without its page", h.name)
			case s.isInFirstBoot(h) && (pages(status.Silent) || pages(status.Lost)):
				s.violateLocked(brokenRule, "%s pages during a normal boot", h.name)
			case s.isPageDue(h) && !pages(status.Silent) && !pages(status.FencingFailed):
				s.violateLocked(downUnsaid, "%s has been silent for two minutes without its page: %v", h.name, status.Named(entries, h.name))
			case pages(status.Silent) && h.power && time.Since(h.kernelAt) > time.Minute && !h.wasCutOffWithin(time.Minute):
				s.violateLocked(brokenRule, "%s is back, and still pages as silent", h.name)
			case h.isSpared() && h.leftAt.IsZero() && pages(status.NoHook):
				s.violateLocked(brokenRule, "%s is spared, and status has it as fenced", h.name)
			}
		}
	})
}

// hasOnlyHadABlip reports whether a host has just been spared within its wait, and nothing else has happened to it or to
// Nova. The caller has locked the site.
func (s *site) hasOnlyHadABlip(h *siteHost) bool {
	isUntouched := h.poweredAt.IsZero() && h.lastSilentAt.IsZero() && s.lastFaultAt.IsZero()
	return isUntouched && h.verdict.Outcome == sparing.SparedBack && time.Since(h.cutAt) < 90*time.Second
}

// isPageDue reports whether a spared host with running instances has been silent, and watched, for two minutes. The caller
// has locked the site.
func (s *site) isPageDue(h *siteHost) bool {
	if !h.isSpared() || !h.isSilent() || s.has(disarming, h.name) {
		return false
	}
	if h.isLate() || h.cut.refuses || s.mayCountAsHeard(h) { // checkListed requires the page if their guests are down
		return false
	}
	// Pacemaker may have noticed the loss late, for example in maintenance mode.
	noticeable := h.sparedAt.Add(-detectTime - bmcTimeout)
	since := slices.MaxFunc([]time.Time{noticeable, h.cutAt, h.poweredAt, h.armedAt, s.lastCrashAt}, time.Time.Compare)
	return time.Since(since) >= namingTime && s.hasActiveInstances(h)
}

// isHeardPageDue is like isPageDue for a host that sends heartbeats. Its guests may hang. Nova still gives it
// instances, so an empty host's time begins with its first.
func (s *site) isHeardPageDue(h *siteHost) bool {
	if h.isSpared() && !s.hasActiveInstances(h) {
		h.emptyAt = time.Now()
	}
	since := slices.MaxFunc([]time.Time{h.sparedAt, h.emptyAt, h.armedAt, s.monitoredAt, s.lastCrashAt, s.startedAt},
		time.Time.Compare)
	isWatched := len(s.vetoes) == 0 && !h.isLate() && time.Since(since) >= namingTime
	return h.isSpared() && isWatched && s.hasLongBeenHeard(h)
}

func (s *site) hasActiveInstances(h *siteHost) bool {
	isActiveHere := func(i novasim.InstanceState) bool { return i.Host == h.name && i.VMState == "active" }
	return slices.ContainsFunc(s.cloud.State().Instances, isActiveHere)
}
