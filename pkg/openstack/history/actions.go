package history

import "github.com/nova-evac/nova-evac/pkg/openstack/nova"

// Power is the power state of a guest, as derived from the instance's actions. After a failed rebuild the actions are
// the only source: vm_state is error and power_state is 0 (seen on Nova 26.2).
type Power struct {
	// Wanted is the most recently requested state. A guest that shut itself down counts as stopped by its user.
	Wanted PowerState
	// SinceFencing is true if Wanted was certainly requested after the fencing, and no evacuation has followed.
	SinceFencing bool
	// StoppedByCrash is true if Nova stopped the instance because it found the guest off after the host's crash. The
	// first power sync does so 0 to 60 s after nova-compute starts (nova/compute/manager.py,
	// _sync_instance_power_state).
	StoppedByCrash bool
}

// StaysStopped reports whether the instance was stopped deliberately rather than by the crash. The power sync only
// stops instances that Nova has as active or paused, so StoppedByCrash overrides older actions.
func (p Power) StaysStopped() bool { return p.Wanted == Stopped && !p.StoppedByCrash }

// AfterRunning returns p for a guest that is known to have run since the fencing, although no action has started it.
func (p Power) AfterRunning() Power {
	if p.StoppedByCrash {
		return Power{Wanted: Stopped, SinceFencing: true}
	}
	return Power{Wanted: p.Wanted, SinceFencing: true}
}

// PowerState is a guest state that a user can request.
type PowerState int

// The power states. A rescued or resized guest counts as running.
const (
	Running PowerState = iota
	Stopped
	Paused
	Suspended
)

// powerActions maps an instance action to the resulting power state. Other actions do not change the state.
var powerActions = map[string]PowerState{
	"create": Running, "start": Running, "reboot": Running, "rebuild": Running, "unshelve": Running, "resume": Running,
	"restore": Running, "unpause": Running, "rescue": Running, "unrescue": Running,
	"stop": Stopped, "pause": Paused, "suspend": Suspended,
}

// SetsPower reports whether an action requests a power state.
func SetsPower(a nova.Action) bool {
	_, sets := powerActions[a.Name]
	return sets
}

// ReadPower derives the power state of an instance on a fenced host from its actions, which must be ordered newest
// first.
//
// Nova records a stop without a user both for a guest that lost power and for one that shut itself down. Such a stop is
// attributed to the crash if it came after the host's first fencing, or just before it (see MayExplainStop), and the
// guest has not been started since the last one.
func ReadPower(actions []nova.Action, fenced FencingTime) Power {
	var p Power
	evacuated := false
	for n, a := range actions {
		evacuated = evacuated || a.Name == "evacuate"
		state, sets := powerActions[a.Name]
		switch {
		case !sets, a.Name == "rebuild" && rebuildsStopped(actions[n+1:]):
		case state == Stopped && a.ByNova && fenced.MayExplainStop(Stamp(a.Started)):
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

// rebuildsStopped reports whether a rebuild that follows the earlier actions, newest first, finds the instance stopped.
// Nova then leaves it stopped (nova/compute/manager.py, _do_rebuild_instance). An evacuation since the stop may have
// put the instance in error, from which a rebuild starts it.
func rebuildsStopped(earlier []nova.Action) bool {
	for _, a := range earlier {
		if a.Name == "evacuate" {
			return false
		}
		if state, sets := powerActions[a.Name]; sets && a.Name != "rebuild" {
			return state == Stopped
		}
	}
	return false
}

// WithoutLostRebuilds returns the actions, newest first, without the rebuilds that were requested of the fenced host.
// They have started no guest, not even from error. onHost is false if the last evacuation has moved the instance.
func WithoutLostRebuilds(actions []nova.Action, fenced FencingTime, onHost bool) (rest []nova.Action) {
	for _, a := range actions {
		onHost = onHost || a.Name == "evacuate"
		lost := a.Name == "rebuild" && onHost && fenced.proven && fenced.CertainlyBefore(Stamp(a.Started))
		if !lost {
			rest = append(rest, a)
		}
	}
	return rest
}

// StoppedLast reports whether the latest action that sets the power state is a stop, whoever requested it. actions must
// be ordered newest first.
func StoppedLast(actions []nova.Action) bool {
	return ReadPower(actions, FencingTime{}).Wanted == Stopped
}
