package forecast

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestRootDisksAreReadFromCindersList(t *testing.T) {
	for name, c := range map[string]struct {
		isRefused bool
		requests  int32
	}{
		"Cinder answers": {false, 0},
		"Cinder refuses": {true, 5},
	} {
		t.Run(name, func(t *testing.T) {
			cloud := novasim.New(novasim.Config{Hosts: []string{"a", "b"}, Instances: []novasim.Batch{
				{Host: "a", Count: 3, Name: "data", FromImage: true, DataVolume: true},
				{Host: "a", Count: 2, Name: "boot", FromImage: true, BootVolume: true},
			}})
			cloud.SetAggregate(nova.Aggregate{Name: "ceph", Hosts: []string{"a", "b"},
				Metadata: map[string]string{"nova-evac:shared_disks": "true"}})
			var requests atomic.Int32
			handler := api.New(cloud, api.Config{PageLimit: 2})
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case strings.HasSuffix(r.URL.Path, "/os-volume_attachments"):
					requests.Add(1)
				case strings.HasSuffix(r.URL.Path, "/volumes/detail") && c.isRefused:
					http.Error(w, "no", http.StatusForbidden)
					return
				}
				handler.ServeHTTP(w, r)
			}))
			defer server.Close()
			client, err := nova.Connect(nova.Options{AuthURL: server.URL + "/v3", Username: "admin", Password: "secret",
				ProjectName: "admin"})
			if err != nil {
				t.Fatal(err)
			}

			got := Cloud{Services: ResultOf(client.Services(t.Context()))}
			got.QueryInventory(t.Context(), client, rules.Set{})

			for _, i := range got.ListedInstances() {
				if onVolume, isKnown := got.RootOnVolume.Value[i.ID]; !isKnown || onVolume != (i.Name[:4] == "boot") {
					t.Errorf("%s: got on a volume %t, known %t", i.Name, onVolume, isKnown)
				}
			}
			if len(got.RootOnVolume.Value) != 5 || requests.Load() != c.requests {
				t.Errorf("got %d requests for %v, want %d", requests.Load(), got.RootOnVolume, c.requests)
			}
		})
	}
}
