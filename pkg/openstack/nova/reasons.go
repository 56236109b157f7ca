package nova

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file decodes a service's disabled_reason, and says who may end or replace which reason.

// The texts of disabled_reason. Clouds hold them, so they never change. A new one must not begin like a marker, must
// not contain "reserve", and must leave room for a marker: older releases then take it for an operator's.
const (
	// AutoPrefix begins the reason with which nova-compute disables its own service when it loses libvirt. When it
	// connects again, as at each start, it enables a service with such a reason, and erases all of the reason
	// (nova/virt/libvirt/driver.py, _set_host_enabled).
	AutoPrefix = "AUTO: "
	// MasakariReason is the default disabled_reason that Masakari sets on a failed host, overwriting any earlier one
	// (masakari/conf/engine_driver.py, service_disable_reason).
	MasakariReason = "Masakari detected host failed."

	// nova-evac's own, each for the DisableReason that its row names.
	ReturnedReason    = record.ReasonPrefix + ": the host has run since its fencing; 'nova-evac admit' enables it"
	DisownedReason    = "fenced; an operator had nova-evac forget the host"
	ReserveReason     = "held in reserve by nova-evac"
	MaintenanceReason = "in maintenance by nova-evac"
	DrainReason       = "being drained by nova-evac"
	NoNetworkReason   = "disabled by nova-evac until its network agent is alive"
)

// DisableReason says who has disabled a service, or for what. A fencing may have appended its marker: see Marked.
type DisableReason int

// The reasons.
const (
	NotDisabled         DisableReason = iota
	ByFencing                         // a marker, or Masakari's reason, which overwrites that
	AfterFencing                      // the host is up and has no record, and none can be restored from this reason
	ByNova                            // nova-compute has lost libvirt
	ForMaintenance                    // 'nova-evac maintenance'
	ForDrain                          // 'nova-evac maintenance --migrate' empties the host
	ForNetwork                        // the host has returned from a fencing without its network agent
	ForReserve                        // nova-evac holds the host in reserve
	ForOperatorsReserve               // any other reason that contains "reserve", in any case
	ByForget                          // 'nova-evac forget'
	ByOperator                        // any other reason, or none
)

// Actor is a step of nova-evac that enables a host, or overwrites its disabled_reason.
type Actor uint

// The actors.
const (
	ReturnToService  Actor = 1 << iota // a fenced host is up again
	Admit                              // 'nova-evac admit', for a host whose return is otherwise complete
	NetworkIsBack                      // Neutron no longer has the host's agent as dead
	UseReserve                         // an evacuation needs a reserved host
	EndMaintenance                     // the host's window is gone
	EndDrain                           // 'nova-evac maintenance --end'
	BeginMaintenance                   // writes MaintenanceReason
	BeginDrain                         // writes DrainReason
	ResumeDrain                        // writes DrainReason, when the maintenance after a drain is taken back
	fence                              // writes a marker; it appends that to any reason that it may not replace
	forget                             // writes DisownedReason, so that the end of the reason does not enable the host
)

// effect is what a reason means for the protection of its host.
type effect int

const (
	countsAsEnabled effect = iota // nobody has decided anything
	awaitsReturn                  // the host was fenced
	keepsGuests                   // the host takes no instances, but has guests, and stays protected
	setAside                      // nova-evac has taken the host out of use
	vetoed                        // an operator has taken the host out of use
)

// reasonRule is the row of one reason.
type reasonRule struct {
	reason              DisableReason
	matches             func(text string) bool
	effect              effect
	endedBy, replacedBy Actor
}

const anyMaintenance = BeginMaintenance | BeginDrain | ResumeDrain

var notDisabled = reasonRule{NotDisabled, nil, countsAsEnabled, 0, fence | anyMaintenance}

// reasonRules has a row for each reason of a disabled service. The first match wins, and the last row matches all.
var reasonRules = []reasonRule{
	{AfterFencing, exactly(ReturnedReason), awaitsReturn, ReturnToService, fence | forget},
	{ByFencing, beginsWith(record.ReasonPrefix), awaitsReturn, ReturnToService, fence | forget},
	{ByFencing, exactly(MasakariReason), awaitsReturn, ReturnToService, fence | forget},
	// nova-compute disables its service only at the moment when it loses libvirt. If anybody else ended that, the host
	// would stay enabled without a hypervisor. A marker that was appended to it would be erased at the next start.
	{ByNova, beginsWith(AutoPrefix), countsAsEnabled, 0, fence | forget | anyMaintenance},
	{ForMaintenance, evenIfMarked(MaintenanceReason), setAside, ReturnToService | EndMaintenance, forget | ResumeDrain},
	{ForDrain, evenIfMarked(DrainReason), keepsGuests, EndDrain, forget | BeginMaintenance | ResumeDrain},
	{ForNetwork, evenIfMarked(NoNetworkReason), keepsGuests, ReturnToService | Admit | NetworkIsBack,
		forget | anyMaintenance},
	{ForReserve, exactly(ReserveReason), setAside, UseReserve, 0},
	{ForOperatorsReserve, mentionsReserve, vetoed, UseReserve, 0},
	{ByForget, exactly(DisownedReason), vetoed, Admit, 0},
	{ByOperator, beginsWith(""), vetoed, 0, 0},
}

func exactly(want string) func(string) bool { return func(text string) bool { return text == want } }

func beginsWith(prefix string) func(string) bool {
	return func(text string) bool { return strings.HasPrefix(text, prefix) }
}

func evenIfMarked(want string) func(string) bool {
	return func(text string) bool { return withoutMarker(text) == want }
}

func mentionsReserve(text string) bool {
	return strings.Contains(strings.ToLower(withoutMarker(text)), "reserve")
}

func withoutMarker(text string) string {
	reason, _, _ := record.CutMarker(text)
	return reason
}

func ruleOf(text string) reasonRule {
	return reasonRules[slices.IndexFunc(reasonRules, func(r reasonRule) bool { return r.matches(text) })]
}

func (s Service) rule() reasonRule {
	if s.Enabled {
		return notDisabled
	}
	return ruleOf(s.DisabledReason)
}

// WhyDisabled decodes the service's disabled_reason. A Partial service counts as disabled ByOperator.
func (s Service) WhyDisabled() DisableReason { return s.rule().reason }

// MayEnable reports whether one of actors may enable the service. Only ReturnToService ends a fencing, and it ends
// nothing else. Nova does not show the maintenance windows: the caller must also see that the host has none.
func (s Service) MayEnable(actors Actor) bool {
	allowed := s.rule().endedBy & actors
	if s.Marked() {
		return allowed&ReturnToService != 0
	}
	return allowed&^ReturnToService != 0 && !s.ForcedDown
}

// IsEnabledByAdmit reports whether the return of an admitted host may enable its service. By then forced_down is cleared.
// The supervisors append a marker to the reason of a forgotten host while they carry the request out.
func (s Service) IsEnabledByAdmit() bool {
	unmarked := Service{Enabled: s.Enabled, DisabledReason: s.OperatorReason()}
	return s.MayEnable(ReturnToService) || unmarked.MayEnable(Admit)
}

// MayReplace reports whether actor may disable the service with its own reason. That must not erase a marker, which may
// also be on its way to a host that is forced down.
func (s Service) MayReplace(actor Actor) bool {
	return s.rule().replacedBy&actor != 0 && !s.Marked() && !s.ForcedDown
}

// OperatorReason returns the service's disabled_reason without a marker that is appended to it.
func (s Service) OperatorReason() string { return withoutMarker(s.DisabledReason) }

func (s Service) hasAppendedMarker() bool { return s.OperatorReason() != s.DisabledReason }

// Marked reports whether the service is disabled with a trace of a fencing: that has disabled it, or has appended a
// marker to another reason.
func (s Service) Marked() bool { return !s.Enabled && (s.DisabledByUs() || s.hasAppendedMarker()) }

// Fenced reports whether the service is forced down with a trace of a fencing that is not known to be over.
func (s Service) Fenced() bool { return s.ForcedDown && s.Marked() && s.WhyDisabled() != AfterFencing }

// DisabledByUs reports whether the service's reason is that of a fencing. A marker after nova-compute's own reason
// counts, and one after any other does not.
func (s Service) DisabledByUs() bool {
	return ruleOf(s.DisabledReason).effect == awaitsReturn || s.WhyDisabled() == ByNova && s.hasAppendedMarker()
}

// OutOfService reports whether a fenced host has yet to return to service: it is forced down, or still disabled by us.
// forced_down is cleared first for a nova-compute that waits for that, as TripleO's does.
func (s Service) OutOfService() bool { return s.ForcedDown || !s.Enabled && s.DisabledByUs() }

// MeantToBeEnabled reports whether neither an operator nor a fencing has disabled the service. It says nothing about
// whether the host can take instances: only Enabled does.
func (s Service) MeantToBeEnabled() bool { return s.rule().effect == countsAsEnabled && !s.Marked() }

// InUse is MeantToBeEnabled, and also true of a host that is disabled but stays protected, as during a drain.
func (s Service) InUse() bool { return s.hasEffect(countsAsEnabled, keepsGuests) && !s.Marked() }

// DisabledByOperator reports whether somebody has decided that the host takes no instances. Neither a fencing nor a
// lost connection to libvirt is such a decision.
func (s Service) DisabledByOperator() bool { return s.hasEffect(keepsGuests, setAside, vetoed) }

// TakenOutOfUse is DisabledByOperator, but false for a host that stays protected, as during a drain.
func (s Service) TakenOutOfUse() bool { return s.hasEffect(setAside, vetoed) }

// HasVeto reports whether the reason is an operator's own, or that of a forgotten host. A maintenance has a separate
// veto, which must not outlast it while Nova is down.
func (s Service) HasVeto() bool { return s.hasEffect(vetoed) }

func (s Service) hasEffect(effects ...effect) bool { return slices.Contains(effects, s.rule().effect) }
