package cib

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// ParameterSets are the sources of a fence device's parameters, for a device whose values only Pacemaker can determine:
// they depend on a rule, are inherited or referred to, or are set twice.
type ParameterSets struct {
	// Each of these elements may have instance_attributes, or be nil.
	template, device, group, clone *Element
	// unsure are the names of the parameters to which that applies.
	unsure []string

	cib  *Element
	byID map[string]*Element
}

// unsetValue is the value with which a set leaves a parameter to the other sets.
const unsetValue = "#default"

// parameterSets returns the value of Primitive.ParameterSets.
func (r *parser) parameterSets(device *Element, clone, group string) *ParameterSets {
	s := &ParameterSets{template: r.byID[device.Attr("template")], device: device, group: r.byID[group],
		clone: r.byID[clone], cib: r.root, byID: r.byID}
	seen := map[string]bool{}
	for _, owner := range []*Element{device, s.template, s.group, s.clone} {
		isInherited := owner == s.group || owner == s.clone
		for _, set := range owner.Find("instance_attributes") {
			set = r.resolveRef(set)
			for _, pair := range set.Find("nvpair") {
				name := cmp.Or(pair.Attr("name"), r.resolveRef(pair).Attr("name"))
				isIndirect := pair.Attr("id-ref") != "" || isUnset(pair.Attr("value"))
				if isInherited || isIndirect || seen[name] || set.Child("rule") != nil {
					s.unsure = append(s.unsure, name)
				}
				seen[name] = true
			}
		}
	}
	if len(s.unsure) == 0 {
		return nil
	}
	return s
}

func isUnset(value string) bool { return strings.EqualFold(value, unsetValue) }

// StandIn is a small cluster in which Pacemaker's scheduler starts a resource with a device's ParameterSets on every
// member. Tokens replace the parameters' names and values, so that no password reaches a file.
type StandIn struct {
	CIB *Element

	byID       map[string]*Element
	texts      map[string]string // by token
	tokens     map[string]string // by text
	ids        int
	unresolved string // an id-ref that expand could not follow
}

// StandIn returns the cluster in which a device's ParameterSets can be evaluated. It has no transient node attributes,
// because the fencer does not read the CIB's status.
func (c Config) StandIn(device Primitive) (*StandIn, error) {
	sets := device.ParameterSets
	s := &StandIn{byID: sets.byID, texts: map[string]string{}, tokens: map[string]string{}}
	options := s.element("cluster_property_set").Add(
		s.element("nvpair", "name", c.OptionName("stonith-enabled"), "value", "false"))
	if name := c.Properties["cluster-name"]; name != "" { // a rule may test it
		options.Add(s.element("nvpair", "name", "cluster-name", "value", name))
	}
	nodes, status := s.members(sets.cib)
	template := s.resource(sets.template, "template", "class", "ocf", "provider", "pacemaker", "type", "Dummy")
	primitive := s.resource(sets.device, "primitive", "template", template.Attr("id"))
	clone := s.resource(sets.clone, "clone").Add(s.resource(sets.group, "group").Add(primitive))
	configuration := NewElement("configuration").Add(
		NewElement("crm_config").Add(options), nodes, NewElement("resources").Add(template, clone),
		NewElement("constraints"))
	s.CIB = NewElement("cib", "validate-with", c.ValidateWith, "dc-uuid", sets.cib.Attr("dc-uuid"), "have-quorum", "1",
		"admin_epoch", "0", "epoch", "1", "num_updates", "0").Add(configuration, status)
	if s.unresolved != "" {
		return nil, fmt.Errorf("the parameters of %s refer to %s, which cannot be resolved", device.ID, s.unresolved)
	}
	return s, nil
}

// Parameters returns the device's parameters by member, from the scheduler's transition graph for s.CIB.
func (s *StandIn) Parameters(graph *Element) map[string]map[string]string {
	byMember := map[string]map[string]string{}
	for _, action := range graph.Find("synapse", "action_set", "rsc_op") {
		if action.Attr("operation") != "start" {
			continue
		}
		parameters := map[string]string{}
		for token, name := range s.texts {
			if value, isSet := s.texts[action.Child("attributes").Attr(token)]; isSet {
				parameters[name] = value
			}
		}
		byMember[action.Attr("on_node")] = parameters
	}
	return byMember
}

// members returns the sections in which the full members of a CIB are online.
func (s *StandIn) members(cib *Element) (nodes, status *Element) {
	nodes, status = NewElement("nodes"), NewElement("status")
	for _, x := range cib.Find("configuration", "nodes", "node") {
		if x.Attr("type") == "remote" {
			continue
		}
		node := NewElement("node", "id", x.Attr("id"), "uname", x.Attr("uname"))
		for _, set := range x.Find("instance_attributes") {
			node.Add(s.expand(set, nil))
		}
		for _, pair := range node.Find("instance_attributes", "nvpair") {
			pair.Set("name", inertAttribute(pair.Attr("name")))
		}
		nodes.Add(node)
		status.Add(NewElement("node_state", "id", x.Attr("id"), "uname", x.Attr("uname"),
			"in_ccm", "true", "crmd", "online", "join", "member", "expected", "member"))
	}
	return nodes, status
}

// inertAttribute renames the node attributes that would keep the stand-in from starting. Such a node still fences.
func inertAttribute(name string) string {
	if name == "standby" || name == "maintenance" {
		return "nova-evac-inert-" + name
	}
	return name
}

// resource returns a new element with the parameter sets of original.
func (s *StandIn) resource(original *Element, name string, attrs ...string) *Element {
	resource := s.element(name, attrs...)
	for _, set := range original.Find("instance_attributes") {
		resource.Add(s.expand(set, nil))
	}
	for _, pair := range resource.Find("instance_attributes", "nvpair") {
		pair.Set("name", s.token(pair.Attr("name")))
		for n, a := range pair.Attrs { // an empty value differs from none
			if a.Name.Local == "value" && !isUnset(a.Value) {
				pair.Attrs[n].Value = s.token(a.Value)
			}
		}
	}
	return resource
}

// expand returns a copy of x with new IDs and without references. followed are the references that have led to x.
func (s *StandIn) expand(x *Element, followed []string) *Element {
	if ref := x.Attr("id-ref"); ref != "" {
		// Pacemaker's versions disagree about an nvpair that borrows a value under another name.
		isRenamed := x.Attr("name") != "" && x.Attr("name") != s.byID[ref].Attr("name")
		if s.byID[ref] == nil || isRenamed || slices.Contains(followed, ref) {
			s.unresolved = ref
			return NewElement(x.Name())
		}
		return s.expand(s.byID[ref], append(followed, ref))
	}
	expanded := &Element{XMLName: x.XMLName, Attrs: slices.Clone(x.Attrs)}
	expanded.Set("id", s.newID())
	expanded.Set("attribute", inertAttribute(x.Attr("attribute")))
	for _, child := range x.Children {
		expanded.Add(s.expand(child, followed))
	}
	return expanded
}

func (s *StandIn) element(name string, attrs ...string) *Element {
	return NewElement(name, append([]string{"id", s.newID()}, attrs...)...)
}

func (s *StandIn) newID() string {
	s.ids++
	return fmt.Sprint("x", s.ids)
}

func (s *StandIn) token(text string) string {
	if s.tokens[text] == "" {
		token := s.newID()
		s.tokens[text], s.texts[token] = token, text
	}
	return s.tokens[text]
}
