package evacuate

// SourceState is what is known of the power of the host that is being evacuated. It
// decides whether instances may be sent: Nova also evacuates an instance whose
// guest runs on the host, and then the guest runs twice (seen on Nova 26.2).
type SourceState int

const (
	// SourceOff: nothing says that the host is on.
	SourceOff SourceState = iota
	// SourceGated: the host is on, and a gate that runs there holds its nova-compute back.
	SourceGated
	// SourceUnknown: there was something that may be a sign of life. Nothing is sent until that is clear.
	SourceUnknown
	// SourceOn: the host is on, and no gate says that it holds its nova-compute back.
	SourceOn
	// SourceRuns: its nova-compute was seen to run.
	SourceRuns
)

// Safe reports whether instances may be sent from the host, because no guest can run there.
func (s SourceState) Safe() bool { return s == SourceOff || s == SourceGated }

// On reports whether the host is on, and no gate holds its nova-compute back.
func (s SourceState) On() bool { return s == SourceOn || s == SourceRuns }
