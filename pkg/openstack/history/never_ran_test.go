package history

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestAnInstanceThatNeverRanKeepsNoHostWaitingForAnOperator(t *testing.T) {
	for _, neverRan := range []bool{true, false} {
		h := Read(Snapshot{Host: "a", Servers: []nova.Server{{ID: "i", Host: "a", VMState: "error", NeverRan: neverRan}}})
		if h.Intact != neverRan {
			t.Errorf("never ran: %v: intact: got %v, want %v", neverRan, h.Intact, neverRan)
		}
	}
}
