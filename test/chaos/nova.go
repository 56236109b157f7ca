package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- Nova, as a supervisor reaches it

// request sends one request to Nova. A request that is on its way can take effect after its process has died.
func (p *process) request(ctx context.Context, kind, about string, effect func() error) error {
	w := p.w
	id := w.nthMoment(p.id + " " + kind + " " + about) // before any wait: several requests may go on at one moment
	if err := p.awaitRunnable(); err != nil {
		return &nova.Error{Op: kind, Kind: nova.ErrNotSent, Message: err.Error()}
	}
	w.pause("way "+id, 5*time.Millisecond, 60*time.Millisecond)
	mode := w.currentFault(kind, id)
	unknown := func(patience time.Duration) error {
		w.pause("lost "+id, patience, patience+time.Second)
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrUnknownOutcome, Message: "the answer was lost"}
	}
	if w.hangsInStall(kind, about, id, effect) {
		defer w.env.arrivals.noteFault() // the verification waits for the list of services, too
		return unknown(w.config.apiTimeout())
	}
	if w.databaseDown.Load() {
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	}
	if err := p.checkPassword(kind, about, id); err != nil {
		if w.guards.noRefusal && kind == "servers" {
			return nil
		}
		return err
	}
	switch mode {
	case "refuse":
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrNotSent, Message: "connection refused"}
	case "503":
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrAnswered, Code: 503, Message: "Service Unavailable"}
	case "500 after":
		_ = effect()
		return &nova.Error{Op: kind + " " + about, Kind: nova.ErrAnswered, Code: 500, Message: "Unexpected API Error"}
	case "lost before":
		return unknown(0)
	case "lost after":
		_ = effect()
		return unknown(0)
	case "late":
		if kind != "evacuate" && kind != "service" {
			return unknown(time.Second) // a late response to a query reaches nobody
		}
		late := make(chan struct{})
		go func() {
			w.pause("late "+id, time.Second, w.config.apiTimeout()-5*time.Second)
			_ = effect()
			close(late)
		}()
		return unknown(time.Second)
	case "slow":
		w.pause("slow "+id, time.Second, 40*time.Second)
	}
	if ctx.Err() != nil {
		return &nova.Error{Op: kind, Kind: nova.ErrNotSent, Message: "interrupted"}
	}
	err := effect()
	w.pause("back "+id, time.Millisecond, 30*time.Millisecond)
	if dead := p.awaitRunnable(); dead != nil {
		return &nova.Error{Op: kind, Kind: nova.ErrUnknownOutcome, Message: dead.Error()}
	}
	return err
}

// currentFault returns the fault that a request meets now; empty: none.
func (w *world) currentFault(kind, id string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for n, f := range w.faults {
		if (f.kind == kind || f.kind == "*") && !now.Before(f.from) && now.Before(f.until) && w.chance(fmt.Sprintf("fault %d %s", n, id)) < f.share {
			return f.mode
		}
	}
	return ""
}

// direct reaches Nova from the process's controller, without the faults of ask.
func (p *process) direct() novaDirect {
	d := p.w.nova(p.node.name)
	d.faults = &p.faults
	return d
}

func (p *process) Skew() nova.Skew { return p.w.skew(p.node.name, time.Since(p.began)) }

// session is a process's login at Keystone. All requests of the process wait for one login.
type session struct {
	expires time.Time
	done    chan struct{} // closed when the answer is there
	err     error
}

// Ready logs in if the session has ended.
func (p *process) Ready(ctx context.Context) error {
	w := p.w
	w.mu.Lock()
	s := p.session
	first := s == nil || time.Now().After(s.expires)
	if first {
		s = &session{done: make(chan struct{}), expires: time.Now().Add(time.Hour)}
		p.session = s
	}
	w.mu.Unlock()
	if first {
		id := w.nth(p.id + " token")
		err := p.request(ctx, "login", id, func() error { return nil })
		w.mu.Lock()
		s.err, s.expires = err, time.Now()
		if err == nil {
			s.expires = s.expires.Add(time.Duration(w.chance(id) * float64(time.Minute)))
		}
		w.mu.Unlock()
		close(s.done)
	}
	<-s.done
	if s.err != nil {
		return &nova.Error{Op: "log in", Kind: nova.ErrNotSent, Message: s.err.Error()}
	}
	return nil
}

func (p *process) Services(ctx context.Context) (services []nova.Service, err error) {
	err = p.request(ctx, "services", "", func() (err error) { services, err = p.direct().Services(ctx); return err })
	if p.w.guards.noReadBack {
		for n := range services {
			if !services[n].Up || services[n].Host == p.w.hosts[0] {
				services[n].ForcedDown = true
			}
		}
	}
	for n, s := range services {
		if told, ours := record.ParseMarker(s.DisabledReason); ours && p.w.guards.noIDs {
			told.ID = ""
			services[n].DisabledReason = told.DisabledReason()
		}
		if marker, fenced := s.FencingMarker(); fenced && p.w.guards.noNoteDoubt && marker.Since.Before(p.w.novaBegan) {
			services[n].Updated = marker.FencedAt
		}
		if p.w.guards.noDrainReason {
			services[n].DisabledReason = strings.Replace(s.DisabledReason, nova.DrainReason, nova.MaintenanceReason, 1)
		}
		if p.w.guards.noSource && s.ForcedDown {
			services[n].Updated = p.w.novaBegan
		}
		if p.w.guards.noHeartbeats && p.w.isCutOff(s.Host) {
			services[n].Up, services[n].Updated = false, p.w.novaBegan.Add(-time.Minute)
		}
		if (p.w.guards.noWriteStallCheck || p.w.guards.noGap) && !s.ForcedDown {
			services[n].Updated = p.w.clock(novaClock)().Truncate(time.Second)
		}
		hidesClaims := p.w.guards.noTakeover || p.w.guards.noNames // the marker would stand in for either guard
		if found, ours := record.ParseMarker(s.DisabledReason); hidesClaims && ours && !strings.HasPrefix(found.Claim, p.node.name+"/") {
			found.Claim = ""
			services[n].DisabledReason = found.DisabledReason()
		}
	}
	return services, err
}

func (p *process) Conductors(ctx context.Context) (all []nova.Service, err error) {
	err = p.request(ctx, "services", "conductors", func() (err error) { all, err = p.direct().Conductors(ctx); return err })
	return all, err
}

func (p *process) ForceDown(ctx context.Context, s nova.Service, reason string) error {
	return p.request(ctx, "service", s.Host, func() error {
		p.w.log("%s forces %s down: %s", p.id, s.Host, reason)
		if p.w.guards.noReadBack && reason != "" { // only the marker arrives
			return p.w.cloud.SetService(s.Host, nova.Disabled(reason))
		}
		return p.direct().ForceDown(ctx, s, reason)
	})
}

func (p *process) Disable(ctx context.Context, s nova.Service, reason string) error {
	return p.request(ctx, "service", s.Host, func() error {
		p.w.log("%s disables %s: %s", p.id, s.Host, reason)
		return p.direct().Disable(ctx, s, reason)
	})
}

func (p *process) ForceUp(ctx context.Context, s nova.Service) error {
	return p.request(ctx, "service", s.Host, func() error {
		if p.w.guards.noEarlyForceUp && !p.w.computeRuns(s.Host) {
			return nil
		}
		err := p.direct().ForceUp(ctx, s)
		p.w.log("%s forces %s up: %v", p.id, s.Host, err)
		return err
	})
}

func (p *process) HoldInReserve(ctx context.Context, s nova.Service) error {
	return p.request(ctx, "service", s.Host, func() error { return p.direct().HoldInReserve(ctx, s) })
}

func (p *process) Enable(ctx context.Context, s nova.Service) error {
	if s.DisabledReason == nova.ReserveReason {
		p.w.count("a host that stands by is enabled")
	}
	p.w.checkHasNetwork(s)
	return p.request(ctx, "service", s.Host, func() error { return p.direct().Enable(ctx, s) })
}

func (p *process) Disown(ctx context.Context, s nova.Service) error {
	return p.request(ctx, "service", s.Host, func() error { return p.direct().Disown(ctx, s) })
}

func (p *process) Unmark(ctx context.Context, s nova.Service) error {
	if p.w.guards.noNoteRemoval {
		return nil
	}
	return p.request(ctx, "service", s.Host, func() error { return p.direct().Unmark(ctx, s) })
}

func (p *process) Hypervisor(ctx context.Context, host string) (nova.Hypervisor, error) {
	return p.direct().Hypervisor(ctx, host)
}

func (p *process) MissingServices(context.Context) ([]string, error) { return nil, nil }

func (p *process) Servers(ctx context.Context, host string) (servers []nova.Server, err error) {
	p.neighbourEvacuatesBetweenLists(ctx, host, "early")
	err = p.request(ctx, "servers", host, func() (err error) { servers, err = p.servers(ctx, host); return err })
	for n := range servers {
		servers[n].Exception = p.w.guards.exception(servers[n].Fault, servers[n].Exception)
		servers[n].Ephemeral = servers[n].Ephemeral && !p.w.guards.noEphemeral
		p.w.guards.hideOverload(&servers[n])
	}
	if r, found := p.w.recordOf(host); p.w.guards.noNeighbourCheck && found && !r.Unfinished() {
		for n := range servers {
			servers[n].TaskState = ""
		}
	}
	return servers, err
}

func (p *process) Rebuilding(ctx context.Context, host string) (ids []string, err error) {
	err = p.request(ctx, "servers", host, func() (err error) { p.noteListing(ctx, host); ids, err = p.direct().Rebuilding(ctx, host); return err })
	return ids, err
}

func (p *process) Evacuations(ctx context.Context, host string, since time.Time) (records []nova.Migration, err error) {
	err = p.request(ctx, "migrations", host, func() (err error) { records, err = p.direct().Evacuations(ctx, host, since); return err })
	if r, found := p.w.recordOf(host); p.w.guards.noArrived && found && r.Request == record.RequestAdmit {
		records = nil
	}
	return records, err
}

func (p *process) EvacuationsOf(ctx context.Context, id string) (records []nova.Migration, err error) {
	err = p.request(ctx, "migrations", id, func() (err error) { records, err = p.direct().EvacuationsOf(ctx, id); return err })
	if p.w.guards.noOtherEvacuations {
		records = nil
	}
	return records, err
}

func (p *process) LiveMigrations(
	ctx context.Context, host string, servers []nova.Server, died time.Time,
) (moving map[string]nova.Migration, err error) {
	err = p.request(ctx, "migrations", host, func() (err error) {
		moving, err = p.direct().LiveMigrations(ctx, host, servers, died)
		return cmp.Or(err, p.failIfAnyCellIsDown())
	})
	g := p.w.guards
	maps.DeleteFunc(moving, func(_ string, m nova.Migration) bool {
		return g.noLiveMigrationCheck || g.noPostCopy && m.Status == nova.StatusPostCopy ||
			g.noEndedMigrations && !m.InterruptedAt(died)
	})
	return moving, err
}

func (p *process) AllocatedHosts(ctx context.Context, id string) (hosts []string, err error) {
	err = p.request(ctx, "placement", id, func() (err error) { hosts, err = p.direct().AllocatedHosts(ctx, id); return err })
	if p.w.guards.noPlacement {
		hosts = nil
	}
	return hosts, err
}

func (p *process) CheckPlacement(ctx context.Context) error {
	return p.request(ctx, "candidates", "", func() error { return p.direct().CheckPlacement(ctx) })
}

func (p *process) CheckNeutron(ctx context.Context) error {
	return p.request(ctx, "neutron", "", func() error { return p.direct().CheckNeutron(ctx) })
}

func (p *process) VolumeStatuses(ctx context.Context, ids []string) (statuses map[string]nova.VolumeStatus, err error) {
	err = p.request(ctx, "volume statuses", "", func() (err error) { statuses, err = p.direct().VolumeStatuses(ctx, ids); return err })
	return statuses, err
}

func (p *process) RebuildEvents(ctx context.Context, id string, created time.Time) (course nova.RebuildEvents, err error) {
	err = p.request(ctx, "course", id, func() (err error) { course, err = p.direct().RebuildEvents(ctx, id, created); return err })
	if p.w.guards.noQueue && !course.Sent.IsZero() {
		course.Sent = course.Sent.Add(-time.Hour)
	}
	if p.w.guards.noConductorName {
		course.Conductor = conductorOn("ctl3")
	}
	course.ByUs = p.w.guards.noRequester || !p.w.isForeignAt(id, created)
	course.Exception = p.w.guards.exception(course.Failure, course.Exception)
	return course, err
}

func (p *process) Actions(ctx context.Context, id string) (actions []nova.Action, err error) {
	err = p.request(ctx, "actions", id, func() (err error) { actions, err = p.direct().Actions(ctx, id); return err })
	if p.w.guards.noStopped {
		actions = nil
	}
	for n := range actions {
		actions[n].ByNova = actions[n].ByNova && !p.w.guards.noPowerSyncCheck
	}
	return actions, err
}

func (p *process) RootOnVolume(ctx context.Context, s nova.Server) (onVolume bool, err error) {
	err = p.request(ctx, "server", s.ID, func() (err error) { onVolume, err = p.direct().RootOnVolume(ctx, s); return err })
	return onVolume, err
}

func (p *process) StaleBindings(ctx context.Context, s nova.Server) (m nova.StaleBindings, err error) {
	if p.w.guards.noBindings {
		return m, nil
	}
	err = p.request(ctx, "ports", s.ID, func() (err error) { m, err = p.direct().StaleBindings(ctx, s); return err })
	return m, err
}

func (p *process) Reset(ctx context.Context, id, vmState string) error {
	err := p.request(ctx, "reset", id, func() error {
		err := p.direct().Reset(ctx, id, vmState)
		p.w.log("%s resets %s to %s: %v", p.id, id[:8], vmState, err)
		return err
	})
	if err != nil { // the evacuation that needed it has failed
		p.w.mu.Lock()
		p.w.tiers.noteAttempt(id)
		p.w.mu.Unlock()
	}
	return err
}

func (p *process) Aggregates(ctx context.Context) (all []nova.Aggregate, err error) {
	err = p.request(ctx, "aggregates", "", func() (err error) { all, err = p.direct().Aggregates(ctx); return err })
	for n := range all {
		if p.w.guards.noPeers {
			all[n].Hosts = p.w.hosts
		}
	}
	return all, err
}

func (p *process) Image(ctx context.Context, id string) (nova.Image, error) {
	return p.direct().Image(ctx, id)
}

func (p *process) IsGuestRunning(ctx context.Context, id string) (runs bool, err error) {
	err = p.request(ctx, "runs", id, func() (err error) { runs, err = p.direct().IsGuestRunning(ctx, id); return err })
	return runs && !p.w.guards.noGuestCheck, err
}

func (p *process) EvacuateActions(ctx context.Context, id string, since time.Time) (all []nova.EvacuateAction, err error) {
	err = p.request(ctx, "account", id, func() (err error) { all, err = p.direct().EvacuateActions(ctx, id, since); return err })
	return all, err
}

func (p *process) Server(ctx context.Context, id string) (server nova.Server, err error) {
	err = p.request(ctx, "server", id, func() (err error) { server, err = p.direct().Server(ctx, id); return err })
	return server, err
}

func (p *process) AllocationsOn(ctx context.Context, host string) (ids []string, err error) {
	err = p.request(ctx, "placement", host, func() (err error) { ids, err = p.direct().AllocationsOn(ctx, host); return err })
	return ids, err
}

func (p *process) PendingActions(ctx context.Context, id, host string) (found []nova.PendingAction, err error) {
	if p.w.guards.noQueuedRPCCheck {
		return nil, nil
	}
	err = p.request(ctx, "account", id, func() (err error) { found, err = p.direct().PendingActions(ctx, id, host); return err })
	return found, err
}

func (p *process) AwaitsCompute(ctx context.Context, id, action string) (waits bool, err error) {
	err = p.request(ctx, "account", id, func() (err error) { waits, err = p.direct().AwaitsCompute(ctx, id, action); return err })
	return waits, err
}

func (p *process) Operations(ctx context.Context, id string) (all []nova.Operation, err error) {
	err = p.request(ctx, "account", id, func() (err error) { all, err = p.direct().Operations(ctx, id); return err })
	return all, err
}

func (p *process) Migrations(ctx context.Context, host string, since time.Time) (all []nova.Migration, err error) {
	err = p.request(ctx, "migrations", host, func() (err error) {
		all, err = p.direct().Migrations(ctx, host, since)
		return err
	})
	if p.w.guards.noSweep {
		all = nil
	}
	return all, err
}

func (p *process) DecidedResizes(ctx context.Context, host string) (all []nova.Migration, err error) {
	err = p.request(ctx, "migrations", host, func() (err error) { all, err = p.direct().DecidedResizes(ctx, host); return err })
	return all, err
}

func (p *process) Reboot(ctx context.Context, id string) error {
	return p.request(ctx, "reboot", id, func() error {
		p.w.checkReboot(p.id, id)
		err := p.direct().Reboot(ctx, id)
		p.w.log("%s reboots %s: %v", p.id, id[:8], err)
		return err
	})
}

func (p *process) Stop(ctx context.Context, id string) error {
	return p.request(ctx, "stop", id, func() error { return p.direct().Stop(ctx, id) })
}

func (p *process) evacuate(ctx context.Context, id, dest string, kind evacuationKind) error {
	began := time.Now()
	p.checkTier(id)
	p.checkBeforeCommand(id)
	p.checkDestinationNotLost(ctx, id, dest)
	from := p.w.hostOf(id)
	err := p.request(ctx, "evacuate", id, func() error {
		source := p.w.hostOf(id)
		forced := p.w.cloud.Host(source).ForcedDown
		p.w.checkDiskRequest(p.id, id, dest, kind == checkedEvacuation)
		p.w.checkNotDisarmed(p.id, source)
		if kind != stoppedEvacuation {
			p.w.checkSentStopped(p.id, id)
		}
		p.checkSlots(id, source, began)
		p.checkWave(id, source, began)
		err := p.send(ctx, id, dest, source, kind, began)
		p.w.log("%s evacuates %s from %s to %q: %v", p.id, id[:8], source, dest, err)
		if err == nil && !forced && source == from { // a request that hung may find the instance on another host
			p.w.mu.Lock()
			p.w.violations.add(brokenRule, "%s was evacuated from %s, which was not forced down", id[:8], source)
			p.w.mu.Unlock()
		}
		return err
	})
	if p.w.guards.noTaskReset && nova.IsConflict(err) {
		return &nova.Error{Op: "evacuate", Kind: nova.ErrNotSent, Message: err.Error()}
	}
	if p.w.guards.noAPIAnswer && errors.Is(err, nova.ErrUnknownOutcome) {
		return nil
	}
	if p.w.guards.noUnconfirmed && errors.Is(err, nova.ErrUnknownOutcome) {
		return &nova.Error{Op: "evacuate", Kind: nova.ErrNotSent, Message: err.Error()}
	}
	return err
}

// hostOf returns the host on which Nova has an instance.
func (w *world) hostOf(id string) string { return w.cloud.Instance(id).Host }

// novaDirect reaches Nova without the faults of process.request. The shell and the hook use it as it is.
type novaDirect struct {
	novasim.Direct
	w  *world
	at string // the controller that asks
	// faults is its client's.
	faults *nova.Faults
}

// nova reaches Nova from a controller.
func (w *world) nova(from string) novaDirect {
	return novaDirect{novasim.Direct{Cloud: w.cloud}, w, from, new(nova.Faults)}
}

// Skew is what a client knows that has run for an hour.
func (d novaDirect) Skew() nova.Skew { return d.w.skew(d.at, time.Hour) }

// Services returns the cloud's services, and the one of an old host name.
func (d novaDirect) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := d.Direct.Services(ctx)
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	if d.w.staleService.Host != "" && err == nil {
		services = append(services, d.w.staleService)
	}
	return services, err
}

// ForceDown notes a violation if the service of an old host name is taken for a host.
func (d novaDirect) ForceDown(ctx context.Context, s nova.Service, reason string) error {
	if s.ID == "stale" {
		d.w.mu.Lock()
		defer d.w.mu.Unlock()
		d.w.violations.add(brokenRule, "%s, which is of before a renaming, is forced down", s.Host)
		return nil
	}
	d.w.checkOwn(s.Host, "forced down")
	return d.Direct.ForceDown(ctx, s, reason)
}

// checkSlots notes a violation if a process has more instances of a host in progress than it has slots for all hosts.
// Each host has one slot at least. An instance that is being stopped again is rebuilt, and has no slot. Overdue
// rebuilds double the limit. A request that hung in the API was sent when other slots were free.
func (p *process) checkSlots(id, host string, sent time.Time) {
	underWay, overdue := 0, false
	for _, m := range p.w.cloud.Migrations(host) { // Nova's APIs may have other clocks than its database
		overdue = overdue || m.Source == host && m.Kind == novasim.Evacuation && p.w.clock(novaClock)().Sub(m.Created) > timing.VIFPluggingTimeout-maxAPIClockOffset
	}
	for _, i := range p.w.cloud.State().Instances {
		p.w.mu.Lock()
		if i.ID != id && i.Host == host && i.Condition == "in_progress" && strings.HasPrefix(i.TaskState, "rebuild") && p.w.sentBy[i.ID] == p {
			underWay++
		}
		p.w.mu.Unlock()
	}
	p.w.mu.Lock()
	p.w.sentBy[id] = p
	p.w.mu.Unlock()
	limit := p.totalSlots
	if overdue {
		limit *= 2
	}
	hung := time.Since(sent) > p.w.config.apiTimeout()
	if p.totalSlots > 0 && underWay >= limit && !hung {
		p.w.violate("%s evacuates %s while %d of %s are under way, and it has %d slots for all hosts", p.id, id[:8], underWay, host, p.totalSlots)
	}
}
