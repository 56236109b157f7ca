package nova

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestPorts(t *testing.T) {
	client := newCloud(t, answers(map[string]string{"GET /network/v2.0/ports": `{"ports": [
		{"id": "up", "device_id": "a", "binding:host_id": "one", "binding:vif_type": "ovs", "status": "ACTIVE", "admin_state_up": true},
		{"id": "failed", "device_id": "a", "binding:host_id": "one", "binding:vif_type": "binding_failed", "status": "DOWN"},
		{"id": "shut", "device_id": "b", "binding:host_id": "two", "status": "DOWN", "admin_state_up": false},
		{"id": "unknown", "device_id": "b", "binding:host_id": "two", "status": "N/A"}]}`})).client()
	got, err := client.Ports(t.Context(), []string{"a", "b"})
	want := []Port{
		{ID: "up", Instance: "a", Host: "one"}, {ID: "failed", Instance: "a", Host: "one", Unbound: true, Down: true},
		{ID: "shut", Instance: "b", Host: "two", Down: true, Disabled: true}, {ID: "unknown", Instance: "b", Host: "two"},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

type fields = map[string]any

// neutronWith serves ports as Neutron does, with the filters id and device_id, and only the requested fields.
func neutronWith(ports []fields) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, found := r.URL.Query(), []fields{}
		for _, p := range ports {
			if slices.Contains(q["id"], p["id"].(string)) || slices.Contains(q["device_id"], p["device_id"].(string)) {
				p = maps.Clone(p)
				maps.DeleteFunc(p, func(key string, _ any) bool { return !slices.Contains(q["fields"], key) })
				found = append(found, p)
			}
		}
		_ = json.NewEncoder(w).Encode(fields{"ports": found})
	}
}

// trunk returns a parent port of the instance a, and its subports, which are unbound as with OVN.
func trunk(parent string, subports ...fields) []fields {
	var listed []fields
	for n, sub := range subports {
		maps.Copy(sub, fields{"id": fmt.Sprint(parent, "-", n), "device_id": "", "binding:host_id": "", "binding:vif_type": "unbound"})
		listed = append(listed, fields{"port_id": sub["id"]})
	}
	return append(subports, fields{"id": parent, "device_id": "a", "binding:host_id": "one", "status": "ACTIVE",
		"trunk_details": fields{"sub_ports": listed}})
}

func TestPortsJudgesSubportsByTheirStatus(t *testing.T) {
	var many []fields
	for range idsPerRequest {
		many = append(many, fields{"status": "ACTIVE"})
	}
	cloud := newCloud(t, neutronWith(slices.Concat(
		trunk("whole", many...),
		trunk("cut", fields{"status": "ACTIVE"}, fields{"status": "DOWN", "admin_state_up": true}),
		trunk("shut", fields{"status": "DOWN", "admin_state_up": false}),
		trunk("empty"))))
	got, err := cloud.client().Ports(t.Context(), []string{"a"})
	want := []Port{
		{ID: "whole", Instance: "a", Host: "one"}, {ID: "cut", Instance: "a", Host: "one", DownSubport: "cut-1"},
		{ID: "shut", Instance: "a", Host: "one"}, {ID: "empty", Instance: "a", Host: "one"},
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	if stale, err := cloud.client().StaleBindings(t.Context(), Server{ID: "a", Host: "one"}); !stale.IsZero() || err != nil {
		t.Errorf("stale bindings: %+v, %v", stale, err)
	}
}

func TestPortsFailsIfSubportsAreUnknown(t *testing.T) {
	neutron := neutronWith(trunk("cut", fields{"status": "DOWN"}))
	cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("id") {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		neutron(w, r)
	})
	if got, err := cloud.client().Ports(t.Context(), []string{"a"}); err == nil {
		t.Errorf("%+v", got)
	}
}
