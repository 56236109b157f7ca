package destinations

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, 2*pollInterval, facts.GateEvidenceMaxAge, "a closed gate would count as open between two polls")
}
