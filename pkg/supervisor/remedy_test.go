package supervisor

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

func TestTheRemedyForAnInstanceInError(t *testing.T) {
	for _, c := range []struct {
		name, task string
		off        offInstance
		want       remedy
	}{
		{"its rebuilds have failed", "", offInstance{requested: true}, byReboot},
		{"its reboot is under way", "reboot_started_hard", offInstance{requested: true, retried: true}, byWaiting},
		{"its reboot has failed", "", offInstance{requested: true, retried: true}, byOperator},
		{"a reboot does not hide a guest elsewhere", "rebooting_hard", offInstance{requested: true, retried: true, guestOn: "d1"}, byOperator},
		{"it was in error before", "", offInstance{}, byOperator},
	} {
		c.off.Server = nova.Server{ID: "a", VMState: "error", TaskState: c.task}
		if got, why := c.off.remedy(); got != c.want {
			t.Errorf("%s: remedy %d, want %d: %s", c.name, got, c.want, why)
		}
	}
}
