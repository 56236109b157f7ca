package status

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestTableDoesNotCallAMaintenanceDisarmed(t *testing.T) {
	hosts := Build(Sources{Disarmed: []record.Disarmed{{Host: "c1", At: now, Parks: true}}}).Hosts
	for width, want := range map[int]string{0: "c1 maintenance", 100: "c1 in maintenance"} {
		got := Table(hosts, Viewer{Width: width, Now: now})
		if !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			t.Errorf("width %d: want %q in:\n%s", width, want, got)
		}
	}
}
