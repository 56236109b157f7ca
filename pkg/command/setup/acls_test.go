package setup

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

func TestACLsOfComputeHosts(t *testing.T) {
	const read, park = "nova-evac-acl-read", "nova-evac-acl-park-n1"
	own := func(kind, xpath string) string {
		return `<acls><acl_role id="own"><acl_permission id="own-1" kind="` + kind + `" xpath="` + xpath + `"/></acl_role>` +
			`<acl_target id="n1"><role id="own"/></acl_target></acls>`
	}
	for _, c := range []struct {
		name, enabled, schema, acls, resources string
		want                                   []string
		target                                 string // the ID of the user that gets them
	}{
		{name: "ACLs are off", enabled: "false", schema: "3.9"},
		{"none yet", "true", "3.9", "", "", []string{park, read}, "nova-evac-acl-user-n1"},
		{"the gate is a resource", "true", "3.9", "", agent("gate", "nova-evac-gate"),
			[]string{"nova-evac-acl-gate", park, read}, "nova-evac-acl-user-n1"},
		{"an old schema", "true", "3.7", "", "", []string{park, read}, "n1"},
		{"a user with the connection's ID", "true", "3.7", own("write", "//nvpair[@name='ping']"), "",
			[]string{park, read, "own"}, "n1"},
		{"the operator lets it read", "true", "3.9", own("read", "/cib"), "", []string{park, "own"}, "nova-evac-acl-user-n1"},
		{"the operator lets it write", "true", "3.9", own("write", "/cib"), "", []string{"own"}, "n1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := cibWith(nvpair("enable-acl", c.enabled),
				remote("n1")+c.resources+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "", "")
			text = strings.NewReplacer("</configuration>", c.acls+"</configuration>",
				"pacemaker-3.9", "pacemaker-"+c.schema).Replace(text)
			in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
			patch, err := NewPatch([]byte(text), New(in).Missing())
			if err != nil {
				t.Fatal(err)
			}
			in.Cluster = parse(t, written(patch))
			if got := in.Cluster.RolesOf("n1"); !slices.Equal(got, c.want) {
				t.Errorf("the roles are %q, want %q", got, c.want)
			}
			if c.target != "" && childAt(in.Cluster.ACLs, "acl_target[@id='"+c.target+"']") == nil {
				t.Errorf("no user %s in %s", c.target, in.Cluster.ACLs)
			}
			if more := New(in).Missing(); len(more) > 0 {
				t.Errorf("there is more to do: %s", Changes(more))
			}
			undo, err := Undo([]byte(patch.UndoText()), written(patch))
			if err != nil {
				t.Fatal(err)
			}
			before, _ := cib.ParseElement([]byte(text))
			if got := undo.after.Child("configuration").String(); got != before.Child("configuration").String() {
				t.Errorf("after the undo: %s", got)
			}
		})
	}
}

func TestFirstSetupTurnsACLsOnUnlessOthersMayNeedTheCIB(t *testing.T) {
	const guest = `<primitive id="vm" class="ocf" provider="heartbeat" type="VirtualDomain">` +
		`<meta_attributes id="m"><nvpair id="g" name="remote-node" value="guest"/></meta_attributes></primitive>`
	for _, c := range []struct {
		name, options, resources, acls string
		want                           bool
	}{
		{name: "only compute hosts and fence devices", want: true},
		{name: "the gate is a resource", resources: agent("gate", "nova-evac-gate"), want: true},
		{name: "our roles are left", acls: `<acls><acl_role id="nova-evac-acl-read"/></acls>`, want: true},
		{name: "the cluster has chosen", options: nvpair("enable-acl", "false")},
		{name: "the operator has roles", acls: `<acls><acl_role id="own"/></acls>`},
		{name: "a bundle", resources: `<bundle id="galera"><podman image="galera"/></bundle>`},
		{name: "a guest node", resources: guest},
		{name: "a remote node that is no compute host", resources: remote("storage")},
		{name: "another resource", resources: agent("vip", "IPaddr2")},
		{name: "the supervisors exist", resources: agent("nova-evacuate", agentType)},
		{name: "the hook exists", resources: device("fence-nova", hookType)},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := cibWith(c.options,
				remote("n1")+c.resources+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"}), "", "")
			text = strings.Replace(text, "</configuration>", c.acls+"</configuration>", 1)
			in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
			patch, err := NewPatch([]byte(text), New(in).Missing())
			if err != nil {
				t.Fatal(err)
			}
			after := parse(t, written(patch))
			if after.HasACLs() != c.want || after.Grants("n1", cib.ReadRole) != c.want {
				t.Errorf("ACLs are on: %v, and n1 has the roles %q; want %v", after.HasACLs(), after.RolesOf("n1"), c.want)
			}
			undo, err := Undo([]byte(patch.UndoText()), written(patch))
			if err != nil {
				t.Fatal(err)
			}
			if parse(t, written(undo)).HasACLs() {
				t.Error("the undo has left the ACLs on")
			}
		})
	}
}
