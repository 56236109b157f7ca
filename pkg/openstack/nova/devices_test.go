package nova

import (
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

func TestHasSharesAsksOnlyANovaThatHasThem(t *testing.T) {
	for version, want := range map[string]bool{"2.96": false, "2.97": true, "2.100": true} {
		cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("OpenStack-API-Version"); !strings.HasSuffix(r.URL.Path, "/servers/a/shares") || got != "compute 2.97" {
				t.Errorf("%s at %q", r.URL.Path, got)
			}
			_, _ = io.WriteString(w, `{"shares": [{"share_id": "s", "status": "active", "tag": "data"}]}`)
		})
		cloud.max = version
		if got, err := cloud.client().HasShares(t.Context(), "a"); got != want || err != nil {
			t.Errorf("Nova %s: %v, %v", version, got, err)
		}
	}
}

func TestSpecialVNICsOmitsNormalAndUnattachedPorts(t *testing.T) {
	cloud := newCloud(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"ports": [{"id": "1", "device_id": "a", "binding:vnic_type": "normal"},
			{"id": "2", "device_id": "b", "binding:vnic_type": "direct"}, {"id": "3", "device_id": "", "binding:vnic_type": "vdpa"}]}`)
	})
	got, err := cloud.client().SpecialVNICs(t.Context())
	if want := map[string][]string{"b": {"direct"}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestVolumeSummaries(t *testing.T) {
	cloud := newCloud(t, says(`{"volumes": [{"id": "v", "status": "backing-up", "multiattach": true, "encrypted": true,
		"os-vol-host-attr:host": "one@lvm#pool"}, {"id": "w", "os-vol-host-attr:host": null}]}`))
	got, err := cloud.client().VolumeSummaries(t.Context())
	want := map[string]VolumeSummary{
		"v": {ID: "v", Status: "backing-up", Multiattach: true, Encrypted: true, Pool: "one@lvm#pool"}, "w": {ID: "w"}}
	if err != nil || !reflect.DeepEqual(got, want) || got["v"].Backend() != "one@lvm" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestVolumeBackends(t *testing.T) {
	cloud := newCloud(t, says(`{"services": [{"host": "one@lvm", "cluster": null, "state": "down"},
		{"host": "two@rbd", "cluster": "ceph@rbd", "state": "up"}]}`))
	got, err := cloud.client().VolumeBackends(t.Context())
	if want := []VolumeBackend{{"one@lvm", "", false}, {"two@rbd", "ceph@rbd", true}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	if sent := cloud.sent()[0]; sent.version != "volume 3.7" || sent.query != "binary=cinder-volume" {
		t.Errorf("%#v", sent)
	}
}

func TestIsRootOf(t *testing.T) {
	at := func(server, device string) VolumeSummary {
		return VolumeSummary{ID: "v", Attachments: []VolumeDevice{{server, device}}}
	}
	two := Server{ID: "a", RootDevice: "/dev/vda", Volumes: []string{"v", "w"}}
	for _, test := range []struct {
		name   string
		volume VolumeSummary
		server Server
		want   bool
	}{
		{"the root device", at("a", "vda"), two, true},
		{"another device", at("a", "/dev/vdb"), two, false},
		{"another instance's root device", at("b", "/dev/vda"), two, false},
		{"the only volume, without an image", VolumeSummary{ID: "v"}, Server{ID: "a", Volumes: []string{"v"}}, true},
		{"the only volume, with an image", VolumeSummary{ID: "v"}, Server{ID: "a", Volumes: []string{"v"}, FromImage: true}, false},
	} {
		if got := test.volume.IsRootOf(test.server); got != test.want {
			t.Errorf("%s: %v", test.name, got)
		}
	}
}
