package nova

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, timing.RPCResponseTimeout, DefaultTimeout,
		"a request would count as ended while nova-api still executes it")
}
