package supervisor

import (
	"errors"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

var t0 = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

// Each message tells an operator what is wrong, what happens next, and what to do.
func TestMessages(t *testing.T) {
	silent := nova.Service{Host: "compute-1.old", ID: "6f0c8a52", Updated: t0.Add(-time.Hour)}
	several := hostname.Match{Name: "compute-1", Service: silent, Candidates: []nova.Service{silent, {Host: "compute-1.new"}}}
	refused := &nova.Error{Op: "enable", Kind: nova.ErrRefused, Message: "Service is not up."}
	bmc := errors.New("the BMC does not answer")
	burnt := record.Record{Host: "compute-1", Phase: record.Returning, Skipped: 2}
	var c wording.Catalog
	c.Add("PowerHoldMessage", record.PowerHoldMessage(record.Record{Host: "compute-1"}, ""))
	c.Add("PowerHoldMessage", record.PowerHoldMessage(record.Record{Host: "compute-1", Skipped: 2}, "new fans"))
	c.Add("OperatorHoldMessage", record.OperatorHoldMessage("compute-1", ""))
	c.Add("OperatorHoldMessage", record.OperatorHoldMessage("compute-1", "the disks are looked at"))
	c.Add("hostUnknown", hostUnknown("blade-17", nil))
	c.Add("hostUnknown", hostUnknown("blade-17", []string{"compute-1"}))
	c.Add("hostUnknown", hostUnknown("blade-17", []string{"compute-1", "compute-2"}))
	c.Add("ambiguous", ambiguous(several))
	c.Add("stale", stale(several))
	c.Add("hostEmpty", hostEmpty(several))
	c.Add("queryFailed", queryFailed(&nova.Error{Op: "list evacuations", Message: "HTTP 503"}))
	c.Add("outboundEvacuations", outboundEvacuations(2, "compute-1"))
	c.Add("delayed", delayed(90*time.Second))
	c.Add("commandRuns", commandRuns("before_evacuation"))
	c.Add("commandFails", commandFails("before_evacuation", errors.New("exit status 1")))
	c.Add("ownerUnsure", ownerUnsure("compute-1", "ctl1", cluster.OwnerNodeUnfenced))
	c.Add("ownerUnsure", ownerUnsure("compute-1", "ctl1", cluster.OwnerNodeUnsure))
	c.Add("ownerUnsure", ownerUnsure("compute-1", "ctl1", cluster.OwnerNodeUnknown))
	c.Add("notRefenced", notRefenced("compute-1", bmc))
	c.Add("neverOff", neverOff("compute-1"))
	c.Add("wasPoweredOn", wasPoweredOn("compute-1"))
	c.Add("powerOnError, a dead BMC",
		powerOnError(record.Record{Host: "ctl1"}, errors.Join(cluster.ErrNoDeviceSucceeded, errors.New("No data available"))))
	evacuated := record.Record{Host: "compute-1", Phase: record.Evacuated}
	c.Add("powerOnError, nothing is down", powerOnError(evacuated, bmc))
	evacuated.Skipped = 1
	c.Add("powerOnError", powerOnError(evacuated, bmc))
	c.Add("notFencedForNoBoot", notFencedForNoBoot(burnt, "the supervisors run different versions", "Finish the upgrade."))
	c.Add("noBootFencingFailed", noBootFencingFailed(burnt, bmc))
	c.Add("staysOff", staysOff(burnt))
	c.Add("notAdmitted", notAdmitted("compute-1", refused))
	c.Check(t)
}
