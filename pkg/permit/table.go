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
	// StartGuests starts the guests that a reboot has left off.
	StartGuests
	// Reconnect has the cluster connect to a remote node that answers again.
	Reconnect
)

// row is the rule for one action.
type row struct {
	// vetoes prevent the action.
	vetoes Vetoes
}

var table = [...]row{
	PowerOn:             {vetoes: Held | ClusterMaintenance | ShutDown | KeepOff},
	ColdStart:           {vetoes: Held | Maintenance | ConnectionStopped | Standby | Disabled | ShutDown | KeepOff},
	FenceGone:           {vetoes: Maintenance | ConnectionStopped | Standby | Disabled},
	FenceNoBoot:         {vetoes: Held | Maintenance},
	FenceAfterColdStart: {vetoes: Held | Maintenance | ConnectionStopped | Standby | Disabled},
	StartGuests:         {vetoes: Maintenance},
	Reconnect:           {vetoes: ClusterMaintenance | NodeMaintenance | ConnectionStopped},
}
