// Package instancemonitor lets supervisors and commands ask a compute host for the state of its libvirt domains and for
// the disks that it finds, and have it remove a leftover guest. The server that runs on the host is in
// pkg/agent/monitor.
//
//	Monitors -> HostClient -> Locate, Hypervisors    the host's node, and its address
//	                       -> Client                 one exchange with one address, checked by wire.go
//	                       -> CheckHost              has that host answered?
//
// A mark is a host's name with a time, in the directory or the pool that has the disks of the host's instances.
package instancemonitor

import "fmt"

// Report is a host's answer. Its JSON is the whole protocol: keys may be added, but never renamed.
type Report struct {
	// LibvirtError is why libvirt has not listed the domains. It is empty if it has.
	LibvirtError string   `json:"libvirt_error,omitempty"`
	Domains      []Domain `json:"domains,omitempty"`
	// PanicLog is empty in the report of a monitor of 0.9.0.
	PanicLog PanicLog `json:"panic_log,omitempty"`
	// Marks is what the monitor has last found in its storage.
	Marks *Marks `json:"marks,omitempty"`
	// Machine is zero in the report of a monitor of 0.9.0.
	Machine Machine `json:"machine,omitzero"`
	// Pulses are by ID. The map is nil in the report of a monitor of 0.9.0, and with a LibvirtError.
	Pulses map[string]Pulse `json:"pulses,omitzero"`
}

// Machine identifies a host's machine and its boot. Each field is a UUID in lower case, or empty if it is unknown.
type Machine struct {
	// UUID is the firmware's, from bmc.MachineUUIDFile. Several machines may have the same.
	UUID string `json:"uuid,omitempty"`
	// BootID is the one that the kernel draws at each boot.
	BootID string `json:"boot_id,omitempty"`
}

// Domain is a guest that libvirt has defined, whether or not it runs.
type Domain struct {
	// ID is the domain's UUID. Nova gives a domain that of its instance.
	ID    string `json:"id"`
	State State  `json:"state"`
	// Reason is libvirt's reason for the state. Its values differ from state to state.
	Reason int32 `json:"reason"`
}

// State is libvirt's virDomainState.
type State int32

// The states that have a meaning for nova-evac (libvirt-domain.h).
const (
	Running State = 1
	Paused  State = 3
	ShutOff State = 5
)

// The reasons that have a meaning for nova-evac (libvirt-domain.h).
const (
	// PausedForIOError is VIR_DOMAIN_PAUSED_IOERROR.
	PausedForIOError = 5
	// ShutOffByCrash is VIR_DOMAIN_SHUTOFF_CRASHED.
	ShutOffByCrash = 3
)

// Runs reports whether the guest executes. In a live migration, one end is paused while the other runs.
func (d Domain) Runs() bool { return d.State == Running }

// IsActive reports whether the domain has a process, which may be paused.
func (d Domain) IsActive() bool { return d.State != ShutOff }

// HasCrashed reports whether QEMU has ended without announcing it, or a watchdog has powered the guest off. libvirt
// keeps that reason until the domain or libvirtd starts again, also after a stop by Nova (seen on libvirt 9.0).
func (d Domain) HasCrashed() bool { return d.State == ShutOff && d.Reason == ShutOffByCrash }

// HasIOError reports whether QEMU has paused the guest for an I/O error, such as a full disk.
func (d Domain) HasIOError() bool { return d.State == Paused && d.Reason == PausedForIOError }

// String describes the domain's state, as a predicate that can follow "it is".
func (d Domain) String() string {
	switch {
	case d.HasCrashed():
		return "shut off after a crash"
	case d.HasIOError():
		return "paused for an I/O error"
	case d.State == Running:
		return "running"
	case d.State == Paused:
		return "paused"
	case d.State == ShutOff:
		return "shut off"
	}
	return fmt.Sprintf("in libvirt's state %d", d.State)
}
