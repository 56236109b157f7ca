package status

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestMaintenanceShowsInEveryPhaseAndEveryView(t *testing.T) {
	const reason = "technician at the rack"
	windows := []record.Disarmed{{Host: "node-1", At: now, Reason: reason, Parks: true}}
	phases := []record.Phase{record.Fenced, record.Evacuating, record.Evacuated, record.Returning, Held, Malformed,
		Unfenced, Unprotected, Asked, Guests, ""}
	for _, phase := range phases {
		sources := Sources{KnownHasRecords: true, Disarmed: windows}
		if entry := (Host{Host: "compute-1", Node: "node-1", Phase: phase, Updated: now}); phase == Asked {
			sources.Asked = []Host{entry}
		} else if phase != "" {
			sources.Known = []Host{entry}
		}
		hosts := Build(sources).Hosts
		asJSON, _ := json.Marshal(hosts)
		for view, text := range map[string]string{
			"pipe": Table(hosts, Viewer{Now: now}), "terminal": Table(hosts, Viewer{Now: now, Width: 200}),
			"page": tag.ReplaceAllString(render(t, pageOf(0, hosts...)), ""), "JSON": string(asJSON),
		} {
			namesTheEnd := view == "JSON" || strings.Contains(text, "nova-evac maintenance --end node-1")
			if !strings.Contains(text, reason) || !namesTheEnd {
				t.Errorf("phase %q, %s: want the reason and the command in:\n%s", phase, view, text)
			}
		}
	}
}
