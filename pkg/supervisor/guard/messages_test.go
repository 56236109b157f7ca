package guard

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	resumable := func(cause record.Message) record.Message { return lifecycle.Resumable(cause, "compute-1") }
	var c wording.Catalog
	c.Add("inMaintenanceMode", resumable(inMaintenanceMode()))
	c.Add("tooLargeShare",
		resumable(tooLargeShare(downCount{lost: []string{"compute-1", "compute-2", "compute-3"}, all: 5}, 50)))
	c.Add("tooManyHosts", resumable(tooManyHosts(downCount{lost: []string{"compute-1"}, unnamed: 2, all: 50}, 2)))
	c.Add("stormCooldown", resumable(stormCooldown(5*time.Minute)))
	c.Add("serviceMissing", resumable(serviceMissing([]string{"nova-conductor", "nova-scheduler"})))
	c.Add("otherHostsUnreachable", otherHostsUnreachable(undetectedFailures{}, t0))
	c.Add("otherHostsUnreachable",
		otherHostsUnreachable(undetectedFailures{unreachable: 4, storm: true}, t0.Add(time.Minute)))
	c.Add("otherHostsUnreachable", otherHostsUnreachable(undetectedFailures{unreachable: 2}, t0.Add(time.Minute)))
	c.Check(t, "tooManyDown")
}
