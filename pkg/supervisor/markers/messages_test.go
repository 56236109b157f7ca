package markers

import (
	"testing"

	"github.com/nova-evac/nova-evac/test/support/wording"
)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	var c wording.Catalog
	c.Add("fencingUnproven", fencingUnproven("compute-1", t0))
	c.Check(t)
}
