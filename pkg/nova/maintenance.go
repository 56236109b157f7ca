package nova

// MaintenanceReason is the disabled_reason of a host in 'nova-evac maintenance'. It does not begin like a marker, has no
// word that would make the host a reserve, and leaves room for a marker. So every release takes it for an operator's.
const MaintenanceReason = "in maintenance by nova-evac"

// DisabledForMaintenance reports whether the service has MaintenanceReason, with or without a marker after it.
func (s Service) DisabledForMaintenance() bool {
	return !s.Enabled && s.OperatorReason() == MaintenanceReason
}

// NeedsMaintenanceReason reports whether a host in maintenance has yet to be disabled. That includes one that its own
// nova-compute has disabled, and would enable again. A host that is forced down takes no instances, and the marker of
// its fencing may be on its way.
func (s Service) NeedsMaintenanceReason() bool { return s.MeantToBeEnabled() && !s.ForcedDown }

// AwaitsEndOfMaintenance reports whether nothing but MaintenanceReason keeps the host out of service, so that the end of
// its maintenance enables it.
func (s Service) AwaitsEndOfMaintenance() bool {
	return s.DisabledForMaintenance() && !s.Marked() && !s.ForcedDown
}
