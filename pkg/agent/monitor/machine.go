package monitor

import (
	"os"
	"strings"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
)

// LocalMachine returns this machine and its boot.
func LocalMachine() protocol.Machine {
	return ReadMachine(bmc.MachineUUIDFile, "/proc/sys/kernel/random/boot_id")
}

// ReadMachine returns what two files have. One that cannot be read leaves its field empty: not every firmware has a UUID.
func ReadMachine(uuidFile, bootIDFile string) protocol.Machine {
	read := func(file string) string {
		text, _ := os.ReadFile(file)
		return strings.ToLower(strings.TrimSpace(string(text)))
	}
	return protocol.Machine{UUID: read(uuidFile), BootID: read(bootIDFile)}
}
