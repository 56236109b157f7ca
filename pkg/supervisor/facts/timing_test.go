package facts

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, 2*leaseRenewInterval, leaseDuration,
		"one slow query of quorum would stop all evacuations")
}
