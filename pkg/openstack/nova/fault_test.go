package nova

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestFaultCause(t *testing.T) {
	const traceback = "Traceback (most recent call last):\n  File \"libvirt.py\", line 1409, in createWithFlags\n" +
		"    raise libvirtError('virDomainCreateWithFlags() failed')\nlibvirt.libvirtError: "
	for name, c := range map[string]struct {
		fault      serverFault
		begin, end string
	}{
		"Nova's own exception":   {serverFault{"No valid host was found.", "NoValidHost: No valid host was found.: x"}, "No valid host was found.", "found."},
		"a role without details": {serverFault{"libvirtError", ""}, "libvirtError", "libvirtError"},
		"a short cause":          {serverFault{"libvirtError", traceback + "no such\nnetwork\n"}, "libvirtError: no such network", "network"},
		"QEMU's command line": {serverFault{"libvirtError", traceback + "internal error: " + strings.Repeat("-blockdev {} ", 99) +
			": Failed to get \"write\" lock\n"}, "libvirtError: internal error", `Failed to get "write" lock`},
	} {
		body, _ := json.Marshal(map[string]any{"OS-EXT-SRV-ATTR:host": "h", "OS-EXT-STS:vm_state": "error", "fault": c.fault})
		var s server
		if err := json.Unmarshal(body, &s); err != nil {
			t.Fatal(err)
		}
		if got := s.server().FaultCause(); !strings.HasPrefix(got, c.begin) || !strings.HasSuffix(got, c.end) || len(got) > 250 {
			t.Errorf("%s: %q", name, got)
		}
	}
}
