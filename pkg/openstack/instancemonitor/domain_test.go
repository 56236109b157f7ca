package instancemonitor

import "testing"

// libvirt numbers the reasons of each state anew: 3 also means "restored" while running, and "saving" while paused.
func TestAReasonCountsOnlyInItsOwnState(t *testing.T) {
	const states, reasons = 8, 16
	for state := range State(states) {
		for reason := range int32(reasons) {
			d := Domain{State: state, Reason: reason}
			if got, want := d.HasCrashed(), d == (Domain{State: 5, Reason: 3}); got != want {
				t.Errorf("state %d, reason %d: HasCrashed is %v, want %v", state, reason, got, want)
			}
			if got, want := d.HasIOError(), d == (Domain{State: 3, Reason: 5}); got != want {
				t.Errorf("state %d, reason %d: HasIOError is %v, want %v", state, reason, got, want)
			}
		}
	}
}
