package hostmonitor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// HostState is what the other loops need to know about a compute host.
type HostState struct {
	Node string
	// Address is where the cluster connects to a remote node, as host:port. It is empty for a full member.
	Address string
	// Service is the host's nova-compute. It is zero if Nova is unavailable, or has no single host of that name.
	// Of a stale service and one that lives, it is the latter.
	Service nova.Service
	// Connected is true if the cluster is connected to the host.
	Connected bool
	// Off is true if the host is fenced and has not been powered on since, or is unreachable after a clean shutdown or
	// after 'nova-evac forget'.
	Off bool
	// UnseenSince is the time of the fencing of a host that has the gate, has been powered on, and has given no sign of
	// life. It is zero for any other host. The supervisor sets it, since a Monitor probes no host that has a record.
	UnseenSince time.Time
	// IsBeingEvacuated is true if the host's evacuation is neither over nor held.
	IsBeingEvacuated bool
	// Healthy is true if the host has no record and no fault, and both Nova and the cluster hear from it.
	Healthy bool
	Vetoes  permit.Vetoes
	// InTrial is true if Vetoes has permit.Disarmed only because of a trial, which silences no warning.
	InTrial bool
	// PowerFingerprint is that of cluster.Cover.
	PowerFingerprint string
}

// MonitorNode returns what the client of the instance monitors needs to reach the host.
func (h HostState) MonitorNode() instancemonitor.Node {
	return instancemonitor.Node{Name: h.Node, Connection: h.Address, Host: h.Service.Host}
}

func (h host) state() HostState {
	isFenced := h.record != nil && h.record.Err == nil && h.record.Power == record.PowerOff
	s := HostState{
		Node: h.name, Address: h.cover.Address, Connected: h.isConnected() && !isFenced, Vetoes: h.vetoes,
		Off:     isFenced || h.isShutDown() || h.isOff() && h.wasForgotten(),
		Healthy: h.record == nil && h.isHealthy() && h.fault() == nil && h.noLibvirtSince.IsZero(),
		InTrial: h.isInTrial(), PowerFingerprint: h.cover.PowerFingerprint,
	}
	s.IsBeingEvacuated = h.record != nil && h.record.Err == nil && h.record.Unfinished() && !h.record.OnHold()
	if h.novaKnows() || h.novaAnswered && h.nova.State == hostname.Stale {
		s.Service, _ = h.nova.Current() // under an old name, each of its guests would count as a second one
	}
	return s
}
