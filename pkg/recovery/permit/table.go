package permit

// Action is something that nova-evac does to a host without an operator's command.
type Action string

// The actions. docs/automatic-actions.md is generated from their values, their comments and the table.
const (
	// PowerOn: the cluster has cut its power, its evacuation is over, and its nova-compute may start. A power-on that
	// has succeeded is not repeated.
	PowerOn Action = "power a host on"
	// PowerOnUncut: its evacuation is over, and it is a controller, or running instances wait for it, or it is unknown
	// whether it was off.
	PowerOnUncut Action = "power on a host that was already off"
	// ColdStart: the cluster has fenced it at its own start, and it was not off before the rest of the site.
	ColdStart Action = "power a host on at a cold start"
	// FailConnection: it has fallen silent, and its BMC reports the power as off or has logged a crash. Pacemaker then
	// begins its usual fencing, some seconds sooner.
	FailConnection Action = "tell Pacemaker that a host is dead"
	// FenceGone: it has running instances, and has given no sign of life for ten minutes. If it has left the cluster
	// cleanly or is late, its power devices must report it as off, or `absence_timeout` must have expired.
	FenceGone Action = "fence a host that is gone"
	// FenceUnhealthy: an attribute of `health_attributes` has been bad on it alone for `fence_unhealthy_after`, which is
	// off by default, and all its running instances can move. At most one host in an hour.
	FenceUnhealthy Action = "fence a host that does not work"
	// FenceNoBoot: it was powered on for instances that could move, and gives no sign of life for 15 minutes.
	FenceNoBoot Action = "fence a host that does not boot"
	// FenceAfterColdStart: it was powered on at a cold start, and gives no sign of life for 15 minutes and for
	// `absence_timeout`. Never, unless you set that parameter.
	FenceAfterColdStart Action = "fence a host that does not boot at a cold start"
	// RefenceEarly: it boots within 30 seconds of its fencing, before any evacuation from it was requested.
	RefenceEarly Action = "fence a host that is on too early"
	// Refence: it boots after evacuations from it were requested, and no gate holds its nova-compute.
	Refence Action = "fence a host that boots in mid-evacuation"
	// RestartCompute: it is back from a fencing, and Nova completes its evacuations only at another start. At most five
	// times, and only with nova-evac-compute.
	RestartCompute Action = "restart a host's nova-compute"
	// StartGuests: it has rebooted without a fencing, and guests that were running are off.
	StartGuests Action = "start a host's guests"
	// RestartGuest: `restart_rules` selects the instance, and its guest has crashed on a healthy host. At most three times
	// in an hour.
	RestartGuest Action = "restart a crashed guest"
	// RemoveGuest: an evacuation has started the guest there within 30 minutes, and Nova has lost that result. The host's
	// monitor shuts it down, and the instance is rebuilt there. At most three times for one instance.
	RemoveGuest Action = "remove a leftover guest"
	// Reconnect: it has left the cluster cleanly, and its pacemaker_remote answers again.
	Reconnect Action = "reconnect a remote node"
	// Park: it has left the cluster cleanly, and its pacemaker_remote does not answer. It is unparked when that runs
	// again.
	Park Action = "park a remote node"
)

// row is the rule for one action.
type row struct {
	// vetoes prevent the action.
	vetoes Vetoes
	// exception says why vetoes lacks some of handsOff. It is empty if the row has them all.
	exception string
}

// table has one rule: no machine is switched on or off under a veto of handsOff.
var table = map[Action]row{
	PowerOn:             {vetoes: handsOff | ShutDown | KeepOff},
	PowerOnUncut:        {vetoes: handsOff | ShutDown | ConfirmedOff | KeepOff | Disabled | FoundOff},
	ColdStart:           {vetoes: handsOff | ShutDown | ConfirmedOff | KeepOff | Disabled},
	FailConnection:      {vetoes: handsOff},
	FenceGone:           {vetoes: handsOff | Disabled},
	FenceUnhealthy:      {vetoes: handsOff | Disabled},
	FenceNoBoot:         {vetoes: handsOff},
	FenceAfterColdStart: {vetoes: handsOff | Disabled},
	Refence: {
		vetoes: Held,
		exception: "It prevents split brain: the host's nova-compute would start guests that Nova is rebuilding " +
			"elsewhere. A hold ends the evacuation, and with it the watch over the host.",
	},
	RefenceEarly:   {vetoes: handsOff},
	RestartCompute: {vetoes: handsOff},
	RemoveGuest:    {vetoes: handsOff},
	StartGuests: {
		vetoes:    Maintenance,
		exception: "It switches no machine, and needs a host that is healthy and monitored.",
	},
	RestartGuest: {
		vetoes:    Maintenance,
		exception: "It switches no machine, and needs a host without a record.",
	},
	Reconnect: {
		vetoes:    ClusterMaintenance | NodeMaintenance | ConnectionStopped,
		exception: "It switches no machine. The cluster would do the same at its next transition.",
	},
	Park: {
		vetoes:    ConnectionStopped,
		exception: "It keeps the cluster from fencing the host. The cluster does not try a stopped connection anyway.",
	},
}
