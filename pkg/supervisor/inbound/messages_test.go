package inbound

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/wording"
)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	var c wording.Catalog
	c.Add("rebuildQueuedOnHost", rebuildQueuedOnHost("web-1", "compute-2", "compute-1"))
	c.Add("migrationToHost", migrationToHost("web-1", "compute-2", "compute-1"))
	c.Add("evacuationTargetsHost", evacuationTargetsHost("web-1", "compute-2"))
	c.Add("stalledEvacuationTargetsHost", stalledEvacuationTargetsHost("web-1", "compute-2", "compute-1"))
	c.Check(t)
}
