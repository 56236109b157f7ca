package instancemonitor

import "time"

// This file has what shows a guest that hangs. QEMU asks a guest's balloon driver for its statistics every few seconds,
// and notes when it has last answered. A monitor reads that time only while PulseRequests name the guest, and keeps the
// samples itself: its limits then hold however many supervisors ask, and whenever they restart.

const (
	// PulseInterval is how often a supervisor repeats its PulseRequest.
	PulseInterval = 10 * time.Second
	// HangAfter is how long a guest shows no progress before it counts as hung. A boot leaves the balloon silent for
	// about as long, but reads the disk.
	HangAfter = 2 * time.Minute
)

// PulseRequest has a monitor sample some guests once. It does not wait for the samples: later Reports have the result.
// It names no host, because another host that has one of the guests does no harm by sampling it.
type PulseRequest struct {
	// Instances are IDs.
	Instances []string `json:"instances"`
}

// PulseReply is empty if the monitor has accepted a PulseRequest.
type PulseReply struct {
	Error string `json:"error,omitempty"`
}

// Pulse is what the samples show of a guest that runs, and that a recent PulseRequest has named.
type Pulse struct {
	// HasAnswered is true once its balloon has answered regularly. Otherwise a hang would go unnoticed.
	HasAnswered bool `json:"answered,omitempty"`
	// IsHung is true if it HasAnswered, and has then run for HangAfter with the same Progress.
	IsHung bool `json:"hung,omitempty"`
	// IsBlocked is true while its QEMU keeps a call of libvirt waiting, so that no sample can be read.
	IsBlocked bool `json:"blocked,omitempty"`
	// Progress changes when its balloon answers, it completes a disk request or sends a packet, or it gets a new QEMU.
	// It does not depend on the monitor's memory, and is only for comparing. It is empty until a sample has been read.
	Progress string `json:"progress,omitempty"`
}
