package monitor

import (
	"io/fs"
	"slices"
	"strings"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// ReadPanicLog reports whether the kernel would log a panic in the BMC. sys is the tree of /sys. It reads nothing that
// makes the kernel ask the BMC, so it returns at once.
func ReadPanicLog(sys fs.FS) protocol.PanicLog {
	valueOf := func(name string) string {
		text, _ := fs.ReadFile(sys, name) // a kernel without the file lacks the feature
		return strings.TrimSpace(string(text))
	}
	// A device has this link once its BMC has answered. ipmi_ssif makes one too, but sends nothing during a panic.
	interfaces, _ := fs.Glob(sys, "bus/*/drivers/ipmi_si/*/bmc") // only a malformed pattern fails
	hasCrashKernel := valueOf("kernel/kexec_crash_loaded") == "1"
	notifiesFirst := valueOf("module/kernel/parameters/crash_kexec_post_notifiers") == "Y"
	switch {
	case len(interfaces) == 0:
		return protocol.NoSystemInterface
	case hasCrashKernel && !notifiesFirst:
		return protocol.CrashKernelFirst
	case slices.Contains([]string{"event", "string"}, valueOf("module/ipmi_msghandler/parameters/panic_op")):
		return protocol.LogsPanics
	}
	return protocol.PanicLogOff
}
