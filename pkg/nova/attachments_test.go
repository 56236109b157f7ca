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
		ports: `{"ports": [{"id": "home", "binding:host_id": "One"}, {"id": "away", "binding:host_id": "two"},
			{"id": "unbound", "binding:host_id": ""}]}`,
		"GET /volume/v3/volumes/home": `{"volume": {"attachments": [{"server_id": "b", "host_name": "two"}, {"server_id": "a", "host_name": "one"}]}}`,
		"GET /volume/v3/volumes/away": `{"volume": {"attachments": [{"server_id": "b", "host_name": "one"}, {"server_id": "a", "host_name": "two"}]}}`,
		"GET /volume/v3/volumes/half": `{"volume": {"attachments": []}}`,
	}
	server := Server{ID: "a", Host: "one", Volumes: []string{"home", "away", "half"}}
	got, err := newCloud(t, answers(known)).client().StaleBindings(t.Context(), server)
	if diff := cmp.Diff(StaleBindings{Ports: []string{"away", "unbound"}, Volumes: []string{"away", "half"}}, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	_, err = newCloud(t, answers(map[string]string{ports: `{"ports": [{"id": "hidden"}]}`})).client().StaleBindings(t.Context(), server)
	checkKind(t, err, ErrRefused)
}
