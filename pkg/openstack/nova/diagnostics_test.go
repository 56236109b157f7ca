package nova

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDiagnostics(t *testing.T) {
	const path = "GET /compute/v2.1/servers/a/diagnostics"
	for name, c := range map[string]struct {
		body string
		want Diagnostics
	}{
		"libvirt": {`{"state": "running",
			"disk_details": [{"read_requests": 3, "write_requests": 190, "errors_count": -1}, {"read_requests": 1, "write_requests": 0, "errors_count": 2}],
			"nic_details": [{"rx_octets": 210, "rx_packets": 5, "tx_packets": 0}]}`,
			Diagnostics{Running: true, Disks: 2, Writes: 190, DiskErrors: 2, NICs: []NIC{{true, 0, 5, 210}}}},
		"no counters": {`{"state": "running", "disk_details": [{"write_requests": null}],
			"nic_details": [{"rx_octets": null, "rx_packets": null, "tx_packets": null}, {"tx_packets": -1}]}`,
			Diagnostics{Running: true, NICs: []NIC{{}, {}}}},
		"paused": {`{"state": "paused"}`, Diagnostics{}},
	} {
		got, err := newCloud(t, answers(map[string]string{path: c.body})).client().Diagnostics(t.Context(), "a")
		if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
			t.Error(name, diff, err)
		}
	}
	_, err := newCloud(t, answers(map[string]string{path: `{}`})).client().Diagnostics(t.Context(), "a")
	checkKind(t, err, ErrAnswered)
}
