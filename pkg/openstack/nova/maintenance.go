package nova

// MaintenanceReason is the disabled_reason of a host in 'nova-evac maintenance'. It does not begin like a marker, has no
// word that would make the host a reserve, and leaves room for a marker. So every release takes it for an operator's.
const MaintenanceReason = "in maintenance by nova-evac"

// DisabledForMaintenance reports whether the service has MaintenanceReason, with or without a marker after it.
func (s Service) DisabledForMaintenance() bool {
	return !s.Enabled && s.OperatorReason() == MaintenanceReason
}

// NeedsMaintenanceReason reports whether a host in maintenance has yet to be disabled. That includes one that its own
// nova-compute has disabled, and would enable again, and one that was drained. A host that is forced down takes no
// instances, and the marker of its fencing may be on its way.
func (s Service) NeedsMaintenanceReason() bool { return s.InUse() && !s.ForcedDown }

// AwaitsEndOfMaintenance reports whether nothing but MaintenanceReason keeps the host out of service, so that the end of
// its maintenance enables it.
func (s Service) AwaitsEndOfMaintenance() bool {
	return s.DisabledForMaintenance() && !s.Marked() && !s.ForcedDown
}

// DrainReason is the disabled_reason of a host that 'nova-evac maintenance --migrate' empties. Like an operator's reason,
// it outlasts a fencing. Unlike one, it is no veto: the host has guests, and stays protected.
const DrainReason = "being drained by nova-evac"

// DisabledForDrain reports whether the service has DrainReason, with or without a marker after it.
func (s Service) DisabledForDrain() bool { return !s.Enabled && s.OperatorReason() == DrainReason }

// AwaitsEndOfDrain reports whether nothing but DrainReason keeps the host from taking instances.
func (s Service) AwaitsEndOfDrain() bool { return s.DisabledForDrain() && !s.Marked() && !s.ForcedDown }

// InUse is MeantToBeEnabled, and also true during a drain, and while the host awaits its network.
func (s Service) InUse() bool { return s.MeantToBeEnabled() || s.isDisabledWithGuests() && !s.Marked() }

// TakenOutOfUse is DisabledByOperator, but false during a drain, and while the host awaits its network.
func (s Service) TakenOutOfUse() bool { return s.DisabledByOperator() && !s.isDisabledWithGuests() }

func (s Service) isDisabledWithGuests() bool { return s.DisabledForDrain() || s.DisabledForNetwork() }
