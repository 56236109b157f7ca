package nova

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/timing"
	"github.com/nova-evac/nova-evac/test/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, timing.RPCResponseTimeout, DefaultTimeout,
		"a request would count as ended while nova-api still executes it")
}
