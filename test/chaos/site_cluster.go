package chaos

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a site under Pacemaker 3, whose hosts also leave cleanly: see site.go

const (
	// connectTime is how long the cluster tries a remote node before it fences it, and coldConnectTime at its own start.
	connectTime, coldConnectTime = time.Minute, 20 * time.Second
	// detectTime is how long the cluster takes to notice a crash, and fenceTime to fence a host.
	detectTime, fenceTime = 12 * time.Second, 6 * time.Second
	// recheckInterval is cluster-recheck-interval.
	recheckInterval = 15 * time.Minute
)

// link is the state of the cluster's connection to a compute host.
type link int

const (
	offline link = iota
	connecting
	connected
	unclean
)

// siteHost is a compute host. The site's mutex guards it.
type siteHost struct {
	name   string
	member bool // it is a full member, and not a remote node
	// power is true from poweredAt on. The kernel answers from kernelAt on, and the cluster's daemon from daemonAt on.
	power                         bool
	poweredAt, kernelAt, daemonAt time.Time
	computeStarted                bool // since the last boot
	computeHasExited              bool // in a shutdown, so that the end of a network failure does not bring it back
	computeAt                     time.Time
	link                          link
	revision                      int
	linkSince, connectedAt        time.Time
	giveUpAt                      time.Time // when the cluster ends its attempt to connect; zero: never
	banned                        bool
	// failoverAt is when another controller takes over the connection of one that has failed; zero if none has.
	failoverAt time.Time
	// failoverIsDeferred is true from when maintenance mode delays that controller's fencing, until the failover.
	failoverIsDeferred bool
	// fencingIsDeferred is true while a member is lost in maintenance mode.
	fencingIsDeferred bool
	// reachedFor is how long the supervisors have seen the host connected since the cluster's start.
	reachedFor time.Duration
	// shutDownAt is when an operator shut the host down, and obvious is true once no supervisor can have missed that.
	shutDownAt      time.Time
	shutdownIsKnown bool
	// hasOperator is true while an operator is at work on the host. inMaintenance is true from the return of that
	// operator's command until the one that ends the maintenance.
	hasOperator, inMaintenance bool
	// armedAt is when the host's last window of maintenance or disarm ended.
	armedAt time.Time
	departure
	siteGate
	siteLine
	siteRepair
	siteBoot
	siteBMC
	// bootIsUnrecorded is true if the gate has given up its last wait for a boot's record.
	bootIsUnrecorded bool
	// lastRestart is the last request for a restart of nova-compute that the host has executed.
	lastRestart string
	// lostProbes is how many of the next probes are lost.
	lostProbes int
	// keepalives has siteKeepalive.isSilent of each connection to its monitor.
	keepalives []chan struct{}
	// endedGuests are those that a shutdown has ended, while the host has yet to leave.
	endedGuests []string
}

func (h *siteHost) setLink(l link) {
	h.link, h.linkSince, h.revision, h.fencingIsDeferred = l, time.Now(), h.revision+1, false
	h.failoverAt, h.failoverIsDeferred = time.Time{}, false
}

func (h *siteHost) kernelRuns() bool { return h.power && !time.Now().Before(h.kernelAt) }
func (h *siteHost) daemonRuns() bool { return h.power && !time.Now().Before(h.daemonAt) }

// site is one run of TestChaosOutages. It uses a world for its chance, its clocks, its trace, its cloud and its CIB.
type site struct {
	*world
	blind, noProbes, noAuto, noVetoes           bool // guards that are off: see TestOutagesFindTheViolation
	noParking, noDrops, noShield, noPowerStatus bool
	noRevisions, noDisabling, noCatchUp         bool
	noCause, noLists, noEvidence, noBootWait    bool
	noGateNote, noDepartRetry, noPowerFound     bool
	noDepartures, noDepartureEnd, noClusterAge  bool
	// packaged: the hosts park themselves. keepsParked: the cluster spares parked hosts at its start.
	packaged, keepsParked bool
	noUptime              bool
	wasRenamed            bool // for the fence agent, Nova has a stale service of each host
	gated                 bool

	// hungGuests: see story_hangs.go.
	hungGuests siteHangs

	// recommended: see site_recommended.go.
	recommended bool
	crashed     sync.Map // the instances whose guests have crashed

	libvirtFirst bool // libvirtd stops before nova-compute, as where both are containers

	siteNetwork

	// configure changes the options of each supervisor. Optional.
	configure func(*siteProcess, *supervisor.Options)

	stamps      sync.Map      // see stamp
	evacuations chan struct{} // see awaitEvacuation

	lock        sync.Mutex
	computes    []*siteHost
	running     map[string]*siteProcess // by controller
	clusterDown bool                    // the cluster does not run
	startedAt   time.Time
	// changedAt is the time of the last transition, and lastFaultAt that of the last fault of a supervisor or of Nova.
	changedAt, lastFaultAt time.Time
	lastCrashAt            time.Time // of a supervisor
	novaDownUntil          time.Time
	brokerDownUntil        time.Time
	fencings               []cluster.Fencing
	lastHealthFencing      record.HealthFencing
	gatedMembers           []string
	bmcNote                string
	nodeLists              map[cluster.NodeList]map[string][]string
	// monitoredAt is when the cluster's maintenance mode last ended.
	monitoredAt time.Time
	// vetoes has the beginning of each veto that is in force.
	vetoes map[siteVeto]time.Time
	// stopped are the instances whose guests are meant to be off.
	stopped map[string]bool
	// halted are those that have shut themselves down since. resumes is resume_guests_state_on_host_boot.
	halted  sync.Map
	resumes bool
	// abandoned are the instances that Nova had stopped after a boot that could not be recorded, when their host was
	// fenced much later or lost its power with the supervisors. See stays-stopped in docs/reference/known-problems.md.
	abandoned      sync.Map
	mayLoseDisk    sync.Map // see noteFailure
	mixed          mixedDisks
	siteViolations violations
	faults         map[string]int
}

var siteControllers = []string{"ctl1", "ctl2", "ctl3"}

func (s *site) locked(do func()) {
	s.lock.Lock()
	defer s.lock.Unlock()
	do()
}

func (s *site) compute(name string) *siteHost {
	return s.computes[slices.IndexFunc(s.computes, func(h *siteHost) bool { return h.name == name })]
}

// transition has the cluster try every remote node that is offline. Each change of the CIB causes one. The caller has
// locked the site.
func (s *site) transition() {
	s.changedAt = time.Now()
	for _, h := range s.computes {
		excluded := h.banned || h.parked != cluster.NotParked || s.has(stoppedConnection, h.name) || s.has(maintenanceMode, h.name)
		if !h.member && h.link == offline && !excluded && h.retryAt.IsZero() {
			h.setLink(connecting)
			h.giveUpAt, h.closed = time.Now().Add(connectTime), false
		}
	}
}

// stopCluster loses all that only a running cluster knows. The caller has locked the site.
func (s *site) stopCluster() {
	s.clusterDown, s.fencings, s.nodeLists = true, nil, emptyNodeLists()
	for _, h := range s.computes {
		h.noteBlackout()
		h.closed, h.fenced, h.leftAt, h.diedInMidMessage = false, false, time.Time{}, false
		h.agentState = agentState{unreached: true}
		h.setLink(offline)
		h.connectedAt, h.droppedAt, h.stoppedAt, h.reachedFor = time.Time{}, time.Time{}, time.Time{}, 0
	}
}

// startPacemaker begins the cluster's first transition. The caller has locked the site.
func (s *site) startPacemaker() {
	s.clusterDown, s.startedAt = false, time.Now()
	for _, h := range s.computes {
		if !h.banned && h.parked == cluster.NotParked {
			h.setLink(connecting)
			h.giveUpAt = time.Now().Add(coldConnectTime)
		}
		if h.member && (!h.daemonRuns() || h.cut.cluster) || h.parked != cluster.NotParked && !s.keepsParked {
			h.setLink(unclean)
		}
	}
}

// runCluster is Pacemaker, and the init system of the compute hosts.
func (s *site) runCluster() {
	for !s.ended.Load() {
		time.Sleep(time.Second + 41*time.Nanosecond)
		records, _ := s.records.Query(context.Background())
		var due []string
		s.locked(func() {
			if !s.clusterDown && time.Since(s.changedAt) >= recheckInterval {
				s.transition()
			}
			for _, h := range s.computes {
				if !s.clusterDown && !s.runAgent(h, records) && s.monitor(h) {
					due = append(due, h.name)
				}
				h.endKeepalives()
				r, recorded := store.Find(records, h.name)
				if h.link == connected && h.power && len(s.running) > 0 && !recorded {
					h.reachedFor += time.Second
				}
				s.restartOnRequest(h, r.Record)
				s.followBoot(h, r.Record)
				if h.daemonRuns() && !h.computeStarted && !s.gateHolds(h, r.Record) && s.brokerRuns() && !h.cut.heartbeats {
					h.computeStarted, h.computeAt = true, time.Now()
					_ = s.cloud.ChangeHost(h.name, novasim.HostChange{Compute: "start"})
				}
				undisturbed := s.lastFaultAt.Before(h.shutDownAt.Add(-3 * time.Minute))
				h.shutdownIsKnown = h.shutdownIsKnown || undisturbed && h.link == offline && !recorded && time.Since(h.linkSince) > 3*time.Minute && !h.power
			}
		})
		for _, name := range due {
			s.log("the cluster fences %s", name)
			s.checkFencingByCluster(name)
			s.fenceFor(name, false)
		}
	}
}

func (s *site) brokerRuns() bool { return !s.clusterDown && time.Now().After(s.brokerDownUntil) }

// monitor moves a host's connection on, and reports whether its fencing is complete now. The caller has locked the site.
func (s *site) monitor(h *siteHost) (fenced bool) {
	switch {
	case h.link == unclean:
		return time.Since(h.linkSince) >= fenceTime+time.Duration(max(0, s.chance("slow fencing")-0.7)*float64(2*time.Minute))
	case s.has(maintenanceMode, h.name): // Pacemaker monitors nothing, and starts and stops nothing
		if h.member {
			s.followCorosync(h)
		}
		if !h.failoverAt.IsZero() && !h.failoverIsDeferred {
			h.failoverIsDeferred = true
			s.sendAlert(func(string) bool { return true }, false)
		}
	case h.fencingIsDeferred:
		h.setLink(unclean)
	case !h.failoverAt.IsZero():
		if time.Now().After(h.failoverAt) {
			h.setLink(offline)
			s.transition()
			s.sendAlert(func(string) bool { return true }, true)
		}
	case h.banned, s.has(stoppedConnection, h.name):
		if h.link != offline {
			h.setLink(offline)
		}
	case h.parked != cluster.NotParked:
		s.monitorParked(h)
	case h.link == connected && (!h.power || h.poweredAt.After(h.linkSince)), h.link == connected && h.isMissed():
		if time.Since(h.poweredAt) >= detectTime {
			h.setLink(unclean)
			h.droppedAt = time.Now()
			s.alertOf(h)
		}
	case h.daemonRuns() && !h.cut.cluster && (h.link == connecting || h.link == offline && h.member):
		s.connect(h)
	case h.link == connecting && !h.giveUpAt.IsZero() && time.Now().After(h.giveUpAt):
		h.setLink(unclean)
	}
	return false
}

// connect has a host join the cluster. The caller has locked the site.
func (s *site) connect(h *siteHost) {
	h.setLink(connected)
	h.connectedAt, h.fenced, h.leftAt = time.Now(), false, time.Time{}
	h.sparedAt, h.heardAt, h.unreached = time.Time{}, time.Time{}, false
	s.alertOf(h)
}

// followCorosync is monitor for a full member in maintenance mode. Pacemaker shows a lost member as unclean, but fences
// it only once some resource is managed again (needs_fencing in its scheduler). The caller has locked the site.
func (s *site) followCorosync(h *siteHost) {
	switch {
	case h.link == connected && (!h.power || h.poweredAt.After(h.linkSince) || h.isMissed()):
		h.setLink(offline)
		h.fencingIsDeferred = true
		s.alertOf(h)
	case h.fencingIsDeferred && h.daemonRuns() && !h.cut.cluster:
		s.connect(h)
	}
}

// alertOf sends the alert of a node: to all controllers for a member, and otherwise to the one that holds its
// connection. It reports whether a supervisor gets it. The caller has locked the site.
func (s *site) alertOf(h *siteHost) bool {
	holder := s.holderOf(h)
	return s.sendAlert(func(controller string) bool { return h.member || controller == holder }, false)
}

// holderOf returns the controller that runs a remote node's connection.
func (s *site) holderOf(h *siteHost) string {
	return siteControllers[int(s.chance("holder "+h.name)*controllers)]
}

// sendAlert sends an alert, which is lost now and then. The caller has locked the site.
func (s *site) sendAlert(to func(controller string) bool, fencing bool) (delivered bool) {
	for _, controller := range slices.Sorted(maps.Keys(s.running)) {
		p := s.running[controller]
		if id := p.drawName("alert"); to(controller) && s.chance(id) >= 0.05 {
			delivered = true
			id = s.nth(id) // alerts that arrived at one moment would race with the poll that the first one starts
			s.boots.Go(func() {
				s.pause(id, time.Millisecond, 100*time.Millisecond)
				p.supervisor.OnClusterEvent(true)
				if fencing {
					time.Sleep(time.Nanosecond) // so would this call
					p.supervisor.OnFencingEnded()
				}
			})
		}
	}
	return delivered
}

// setPower switches a host. It boots for firmware, and a little longer until its daemons run. The caller has locked the site.
func (s *site) setPower(h *siteHost, on bool, firmware time.Duration) {
	if h.power == on {
		return
	}
	if !on {
		s.noteEnd(h)
	}
	if h.isBroken {
		firmware = 1000 * time.Hour
	}
	h.power, h.poweredAt, h.computeStarted, h.computeHasExited = on, time.Now(), false, false
	h.kernelAt, h.daemonAt = h.poweredAt.Add(firmware), h.poweredAt.Add(firmware+10*time.Second)
	h.siteGate, h.hangs, h.isConfirmedOff = s.newGate(h), false, false
	h.wasOffBeforeFencing, h.isInRepair = !on, false
	change := novasim.HostChange{Power: "off"}
	if on {
		change = novasim.HostChange{Power: "on", Compute: "held"}
		h.shutDownAt, h.shutdownIsKnown, h.wasOffBeforeSite = time.Time{}, false, false
	}
	_ = s.cloud.ChangeHost(h.name, change)
}

// firmware returns how long a host takes until its kernel runs.
func (s *site) firmware(about string) time.Duration {
	return 15*time.Second + time.Duration(s.chance("firmware "+about)*s.chance("slow "+about)*float64(5*time.Minute))
}

// abandonStopped excuses the guests of a host that is about to lose its power, unless the supervisors have had the time
// to record its boot, or its gate has seen to that. It excuses none that Nova has stopped within recent. The caller has
// locked the site.
func (s *site) abandonStopped(h *siteHost, recent time.Duration) {
	lastTrouble := slices.MaxFunc([]time.Time{h.computeAt, s.lastFaultAt, s.novaDownUntil}, time.Time.Compare)
	inMaintenance := s.has(disarming, h.name) || s.has(maintenanceMode, h.name)
	canRecord := !s.noUptime && h.computeStarted && (h.link == connected || inMaintenance)
	if s.gated && !h.bootIsUnrecorded || canRecord && time.Since(lastTrouble) > namingTime {
		return
	}
	for _, i := range s.cloud.State().Instances {
		if i.Host == h.name && i.CrashStopped && s.stoppedFor(i) >= recent {
			s.abandoned.Store(i.ID, true)
		}
	}
}

// stoppedFor returns the time since Nova stopped an instance.
func (s *site) stoppedFor(i novasim.InstanceState) time.Duration {
	actions, _ := novasim.Direct{Cloud: s.cloud}.Actions(context.Background(), i.ID)
	return s.clock(novaClock)().Sub(history.LastStopByNova(actions).Timestamp())
}

// fenceHost fences a host at the request of an operator or a supervisor.
func (s *site) fenceHost(name string) { s.fenceFor(name, true) }

// fenceFor cuts a host's power, and runs the hook, which reaches Nova only sometimes.
func (s *site) fenceFor(name string, requested bool) {
	if s.sharesBMC(name) {
		s.fenceThroughSharedBMC(name, requested)
		return
	}
	ctx, about := context.Background(), s.nth("fencing "+name)
	at := siteControllers[int(s.chance(about)*controllers)]
	cause, found := s.whyFenced(about, name, requested), s.powerFound(name, requested)
	s.noteCut(name, cause)
	novaRuns := false
	s.locked(func() {
		h := s.compute(name)
		s.abandonStopped(h, 5*time.Minute)
		wasOff := h.wasOffBeforeFencing
		if !h.hasStrangersBMC {
			s.setPower(h, false, 0)
		}
		h.wasOffBeforeFencing, h.hadOurPowerOn = wasOff, false
		h.setLink(offline)
		h.banned, novaRuns = !h.member, s.novaRuns()
		h.fenced, h.closed, h.leftAt, h.diedInMidMessage = true, false, time.Time{}, false
	})
	stored, _, err := store.NoteFencedFor(ctx, s.records, name, "", record.Stamp{At: s.clock(at)(), By: at}, cause, found)
	if err != nil {
		s.t.Error(err)
	}
	if cloud := (novasim.Direct{Cloud: s.cloud}); novaRuns && s.chance("told "+about) < 0.7 {
		services, _ := cloud.Services(ctx)
		service, _ := history.ServiceOf(services, name)
		marker := history.ClockOf(s.skew(at, 0)).LocalFencing(stored.Since).AddTo(stored.NovaMarker())
		if reason, needed := service.HookUpdate(marker); needed {
			_ = cloud.ForceDown(ctx, service, reason)
		}
	}
	s.locked(func() {
		s.endFencing(cluster.Fencing{Target: name, Requested: requested})
	})
}

// endFencing adds a fencing to the history. The caller has locked the site.
func (s *site) endFencing(f cluster.Fencing) {
	f.Completed = time.Now()
	f.MayRun = s.spares && !s.compute(f.Target).member
	f.NeedsRecord = f.MayRun
	s.fencings = slices.Insert(s.fencings, 0, f)
	s.transition()
	s.sendAlert(func(string) bool { return true }, true)
}

// whyFenced is the hook's judgement. Now and then the hook is an older one, or one of its queries fails.
func (s *site) whyFenced(about, name string, requested bool) record.Cause {
	var coverage cluster.Coverage
	var view cluster.View
	lists, crashed := emptyNodeLists(), false
	s.locked(func() {
		h := s.compute(name)
		coverage, view, crashed = s.coverage(), s.view(), !h.member && !requested && !h.hasOperator && h.droppedAt.Equal(h.linkSince)
		// An operator who stops the connection during the agent's wait has taken the host out of the cluster.
		crashed = crashed && !(s.spares && s.has(stoppedConnection, name))
		for list := range lists {
			lists[list] = maps.Clone(s.nodeLists[list])
		}
	})
	fails := func(query string) error {
		if s.chance("hook's "+query+" "+about) < 0.05 {
			return cluster.ErrUnavailable
		}
		return nil
	}
	cause, _ := cluster.Witness{
		Coverage: func(context.Context) (cluster.Coverage, error) { return coverage, fails("coverage") },
		View:     func(context.Context) (cluster.View, error) { return view, fails("view") },
		Published: func(_ context.Context, list cluster.NodeList) (map[string][]string, error) {
			return lists[list], fails(string(list))
		},
		Requested: func(context.Context, string) (cluster.Answer, error) {
			return cluster.AnswerOf(requested), fails("history")
		},
	}.WhyFenced(context.Background(), name)
	if s.noCause {
		return record.HasFailed
	}
	if crashed && (cause == record.HadLeft || cause == record.WasLate) {
		s.violate("%s has crashed, and counts as shut down", name)
	}
	return cause
}

func (s *site) novaRuns() bool { return !s.clusterDown && time.Now().After(s.novaDownUntil) }
