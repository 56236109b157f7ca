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

// BMCEvent is what an IPMI BMC can have in its event log.
type BMCEvent string

const (
	// Panic is an OS critical stop, which is fatal.
	Panic BMCEvent = "panic"
	// IERR is a processor's internal error, which is fatal.
	IERR BMCEvent = "ierr"
	// MemoryError is an uncorrectable one, which a host may survive.
	MemoryError BMCEvent = "memory"
	// ResetBoot is the start of a boot after a reset.
	ResetBoot BMCEvent = "boot"
)

// LogInBMC appends an entry of an age, in whole seconds, to a node's event log. It does nothing to the node. The lab
// needs [Options.IPMI].
func (l *Lab) LogInBMC(ctx context.Context, node string, event BMCEvent, age time.Duration) error {
	seconds := strconv.Itoa(int(age / time.Second))
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "ipmi.sh", node, "log", string(event), seconds)
	return err
}

// BMCSetting is what can be changed about an IPMI BMC.
type BMCSetting string

const (
	// BMCPassword is [Password] by default.
	BMCPassword BMCSetting = "bmc-password"
	// BMCUUID is what it reports as its machine's GUID. By default it lacks that command.
	BMCUUID BMCSetting = "bmc-uuid"
	// MachineUUID is what the node's fake instance monitor reports. By default that is BMCUUID.
	MachineUUID BMCSetting = "machine-uuid"
	// BMCLog is its event log, which is empty by default. [Lab.LogInBMC] adds to it.
	BMCLog BMCSetting = "bmc-log"
)

// SetBMC changes a setting of a node's BMC. An empty value restores the default.
func (l *Lab) SetBMC(node string, setting BMCSetting, value string) error {
	return os.WriteFile(filepath.Join("/tmp/nova-evac-lab-"+l.name, "nodes", node, string(setting)), []byte(value), 0o600)
}
