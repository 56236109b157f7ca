package evacuate

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Policy is what an operator can choose about evacuations.
type Policy struct {
	// MaxInFlight is how many instances of one host may be under way at once. An
	// instance is under way from its request until Nova has finished its evacuation.
	MaxInFlight int
	// Total and PerDestination bound how many instances of all hosts may be under
	// way at once: altogether, and for each host that takes instances. 0: no bound.
	Total, PerDestination int
	// APITimeout is how long the cloud's API can hold a request that still
	// takes effect: the longest time limit of its proxies and workers.
	APITimeout time.Duration
	// RetryMin and RetryMax bound the pause before an instance that failed is sent
	// again; it doubles from failure to failure.
	RetryMin, RetryMax time.Duration
	// LeaveError leaves the instances on the host that were in error when the
	// host died. By default nova-evac evacuates them, and they run afterwards.
	LeaveError bool
	// ResetStates are vm_states that Nova does not evacuate. nova-evac resets an instance in such
	// a state to error first. It is then booted on another host, and its old state is forgotten.
	ResetStates []string
	// Rules says which instances are evacuated at all, and in which order.
	Rules rules.Set
	// TierDelay is the least time from the return of a tier's last instance to the first
	// request for the next tier. Meanwhile the services in the returned instances start.
	TierDelay time.Duration
}

// DefaultPolicy suits a cloud whose proxies cut a request off after a minute.
var DefaultPolicy = Policy{
	MaxInFlight:    16,
	Total:          256,
	PerDestination: 10,
	APITimeout:     time.Minute,
	RetryMin:       5 * time.Second,
	RetryMax:       5 * time.Minute,
}

// Backoff is the pause after the given number of failures, 1 and up.
func (p Policy) Backoff(failures int) time.Duration {
	return min(p.RetryMin<<min(failures-1, 20), p.RetryMax)
}
