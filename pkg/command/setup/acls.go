package setup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

const whyACLs = "with enable-acl=true, a remote node has no access to the CIB: its gate has to read the cluster's " +
	"state, and a host that shuts down has to park its connection"

// planACLs turns ACLs on where that is safe, and gives each compute host that is a remote node the access that it
// needs. ACLs do not restrict root on a full member.
func (b *builder) planACLs() {
	turnsOn := b.mayTurnACLsOn()
	if turnsOn {
		b.addStep(Step{Change: Property{cib.ACLOption, "true"},
			Why: "keep root on a compute host from forging a record, and from reading passwords in the CIB. " +
				"Users of the group haclient then need roles, except root and hacluster"})
	}
	if !turnsOn && !b.cfg.HasACLs() {
		return
	}
	var readers []string
	for _, c := range b.computes {
		connection, _ := b.cfg.Primitive(c.resource)
		if !connection.IsConnection() {
			continue
		}
		node := connection.ID
		roles := b.cfg.WriteRoles(node)
		// The denials of our role would also take away what the operator has granted.
		if b.cfg.HasOwnAccess(node, "read", "write") {
			readers = append(readers, node)
		} else {
			roles = slices.Insert(roles, 0, cib.ReadRole)
		}
		b.planRoles(node, roles)
	}
	if len(readers) > 0 {
		b.note("Your own ACLs let %s read the CIB, and are left unchanged. They may expose credentials. "+
			"'nova-evac check' tests whether they suffice for the gate", abridged(readers))
	}
}

// mayTurnACLsOn reports whether this is a first setup, of a cluster that has not chosen, and in which ACLs would
// restrict only the compute hosts. Whatever else runs on a remote node may need the CIB, and would lose it.
func (b *builder) mayTurnACLsOn() bool {
	_, hasChosen := b.cfg.Properties[cib.ACLOption]
	// A role that is not in force today could hide the records from a gate.
	hasOwnRoles := slices.ContainsFunc(b.cfg.ACLs.Find("acl_role"),
		func(role *cib.Element) bool { return !cib.IsOurRole(role.Attr("id")) })
	hasOthers := len(b.cfg.Bundles) > 0 || slices.ContainsFunc(b.cfg.Primitives, b.isOfOthers)
	return b.IsFirst() && !hasChosen && !hasOwnRoles && !hasOthers
}

// isOfOthers reports whether a resource is anything but a fence device, the gate, or a compute host's connection. A
// guest node is such a resource.
func (b *builder) isOfOthers(p cib.Primitive) bool {
	connectsCompute := slices.ContainsFunc(b.computes, func(c compute) bool { return c.resource == p.ID })
	return !p.IsFenceDevice() && p.Type != ocf.Gate.Name && !connectsCompute
}

// planRoles defines roles, and gives them to a node.
func (b *builder) planRoles(node string, roles []cib.Role) {
	if len(roles) == 0 {
		return
	}
	has, done := b.cfg.RolesOf(node), true
	for _, r := range roles {
		b.addStep(Step{Change: MergeACL{r.Element()}, Done: b.cfg.Defines(r), Why: whyACLs})
		done = done && slices.Contains(has, r.ID)
	}
	b.addStep(Step{Change: MergeACL{b.cfg.Target(node, roles)}, Done: done, Why: whyACLs})
}

// MergeACL creates an ACL role or user, or adds to an existing one what it lacks.
type MergeACL struct{ Element *cib.Element }

// Summary returns, for example, "ACL user compute-1 with the roles nova-evac-acl-read".
func (c MergeACL) Summary() string {
	var parts []string
	if c.Element.Name() == "acl_role" {
		for _, p := range c.Element.Children {
			parts = append(parts, p.Attr("kind")+" "+p.Attr("xpath"))
		}
		return "ACL role " + c.Element.Attr("id") + ": " + strings.Join(parts, "; ")
	}
	for _, role := range c.Element.Children {
		parts = append(parts, role.Attr("id"))
	}
	return "ACL user " + cmp.Or(c.Element.Attr("name"), c.Element.Attr("id")) + " with the roles " +
		strings.Join(parts, ", ")
}

// Neither shell can give a user a name that differs from its ID, so this uses cibadmin.
func (c MergeACL) crmsh() (string, bool) {
	change := cib.NewElement("configuration").Add(cib.NewElement("acls").Add(c.Element))
	text := strings.ReplaceAll(oneLine(change), "'", "&apos;") // the shell's quote
	return runCibadmin + "--modify --allow-create --scope configuration --xml-text " + shellQuote(text) + "\n", false
}

func (c MergeACL) pcs() string {
	text, _ := c.crmsh()
	return text
}

func (c MergeACL) edit(t *tree) error {
	t.merge(t.section("acls"), c.Element)
	return nil
}
