package lab

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// IPMIFault is what can be wrong with an IPMI BMC.
type IPMIFault string

const (
	// Busy refuses new sessions, as a BMC does whose sessions are all taken.
	Busy IPMIFault = "busy"
	// Silent does not answer.
	Silent IPMIFault = "silent"
)

// BreakIPMI gives a node's BMC a fault from now on, for whole seconds. It replaces the fault before it,
// so a duration of 0 repairs the BMC. The lab needs [Options.IPMI].
func (l *Lab) BreakIPMI(ctx context.Context, node string, fault IPMIFault, d time.Duration) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "ipmi.sh", node, string(fault), strconv.Itoa(int(d/time.Second)))
	return err
}

// BMCSetting is what can be changed about an IPMI BMC.
type BMCSetting string

const (
	// BMCPassword is [Password] by default.
	BMCPassword BMCSetting = "bmc-password"
	// BMCUUID is what it reports as its machine's GUID. By default it lacks that command.
	BMCUUID BMCSetting = "bmc-uuid"
)

// SetBMC changes a setting of a node's BMC. An empty value restores the default.
func (l *Lab) SetBMC(node string, setting BMCSetting, value string) error {
	return os.WriteFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", node, string(setting)), []byte(value), 0o600)
}
