package history

import "github.com/nova-evac/nova-evac/pkg/nova"

// Power is what the actions of an instance say about its guest. Once a rebuild has failed, Nova tells it nowhere else:
// vm_state is error, power_state 0 (seen on Nova 26.2).
type Power struct {
	// Wanted is the state that was asked for last. A guest that has shut itself down counts as stopped by its user.
	Wanted PowerState
	// SinceFencing is true if that was certainly asked for after the fencing, and no evacuation has followed.
	SinceFencing bool
	// StoppedByCrash is true if Nova has stopped the instance because the host's death had left its guest off. Its first
	// power sync does so 0 to 60 s after nova-compute starts (nova/compute/manager.py, _sync_instance_power_state).
	StoppedByCrash bool
}

// StaysStopped reports whether the instance was stopped, and not by the crash. The power sync stops only what Nova has
// as active or paused, whatever older actions say.
func (p Power) StaysStopped() bool { return p.Wanted == Stopped && !p.StoppedByCrash }

// PowerState is a state of a guest that a user can ask for.
type PowerState int

// The states of a guest. One that is rescued or resized is running.
const (
	Running PowerState = iota
	Stopped
	Paused
	Suspended
)

// powerActions has the state in which an action leaves the guest. All other actions keep the state.
var powerActions = map[string]PowerState{
	"create": Running, "start": Running, "reboot": Running, "rebuild": Running, "unshelve": Running, "resume": Running,
	"restore": Running, "unpause": Running, "rescue": Running, "unrescue": Running,
	"stop": Stopped, "pause": Paused, "suspend": Suspended,
}

// ReadPower reads the actions of an instance of a fenced host, the newest first.
//
// Nova records a stop without a user both for a guest that lost its power and for one that shut itself down. Such a stop
// is put down to the crash if it came after the host's first fencing, and the guest was not started since the last one.
func ReadPower(actions []nova.Action, fenced FencingTime) Power {
	var p Power
	evacuated := false
	for _, a := range actions {
		evacuated = evacuated || a.Name == "evacuate"
		state, sets := powerActions[a.Name]
		switch {
		case !sets:
		case state == Stopped && a.ByNova && fenced.FirstPossiblyBefore(Stamp(a.Started)):
			p.StoppedByCrash = true
		case evacuated || !fenced.proven || !fenced.CertainlyBefore(Stamp(a.Started)):
			p.Wanted = state
			return p
		case p.StoppedByCrash:
			return Power{Wanted: Stopped, SinceFencing: true}
		default:
			return Power{Wanted: state, SinceFencing: true}
		}
	}
	return p
}

// StoppedLast reports whether the last action that sets the guest's state is a stop, whoever asked for it. actions are
// the newest first.
func StoppedLast(actions []nova.Action) bool {
	return ReadPower(actions, FencingTime{}).Wanted == Stopped
}
