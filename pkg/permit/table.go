package permit

// Action is something that nova-evac does to a host without an operator's command.
type Action int

// The actions.
const (
	// PowerOn powers an evacuated host on, and once more if it has never responded since.
	PowerOn Action = iota
	// ColdStart powers a host on that the cluster has fenced at its own start.
	ColdStart
	// FenceGone has a host fenced that is gone, and that the cluster does not fence.
	FenceGone
	// FenceNoBoot has a host fenced again that has not booted after PowerOn.
	FenceNoBoot
	// FenceAfterColdStart does the same after ColdStart.
	FenceAfterColdStart
	// Refence has a host fenced again that boots in the middle of its evacuation.
	Refence
	// RefenceEarly does the same before any evacuation from the host can have been requested.
	RefenceEarly
	// StartGuests starts the guests that a reboot has left off.
	StartGuests
	// Reconnect has the cluster connect to a remote node that answers again.
	Reconnect
)

// row is the rule for one action.
type row struct {
	// vetoes prevent the action.
	vetoes Vetoes
	// exception says why vetoes lacks some of handsOff. It is empty if the row has them all.
	exception string
}

// table has one rule: no machine is switched on or off under a veto of handsOff.
var table = [...]row{
	PowerOn:             {vetoes: handsOff | ShutDown | KeepOff},
	ColdStart:           {vetoes: handsOff | ShutDown | KeepOff | Disabled},
	FenceGone:           {vetoes: handsOff | Disabled},
	FenceNoBoot:         {vetoes: handsOff},
	FenceAfterColdStart: {vetoes: handsOff | Disabled},
	Refence: {
		vetoes: Held,
		exception: "It prevents split brain: the host's nova-compute would start guests that Nova is rebuilding " +
			"elsewhere. A hold ends the evacuation, and with it the watch over the host.",
	},
	RefenceEarly: {vetoes: handsOff},
	StartGuests: {
		vetoes:    Maintenance,
		exception: "It switches no machine, and needs a host that is healthy and monitored.",
	},
	Reconnect: {
		vetoes:    ClusterMaintenance | NodeMaintenance | ConnectionStopped,
		exception: "It switches no machine. The cluster would do the same at its next transition.",
	},
}
