// Package findings has the latest findings of a supervisor's loops, for the other loops, the evacuations and the status.
//
//	hostmonitor, guests, lifesign, bmcproof, earshot, parking, verifier, each list of services --> Latest
//
// A loop that the supervisor's mode or settings leave out has no findings, so no caller asks which loops there are. Only
// Census sends a query.
package findings

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmcproof"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guests"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
)

// Monitor is the host monitor. *hostmonitor.Monitor implements it, and has the contracts.
type Monitor interface {
	Account() hostmonitor.Account
	Refresh(ctx context.Context) hostmonitor.Account
	AwaitFirstPoll(ctx context.Context) error
}

// Guests is the watcher of the guests. *guests.Watcher implements it, and has the contracts.
type Guests interface {
	Findings() *guests.Findings
	AwaitFirstRound(ctx context.Context)
	Locate(ctx context.Context, host string) instancemonitor.Node
}

// Mode says which loops a supervisor runs, and so which fields of Latest it has to set.
type Mode struct {
	// KeepsAccount is true if it runs Monitor.
	KeepsAccount bool
	// AsksMonitors is the parameter instance_monitor. With KeepsAccount, it runs Guests, BMCs and Earshot.
	AsksMonitors bool
	// ReadsMarks is true if it runs Marks.
	ReadsMarks bool
	// DisablesHosts is true if it runs Parking, and keeps the hosts in maintenance disabled.
	DisablesHosts bool
}

// WatchesGuests reports whether the supervisor runs Guests, BMCs and Earshot.
func (m Mode) WatchesGuests() bool { return m.KeepsAccount && m.AsksMonitors }

// Latest gives access to the findings. Set its fields before any loop runs. It is then safe for concurrent use.
type Latest struct {
	Mode
	Facts  *facts.Facts
	Health settings.Health
	// Began is when the supervisor has started.
	Began time.Time
	Now   func() time.Time

	Monitor Monitor
	Guests  Guests
	Marks   interface {
		LastWrites() map[string]lifesign.Write
	}
	BMCs    *bmcproof.Prover
	Earshot interface{ Better() string }
	Parking interface{ Roster() parking.Roster }

	services      services
	verifications atomic.Pointer[[]verify.Verification]
}

// Account returns the host monitor's latest result.
func (l *Latest) Account() hostmonitor.Account {
	if !l.KeepsAccount {
		return hostmonitor.Account{}
	}
	return l.Monitor.Account()
}

// Census has the monitor renew its result if that is old. It returns nil if there is no monitor.
func (l *Latest) Census(ctx context.Context) *status.Census {
	if !l.KeepsAccount {
		return nil
	}
	census := l.Monitor.Refresh(ctx).Census
	census.Unhealthy = l.AvoidedHosts()
	return &census
}

// OfGuests returns the latest result of the guests' watcher.
func (l *Latest) OfGuests() *guests.Findings {
	if !l.WatchesGuests() {
		return &guests.Findings{}
	}
	return l.Guests.Findings()
}

// GuestReports returns what the instance monitors show now.
func (l *Latest) GuestReports() history.GuestReports { return l.OfGuests().GuestReports }

// AwaitMonitors waits until GuestReports has the first reports, if there are instance monitors.
func (l *Latest) AwaitMonitors(ctx context.Context) {
	if l.WatchesGuests() {
		l.Guests.AwaitFirstRound(ctx)
	}
}

// AvoidedHosts returns Nova's names of the hosts that get an instance only if no other host takes it.
func (l *Latest) AvoidedHosts() []string {
	hosts := slices.Concat(l.Account().Census.Unhealthy, l.OfGuests().Avoided)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// AwaitedAttribute returns the health attribute that a node has yet to report as good, or "".
func (l *Latest) AwaitedAttribute(node string) string {
	account := l.Account()
	if account.Census.Starting && len(l.Health.Attributes) > 0 {
		return slices.Min(l.Health.Attributes)
	}
	return account.AwaitedAttributes[node]
}

// firstPollTime limits how long after a supervisor's start its evacuations wait for the monitor.
const firstPollTime = 15 * time.Second

// AwaitHealth waits for the instance monitors' first reports, and for the monitor's first poll if health_attributes is
// set. Until then no host is avoided, and no second guest is known.
func (l *Latest) AwaitHealth(ctx context.Context) {
	l.AwaitMonitors(ctx)
	if !l.KeepsAccount || len(l.Health.Attributes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstPollTime-l.Now().Sub(l.Began))
	defer cancel()
	_ = l.Monitor.AwaitFirstPoll(ctx) // an evacuation matters more
}

// BetterSupervisor returns a controller that reaches the monitors while this one reaches none, or "".
func (l *Latest) BetterSupervisor() string {
	if !l.WatchesGuests() {
		return ""
	}
	return l.Earshot.Better()
}

// OfBMCs returns what the proofs of the BMCs have found.
func (l *Latest) OfBMCs() bmcproof.Findings {
	if !l.WatchesGuests() {
		return bmcproof.Findings{}
	}
	return l.BMCs.Findings()
}

// BMCStanding returns what is proven of a node's BMC.
func (l *Latest) BMCStanding(node string) bmcproof.Standing {
	if !l.WatchesGuests() {
		return bmcproof.Standing{}
	}
	return l.BMCs.Standing(node)
}

// LastWrites returns the last mark that each silent host was seen to write, by its name in Nova.
func (l *Latest) LastWrites() map[string]lifesign.Write {
	if !l.ReadsMarks {
		return nil
	}
	return l.Marks.LastWrites()
}

// Roster returns the roster of a few seconds ago, whatever the state of Nova. It is empty if this supervisor
// disables no hosts.
func (l *Latest) Roster() parking.Roster {
	if !l.DisablesHosts {
		return parking.Roster{}
	}
	return l.Parking.Roster()
}

// OnVerifications takes the verifier's results.
func (l *Latest) OnVerifications(all []verify.Verification) { l.verifications.Store(&all) }

// Verifications returns the verifier's latest results. areRead is false until it has read the stored ones.
func (l *Latest) Verifications() (all []verify.Verification, areRead bool) {
	if last := l.verifications.Load(); last != nil {
		return *last, true
	}
	return nil, false
}
