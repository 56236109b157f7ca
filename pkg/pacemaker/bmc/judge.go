package bmc

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// System is a machine that a BMC manages.
type System struct {
	UUID UUID
	// URI is its path in Redfish. LacksSwitch is true if Redfish offers no way to switch it.
	URI         string
	LacksSwitch bool
}

// chosen returns the system that the agent would switch. fence_redfish takes the last one.
func chosen(systems []System) System { return systems[len(systems)-1] }

// Trial has the answers about the BMC of a machine that is running.
type Trial struct {
	// Node is the machine's name in the cluster, and Address is that of its BMC.
	Node, Address string
	// Shared is set if another node's device has the same address.
	Shared cib.SharedPower
	// Err is why the BMC has not reported the power. Otherwise IsOn is its report, which has taken Took.
	Err  error
	IsOn bool
	Took time.Duration
	// Systems is empty if the BMC does not tell its machines.
	Systems []System
	// Known has what the BMCs of the other nodes report, by node. Here is the UUID of this controller.
	Known map[string][]UUID
	Here  UUID
}

// Judge returns an error if the device could not fence the machine, or may switch another one. want is the machine's
// own UUID, if that is known. isProven is false if nothing shows whose BMC it is.
func (t Trial) Judge(want UUID) (isProven bool, err error) {
	refuse := func(format string, args ...any) (bool, error) {
		return false, fmt.Errorf("the BMC %s %s", t.Address, fmt.Sprintf(format, args...))
	}
	const wrongMachine = "belongs to %s, which the failure of %s would have powered off. Correct its address"
	switch {
	case !t.Shared.IsZero():
		return refuse(wrongMachine, t.Shared.OtherNode, t.Node)
	case t.Err != nil:
		return refuse("does not report the power: %v. Check its address, its user, its password and its options", t.Err)
	case !t.IsOn:
		return refuse("reports the power as off, but %s is running. Its fencing would succeed without cutting any "+
			"power, and instances could run twice. Correct the address, or reset the BMC", t.Node)
	case len(t.Systems) == 0:
		return false, nil
	}
	system, right := t.Choice(want)
	identity, owners := Identify(system.UUID, want, t.Known)
	switch {
	case right != "":
		return refuse("has several systems, and its agent would switch %s. Set its option systems_uri to %s",
			system.URI, right)
	case system.LacksSwitch:
		return refuse("offers no way to switch %s, which its agent would choose. Set its option systems_uri, or use "+
			"another agent", system.URI)
	case len(owners) == 1: // also with the right UUID: Known is from BMCs, so both devices may have this one
		return refuse(wrongMachine, owners[0], t.Node)
	case identity == Shared:
		return false, nil
	case system.UUID.IsSameMachine(t.Here):
		return refuse(wrongMachine, "this controller", t.Node)
	case identity == Stranger:
		return refuse("has the machine %s, but %s is %s. Correct the address. If this vendor's BMCs have UUIDs of "+
			"their own, give the UUID as unknown, and drill the host", system.UUID, t.Node, want)
	}
	return identity == OwnMachine, nil
}

// Choice returns the system that the agent would switch, or zero if the BMC tells none. If that is not the machine want,
// and another of the BMC's systems is, right is the URI of that one.
func (t Trial) Choice(want UUID) (system System, right string) {
	if len(t.Systems) == 0 {
		return System{}, ""
	}
	system = chosen(t.Systems)
	n := slices.IndexFunc(t.Systems, func(s System) bool { return s.UUID.IsSameMachine(want) })
	if n >= 0 && !system.UUID.IsSameMachine(want) {
		right = t.Systems[n].URI
	}
	return system, right
}

// Identity is whose machine a BMC has.
type Identity int

// The identities. The first two prove nothing.
const (
	// Unidentified: the BMC or the host has no UUID.
	Unidentified Identity = iota
	// Shared: several machines have the BMC's UUID.
	Shared
	OwnMachine
	OtherNode
	// Stranger: no known machine has the BMC's UUID, and the host has another one.
	Stranger
)

// Identify compares the UUID that a BMC reports with its host's own, and with those of the other nodes. holders are the
// other nodes that have it, in order.
func Identify(reported, own UUID, others map[string][]UUID) (identity Identity, holders []string) {
	for node, machines := range others {
		if slices.ContainsFunc(machines, reported.IsSameMachine) {
			holders = append(holders, node)
		}
	}
	slices.Sort(holders)
	isOwn := reported.IsSameMachine(own)
	switch {
	case len(holders) > 1, len(holders) == 1 && isOwn:
		return Shared, holders
	case len(holders) == 1:
		return OtherNode, holders
	case isOwn:
		return OwnMachine, nil
	case reported.identifies() && own.identifies():
		return Stranger, nil
	}
	return Unidentified, nil
}

// IsTooSlow reports whether a fencing may not end within a timeout. It takes up to five requests, with pauses between.
func (t Trial) IsTooSlow(timeout time.Duration) bool { return t.Took > timeout*8/60 }
