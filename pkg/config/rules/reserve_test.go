package rules

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// cloud has a dead host, and some hosts that stand by.
func cloud(change func(services map[string]*nova.Service)) ([]nova.Service, []nova.Aggregate) {
	services := []nova.Service{{Host: "dead", Zone: "a", ForcedDown: true, DisabledReason: "nova-evac gen=1: fenced"}}
	for _, host := range []string{"r1", "r2", "r3"} {
		services = append(services, nova.Service{Host: host, Zone: "a", Up: true, DisabledReason: nova.ReserveReason})
	}
	services = append(services, nova.Service{Host: "other", Zone: "a", Up: true, DisabledReason: "in reserve for the fair"})
	byHost := map[string]*nova.Service{}
	for n := range services {
		byHost[services[n].Host] = &services[n]
	}
	change(byHost)
	return services, []nova.Aggregate{{Name: "reserve", Hosts: []string{"r3", "r2", "r1", "gone"}},
		{Name: "ssd", Hosts: []string{"dead", "r2", "other"}}}
}

func TestTheHostOfTheReserveThatIsEnabledNext(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(s map[string]*nova.Service)
		want   string
	}{
		{"one of the same aggregate comes first", func(map[string]*nova.Service) {}, "r2"},
		{"then any", func(s map[string]*nova.Service) { s["r2"].Enabled, s["r2"].DisabledReason = true, "" }, "r1"},
		{"one that is down is of no use", func(s map[string]*nova.Service) { s["r2"].Up, s["r1"].Up = false, false }, "r3"},
		{"an operator's own disable counts", func(s map[string]*nova.Service) { s["r2"].DisabledReason = "new disks" }, "r1"},
		{"another tool's word for it does, too", func(s map[string]*nova.Service) { s["r2"].DisabledReason = "instanceha reserved" }, "r2"},
		{"one that was fenced itself is not taken", func(s map[string]*nova.Service) { s["r2"].DisabledReason = "nova-evac gen=1: reserve" }, "r1"},
		{"nor is one without libvirt", func(s map[string]*nova.Service) { s["r2"].DisabledReason = "AUTO: cannot reserve memory" }, "r1"},
		{"nor is one that has yet to return from its fencing",
			func(s map[string]*nova.Service) { s["r2"].DisabledReason += " [nova-evac gen=1]" }, "r1"},
		{"other zones are other zones", func(s map[string]*nova.Service) { s["dead"].Zone = "b" }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			services, aggregates := cloud(c.change)
			if next, found := NextReserve("reserve", "dead", services, aggregates); next.Host != c.want || found != (c.want != "") {
				t.Errorf("%+v, expected %q", next, c.want)
			}
		})
	}
}

func TestTheReserveIsInUseWhileAHostIsFenced(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(s map[string]*nova.Service)
		want   string
	}{
		{"a host is fenced", func(map[string]*nova.Service) {}, ""},
		{"it is back", func(s map[string]*nova.Service) { s["dead"].ForcedDown = false }, "r1 r3"},
		{"its operator has it now", func(s map[string]*nova.Service) { s["dead"].DisabledReason = nova.DisownedReason }, "r1 r3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			services, aggregates := cloud(func(s map[string]*nova.Service) {
				s["r1"].Enabled, s["r3"].Enabled, s["other"].Enabled = true, true, true
				c.change(s)
			})
			var got []string
			for _, s := range ReserveInUse("reserve", services, aggregates) {
				got = append(got, s.Host)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s, expected %q", got, c.want)
			}
		})
	}
}
