package check

import (
	"errors"
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// withACLs enables ACLs, and lets some hosts park themselves. Each host can read what it needs.
func withACLs(f *Facts, parking ...string) {
	c := &f.Cluster.Config
	c.Properties["enable-acl"], c.ACLs = "true", cib.NewElement("acls")
	for _, node := range parking {
		c.ACLs.Add(cib.ParkRole(node).Element(), c.Target(node, c.WriteRoles(node)))
	}
	all := cluster.Access{State: true, Records: true}
	f.Cluster.Access = map[string]cluster.Access{"compute-1": all, "compute-2": all, "compute-3": all}
}

func TestACLs(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(c *Cluster)
		want   []string
	}{
		{"as setup has them", func(*Cluster) {}, nil},
		{"a host sees nothing", func(c *Cluster) { c.Access["compute-1"] = cluster.Access{} },
			[]string{"warning acls compute-1"}},
		{"a host sees no record", func(c *Cluster) { c.Access["compute-1"] = cluster.Access{State: true} },
			[]string{"broken acls compute-1"}},
		{"a role has lost its permission", func(c *Cluster) { c.Config.ACLs.Children[0].Children = nil },
			[]string{"warning acls compute-1"}},
		{"the gate is a resource", func(c *Cluster) {
			c.Config.Primitives = append(c.Config.Primitives, cib.Primitive{ID: "gate", Type: "nova-evac-gate"})
		}, []string{"warning acls "}},
		{"the trial has failed", func(c *Cluster) { c.AccessErr = errors.New("no space left") }, []string{"warning acls "}},
	} {
		f := sound(t, nil)
		withACLs(&f, "compute-1", "compute-2", "compute-3")
		test.change(f.Cluster)
		if got := faults(t, f); !slices.Equal(got, test.want) {
			t.Errorf("%s: %q, want %q", test.name, got, test.want)
		}
	}
}

func TestCheckHintsAtACLsWhileRemoteNodesHaveNone(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(f *Facts)
		want   bool
	}{
		{"the cluster has not chosen", func(*Facts) {}, true},
		{"they are off", func(f *Facts) { f.Cluster.Config.Properties["enable-acl"] = "false" }, true},
		{"they are on", func(f *Facts) { withACLs(f, "compute-1", "compute-2", "compute-3") }, false},
		{"all hosts are full members", func(f *Facts) {
			c := &f.Cluster.Config
			c.Primitives = slices.DeleteFunc(c.Primitives, cib.Primitive.IsConnection)
			c.Nodes = []cib.Node{{Name: "compute-1"}, {Name: "compute-2"}, {Name: "compute-3"}}
		}, false},
	} {
		f := sound(t, nil)
		test.change(&f)
		got := slices.ContainsFunc(Findings(f), func(f Finding) bool { return brief(f) == "hint acls " })
		if got != test.want {
			t.Errorf("%s: got the hint %v, want %v", test.name, got, test.want)
		}
	}
}
