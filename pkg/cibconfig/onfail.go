package cibconfig

import "slices"

// Ignore is the on-fail with which Pacemaker records the failure of an operation, and recovers nothing.
const Ignore = "ignore"

// Stickiness is the meta attribute that keeps Pacemaker from moving a resource only to balance the nodes.
const Stickiness = "resource-stickiness"

// StayPut is what keeps Pacemaker from restarting a power device whose BMC is unreachable. Each start lasts until
// its timeout, and no new transition, hence no fencing, begins meanwhile. After a failed start on every
// controller the device stays stopped (seen on 2.1.5).
//
// The price: Pacemaker fences from the controller on which the device runs, even if its monitor fails there
// (stonith_choose_peer). Without a restart, no other controller takes over unless a second level repeats the device.
type StayPut struct {
	// Operations need on-fail=ignore: the recurring monitors, and start. If start is not configured, it has no ID.
	Operations []Operation
	// NeedsStickiness is true if Pacemaker moves the device, and so starts it, whenever a node leaves or joins.
	NeedsStickiness bool
}

// Complete reports whether the device lacks none of it.
func (s StayPut) Complete() bool {
	return !s.NeedsStickiness && !slices.ContainsFunc(s.Operations, func(o Operation) bool { return o.OnFail != Ignore })
}

// StayPut returns what a device needs. It needs nothing if it is no power device, or if an operator has chosen another
// on-fail for one of the operations: with only its start ignored, a failing device would be restarted forever.
func (c Config) StayPut(device Primitive) StayPut {
	if !c.CutsPower(device) || device.ID == watchdog {
		return StayPut{}
	}
	var operations []Operation
	for _, o := range device.Operations {
		if interval, _ := Duration(o.Interval); o.Name == "start" || o.Name == "monitor" && interval > 0 {
			operations = append(operations, o)
		}
	}
	if _, ok := device.Operation("start"); !ok {
		operations = append(operations, Operation{Name: "start"})
	}
	for n := range operations {
		o := &operations[n]
		if o.OnFail == "" {
			o.OnFail = c.OpDefaults["on-fail"]
		}
		if o.OnFail != "" && o.OnFail != Ignore {
			return StayPut{}
		}
	}
	// The instances of a clone are sticky by default, and a group may set it for its members.
	alone := device.Clone == "" && device.Group == ""
	return StayPut{operations, alone && device.Meta[Stickiness] == "" && c.RscDefaults[Stickiness] == ""}
}
