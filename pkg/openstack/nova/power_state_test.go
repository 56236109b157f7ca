package nova

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestThePowerStateTellsWhetherThereIsAGuest(t *testing.T) {
	for _, c := range []struct {
		vmState, power string
		want           bool
	}{
		{"error", "1", true}, {"error", "3", true}, {"error", "4", false}, {"error", "0", false},
		{"stopped", "1", true}, {"resized", "4", false}, {"active", "6", false}, {"suspended", "7", false},
		{"active", "0", true}, {"active", "null", true},
	} {
		const body = `{"OS-EXT-SRV-ATTR:host": "h", "OS-EXT-STS:vm_state": %q, "OS-EXT-STS:power_state": %s}`
		var s server
		err := json.Unmarshal(fmt.Appendf(nil, body, c.vmState, c.power), &s)
		if got := s.server().HasGuest(); got != c.want || err != nil {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
