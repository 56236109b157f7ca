package nova

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRootOnVolume(t *testing.T) {
	client := newCloud(t, answers(map[string]string{"GET /compute/v2.1/servers/a/os-volume_attachments": `{"volumeAttachments":
		[{"volumeId": "v1", "device": "/dev/vdb"}, {"volumeId": "v2", "device": null}, {"volumeId": "v3", "device": "/dev/sda"}]}`})).client()
	for root, want := range map[string]bool{"/dev/sda": true, "sda": true, "/dev/vda": false, "": false} {
		if got, err := client.RootOnVolume(t.Context(), Server{ID: "a", RootDevice: root}); got != want || err != nil {
			t.Errorf("root disk %q: %v, %v", root, got, err)
		}
	}
}

func TestMisplaced(t *testing.T) {
	const ports = "GET /network/v2.0/ports"
	known := map[string]string{
		ports: `{"ports": [{"id": "home", "binding:host_id": "One", "binding:vnic_type": "direct"},
			{"id": "away", "binding:host_id": "two", "binding:vnic_type": "direct"},
			{"id": "unbound", "binding:host_id": "", "binding:vnic_type": "normal"}]}`,
		// The list lacks two of the volumes, as if Cinder had ignored its filter.
		"GET /volume/v3/volumes/detail": `{"volumes": [{"id": "other", "attachments": [{"server_id": "a", "host_name": "one"}]},
			{"id": "home", "attachments": [{"server_id": "b", "host_name": "two"}, {"server_id": "a", "host_name": "one"}]}]}`,
		"GET /volume/v3/volumes/away": `{"volume": {"id": "away",
			"attachments": [{"server_id": "b", "host_name": "one"}, {"server_id": "a", "host_name": "two"}]}}`,
		"GET /volume/v3/volumes/half": `{"volume": {"id": "half", "attachments": []}}`,
	}
	server := Server{ID: "a", Host: "one", Volumes: []string{"home", "away", "half"}}
	got, err := newCloud(t, answers(known)).client().StaleBindings(t.Context(), server)
	want := StaleBindings{Ports: []string{"away", "unbound"}, Volumes: []string{"away", "half"}, SRIOV: []string{"away"}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	_, err = newCloud(t, answers(map[string]string{ports: `{"ports": [{"id": "hidden"}]}`})).client().StaleBindings(t.Context(), server)
	checkKind(t, err, ErrRefused)
}
