package nova

// DisabledByNova reports whether nova-compute has disabled the service, and will enable it.
func (s Service) DisabledByNova() bool { return s.WhyDisabled() == ByNova }

// DisabledForMaintenance reports whether the service has MaintenanceReason, with or without a marker after it.
func (s Service) DisabledForMaintenance() bool { return s.WhyDisabled() == ForMaintenance }

// DisabledForDrain reports whether the service has DrainReason, with or without a marker after it.
func (s Service) DisabledForDrain() bool { return s.WhyDisabled() == ForDrain }

// DisabledForNetwork reports whether the service has NoNetworkReason, with or without a marker after it.
func (s Service) DisabledForNetwork() bool { return s.WhyDisabled() == ForNetwork }

// NeedsMaintenanceReason reports whether a host in maintenance has yet to be disabled.
func (s Service) NeedsMaintenanceReason() bool { return s.MayReplace(BeginMaintenance) }

// AwaitsEndOfMaintenance reports whether nothing but MaintenanceReason keeps the host from taking instances.
func (s Service) AwaitsEndOfMaintenance() bool { return s.MayEnable(EndMaintenance) }

// AwaitsEndOfDrain reports whether nothing but DrainReason keeps the host from taking instances.
func (s Service) AwaitsEndOfDrain() bool { return s.MayEnable(EndDrain) }

// AwaitsNetwork reports whether nothing but NoNetworkReason keeps the host from taking instances.
func (s Service) AwaitsNetwork() bool { return s.MayEnable(NetworkIsBack) }
