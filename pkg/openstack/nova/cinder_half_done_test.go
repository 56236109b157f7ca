package nova

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// cinderWith is a Cinder with these lists. Its attachments are on the first page.
func cinderWith(t *testing.T, volumes, attachments, services string) *cloud {
	return newCloud(t, func(w http.ResponseWriter, r *http.Request) {
		body := `{"volumes": [` + volumes + `], "services": [` + services + `]}`
		switch {
		case r.Method != http.MethodGet:
			t.Errorf("got %s %s, want only reads", r.Method, r.URL)
		case !strings.HasSuffix(r.URL.Path, "/attachments"):
		case r.Header.Get("OpenStack-API-Version") != "volume 3.27" || !r.URL.Query().Has("all_tenants"):
			w.WriteHeader(http.StatusNotFound)
		case r.URL.Query().Get("offset") == "0":
			body = `{"attachments": [` + attachments + `]}`
		default:
			body = `{"attachments": []}`
		}
		_, _ = io.WriteString(w, body)
	})
}

func TestHalfAttachedBlamesOnlyTheInstanceThatIsAttaching(t *testing.T) {
	cloud := cinderWith(t, `{"id": "own", "status": "attaching"}, {"id": "busy", "status": "backing-up"},
		{"id": "shared", "status": "attaching", "multiattach": true}`,
		`{"id": "1", "volume_id": "shared", "instance": "b", "status": "attaching"},
		{"id": "2", "volume_id": "shared", "instance": "c", "status": "reserved"}`, "")
	got, err := cloud.client().HalfAttached(t.Context(), []Server{{ID: "a", Volumes: []string{"busy", "own"}},
		{ID: "b", Volumes: []string{"shared"}}, {ID: "c", Volumes: []string{"shared"}}})
	if want := map[string]string{"a": "own", "b": "shared"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestDownBackendsOmitsVolumesThatAnotherServiceCanAttach(t *testing.T) {
	cloud := cinderWith(t, `{"id": "alone", "os-vol-host-attr:host": "one@lvm#p"}, {"id": "hidden"},
		{"id": "clustered", "os-vol-host-attr:host": "two@rbd#p"}`, "",
		`{"host": "one@lvm", "state": "down"}, {"host": "two@rbd", "cluster": "c", "state": "down"},
		{"host": "three@rbd", "cluster": "c", "state": "up"}`)
	got, err := cloud.client().DownBackends(t.Context(), []string{"alone", "hidden", "clustered"})
	if want := map[string]string{"alone": "one@lvm"}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestStaleBindingsNamesAVolumeThatCinderWouldNotAttach(t *testing.T) {
	cloud := newCloud(t, says(`{"ports": [], "volumes": [{"id": "a", "status": "attaching"}, {"id": "r", "status": "reserved"}]}`))
	got, err := cloud.client().StaleBindings(t.Context(), Server{ID: "i", Host: "one", Volumes: []string{"a", "r"}})
	if err != nil || len(got.Volumes) != 2 || !slices.Equal(got.Unattachable, []string{"a"}) {
		t.Errorf("got %+v, %v, want two volumes, of which a is unattachable", got, err)
	}
}
