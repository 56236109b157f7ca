package evacuate

// SourceState is the known power state of the host that is being evacuated. It decides whether instances may be
// submitted: Nova also evacuates an instance whose guest is still running, which causes split brain (seen on Nova
// 26.2).
type SourceState int

const (
	// SourceOff: nothing indicates that the host is powered on.
	SourceOff SourceState = iota
	// SourceGated: the host is powered on, and a gate on it keeps nova-compute from starting.
	SourceGated
	// SourceUnknown: there was a possible sign of life. Nothing is submitted until that is resolved.
	SourceUnknown
	// SourceOn: the host is powered on, and no gate reports that it blocks nova-compute.
	SourceOn
	// SourceRuns: the host's nova-compute was seen running.
	SourceRuns

	// In these states all evidence has the host as off, except its mark in the shared storage.

	// SourceUnread: no other host has read that mark yet.
	SourceUnread
	// SourceMayWrite: the host has written it in its silence, and it has not stood still for long.
	SourceMayWrite
	// SourceWrites: it still advances, so the host is on.
	SourceWrites
)

// Safe reports whether instances may be evacuated from the host, because no guest can be running there.
func (s SourceState) Safe() bool { return s == SourceOff || s == SourceGated }

// On reports whether the host is powered on and no gate blocks its nova-compute.
func (s SourceState) On() bool { return s == SourceOn || s == SourceRuns }

// MayWrite reports whether the host's mark suggests or proves that it has never been off.
func (s SourceState) MayWrite() bool { return s == SourceMayWrite || s == SourceWrites }

// seemsOff reports whether nothing but its mark indicates that the host is powered on.
func (s SourceState) seemsOff() bool { return s == SourceOff || s == SourceUnread || s.MayWrite() }
