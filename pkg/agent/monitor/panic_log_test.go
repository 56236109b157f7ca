package monitor

import (
	"testing"
	"testing/fstest"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

func TestPanicLogNeedsTheSettingAnInterfaceAndNoCrashKernel(t *testing.T) {
	const (
		kcs  = "bus/platform/drivers/ipmi_si/ipmi_si.0/bmc"
		pci  = "bus/pci/drivers/ipmi_si/0000:01:00.4/bmc"
		mute = "bus/platform/drivers/ipmi_si/dmi-ipmi-si.0/uevent"
		ssif = "bus/i2c/drivers/ipmi_ssif/0-0010/bmc"
	)
	for _, c := range []struct {
		name, device, setting, crashKernel, notifiesFirst string
		want                                              protocol.PanicLog
	}{
		{"as the package sets it", kcs, "event", "0", "N", protocol.LogsPanics},
		{"with the panic's text, on PCI", pci, "string", "0", "N", protocol.LogsPanics},
		{"without the setting", kcs, "none", "0", "N", protocol.PanicLogOff},
		{"the BMC has not answered", mute, "event", "0", "N", protocol.NoSystemInterface},
		{"SSIF", ssif, "event", "0", "N", protocol.NoSystemInterface},
		{"kdump", kcs, "event", "1", "N", protocol.CrashKernelFirst},
		{"kdump after the notifiers", kcs, "event", "1", "Y", protocol.LogsPanics},
	} {
		line := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
		sys := fstest.MapFS{c.device: {}}
		sys["module/ipmi_msghandler/parameters/panic_op"] = line(c.setting)
		sys["kernel/kexec_crash_loaded"] = line(c.crashKernel)
		sys["module/kernel/parameters/crash_kexec_post_notifiers"] = line(c.notifiesFirst)
		if got := ReadPanicLog(sys); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
