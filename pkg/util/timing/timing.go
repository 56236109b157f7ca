// Package timing holds the durations that nova-evac assumes of Nova, RabbitMQ, Pacemaker, machines and clocks, each with
// its source. Limits that depend on one are derived from it beside their code, and each package's timing_test.go tests
// the inequalities that safety needs. Poll intervals stay beside their loops.
package timing

import (
	"slices"
	"time"
)

// The defaults of Nova's and RabbitMQ's settings. nova-evac cannot read a cloud's own values.
const (
	// ReportInterval is the interval between the heartbeats of nova-compute (nova/conf/service.py, report_interval).
	ReportInterval = 10 * time.Second
	// ServiceDownTime is how long after its last heartbeat Nova has a service as up (nova/conf/service.py,
	// service_down_time).
	ServiceDownTime = time.Minute
	// RPCResponseTimeout is how long one of Nova's services waits for the response of another (oslo.messaging,
	// rpc_response_timeout).
	RPCResponseTimeout = time.Minute
	// VIFPluggingTimeout is how long a rebuild waits for Neutron before it fails (nova/conf/compute.py,
	// vif_plugging_timeout).
	VIFPluggingTimeout = 5 * time.Minute
	// LiveMigrationPerGiB is how long a live migration may take for each GiB of memory and disks (nova/conf/libvirt.py,
	// live_migration_completion_timeout).
	LiveMigrationPerGiB = 800 * time.Second
	// ComputeShutdown is how long nova-compute may take to stop. That of Nova 33 always takes 160 seconds
	// (nova/conf/base.py, graceful_shutdown_timeout).
	ComputeShutdown = 3 * time.Minute
	// StopDelay is how long after the end of a guest nova-compute stops its instance at the earliest. It is no setting
	// (nova/virt/libvirt/host.py, _lifecycle_delay).
	StopDelay = 15 * time.Second
	// BrokerHeartbeat is the heartbeat interval of Nova's connections to RabbitMQ (oslo.messaging,
	// heartbeat_timeout_threshold; RabbitMQ, heartbeat).
	BrokerHeartbeat = time.Minute
)

// Limits that follow from those settings.
const (
	// DownDetection is how long the scheduler may still choose a host whose heartbeats have stopped, with a margin.
	DownDetection = ServiceDownTime + 30*time.Second
	// BrokerDisconnect is how long RabbitMQ may keep the connection of a dead host, and with it the messages that it has
	// delivered there. It closes a connection that has been idle for three intervals at most (rabbit_heartbeat.erl).
	BrokerDisconnect = 3 * BrokerHeartbeat
)

// Pacemaker.
const (
	// OperationTimeout applies if neither an operation nor op_defaults has a timeout (CRM_DEFAULT_OP_TIMEOUT_S).
	OperationTimeout = 20 * time.Second
	// AlertSettling is how long after an alert the cluster may not show the event's full effect yet. On a busy machine,
	// Pacemaker 2.1.5 showed a fencing 0.7 s after its alert.
	AlertSettling = 3 * time.Second
	// DepartTimeout is how long a host that has parked itself waits for the ban's effect. The cluster acts on it only
	// after its current transition, in which a start or a fencing may take a minute. pacemaker_remote before 2.1.6
	// exits without waiting for the cluster, which then fences the host.
	DepartTimeout = 90 * time.Second
)

// Machines. These are assumptions about a site's hardware.
const (
	// MinBoot is the minimum time from powering a compute host on until its nova-compute starts guests.
	MinBoot = 30 * time.Second
	// NormalBoot is how long a reboot or a boot usually takes at most. A host that takes longer needs a look.
	NormalBoot = 5 * time.Minute
	// GoneTime is how long a host is away before that is no longer taken for a reboot.
	GoneTime = 2 * NormalBoot
	// BootRecordWait is how long a gate waits at most for the record of its host's boot.
	BootRecordWait = 10 * time.Minute
	// MaxBoot is the maximum time that a host needs to boot and start its services.
	MaxBoot = 15 * time.Minute
	// StaleService is how long before a fencing a nova-compute must have sent its last heartbeat for its service to count
	// as the leftover of a removed or renamed host. A failed host is fenced within minutes.
	StaleService = time.Hour
)

// ClockMargin is how long before a fencing Nova may date something that happened after it. Nova's timestamps, the Date
// header that gives its clock's skew, and the times in a record are all truncated to whole seconds.
const ClockMargin = 3 * time.Second

// Earlier returns the earlier of two times.
func Earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }

// Later returns the later of two times.
func Later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }
