package supervisor

import "github.com/nova-evac/nova-evac/pkg/openstack/nova"

// This file passes news on to the loops.

// onServices passes each list of Nova's services to the other loops, so that they need no poll of their own.
func (s *Supervisor) onServices(services []nova.Service, err error) {
	s.findings.OnServices(services, err)
	if err == nil {
		s.windows.OnServices(services)
	}
	if s.does(Accounting) {
		s.monitor.OnServices(services, err)
	}
	if err != nil {
		return
	}
	s.Observer.OnServices(services)
	if s.findings.DisablesHosts {
		s.disabler.OnServices(services)
	}
	if s.does(Verifying) {
		s.networks.OnServices(services)
	}
}

// OnFencingEnded handles an alert that a fencing has ended. The supervisor then queries the cluster for the outcome.
func (s *Supervisor) OnFencingEnded() {
	if s.does(Accounting) {
		s.monitor.OnFencingEnded()
	}
}

// changed signals that the cluster's configuration or membership may have changed.
func (s *Supervisor) changed() {
	s.changes.Add(1)
	if s.does(Accounting) {
		s.monitor.OnChange()
	}
	if s.does(Accounting | Parking) {
		s.keeper.OnChange()
	}
}

// Changes returns how often the cluster's configuration or membership may have changed. A restart of the cluster counts:
// it sends alerts, and writes the CIB.
func (s *Supervisor) Changes() uint64 { return s.changes.Load() }
