package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

func TestCheckNamesOldDomains(t *testing.T) {
	const id = "11111111-2222-4333-8444-555555555555"
	forceDown := func(host string) func(*Facts, *nova.Server) {
		return func(f *Facts, _ *nova.Server) {
			services := f.Cloud.Services.Value
			services[slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host })].ForcedDown = true
		}
	}
	for name, c := range map[string]struct {
		change  func(*Facts, *nova.Server)
		isNamed bool
	}{
		"the instance runs elsewhere": {func(*Facts, *nova.Server) {}, true},
		"it is stopped elsewhere":     {func(_ *Facts, i *nova.Server) { i.VMState = "stopped" }, true},
		"it is stopped here": {func(f *Facts, _ *nova.Server) {
			f.Monitors.ShutOff = map[string][]string{"compute-1": {id}}
		}, false},
		"Nova does not know it":      {func(_ *Facts, i *nova.Server) { i.ID = "another" }, false},
		"its resize may be reverted": {func(_ *Facts, i *nova.Server) { i.VMState = "resized" }, false},
		"it is being moved":          {func(_ *Facts, i *nova.Server) { i.TaskState = "resize_finish" }, false},
		"it is in error":             {func(_ *Facts, i *nova.Server) { i.VMState = "error" }, false},
		"a live migration was lost": {func(f *Facts, _ *nova.Server) {
			f.Cloud.Migrated.Value = map[string]map[string]nova.Migration{"compute-1": {id: {Dest: "compute-2"}}}
		}, false},
		"its host has failed":          {forceDown("compute-1"), false},
		"the domain's host has failed": {forceDown("compute-2"), false},
	} {
		f := sound(t, nil)
		f.Supervisor.InstanceMonitor = true
		f.Monitors = &InstanceMonitors{ShutOff: map[string][]string{"compute-2": {id}}}
		web := nova.Server{ID: id, Name: "web", Host: "compute-1", VMState: "active"}
		c.change(&f, &web)
		f.Cloud.Instances["compute-1"] = forecast.Result[[]nova.Server]{Value: []nova.Server{web}}
		all := Findings(f)
		n := slices.IndexFunc(all, func(finding Finding) bool { return strings.Contains(finding.Found, "old domain") })
		if isNamed := n >= 0; isNamed != c.isNamed {
			t.Errorf("%s: named: got %t, want %t", name, isNamed, c.isNamed)
		}
		if n < 0 {
			continue
		}
		readable(t, all[n])
		if all[n].About != "compute-2" || !slices.Equal(all[n].Instances, []string{"web"}) {
			t.Errorf("%s: got %+v, want web on compute-2", name, all[n])
		}
	}
}
