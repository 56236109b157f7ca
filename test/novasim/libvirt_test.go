package novasim

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestNovaComputeDisablesItselfWithoutLibvirt(t *testing.T) {
	const host, lost = "compute-1", "AUTO: Connection to libvirt lost: 1"
	type step func(s *sim)
	change := func(c HostChange) step { return func(s *sim) { s.host(host, c) } }
	set := func(c nova.ServiceChange) step {
		return func(s *sim) { s.is("set", said(s.cloud.SetService(host, c)), "ok") }
	}
	stop, start := change(HostChange{Libvirt: new(false)}), change(HostChange{Libvirt: new(true)})
	off, on := change(HostChange{Power: "off"}), change(HostChange{Power: "on"})
	for _, c := range []struct {
		name  string
		steps []step
		want  string
	}{
		{"libvirtd stops", []step{stop}, "disabled " + lost},
		{"it starts again", []step{stop, start}, "enabled "},
		{"the host shuts down", []step{stop, off}, "disabled " + lost},
		{"it boots", []step{stop, off, on}, "enabled "},
		{"a note is erased too", []step{stop, off, set(nova.Down(lost + " [note]")), on}, "enabled "},
		{"another reason replaces it", []step{stop, off, set(nova.Down("fenced")), on}, "disabled fenced"},
		{"an operator was first", []step{set(nova.Disabled("a fan")), stop, start}, "disabled a fan"},
		{"an operator enables it", []step{stop, set(nova.Enabled())}, "enabled "},
		{"nova-compute stops first", []step{change(HostChange{Compute: "kill"}), stop}, "enabled "},
		{"nova-compute cannot start", []step{change(HostChange{Compute: "kill"}), stop, change(HostChange{Compute: "start"})},
			"disabled AUTO: Failed to connect to libvirt: Connection refused"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSim(t, nil)
			for _, do := range c.steps {
				do(s)
				s.pass(2 * time.Minute)
			}
			h := s.cloud.Host(host)
			s.is("the service", h.Status+" "+h.DisabledReason, c.want)
		})
	}
}
