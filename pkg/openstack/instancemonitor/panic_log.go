package instancemonitor

// PanicLog says whether a host's kernel would log a panic in its BMC, or why it would not. It is only shown, and no
// verdict rests on it. Any other value than these is unknown, such as the empty one of a monitor of 0.9.0.
type PanicLog string

// The values of PanicLog.
const (
	// LogsPanics means that the kernel would send the event. The BMC may still refuse it.
	LogsPanics PanicLog = "on"
	// NoSystemInterface means that no driver reaches a BMC in a way that works during a panic.
	NoSystemInterface PanicLog = "no_interface"
	// CrashKernelFirst means that a crash kernel would start before the event is sent.
	CrashKernelFirst PanicLog = "crash_kernel"
	// PanicLogOff means that only the parameter panic_op of ipmi_msghandler is lacking.
	PanicLogOff PanicLog = "off"
)
