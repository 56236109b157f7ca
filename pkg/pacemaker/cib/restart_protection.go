package cib

import "slices"

// OnFailIgnore is the on-fail value with which Pacemaker records a failed operation, but recovers nothing.
const OnFailIgnore = "ignore"

// Stickiness is the meta attribute that keeps Pacemaker from moving a resource only to balance the nodes.
const Stickiness = "resource-stickiness"

// RestartProtection is the configuration that keeps Pacemaker from restarting a power device whose BMC is unreachable.
// Each start lasts until its timeout, and meanwhile no new transition, and hence no fencing, can begin. After a failed
// start on every controller, the device stays stopped (seen on 2.1.5).
//
// The trade-off is that Pacemaker fences from the controller on which the device runs, even if its monitor fails there
// (stonith_choose_peer). Without a restart, no other controller takes over unless a second level repeats the device.
type RestartProtection struct {
	// Operations need on-fail=ignore: the recurring monitors, and start. If start is not configured, it has no ID.
	Operations []Operation
	// NeedsStickiness is true if Pacemaker moves the device, and so starts it, whenever a node leaves or joins.
	NeedsStickiness bool
}

// Complete reports whether the device is already fully protected.
func (r RestartProtection) Complete() bool {
	return !r.NeedsStickiness &&
		!slices.ContainsFunc(r.Operations, func(o Operation) bool { return o.OnFail != OnFailIgnore })
}

// IgnoresFailures reports whether one of the operations already has on-fail=ignore.
func (r RestartProtection) IgnoresFailures() bool {
	return slices.ContainsFunc(r.Operations, func(o Operation) bool { return o.OnFail == OnFailIgnore })
}

// RestartProtection returns what a device needs. It needs nothing if it is not a power device, or if an operator has
// chosen another on-fail for one of the operations: with only its start ignored, a failing device would be restarted
// forever.
func (c Config) RestartProtection(device Primitive) RestartProtection {
	if !c.CutsPower(device) || device.ID == Watchdog {
		return RestartProtection{}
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
		if o.OnFail != "" && o.OnFail != OnFailIgnore {
			return RestartProtection{}
		}
	}
	// The instances of a clone are sticky by default, and a group may set it for its members.
	standalone := device.Clone == "" && device.Group == ""
	return RestartProtection{operations, standalone && device.Meta[Stickiness] == "" && c.RscDefaults[Stickiness] == ""}
}
