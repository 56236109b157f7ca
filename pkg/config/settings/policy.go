package settings

import (
	"math"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Policy holds the operator's settings for evacuations.
type Policy struct {
	// MaxInFlight limits the concurrent evacuations from one host. An evacuation is in flight from its request until
	// Nova has finished it.
	MaxInFlight int
	// Total and PerDestination limit the concurrent evacuations from all hosts: overall, and per usable destination. 0
	// means no limit. PerDestination also limits what one destination gets of one host: see evacuate.Burst.
	Total, PerDestination int
	// APITimeout is how long the cloud's API can hold a request that still takes effect: the longest timeout of its
	// proxies and workers.
	APITimeout time.Duration
	// RetryMin and RetryMax are the first and the longest backoff before a failed instance is retried. The backoff
	// doubles with each failure.
	RetryMin, RetryMax time.Duration
	// LeaveError skips the instances that were in error when the host died. By default they are evacuated, and run
	// afterwards.
	LeaveError bool
	// ResetStates are vm_states that Nova does not evacuate. nova-evac resets an instance in such
	// a state to error first. It is then booted on another host, and its old state is forgotten.
	ResetStates []string
	// Rules selects the instances to evacuate, and their order.
	Rules rules.Set
	// Reserve names the aggregate of the reserved hosts, or is empty. It does not set a host apart from others.
	Reserve string
	// TierDelay is the minimum time from the arrival of a tier's last instance to the first request for the next tier.
	// It lets the services in the moved instances start.
	TierDelay time.Duration
}

// DefaultPolicy suits a cloud whose proxies cut a request off after a minute.
var DefaultPolicy = Policy{
	MaxInFlight:    128,
	Total:          256,
	PerDestination: 10,
	APITimeout:     time.Minute,
	RetryMin:       5 * time.Second,
	RetryMax:       5 * time.Minute,
}

// Backoff returns the delay before a retry after the given number of failures, which must be at least 1.
func (p Policy) Backoff(failures int) time.Duration {
	return min(p.RetryMin<<min(failures-1, 20), p.RetryMax)
}

// Limit returns the maximum number of concurrent evacuations from all hosts, given the number of usable destinations.
// Nova itself does not limit the concurrent rebuilds on a destination.
func (p Policy) Limit(destinations int) int {
	limit := math.MaxInt32
	if p.PerDestination > 0 {
		limit = p.PerDestination * max(destinations, 1)
	}
	if p.Total > 0 {
		limit = min(limit, p.Total)
	}
	return limit
}

// For returns the policy for the evacuation of r's host. A host that has not failed keeps its local disks, unless an
// operator has given them up.
func (p Policy) For(r record.Record) Policy {
	if r.KeepsLocalDisks() {
		p.Rules.LocalDisks = rules.Leave
	}
	p.Rules.GivesUpDisks = r.Waiver.Given
	return p
}
