package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// withoutUsualHints drops the hints that the recorded cluster always gets: it spares no silent host, and has no ACLs.
func withoutUsualHints(findings []Finding) []Finding {
	return slices.DeleteFunc(findings, func(f Finding) bool {
		return brief(f) == "hint patience " || brief(f) == "hint acls "
	})
}

func TestTheDevicesThatSpareSilentHosts(t *testing.T) {
	set := func(id, name, value string) func(*Cluster) {
		return func(c *Cluster) {
			device, _ := c.Config.Primitive(id)
			device.Parameters[name], device.Meta[name] = value, value
		}
	}
	const first, second = "rejoin,bmc,fence-nova", " rejoin-2,bmc,fence-nova"
	for _, c := range []struct {
		name, levels string // of compute-1, a full member
		change       func(*Cluster)
		want         string // the start of a finding, or "" for none
	}{
		{"as setup makes them", first + second, nil, ""},
		{"a host is not spared", "bmc,fence-nova", nil, "hint patience  A network failure"},
		{"a longer wait for remote nodes", first, set("patience", "silence_timeout", "51"), "warning patience patience"},
		{"a longer wait for members", first, set("rejoin", "silence_timeout", "51"), "warning patience rejoin"},
		{"Pacemaker's unit", first, set("rejoin", "silence_timeout", "2min"), "is 2m0s, but it waits at most 50s"},
		{"a typing error", first, set("rejoin", "silence_timeout", "soon"), `Its silence_timeout is "soon"`},
		{"no wait", first, set("patience", "silence_timeout", "0"), `Its silence_timeout is "0"`},
		{"a blank", first, set("patience", "silence_timeout", " "), "Its silence_timeout is blank"},
		{"no time to decide", first, set("rejoin", "pcmk_off_timeout", "3"), "broken patience rejoin Pacemaker"},
		{"retries", first, set("rejoin", "pcmk_off_retries", ""), "warning patience rejoin"},
		{"stopped", first, set("rejoin", "target-role", "Stopped"), "broken patience rejoin It is stopped"},
		{"failing", first, func(c *Cluster) { c.Resources = append(c.Resources, cluster.Resource{ID: "rejoin"}) },
			"warning patience rejoin Its monitor fails"},
		{"not first", "bmc,rejoin,fence-nova", nil, "warning level compute-1 Level 1"},
		{"missing in a level", first + " bmc,fence-nova", nil, "warning level compute-1 Level 2"},
		{"in two levels", first + " " + first, nil, "broken level compute-1 Level 2"},
		{"no levels", "", nil, "broken patience rejoin It covers"},
		{"no power device", "rejoin" + second, nil, "broken level compute-1 Level 1 (rejoin) cuts no power after"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := sound(t, nil)
			config := &f.Cluster.Config
			config.Primitives = slices.DeleteFunc(config.Primitives, func(p cib.Primitive) bool { return p.ID == "compute-1" })
			config.Nodes = slices.DeleteFunc(config.Nodes, func(n cib.Node) bool { return n.Name == "compute-1" })
			config.Nodes = append(config.Nodes, cib.Node{Name: "compute-1"})
			f.Cluster.View.Nodes["compute-1"] = cluster.Node{Online: true}
			add := func(id, agent, nodes, timeout string) {
				config.Primitives = append(config.Primitives, cib.Primitive{
					ID: id, Class: "stonith", Type: agent, Meta: map[string]string{},
					Parameters: map[string]string{"pcmk_host_list": nodes, "silence_timeout": timeout,
						"pcmk_action_limit": "-1", "pcmk_off_retries": "1", "pcmk_off_timeout": "80s"},
				})
			}
			add("patience", cib.Patience, "compute-2 compute-3", "50")
			add("rejoin", cib.Rejoin, "compute-1", "50")
			add("rejoin-2", cib.Rejoin, "compute-1", "")
			config.Levels = nil
			const ofRemotes = "patience bmc,fence-nova"
			for node, levels := range map[string]string{"compute-1": c.levels, "compute-2": ofRemotes, "compute-3": ofRemotes} {
				for n, devices := range strings.Fields(levels) {
					config.Levels = append(config.Levels, cib.Level{Target: node, Index: n + 1, Devices: strings.Split(devices, ",")})
				}
			}
			if c.change != nil {
				c.change(f.Cluster)
			}
			got := ""
			for _, finding := range Findings(f) {
				if finding.Topic == Patience || finding.Topic == Level {
					readable(t, finding)
					got += brief(finding) + " " + finding.Found + "\n"
				}
			}
			if !strings.Contains(got, c.want) || c.want == "" && got != "" {
				t.Errorf("want %q, got:\n%s", c.want, got)
			}
		})
	}
}
