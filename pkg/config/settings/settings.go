// Package settings holds what an operator can configure about a supervisor. It lets the packages that read or check the
// configuration do without the supervisor itself.
package settings

import "time"

// Settings are the operator-configurable settings of a supervisor. Each field is set by a parameter in the table of
// package config.
type Settings struct {
	Policy Policy
	Guard  Guard
	// EvacuateDelay is the time from a host's fencing to the start of its evacuation.
	EvacuateDelay time.Duration
	// ManualReturn disables the automatic return to service: an operator has to admit each evacuated host.
	ManualReturn bool
	// Flapping disables the automatic return to service only for hosts that were fenced repeatedly.
	Flapping Flapping
	// HealthyDelay is how long a host has to be ready before it returns to service.
	HealthyDelay time.Duration
	// KeepOff disables the automatic power-on of evacuated hosts.
	KeepOff bool
	// Refence fences a host once more if it is powered on before its instances have moved.
	Refence bool
	// AbsenceTimeout is how long a host that has not failed may give no sign of life before it is fenced, whatever its
	// power devices report. Zero means indefinitely.
	AbsenceTimeout time.Duration
	// Reserve is the aggregate of the reserved hosts (see package rules). Optional.
	Reserve string
	// IgnoredOutsideHosts are the hosts and aggregates that may have instances outside the cluster without a warning.
	IgnoredOutsideHosts []string
	// VerifyTimeout is how long an evacuated guest may show no sign of life. Zero disables the verification.
	VerifyTimeout time.Duration
	Health        Health
	// InstanceMonitor has the supervisors ask the hosts' instance monitors.
	InstanceMonitor bool
	// InstanceMonitorIsSet is true if an operator has given that parameter, so that it is no mere default.
	InstanceMonitorIsSet bool
	// Domain is the DNS domain of the compute hosts' names in Nova, if the cluster uses short ones.
	Domain string
}

// Guard limits how many hosts may be down when a new evacuation starts. If half of a cloud is gone, the likely cause is
// a broken switch rather than the hosts.
type Guard struct {
	// Share is the limit in percent of the compute hosts; 0 and 100 disable it.
	Share int
	// Hosts is the limit as a number of compute hosts; 0 disables it.
	Hosts int
	// Cooldown is how long no evacuation starts after too many hosts were down, because hosts boot one after another
	// when power is restored.
	Cooldown time.Duration
}

// LimitsShare reports whether Share is in effect.
func (g Guard) LimitsShare() bool { return g.Share > 0 && g.Share < 100 }

// Flapping defines which hosts only an operator may return to service: those that were fenced at least Fencings times
// within the period Within, the last fencing included. Zero Fencings disables the limit.
type Flapping struct {
	Fencings int
	Within   time.Duration
}

// Health defines which node attributes report the health of a compute host, beside those that begin with #health.
type Health struct {
	// Attributes are their names.
	Attributes []string
	// FenceAfter is how long one of them must be bad until its host is fenced. Zero disables that.
	FenceAfter time.Duration
}

// ExpectsMonitors reports whether an operator relies on the instance monitors, so that a site without any is a fault.
func (s Settings) ExpectsMonitors() bool {
	hasRules := len(s.Policy.Rules.Restarts) > 0 || len(s.Policy.Rules.Hangs) > 0
	return s.InstanceMonitor && (s.InstanceMonitorIsSet || hasRules)
}
