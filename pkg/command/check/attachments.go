package check

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// checkSurplusAttachments reports the incomplete attachments that an instance has beside the complete one of the same
// volume. A rebuild leaves one if it fails before Nova has noted its new attachment. An instance that is being moved
// needs two, so only the settled ones count.
func (ck *checker) checkSurplusAttachments(c *Cloud) {
	type pair struct{ instance, volume string }
	isAttached := map[pair]bool{}
	for _, a := range c.Attachments.Value {
		if a.IsComplete() {
			isAttached[pair{a.Instance, a.Volume}] = true
		}
	}
	settled := map[string]nova.Server{}
	for _, i := range c.ListedInstances() {
		if i.Settled() {
			settled[i.ID] = i
		}
	}
	for _, a := range c.Attachments.Value {
		i, isSettled := settled[a.Instance]
		if !isSettled || a.IsComplete() || !isAttached[pair{a.Instance, a.Volume}] {
			continue
		}
		condition := "if the instance is not being migrated"
		if !a.IsOnlyReserved() { // deleting it disconnects the volume from that attachment's host
			condition += ", and the attachment is not connected to " + i.Host
		}
		ck.add(Warning, Instances, "volume-surplus-attachment",
			fmt.Sprintf("Volume %s has a surplus attachment to %s (%s), as a failed rebuild or migration leaves it. "+
				"It will keep the volume from becoming available when that is detached", a.Volume, i.QuotedName(), a.Status),
			condition+": "+nova.DeleteAttachmentCommand(a.ID))
	}
}
