package nova

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestMasakariHosts(t *testing.T) {
	const root = "GET /instance-ha/v1/"
	client := newCloud(t, answers(map[string]string{
		root + "segments":           `{"segments": [{"uuid": "old"}, {"uuid": "on", "enabled": true}, {"uuid": "off", "enabled": false}]}`,
		root + "notifications":      `{"notifications": [{"notification_uuid": "n", "source_host_uuid": "2"}]}`,
		root + "segments/old/hosts": `{"hosts": [{"uuid": "1", "name": "one", "on_maintenance": false}]}`,
		root + "segments/on/hosts":  `{"hosts": [{"uuid": "2", "name": "two", "on_maintenance": true}]}`,
	})).client()
	got, err := client.MasakariHosts(t.Context(), time.Now())
	if diff := cmp.Diff([]MasakariHost{{Name: "one"}, {Name: "two", Maintenance: true, Reported: true}}, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
}
