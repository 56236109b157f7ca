package plane

// End is what a rebuild has left of an instance that is not active on a healthy host. Each value begins with the letter
// of that state. A rebuild that is under way looks like one that is stuck. The lab has no volume that could be stuck.
type End string

// The ends.
const (
	// Untouched is active on the failed host, without a task or a guest.
	Untouched End = "A, untouched"
	// InError is in error on the failed host, without a guest.
	InError End = "B, in error"
	// Leftover is in error on the failed host, and has a guest on another.
	Leftover End = "D, leftover guest"
	// ArrivedInError is in error on the host that has its guest.
	ArrivedInError End = "E, arrived in error"
	// StuckBeforeSpawn has a task, and no guest.
	StuckBeforeSpawn End = "G, stuck before the spawn"
	// StuckAfterSpawn is on the failed host, and has the guest of a rebuild that has not failed.
	StuckAfterSpawn End = "H, stuck after the spawn"
	// Unexpected is on a healthy host, and lacks its guest or has a task.
	Unexpected End = "?, unexpected"
)

// HasToHeal reports whether nova-evac has to end this state by itself, although a guest runs.
func (e End) HasToHeal() bool { return e == Leftover || e == ArrivedInError }

// endOf classifies an instance by Nova's vm_state and task_state.
func endOf(hasMoved, hasGuest bool, state, task string) End {
	isInError := state == "error"
	switch {
	case hasMoved && hasGuest && isInError:
		return ArrivedInError
	case hasMoved:
		return Unexpected
	case hasGuest && isInError && task != "rebuild_spawning": // a retry that finds the guest has the task "rebuilding"
		return Leftover
	case hasGuest:
		return StuckAfterSpawn
	case task != "":
		return StuckBeforeSpawn
	case isInError:
		return InError
	}
	return Untouched
}
