package chaos

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

// ---- operators who say that they work on a host of a site

// vetoKind is a way to say so.
type vetoKind string

const (
	maintenanceMode   vetoKind = "maintenance mode"
	standby           vetoKind = "standby"
	stoppedConnection vetoKind = "a stopped connection"
	disarming         vetoKind = "disarm"
	holding           vetoKind = "a hold"
)

var vetoKinds = []vetoKind{maintenanceMode, standby, stoppedConnection, disarming, holding}

// siteVeto is a veto for one host. Maintenance mode has no host.
type siteVeto struct {
	kind vetoKind
	host string
}

func vetoOf(kind vetoKind, host string) siteVeto {
	if kind == maintenanceMode {
		host = ""
	}
	return siteVeto{kind, host}
}

// powerOnRace is how long before a power-on a veto may begin without a supervisor seeing it.
const powerOnRace = 2 * time.Second

// has reports whether a veto is in force. The caller has locked the site.
func (s *site) has(kind vetoKind, host string) bool { return !s.vetoes[vetoOf(kind, host)].IsZero() }

// shows is has for what the cluster tells a supervisor.
func (s *site) shows(kind vetoKind, host string) bool { return s.has(kind, host) && !s.noVetoes }

// mayObject has an operator of some sites object for a while, soon after a fault of a host.
func (s *site) mayObject(about string, h *siteHost) {
	if s.chance("vetoes") >= 0.4 || s.chance("veto "+about) >= 0.7 {
		return
	}
	v := vetoOf(vetoKinds[int(s.chance("which veto "+about)*float64(len(vetoKinds)))], h.name)
	s.pause("before veto "+about, time.Second, time.Minute)
	for n := 0; v.kind == holding && s.recordOfHost(h.name).Gen == 0 && n < 200; n++ { // it needs a fencing
		time.Sleep(5 * time.Second)
	}
	possible := false
	s.locked(func() {
		isRefused := h.member && v.kind == stoppedConnection || h.hasOperator && v.kind == disarming
		possible = !s.clusterDown && !s.has(v.kind, v.host) && !isRefused
	})
	if !possible || !s.strikes("veto "+about) || s.setVeto(v, true) != nil {
		return
	}
	s.locked(func() { s.faults["a veto: "+string(v.kind)]++ })
	s.pause("veto lasts "+about, 3*time.Minute, 30*time.Minute)
	_ = s.setVeto(v, false) // a hold ends by itself if its host returns to service
}

// endVeto notes the end of a veto. The caller has locked the site.
func (s *site) endVeto(v siteVeto) {
	if v.kind == disarming && s.has(v.kind, v.host) {
		s.compute(v.host).armedAt = time.Now()
	}
	if v.kind == maintenanceMode && s.has(v.kind, v.host) {
		s.monitoredAt = time.Now()
	}
	delete(s.vetoes, v)
}

// setVeto begins or ends a veto. That changes the CIB.
func (s *site) setVeto(v siteVeto, on bool) (err error) {
	ctx, window := context.Background(), record.Disarmed{Host: v.host, Reason: "work"}
	commands := operator.Commands{Records: s.records, Now: s.clock("ctl1")}
	switch {
	case v.kind == disarming && on:
		err = s.records.Disarm(ctx, window)
	case v.kind == disarming:
		err = s.records.Arm(ctx, window)
	case v.kind == holding && on:
		err = commands.Hold(ctx, v.host, "work")
	case v.kind == holding && s.recordOfHost(v.host).Hold == record.HeldByOperator:
		err = commands.Resume(ctx, v.host)
	}
	s.log("VETO %v: %s %s: %v", on, v.kind, v.host, err)
	s.locked(func() {
		s.endVeto(v)
		if on && err == nil {
			s.vetoes[v] = time.Now()
		}
		s.configurationChanged()
	})
	return err
}

// checkNoVeto notes a violation if a supervisor has switched a host under a veto that is older than race. r is the
// host's record before that.
func (p *siteProcess) checkNoVeto(node, state string, r record.Record, race time.Duration) {
	found := -1
	p.s.locked(func() {
		found = slices.IndexFunc(vetoKinds, func(kind vetoKind) bool {
			lapsed := kind == holding && r.Hold != record.HeldByOperator
			return p.s.has(kind, node) && !lapsed && time.Since(p.s.vetoes[vetoOf(kind, node)]) > race
		})
	})
	if found >= 0 {
		p.s.violate("%s powers %s %s despite a veto: %s", p.node, node, state, vetoKinds[found])
	}
}
