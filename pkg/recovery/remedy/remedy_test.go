package remedy

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestTheRemedyForAnInstanceInError(t *testing.T) {
	for _, c := range []struct {
		name, task string
		off        offInstance
		want       Remedy
	}{
		{"its rebuilds have failed", "", offInstance{requested: true}, ByReboot},
		{"its reboot is under way", "reboot_started_hard", offInstance{requested: true, retried: true}, ByWaiting},
		{"its reboot has failed", "", offInstance{requested: true, retried: true}, ByOperator},
		{"a reboot does not hide a guest elsewhere", "rebooting_hard", offInstance{requested: true, retried: true, guestOn: "d1"}, ByOperator},
		{"it was in error before", "", offInstance{}, ByOperator},
	} {
		c.off.Server = nova.Server{ID: "a", VMState: "error", TaskState: c.task}
		if got, why := c.off.decide(); got != c.want {
			t.Errorf("%s: remedy %d, want %d: %s", c.name, got, c.want, why)
		}
	}
}
