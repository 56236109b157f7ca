package chaos

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- a supervisor of a site, and all that it reaches. Each action is checked against the truth

// siteProcess is a supervisor's process.
type siteProcess struct {
	novasim.Direct
	s          *site
	node       string
	began      time.Time
	supervisor *supervisor.Supervisor
	stop       context.CancelFunc
	ended      chan struct{}
	dead       atomic.Bool
	monitors   novasim.Monitors
}

// start has the cluster start the supervisor of a controller.
func (s *site) start(node string) {
	p := &siteProcess{Cloud: s.cloud, s: s, node: node, began: time.Now(), ended: make(chan struct{})}
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	logger.AddHook(p)
	o := supervisor.Options{
		Policy: settings.DefaultPolicy, Guard: settings.Guard{Share: 50}, Refence: !s.gated,
		Owner: node, Records: siteRecords{s.records, p}, Members: p, Nova: p, Cluster: p, Without: s.omittedDuties(),
		Now: s.clock(node), Machine: node, Log: logrus.NewEntry(logger), BMCs: p,
	}
	o.Policy.Rules.LocalDisks = rules.Evacuate // otherwise nothing would show whether a host that has not failed keeps its disks
	if s.recommended {
		p.recommend(&o)
	}
	if s.configure != nil {
		s.configure(p, &o)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.supervisor, p.stop = supervisor.New(o), cancel
	started := false
	s.locked(func() {
		if started = !s.clusterDown && s.running[node] == nil; started {
			s.running[node] = p
			s.transition()
			s.sendAlert(func(string) bool { return true }, false)
		}
	})
	if !started {
		cancel()
		return
	}
	s.log("the supervisor of %s starts", node)
	go func() { defer close(p.ended); _ = p.supervisor.Run(ctx) }()
}

// omittedDuties returns what the site's supervisors do not do.
func (s *site) omittedDuties() supervisor.Duties {
	var omitted supervisor.Duties
	if !s.recommended {
		omitted = supervisor.Detecting | supervisor.Verifying | supervisor.Forecasting | supervisor.ProbingAddresses
	}
	if !s.gated || s.noGateNote { // a host may have the package here, and yet no gate
		omitted |= supervisor.NotingGates
	}
	if s.guards.noProof {
		omitted |= supervisor.ProvingDisks
	}
	if s.guards.noMarkReading || s.guards.fakesMarks() {
		omitted |= supervisor.ReadingMarks
	}
	if s.noParking {
		omitted |= supervisor.Parking
	}
	if s.noDisabling || s.noCatchUp {
		omitted |= supervisor.Disabling
	}
	if s.blind {
		omitted |= supervisor.Accounting
	}
	return omitted
}

// kill ends the supervisor of a controller as SIGKILL does.
func (s *site) kill(node string) {
	var p *siteProcess
	s.locked(func() {
		p, s.lastFaultAt, s.lastCrashAt = s.running[node], time.Now(), time.Now()
		delete(s.running, node)
		for _, h := range s.computes {
			h.shutdownIsKnown = false
		}
	})
	if p != nil {
		p.dead.Store(true)
		p.stop()
		<-p.ended
	}
}

func (*siteProcess) Levels() []logrus.Level { return logrus.AllLevels }

func (p *siteProcess) Fire(e *logrus.Entry) error {
	if !p.dead.Load() {
		p.s.log("%s says: %s %v", p.node, e.Message, e.Data["host"])
	}
	return nil
}

// drawName names a draw. It has no number, because several calls may come at one moment, in any order.
func (p *siteProcess) drawName(what string) string {
	return fmt.Sprint(p.node, " ", what, " ", time.Since(p.s.began))
}

// call takes a moment, and fails if the process is dead by then.
func (p *siteProcess) call(what string) error {
	p.s.pause(p.drawName(what), time.Millisecond, 30*time.Millisecond)
	if p.dead.Load() {
		return errDead
	}
	return nil
}

// inCluster is call, and then do with the site locked.
func (p *siteProcess) inCluster(what string, do func(s *site)) error {
	err := p.call(what)
	if err == nil {
		p.s.locked(func() { do(p.s) })
	}
	return err
}

// inNova is call for a request to Nova.
func inNova[T any](p *siteProcess, what string, request func() (T, error)) (none T, _ error) {
	if p.call(what) != nil {
		return none, connectionRefused(what)
	}
	return whileNovaRuns(p, what, request)
}

// whileNovaRuns is inNova for a request that takes no time.
func whileNovaRuns[T any](p *siteProcess, what string, request func() (T, error)) (none T, _ error) {
	runs := false
	if p.s.locked(func() { runs = p.s.novaRuns() }); !runs {
		return none, connectionRefused(what)
	}
	return request()
}

func connectionRefused(what string) error {
	return &nova.Error{Op: what, Kind: nova.ErrNotSent, Message: "connection refused"}
}

func (p *siteProcess) change(what string, request func() error) error {
	_, err := inNova(p, what, func() (struct{}, error) { return struct{}{}, request() })
	return err
}

func (p *siteProcess) Skew() nova.Skew { return p.s.skew(p.node, time.Since(p.began)) }

func (p *siteProcess) Services(ctx context.Context) ([]nova.Service, error) {
	return inNova(p, "services", func() ([]nova.Service, error) { return p.Direct.Services(ctx) })
}

func (p *siteProcess) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	return inNova(p, "servers "+host, func() ([]nova.Server, error) { return p.Direct.Servers(ctx, host) })
}

func (p *siteProcess) Server(ctx context.Context, id string) (nova.Server, error) {
	return whileNovaRuns(p, "server "+id, func() (nova.Server, error) { return p.Direct.Server(ctx, id) })
}

func (p *siteProcess) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	return whileNovaRuns(p, "evacuations "+host, func() ([]nova.Migration, error) {
		return p.Direct.Evacuations(ctx, host, since)
	})
}

func (p *siteProcess) Uptime(ctx context.Context, host string) (time.Duration, error) {
	if p.s.noUptime {
		return 0, nova.Refusal("uptime", 501, nil)
	}
	return inNova(p, "uptime "+host, func() (time.Duration, error) { return p.Direct.Uptime(ctx, host) })
}

func (p *siteProcess) ForceDown(ctx context.Context, service nova.Service, reason string) error {
	return p.change("force down "+service.Host, func() error { return p.Direct.ForceDown(ctx, service, reason) })
}

func (p *siteProcess) ForceUp(ctx context.Context, service nova.Service) error {
	return p.change("force up "+service.Host, func() error { return p.Direct.ForceUp(ctx, service) })
}

func (p *siteProcess) Evacuate(ctx context.Context, id, dest string) error {
	p.checkSchedulerMayChoose(id, dest)
	return p.evacuate(id, dest, func() error { return p.Direct.Evacuate(ctx, id, dest) })
}

func (p *siteProcess) EvacuateWithDisk(ctx context.Context, id string) error {
	return p.evacuate(id, "", func() error { return p.Direct.EvacuateWithDisk(ctx, id) })
}

func (p *siteProcess) evacuate(id, dest string, send func() error) error {
	return p.change("evacuate "+id, func() error {
		p.checkSourceIsNotSpared(id)
		p.checkNoHostIsInMaintenance(id, dest)
		p.s.announceEvacuation()
		return send()
	})
}

func (p *siteProcess) Reboot(ctx context.Context, id string) error {
	return p.change("reboot "+id, func() error {
		p.s.log("%s reboots %.8s", p.node, id)
		if runs, _ := p.s.cloud.Runs(id); runs {
			p.s.violate("%s reboots %.8s, whose guest runs", p.node, id)
		}
		if p.s.isStopped(id) {
			p.s.violate("%s starts %.8s, which was off before its host", p.node, id)
		}
		return p.Direct.Reboot(ctx, id)
	})
}

func (p *siteProcess) Quorum(context.Context) (bool, error) { return true, p.call("quorum") }

func (p *siteProcess) View(context.Context) (v cluster.View, err error) {
	err = p.inCluster("view", func(s *site) { v = s.view() })
	return v, err
}

// view returns what crm_mon shows. The caller has locked the site.
func (s *site) view() cluster.View {
	v := cluster.View{Quorum: true, Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}
	v.MaintenanceMode = s.shows(maintenanceMode, "")
	for _, controller := range siteControllers {
		v.Nodes[controller] = cluster.Node{Online: true}
		if s.running[controller] != nil {
			v.Supervisors[controller] = true
		}
	}
	for _, h := range s.computes {
		v.Nodes[h.name] = cluster.Node{Remote: !h.member, Online: h.link == connected || h.link == connecting, Unclean: h.seemsUnclean(),
			Standby: s.shows(standby, h.name)}
		if h.failoverIsDeferred {
			v.Nodes["ctl4"] = cluster.Node{Unclean: true}
		}
	}
	return v
}

func (p *siteProcess) WhyFenced(ctx context.Context, node string) (record.Cause, error) {
	return cluster.Witness{Coverage: p.Coverage, View: p.View, Published: p.Published,
		Requested: cluster.LastRequest(p.Fencings), Final: true}.WhyFenced(ctx, node)
}

func (p *siteProcess) Attribute(ctx context.Context, name string) (map[string]string, error) {
	switch cluster.Attribute(name) {
	case cluster.GateVersionAttribute:
		return p.gateVersions(ctx)
	case cluster.RestartWatchAttribute:
		if p.s.recommended { // the package has both
			return p.gateVersions(ctx)
		}
	case cluster.BootAttribute:
		return p.reportedBoots(ctx, name)
	case sparing.VerdictAttribute:
		return p.verdicts()
	}
	return nil, nil
}

// gateVersions has the hosts with the compute package, while the cluster is connected to them.
func (p *siteProcess) gateVersions(context.Context) (map[string]string, error) {
	versions := map[string]string{}
	return versions, p.inCluster("gate versions", func(s *site) {
		for _, h := range s.computes {
			if s.packaged && !s.noEvidence && h.link == connected {
				versions[h.name] = "0.4.0"
			}
		}
	})
}

// stamp returns a moment as a controller has written it down. It does not change when that clock is set.
func (s *site) stamp(controller string, t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	stamp, _ := s.stamps.LoadOrStore(fmt.Sprint(controller, t.UnixNano()), s.clock(controller)().Add(-time.Since(t)).Truncate(time.Second))
	return stamp.(time.Time)
}

func (p *siteProcess) Fencings(context.Context) (all []cluster.Fencing, err error) {
	err = p.inCluster("fencings", func(s *site) {
		all = slices.Clone(s.fencings)
		for n := range all {
			all[n].Completed = s.stamp(p.node, all[n].Completed)
		}
	})
	return all, err
}

func (p *siteProcess) Coverage(context.Context) (c cluster.Coverage, err error) {
	err = p.inCluster("coverage", func(s *site) { c = s.coverage() })
	return c, err
}

// coverage has the times of the CIB's status, which each controller writes by its own clock. The caller has locked the site.
func (s *site) coverage() cluster.Coverage {
	c := cluster.Coverage{Nodes: map[string]cluster.Cover{}, BMCNote: s.bmcNote, Departures: s.departures()}
	if !s.noClusterAge {
		c.Began = s.stamp("ctl2", s.startedAt)
	}
	for _, h := range s.computes {
		connection := h.connection()
		if s.noDrops {
			connection.DroppedAt = time.Time{}
		}
		connection.Fenced = connection.Fenced && !s.noFencedMark
		if !s.noRevisions && !h.member {
			connection.Revision = h.revision
		}
		connection.Stopped = s.shows(stoppedConnection, h.name)
		if isErased := !h.member && h.link == unclean && !h.droppedAt.Equal(h.linkSince); !isErased { // by failed starts
			connection.Began = s.stamp("ctl2", h.connectedAt)
		}
		c.Nodes[h.name] = cluster.Cover{Plug: h.name, Hooked: true, Member: h.member, StaysOff: true, Connection: connection,
			SparesSilent: s.spares && !s.noFollowing, SharedPower: s.sharedPower()[h.name],
			PowerFingerprint: s.powerFingerprint(h)}
		if h.away {
			c.Away = append(c.Away, h.name)
		}
	}
	return c
}

func (p *siteProcess) Probe(_ context.Context, node string) (cluster.ProbeResult, error) {
	result, lost := cluster.Unreachable, p.s.chance("lost "+p.drawName(node)) < 0.02
	err := p.inCluster("probe "+node, func(s *site) {
		switch h := s.compute(node); {
		case h.member: // the CIB has no address for it
			result = cluster.NotProbed
		case h.lostProbes > 0:
			h.lostProbes--
		case lost, s.noProbes, h.probe() == cluster.Unreachable, s.noEnd && !h.backAt.IsZero():
		case s.noReturns && !h.backAt.IsZero():
			result = cluster.NotProbed
		default:
			result = h.probe()
		}
	})
	return result, err
}

func (p *siteProcess) Gate(_ context.Context, node string) (gate cluster.GateState, err error) {
	err = p.inCluster("gate "+node, func(s *site) {
		if h := s.compute(node); s.gated && h.link == connected && !h.computeStarted {
			gate = cluster.GateHolds
		}
	})
	return gate, err
}

func (p *siteProcess) On(ctx context.Context, node string) error {
	if p.s.bmcIsSilent(node) {
		return errSilentBMC
	}
	r, obvious, wasReached := p.s.recordOfHost(node), false, false
	if err := p.inCluster("on "+node, func(s *site) {
		wasReached = s.compute(node).reachedFor > namingTime
		obvious = s.compute(node).shutdownIsKnown || s.compute(node).wasOffBeforeSite
		if r.Request == "" && !r.IsPowerOnAsked() {
			p.checkPowerOn(s.compute(node), r)
		}
		s.setPower(s.compute(node), true, s.firmware(p.drawName(node)))
		s.compute(node).hadOurPowerOn = true
	}); err != nil {
		return err
	}
	if r.Request != record.RequestAdmit {
		p.checkNoVeto(node, "on", r, powerOnRace)
	}
	if obvious && r.Request != record.RequestAdmit && !r.IsPowerOnAsked() {
		p.s.violate("%s powers %s on, which an operator had shut down", p.node, node)
	}
	if (r.IsColdStart() || r.Unfinished()) && r.Power == record.PowerOff && wasReached {
		p.s.violate("%s takes %s for late, although it has failed", p.node, node)
	}
	_, _, err := store.NotePowerOn(ctx, p.s.records, node, "", p.s.clock(p.node)())
	return err
}

// fenceRace is how long before the end of a fencing a host may begin to answer without a supervisor seeing it.
const fenceRace = 25 * time.Second

func (p *siteProcess) Off(_ context.Context, node string) error {
	p.checkRequest(node)
	time.Sleep(fenceTime)
	if p.s.bmcIsSilent(node) {
		p.s.locked(func() { p.s.endFencing(cluster.Fencing{Target: node, Requested: true, Failed: true}) })
		return errSilentBMC
	}
	r, healthy := p.s.recordOfHost(node), false
	if err := p.inCluster("off "+node, func(s *site) {
		h := s.compute(node)
		inFirmware := !h.leftAt.IsZero() && time.Since(h.poweredAt) > fenceRace
		healthy = h.power && (inFirmware || time.Since(h.kernelAt) > fenceRace)
		healthy = healthy && !h.wasCutOffWithin(fenceRace) // checkRequest has judged that
	}); err != nil {
		return err
	}
	if bootsInMidEvacuation := r.Refenced == r.Gen && r.Gen > 0; !bootsInMidEvacuation {
		p.checkNoVeto(node, "off", r, fenceRace)
		if healthy {
			p.s.violateAs(lostPower, "%s powers %s off, which is healthy", p.node, node)
		}
	}
	p.s.fenceHost(node)
	return nil
}

func (p *siteProcess) BanRemote(_ context.Context, node string) error   { return p.ban(node, true) }
func (p *siteProcess) UnbanRemote(_ context.Context, node string) error { return p.ban(node, false) }

func (p *siteProcess) ban(node string, banned bool) error {
	return p.inCluster("ban "+node, func(s *site) {
		if h := s.compute(node); !h.member && h.banned != banned {
			h.banned = banned
			s.configurationChanged()
		}
	})
}

func (p *siteProcess) BannedRemotes(context.Context) (nodes []string, err error) {
	err = p.inCluster("bans", func(s *site) {
		for _, h := range s.computes {
			if h.banned {
				nodes = append(nodes, h.name)
			}
		}
	})
	return nodes, err
}

func (p *siteProcess) Reconnect(context.Context) error {
	return p.inCluster("reconnect", (*site).transition)
}

func (p *siteProcess) Publish(_ context.Context, list cluster.NodeList, nodes []string) error {
	return p.inCluster("publish "+string(list), func(s *site) {
		if list == cluster.HeardMonitors && s.guards.noEarshot {
			return
		}
		if s.nodeLists[list][p.node] = nodes; s.noLists && list == cluster.ReachedNodes {
			s.nodeLists[list][p.node] = []string{p.node}
		}
	})
}

func (p *siteProcess) Published(_ context.Context, list cluster.NodeList) (all map[string][]string, err error) {
	err = p.inCluster("read "+string(list), func(s *site) { all = maps.Clone(s.nodeLists[list]) })
	return all, err
}

// emptyNodeLists returns the lists of a cluster that has just started.
func emptyNodeLists() map[cluster.NodeList]map[string][]string {
	return map[cluster.NodeList]map[string][]string{
		cluster.ShutDownNodes: {}, cluster.ReachedNodes: {}, cluster.AnsweredBoots: {}, cluster.HeardMonitors: {},
	}
}

// siteRecords is the CIB as a process reaches it. Each write starts a transition.
type siteRecords struct {
	store.Store
	p *siteProcess
}

func (r siteRecords) Query(ctx context.Context) ([]record.Stored, error) {
	if err := r.p.call("records"); err != nil {
		return nil, err
	}
	return r.Store.Query(ctx)
}

func (r siteRecords) Create(ctx context.Context, next record.Record) (record.Stored, error) {
	if err := r.p.inCluster("create "+next.Host, (*site).transition); err != nil {
		return record.Stored{}, err
	}
	stored, err := r.Store.Create(ctx, next)
	if err == nil {
		r.p.s.checkBootCause(next)
	}
	return stored, err
}

func (r siteRecords) Replace(ctx context.Context, old record.Stored, next record.Record) (record.Stored, error) {
	if err := r.p.inCluster("replace "+next.Host, (*site).transition); err != nil {
		return record.Stored{}, err
	}
	stored, err := r.Store.Replace(ctx, old, next)
	if err == nil && next.ID != old.ID {
		r.p.s.checkBootCause(next)
	}
	return stored, err
}

func (r siteRecords) Delete(ctx context.Context, old record.Stored) error {
	if err := r.p.inCluster("delete "+old.Host, (*site).transition); err != nil {
		return err
	}
	return r.Store.Delete(ctx, old)
}

func (*siteProcess) AgentError(context.Context, string, string) string { return "" }

func (p *siteProcess) NoteHealthFencing(_ context.Context, f record.HealthFencing) error {
	return p.inCluster("health fencing", func(s *site) {
		s.lastHealthFencing = record.ParseHealthFencing(f.Encode())
		s.configurationChanged()
	})
}
