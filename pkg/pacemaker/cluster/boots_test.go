package cluster

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestProspectOfBootRecord(t *testing.T) {
	supervisor := cib.Primitive{ID: "nova-evacuate", Class: "ocf", Type: "nova-evacuate"}
	stopped := supervisor
	stopped.Meta = map[string]string{"target-role": "Stopped"}
	service := func(unit string) cib.Primitive { return cib.Primitive{Class: "systemd", Type: unit} }
	type resources = []cib.Primitive
	able := map[string]string{"new": "yes"}
	for name, c := range map[string]struct {
		resources resources
		running   []string
		want      BootProgress
	}{
		"one runs":                       {resources{supervisor, service("haproxy")}, []string{"new"}, BootPending},
		"another is starting":            {resources{supervisor}, []string{"new", "starting"}, BootPending},
		"the first is starting":          {resources{supervisor}, []string{"starting"}, NoSupervisorYet},
		"none runs yet":                  {resources{supervisor}, nil, NoSupervisorYet},
		"an operator has stopped them":   {resources{stopped}, nil, BootSettled},
		"none is configured":             {nil, nil, BootSettled},
		"Pacemaker starts nova-compute":  {resources{supervisor, service("openstack-nova-compute")}, []string{"new"}, BootSettled},
		"Pacemaker starts its container": {resources{supervisor, service("kolla-nova_compute-container")}, []string{"new"}, BootSettled},
	} {
		view := View{Supervisors: map[string]bool{}}
		for _, controller := range c.running {
			view.Supervisors[controller] = true
		}
		if got := prospectOfBootRecord(cib.Config{Primitives: c.resources}, view, able); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
