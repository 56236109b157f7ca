package check

import (
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestMasakariBesideUs(t *testing.T) {
	has := func(h nova.MasakariHost) func(*Cloud) {
		return func(c *Cloud) { c.Masakari.Value = []nova.MasakariHost{h} }
	}
	for _, c := range []struct {
		name   string
		change func(*Cloud)
		want   Severity
	}{
		{"a host in a segment", has(nova.MasakariHost{Name: "compute-1"}), Hint},
		{"one in maintenance", has(nova.MasakariHost{Name: "compute-1", Maintenance: true}), Fine},
		{"one that it has reported", has(nova.MasakariHost{Name: "compute-1", Maintenance: true, Reported: true}), Warning},
		{"one that it has disabled", func(c *Cloud) { c.service("compute-2").DisabledReason = nova.MasakariReason }, Warning},
		{"a host outside of the cluster", func(c *Cloud) {
			c.Services.Value = append(c.Services.Value, nova.Service{Host: "other", DisabledReason: nova.MasakariReason})
		}, Fine},
		{"no answer", func(c *Cloud) { c.Masakari.Err = errors.New("HTTP 503") }, Hint},
	} {
		f, got := sound(t, nil), Fine
		c.change(f.Cloud)
		for _, finding := range Findings(f) {
			if finding.Topic == Masakari {
				got = finding.Severity
				readable(t, finding)
			}
		}
		if got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
