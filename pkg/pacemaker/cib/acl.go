package cib

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// With enable-acl=true, every request from a remote node, also root's, counts as that of a user with the node's name.
// This file has the access that nova-evac's programs on a compute host need. Private node attributes need none, because
// they are not in the CIB.

// ParkPrefix and a node's name are the ID of the constraint that parks the node.
const ParkPrefix = "nova-evac-parked-"

// aclPrefix begins the IDs of nova-evac's ACLs.
const aclPrefix = "nova-evac-acl-"

// IsOurRole reports whether a role's ID is one of nova-evac's.
func IsOurRole(id string) bool { return strings.HasPrefix(id, aclPrefix) }

// Role is an ACL role.
type Role struct {
	ID          string
	Permissions []Permission
}

// Permission is a rule of a Role. Kind is read, write or deny. Name is unique in its role.
type Permission struct{ Name, Kind, XPath string }

// ReadRole lets a host run crm_mon, and read the records. crm_mon needs the attributes of the root element, and
// Pacemaker grants those only together with everything below it. So the role denies each place that may hold a
// credential.
//
// No XPath may match one element inside another: Pacemaker frees the first before it looks at the second
// (xml_acl_filtered_copy).
var ReadRole = Role{aclPrefix + "read", []Permission{
	{"cluster", "read", "/cib"},
	{"sections", "deny", "/cib/configuration/*[self::alerts or self::acls or self::fencing-topology]"},
	{"bundles", "deny", "/cib/configuration/resources/bundle"},
	{"parameters", "deny", "/cib/configuration/*[not(self::nodes)]//instance_attributes"},
	// The history of a resource has digests of its parameters, against which a password could be guessed.
	{"history", "deny", "/cib/status//lrm_resource[@type!='remote' and @type!='nova-evacuate' and @type!='NovaEvacuate']"},
	{"digests", "deny", "/cib/status//nvpair[starts-with(@name,'#digests')]"},
}}

// GateRole lets the resource agent nova-evac-gate set its node attribute. It cannot be limited to the host's own:
// Pacemaker writes the values of all nodes as the user who set the first one (attrd_create_attribute).
var GateRole = Role{aclPrefix + "gate", []Permission{
	{"attribute", "write", "/cib/status/node_state/transient_attributes//nvpair[@name='nova-evac-gate']"},
}}

// ParkRole returns the role that lets a host park its own connection.
func ParkRole(node string) Role {
	return Role{aclPrefix + "park-" + node, []Permission{{"constraint", "write",
		fmt.Sprintf("/cib/configuration/constraints/rsc_location[@id='%s%s' and @rsc='%[2]s']", ParkPrefix, node)}}}
}

// Element returns the role as XML.
func (r Role) Element() *Element {
	e := NewElement("acl_role", "id", r.ID)
	for _, p := range r.Permissions {
		// The name comes first, because the ID of a role may end with any node's name.
		id := aclPrefix + p.Name + "-of-" + r.ID[len(aclPrefix):]
		e.Add(NewElement("acl_permission", "id", id, "kind", p.Kind, "xpath", p.XPath))
	}
	return e
}

// ACLOption is the cluster option that turns ACLs on.
const ACLOption = "enable-acl"

// HasACLs reports whether the cluster enforces ACLs.
func (c Config) HasACLs() bool { return IsTrue(c.Property(ACLOption)) }

// Defines reports whether the cluster has a role with all its permissions. An operator may have added others.
func (c Config) Defines(r Role) bool {
	existing := c.permissionsOf(r.ID)
	return !slices.ContainsFunc(r.Element().Children, func(want *Element) bool {
		return !slices.ContainsFunc(existing, func(p *Element) bool {
			return p.Attr("kind") == want.Attr("kind") && p.Attr("xpath") == want.Attr("xpath")
		})
	})
}

func (c Config) permissionsOf(role string) []*Element {
	e, _ := find(c.ACLs.Find("acl_role"), func(e *Element) bool { return e.Attr("id") == role })
	return e.Find("acl_permission")
}

// RolesOf returns the sorted IDs of a user's roles.
func (c Config) RolesOf(user string) (roles []string) {
	for _, target := range c.ACLs.Find("acl_target") {
		if cmp.Or(target.Attr("name"), target.Attr("id")) == user {
			for _, role := range target.Find("role") {
				roles = append(roles, role.Attr("id"))
			}
		}
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// Grants reports whether a user has a role, as it is defined here.
func (c Config) Grants(user string, r Role) bool {
	return slices.Contains(c.RolesOf(user), r.ID) && c.Defines(r)
}

// HasOwnAccess reports whether a role of the operator's gives a user one of some kinds of access to the whole CIB.
func (c Config) HasOwnAccess(user string, kinds ...string) bool {
	return slices.ContainsFunc(c.RolesOf(user), func(role string) bool {
		return role != ReadRole.ID && slices.ContainsFunc(c.permissionsOf(role), func(p *Element) bool {
			whole := p.Attr("xpath") == "/cib" || p.Attr("object-type") == "cib"
			return whole && slices.Contains(kinds, p.Attr("kind"))
		})
	})
}

// WriteRoles returns the roles with which a compute host writes, in this cluster.
func (c Config) WriteRoles(node string) []Role {
	switch {
	case c.HasOwnAccess(node, "write"):
		return nil
	case len(c.OfType("nova-evac-gate")) > 0:
		return []Role{ParkRole(node), GateRole}
	}
	return []Role{ParkRole(node)}
}

// Target returns the XML that gives roles to a node. Before Pacemaker 2.1.5 and its schema, the ID must be the node's
// name. That is also the ID of its connection, which the cluster's shells dislike.
func (c Config) Target(node string, roles []Role) *Element {
	target := NewElement("acl_target", "id", aclPrefix+"user-"+node, "name", node)
	if !c.FeatureSetAtLeast(3, 16, 1) || c.HasSchemaBefore(3, 9) {
		target = NewElement("acl_target", "id", node)
	}
	for _, r := range roles {
		target.Add(NewElement("role", "id", r.ID))
	}
	return target
}

// HasSchemaBefore reports whether the CIB is validated with a schema older than the given one.
func (c Config) HasSchemaBefore(major, minor int) bool {
	actual := make([]int, 2)
	_, err := fmt.Sscanf(c.ValidateWith, "pacemaker-%d.%d", &actual[0], &actual[1])
	return err == nil && slices.Compare(actual, []int{major, minor}) < 0
}
