package nova

import "testing"

func TestMigrationProgress(t *testing.T) {
	const path = "GET /compute/v2.1/servers/a/migrations"
	const bytes = `"memory_total_bytes": 34359738368, "memory_processed_bytes": 2, "memory_remaining_bytes": 3,
		"disk_total_bytes": 4, "disk_processed_bytes": 5, "disk_remaining_bytes": 6`
	for name, c := range map[string]struct {
		listed string
		want   MigrationProgress
	}{
		"it runs": {`{"id": 6, "status": "running"}, {"id": 7, "status": "running", ` + bytes + `}`,
			MigrationProgress{IsRunning: true, HasBytes: true, Memory: Bytes{32 << 30, 2, 3}, Disks: Bytes{4, 5, 6}}},
		"no bytes were saved": {`{"id": 7, "status": "running", "memory_total_bytes": null, "disk_total_bytes": null}`,
			MigrationProgress{IsRunning: true}},
		"only a stale record": {listed: `{"id": 6, "status": "running", ` + bytes + `}`},
		"another status":      {listed: `{"id": 7, "status": "running (post-copy)", ` + bytes + `}`},
		"it is not listed":    {},
	} {
		client := newCloud(t, answers(map[string]string{path: `{"migrations": [` + c.listed + `]}`})).client()
		got, err := client.MigrationProgress(t.Context(), Migration{ID: 7, Instance: "a"})
		if got != c.want || err != nil {
			t.Errorf("%s: got %+v and %v, want %+v", name, got, err, c.want)
		}
	}
	client := newCloud(t, answers(map[string]string{path: `{}`})).client()
	_, err := client.MigrationProgress(t.Context(), Migration{ID: 7, Instance: "a"})
	checkKind(t, err, ErrAnswered)
}
