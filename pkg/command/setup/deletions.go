package setup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// This file has the steps that the removal of a host shares with that of nova-evac.

// stop returns the steps that stop resources, except for those that are stopped already.
func stop(s State, why string, resources ...cib.Primitive) (steps []Step) {
	for _, p := range resources {
		if !s.Config.IsStopped(p) { // a primitive's own role overrides that of its clone
			change := SetAttribute{Resource: p.ID, IsFenceDevice: p.IsFenceDevice(), Meta: true}
			change.Name, change.Value = "target-role", "Stopped"
			steps = append(steps, Step{Change: change, Why: why})
		}
	}
	return steps
}

// deleteResources returns the steps that delete resources with their clones, and the constraints that name them.
func deleteResources(s State, why string, resources ...cib.Primitive) (steps []Step) {
	var ids []string
	for _, p := range resources {
		change := Delete{"primitive", p.ID}
		ids = append(ids, p.ID)
		if p.Clone != "" {
			change, ids = Delete{"clone", p.Clone}, append(ids, p.Clone)
		}
		steps = append(steps, Step{Change: change, Why: why})
	}
	for _, section := range s.configuration("constraints") {
		for _, c := range section.Children {
			namesResource := func(attribute string) bool { return slices.Contains(ids, c.Attr(attribute)) }
			if slices.ContainsFunc([]string{"rsc", "with-rsc", "first", "then"}, namesResource) {
				steps = append(steps, Step{Change: Delete{c.Name(), c.Attr("id")}, Why: why})
			}
		}
	}
	return steps
}

// setLevel returns the step that leaves a level with some devices. Without any, the level is deleted.
func setLevel(l cib.Level, devices []string, why string) Step {
	change := SetLevel{Level: l, Old: l.Devices}
	change.Devices = devices
	return Step{Change: change, Current: strings.Join(l.Devices, ","), Why: why}
}

// deleteACLs returns the steps that take setup's roles from a node, or from all nodes if node is empty. A user that
// also has a role of the operator's keeps that.
func deleteACLs(c cib.Config, node, why string) (steps []Step) {
	for _, user := range c.ACLs.Find("acl_target") {
		name := cmp.Or(user.Attr("name"), user.Attr("id"))
		if node != "" && name != node {
			continue
		}
		ours := slices.DeleteFunc(user.Find("role"), func(e *cib.Element) bool { return !cib.IsOurRole(e.Attr("id")) })
		if len(ours) > 0 && len(ours) == len(user.Children) {
			steps = append(steps, Step{Change: DeleteACL{pathSegment(user), "user " + name}, Why: why})
			continue
		}
		for _, role := range ours {
			change := DeleteACL{pathSegment(user) + "/" + pathSegment(role), "role " + role.Attr("id") + " for " + name}
			steps = append(steps, Step{Change: change, Why: why})
		}
	}
	for _, role := range c.ACLs.Find("acl_role") {
		id := role.Attr("id")
		isUnused := cib.IsOurRole(id) && (node == "" || id == cib.ParkRole(node).ID)
		if isUnused {
			steps = append(steps, Step{Change: DeleteACL{pathSegment(role), "role " + id}, Why: why})
		}
	}
	return steps
}

// DeleteACL deletes the element at a Path below the section acls. Delete cannot, because such an ID need not be unique.
type DeleteACL struct{ Path, What string }

const aclsPath = "/cib/configuration/acls/"

// Summary returns, for example, "no ACL user compute-1".
func (c DeleteACL) Summary() string { return "no ACL " + c.What }

func (c DeleteACL) crmsh() (string, bool) { return c.pcs(), false }

func (c DeleteACL) pcs() string {
	return runCibadmin + "--delete --xpath " + shellQuote(aclsPath+c.Path) + "\n"
}

func (c DeleteACL) edit(t *tree) error {
	if element, parent := t.lookup(aclsPath + c.Path); element != nil {
		t.remove(parent, element)
	}
	return nil
}
