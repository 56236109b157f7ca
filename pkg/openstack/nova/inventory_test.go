package nova

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// answers is a Nova and a placement that know some paths.
func answers(known map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch text, ok := known[r.Method+" "+r.URL.Path]; {
		case ok:
			_, _ = io.WriteString(w, text)
		case strings.HasPrefix(r.URL.Path, "/placement/"):
			w.WriteHeader(404)
			_, _ = io.WriteString(w, `{"errors": [{"status": 404, "title": "Not Found",
				"detail": "The resource could not be found.\n\n No resource provider with uuid x found : `+
				`No resource provider with uuid x found  ",
				"request_id": "req-e0cc1900-adb1-47fc-9625-c852c24f26e7"}]}`)
		default:
			fault(w, 404, "itemNotFound", "It could not be found.")
		}
	}
}

// Rules look at these fields. If a field stayed empty, a rule about it would fit no instance.
func TestEachFieldOfAnInstanceIsReadFromNovasAnswer(t *testing.T) {
	cloud := newCloud(t, answers(map[string]string{"GET /compute/v2.1/servers/detail": `{"servers": [
		{"id": "a", "name": "vm-a", "OS-EXT-SRV-ATTR:host": "one", "OS-EXT-STS:vm_state": "error",
			"OS-EXT-STS:task_state": "rebuilding", "OS-EXT-STS:power_state": 1, "progress": 40,
			"fault": {"code": 500, "message": "libvirtError", "details": "libvirt.libvirtError: Lockspace resource",
				"created": "2026-03-01T03:00:15Z"},
			"created": "2026-03-01T03:00:00Z",
			"updated": "2026-03-01T03:00:20Z", "OS-SRV-USG:launched_at": "2026-03-01T03:00:10.000000",
			"pinned_availability_zone": "az1",
			"tenant_id": "p", "metadata": {"role": "web"}, "tags": ["ha"], "image": {"id": "i", "links": []},
			"flavor": {"original_name": "big", "vcpus": 8, "ephemeral": 200, "extra_specs": {"trait:HW_GPU": "required"}},
			"os-extended-volumes:volumes_attached": [{"id": "v"}], "OS-EXT-SRV-ATTR:root_device_name": "/dev/vda"},
		{"id": "b", "name": "vm-b", "OS-EXT-SRV-ATTR:host": "one", "OS-EXT-STS:vm_state": "active", "image": "",
			"pinned_availability_zone": null, "flavor": {"original_name": "tiny", "swap": 2048, "ephemeral": 0}},
		{"id": "c"}]}`}))
	got, err := cloud.client().Servers(t.Context(), "one")
	if err != nil {
		t.Fatal(err)
	}
	want := []Server{
		{ID: "a", Name: "vm-a", Host: "one", VMState: "error", TaskState: "rebuilding", PowerState: PowerRunning,
			Fault: "libvirtError", FaultDetail: "Lockspace resource", Exception: diskLocked,
			Created: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC),
			Updated: time.Date(2026, 3, 1, 3, 0, 20, 0, time.UTC), Launched: time.Date(2026, 3, 1, 3, 0, 10, 0, time.UTC),
			Project: "p", Metadata: map[string]string{"role": "web"}, Tags: []string{"ha"}, FromImage: true, Image: "i",
			FaultAt:  time.Date(2026, 3, 1, 3, 0, 15, 0, time.UTC),
			Progress: 40, Flavor: "big", ExtraSpecs: map[string]string{"trait:HW_GPU": "required"},
			Ephemeral: true, Volumes: []string{"v"}, RootDevice: "/dev/vda", Pin: Pin{Known: true, Zone: "az1"}},
		{ID: "b", Name: "vm-b", Host: "one", VMState: "active", Flavor: "tiny", Pin: Pin{Known: true}},
		{ID: "c", Partial: true},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Server]()) {
		if reflect.ValueOf(got[0]).FieldByIndex(field.Index).IsZero() && field.Name != "Partial" && field.Name != "NeverRan" {
			t.Errorf("%s: read it from Nova's answer, and give it to instance a here", field.Name)
		}
	}
}

func TestWhetherServicesMayBeChangedIsAskedOfNone(t *testing.T) {
	code := 404
	cloud := newCloud(t, func(w http.ResponseWriter, _ *http.Request) {
		fault(w, code, map[int]string{404: "itemNotFound", 403: "forbidden", 500: "computeFault"}[code], "no")
	})
	client := cloud.client()
	if err := client.MayChangeServices(t.Context()); err != nil {
		t.Error(err)
	}
	if r := cloud.sent()[0]; r.method != "PUT" ||
		r.path != "/compute/v2.1/os-services/00000000-0000-0000-0000-000000000000" {
		t.Error(r)
	}
	code = 403
	checkKind(t, client.MayChangeServices(t.Context()), ErrRefused)
	code = 500
	checkKind(t, client.MayChangeServices(t.Context()), ErrAnswered)
}

// The answers have the form that Zed's placement gives them.
func TestPlacementIsReadProviderByProvider(t *testing.T) {
	cloud := newCloud(t, answers(map[string]string{
		"GET /compute/v2.1/os-hypervisors/detail": `{"hypervisors": [{"id": "p",
			"hypervisor_hostname": "one.example.org", "state": "up", "status": "enabled", "hypervisor_type": "QEMU",
			"host_ip": "127.0.0.1", "service": {"id": "bf713878-29e8-440b-b26d-9b9cd265f528", "host": "one",
			"disabled_reason": null}, "vcpus": 1000, "cpu_info": {"arch": "x86_64"}}]}`,
		"GET /placement/resource_providers": `{"resource_providers": [{"uuid": "p",
			"name": "one.example.org", "generation": 2, "links": [{"rel": "self", "href": "/resource_providers/p"}],
			"parent_provider_uuid": null, "root_provider_uuid": "p"}, {"uuid": "gpu", "name": "gpu",
			"parent_provider_uuid": "p", "root_provider_uuid": "p"}]}`,
		"GET /placement/resource_providers/p/inventories": `{"resource_provider_generation": 7,
			"inventories": {"MEMORY_MB": {"total": 4096, "reserved": 512, "min_unit": 1, "max_unit": 4096,
			"step_size": 1, "allocation_ratio": 1.5}}}`,
		"GET /placement/resource_providers/p/traits": `{"resource_provider_generation": 7,
			"traits": ["COMPUTE_NODE"]}`,
		"GET /placement/resource_providers/p/allocations": `{"resource_provider_generation": 7,
			"allocations": {"a": {"resources": {"MEMORY_MB": 512}}}}`,
		"GET /placement/resource_providers/half/inventories": `{}`,
	}))
	cloud.hypervisors = nil
	client := cloud.client()
	hypervisors, err := client.Hypervisors(t.Context())
	one := Hypervisor{ID: "p", Host: "one", Type: "QEMU", Address: "127.0.0.1"}
	if diff := cmp.Diff([]Hypervisor{one}, hypervisors); diff != "" || err != nil {
		t.Error(diff, err)
	}
	providers, err := client.Providers(t.Context())
	both := []Provider{{"p", "one.example.org", "p"}, {"gpu", "gpu", "p"}}
	if diff := cmp.Diff(both, providers); diff != "" || err != nil {
		t.Error(diff, err)
	}
	room, err := client.ProviderUsage(t.Context(), providers[0])
	want := ProviderUsage{
		Inventories: map[string]Inventory{
			"MEMORY_MB": {Total: 4096, Reserved: 512, Ratio: 1.5, MinUnit: 1, MaxUnit: 4096, Step: 1},
		},
		Traits: []string{"COMPUTE_NODE"}, Allocations: map[string]map[string]int64{"a": {"MEMORY_MB": 512}},
	}
	if diff := cmp.Diff(want, room); diff != "" || err != nil {
		t.Error(diff, err)
	}
	if got := room.Inventories["MEMORY_MB"].Capacity(); got != 5376 {
		t.Errorf("a capacity of %d", got)
	}
	_, err = client.ProviderUsage(t.Context(), Provider{ID: "gone"})
	checkKind(t, err, ErrNotFound)
	_, err = client.ProviderUsage(t.Context(), Provider{ID: "half"})
	checkKind(t, err, ErrAnswered)
	for _, r := range cloud.sent() {
		if strings.Contains(r.path, "/os-hypervisors/") && r.version != "compute 2.87" {
			t.Errorf("%s at version %q, which asks the hosts themselves", r, r.version)
		}
	}
	if has, err := client.HasPlacement(t.Context()); !has || err != nil {
		t.Error(has, err)
	}
	delete(client.session.Load().endpoints, placement)
	if has, err := client.HasPlacement(t.Context()); has || err != nil {
		t.Error(has, err)
	}
}

func TestGroupsAreReadInTheirOldFormAndTheirNew(t *testing.T) {
	pages := map[string]string{
		"0": `{"server_groups": [{"id": "a", "policies": ["anti-affinity"], "members": ["1", "2"]}, {"id": "b",
			"policies": [], "members": []}]}`,
		"2": `{"server_groups": [{"id": "c", "policy": "anti-affinity", "rules": {"max_server_per_host": 3},
			"members": ["3"]}]}`,
		"3": `{"server_groups": []}`,
	}
	cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, pages[r.URL.Query().Get("offset")])
	})
	groups, err := cloud.client().Groups(t.Context())
	want := []Group{
		{"a", []string{"1", "2"}, "anti-affinity", 1}, {"b", []string{}, "", 1},
		{"c", []string{"3"}, "anti-affinity", 3},
	}
	if diff := cmp.Diff(want, groups); diff != "" || err != nil {
		t.Error(diff, err)
	}
	t.Run("and an endless list is given up", func(t *testing.T) {
		endless := newCloud(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, pages["2"]) })
		_, err := endless.client().Groups(t.Context())
		checkKind(t, err, ErrAnswered)
	})
}

func TestAggregates(t *testing.T) {
	cloud := newCloud(t, answers(map[string]string{"GET /compute/v2.1/os-aggregates": `{"aggregates": [
		{"id": 1, "name": "ssd", "hosts": ["one"], "metadata": {"disk": "ssd"}, "availability_zone": null}]}`}))
	got, err := cloud.client().Aggregates(t.Context())
	want := []Aggregate{{Name: "ssd", Hosts: []string{"one"}, Metadata: map[string]string{"disk": "ssd"}}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestRoles(t *testing.T) {
	cloud := newCloud(t, nil)
	cloud.login = func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Subject-Token", "t")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w,
			`{"token": {"roles": [{"id": "2", "name": "reader"}, {"id": "1", "name": "admin"}], "catalog": [
			{"type": "compute", "endpoints": [{"interface": "internal", "region": "one",
				"url": "http://x/compute/v2.1"}]}]}}`)
	}
	roles, err := cloud.client().Roles(t.Context())
	if diff := cmp.Diff([]string{"admin", "reader"}, roles); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestMayShowOtherProjects(t *testing.T) {
	// Nova lists own, shown and hidden. It finds own and shown by id.
	body := func(id string) string {
		return `{"id": "` + id + `", "OS-EXT-SRV-ATTR:host": "one", "OS-EXT-STS:vm_state": "active"}`
	}
	const servers = "GET /compute/v2.1/servers/"
	cloud := newCloud(t, answers(map[string]string{
		servers + "detail":  `{"servers": [` + body("own") + "," + body("shown") + "," + body("hidden") + `]}`,
		servers + "own":     `{"server": ` + body("own") + `}`,
		servers + "shown":   `{"server": ` + body("shown") + `}`,
		servers + "garbled": `{`,
	}))
	cloud.valid["t"] = true
	cloud.login = func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Subject-Token", "t")
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(map[string]any{
			"token": map[string]any{"catalog": cloud.catalog(), "project": map[string]string{"id": "ours"}}})
	}
	own := Server{ID: "own", Host: "one", Project: "ours"}
	other := func(id string) Server { return Server{ID: id, Host: "one", Project: "theirs"} }
	deleted := other("deleted")
	for _, test := range []struct {
		name   string
		listed []Server
		want   error
	}{
		{"no instances", nil, nil},
		{"an administrator", []Server{other("shown")}, nil},
		{"listed and not found", []Server{other("hidden")}, ErrNotFound},
		{"an instance of our own project proves nothing", []Server{own, other("hidden")}, ErrNotFound},
		{"an instance in a cell that is down is not tried", []Server{{ID: "garbled", Partial: true}}, nil},
		{"deleted since it was listed", []Server{deleted}, nil},
		{"the next one is tried after a deleted one", []Server{deleted, deleted, other("hidden")}, ErrNotFound},
		{"no more than three are tried", []Server{deleted, deleted, deleted, other("hidden")}, nil},
		{"another failure", []Server{other("garbled")}, ErrAnswered},
	} {
		t.Run(test.name, func(t *testing.T) {
			if err := cloud.client().MayShowOtherProjects(t.Context(), test.listed); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}

func TestAnImageHasItsTagsAndProperties(t *testing.T) {
	cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/v2/images/there"):
			_, _ = io.WriteString(w,
				`{"id": "there", "tags": ["gold"], "os_type": "windows", "min_disk": 1, "protected": false,
				"locations": []}`)
		case strings.HasSuffix(r.URL.Path, "/v2/images/gone"):
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w,
				`{"message": "No image found with ID gone<br /><br />\n\n\n", "code": "404 Not Found",
				"title": "Not Found"}`)
		case strings.HasSuffix(r.URL.Path, "/v2/images/another"):
			_, _ = io.WriteString(w, `{"versions": []}`)
		default:
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w,
				`{"message": "The resource could not be found.<br /><br />\n\n\n", "code": "404 Not Found",
				"title": "Not Found"}`)
		}
	})
	client := cloud.client()
	image, err := client.Image(t.Context(), "there")
	if err != nil || !slices.Equal(image.Tags, []string{"gold"}) || image.Properties["os_type"] != "windows" {
		t.Errorf("%+v, %v", image, err)
	}
	if image, err = client.Image(t.Context(), "gone"); err != nil || !image.Deleted || len(image.Tags)+len(image.Properties) > 0 {
		t.Errorf("one that was deleted: %+v, %v", image, err)
	}
	if _, err = client.Image(t.Context(), "wrong-address"); !errors.Is(err, ErrRefused) {
		t.Errorf("of something that is not Glance: %v", err)
	}
	if _, err = client.Image(t.Context(), "another"); !errors.Is(err, ErrAnswered) {
		t.Errorf("what is no image: %v", err)
	}
}
