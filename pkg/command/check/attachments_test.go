package check

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestSurplusAttachmentsAreReportedWithTheirVolumeAndTheCommand(t *testing.T) {
	of := func(id, instance string, status nova.VolumeStatus) nova.Attachment {
		return nova.Attachment{ID: id, Volume: "data", Instance: instance, Status: status}
	}
	used, left := of("used", "vm", "attached"), of("left", "vm", "reserved")
	for _, c := range []struct {
		name, task  string
		attachments []nova.Attachment
		isReported  bool
	}{
		{"a rebuild has only reserved it", "", []nova.Attachment{left, used}, true},
		{"a rebuild has connected it", "", []nova.Attachment{used, of("left", "vm", "attaching")}, true},
		{"the instance is being moved", "migrating", []nova.Attachment{used, left}, false},
		{"its user is attaching the volume", "", []nova.Attachment{left}, false},
		{"another instance shares the volume", "", []nova.Attachment{left, of("used", "other", "attached")}, false},
	} {
		f, _ := planOf(withData(nova.VolumeSummary{}), func(cloud *Cloud, vm *nova.Server) {
			vm.Host, vm.TaskState, cloud.Attachments.Value = "a", c.task, c.attachments
		})
		var got []Finding
		for _, finding := range Findings(f) {
			if finding.About == "volume-surplus-attachment" {
				got = append(got, finding)
			}
		}
		isReported := len(got) == 1 && got[0].Severity == Warning && strings.Contains(got[0].Found, "Volume data") &&
			strings.HasSuffix(got[0].Remedy, nova.DeleteAttachmentCommand("left"))
		if isReported != c.isReported || !isReported && len(got) > 0 {
			t.Errorf("%s: got %+v, want a finding: %v", c.name, got, c.isReported)
		}
	}
}
