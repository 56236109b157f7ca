package queues

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/wording"
)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	var c wording.Catalog
	c.Add("queuedUserRequest", queuedUserRequest("compute-1", "compute-1", "web-1", "stop"))
	c.Check(t)
}
