package bmc

import (
	"context"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// This file asks the power devices that a node already has.

// Question asks for the power devices of a node.
type Question struct {
	// Fingerprint is the node's cib.Config.PowerFingerprint, as the caller knows it.
	Node, Fingerprint string
	// Changes is how often the configuration may have changed. It is not read again while that stays the same.
	Changes uint64
}

// Answer is what a node's power devices have said.
type Answer struct {
	// Levels has an entry for each fencing level that can cut the node's power.
	Levels []Level
	// Here is the UUID of the controller that has asked.
	Here UUID
}

// Level is the answer of one fencing level.
type Level struct {
	Power cluster.PowerStatus
	// Machines has the machine that each of its BMCs would switch, if the BMC tells that.
	Machines []UUID
}

// Asker asks the power devices of the local node's cluster. Use NewAsker to create one. It is safe for concurrent use.
type Asker struct {
	read func(context.Context) (cib.Config, error)
	// last holds the last reading, unless a caller is renewing it.
	last chan reading
}

type reading struct {
	config  cib.Config
	changes uint64
}

// NewAsker returns an Asker. It sends no query.
func NewAsker() *Asker {
	a := &Asker{read: cluster.ReadWithAgents, last: make(chan reading, 1)}
	a.last <- reading{}
	return a
}

// Ask asks each power device of a node for the power, and each BMC for its machine, with one request at a time. It fails
// if the node's devices are not those of the question.
func (a *Asker) Ask(ctx context.Context, q Question) (Answer, error) {
	c, err := a.configFor(ctx, q)
	if err != nil {
		return Answer{}, err
	}
	answer := Answer{Here: localUUID()}
	devices, _ := c.PowerDevices(q.Node)
	powers, machines := map[string]cluster.PowerStatus{}, map[string]UUID{}
	for _, device := range devices {
		powers[device.ID], machines[device.ID] = askDevice(ctx, c, device, q.Node)
	}
	for _, l := range c.LevelsOf(q.Node) {
		var level Level
		var reports []cluster.PowerStatus
		for _, id := range l.Devices {
			if power, cutsPower := powers[id]; cutsPower {
				reports, level.Machines = append(reports, power), append(level.Machines, machines[id])
			}
		}
		if len(reports) > 0 {
			level.Power = cluster.LevelStatus(reports)
			level.Machines = slices.DeleteFunc(level.Machines, func(id UUID) bool { return id == UUID{} })
			answer.Levels = append(answer.Levels, level)
		}
	}
	return answer, nil
}

func (a *Asker) configFor(ctx context.Context, q Question) (cib.Config, error) {
	last := <-a.last
	defer func() { a.last <- last }()
	if last.changes == q.Changes && last.config.PowerFingerprint(q.Node) == q.Fingerprint {
		return last.config, nil
	}
	c, err := a.read(ctx)
	if err != nil {
		return c, err
	}
	c.Status = nil // most of its memory
	last = reading{c, q.Changes}
	if c.PowerFingerprint(q.Node) != q.Fingerprint {
		return c, errors.New("its fence devices have just changed")
	}
	return c, nil
}

// AskPower is cluster.AskPower, but asks only the BMC of a node that has an IPMI device. That takes a fraction of the time
// that its agent needs to start.
func AskPower(ctx context.Context, c cib.Config, node string) cluster.PowerStatus {
	device, whyNone := ipmiDevice(c, node)
	if whyNone != "" {
		return cluster.AskPower(ctx, c, node)
	}
	_, power := askPower(ctx, c, device, node)
	return power
}

// askPower returns a device's report of the power, and the access with which it was asked.
func askPower(ctx context.Context, c cib.Config, device cib.Primitive, node string) (access, cluster.PowerStatus) {
	own, err := connect(ctx, c, device)
	if err != nil {
		return own, cluster.PowerSilent
	}
	own.options["ip"] = own.addressFor(device, node)
	power, _ := own.power(ctx, func() (cluster.PowerStatus, error) { // the status tells a failure
		return cluster.AskDevice(ctx, c, device, node), nil
	})
	return own, power
}

// askDevice returns a device's report of the power, and the machine that it would switch, or zero.
func askDevice(ctx context.Context, c cib.Config, device cib.Primitive, node string) (cluster.PowerStatus, UUID) {
	own, power := askPower(ctx, c, device, node)
	if !power.IsReport() {
		return power, UUID{}
	}
	systems := own.systems(ctx)
	if len(systems) == 0 {
		return power, UUID{}
	}
	return power, chosen(systems).UUID
}

// addressFor returns the address of a node's BMC. With port_as_ip, one device has those of many nodes in its host map.
func (a access) addressFor(device cib.Primitive, node string) string {
	device.Parameters = a.options
	return device.AddressFor(node)
}
