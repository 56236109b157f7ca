package cib

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// ErrNoConfiguration means that the XML contains no cluster configuration.
var ErrNoConfiguration = errors.New("no configuration")

// Parse parses the output of `cibadmin --query`, with or without `--scope configuration`.
func Parse(cib []byte) (Config, error) {
	root, err := ParseElement(cib)
	if err != nil {
		return Config{}, fmt.Errorf("read the cluster's configuration: the output of cibadmin is not XML: %w", err)
	}
	configuration := root
	if root.Name() == "cib" {
		configuration = root.Child("configuration")
	}
	if configuration.Name() != "configuration" {
		return Config{}, fmt.Errorf("read the cluster's configuration: %w in the element %s",
			ErrNoConfiguration, root.Name())
	}
	r := parser{root: root, byID: map[string]*Element{}, referenced: map[string]bool{}}
	r.FeatureSet, r.ValidateWith = root.Attr("crm_feature_set"), root.Attr("validate-with")
	r.Status, r.Quorate = root.Child("status"), root.Attr("dc-uuid") != "" && IsTrue(root.Attr("have-quorum"))
	r.IDs = map[string]bool{}
	configuration.Walk(func(e *Element) {
		if id := e.Attr("id"); id != "" {
			r.byID[id], r.IDs[id] = e, true
		}
		if id := e.Attr("id-ref"); id != "" {
			r.referenced[id] = true
		}
	})
	r.Properties = r.properties(configuration.Find("crm_config", "cluster_property_set"))
	r.Notes = r.values([]*Element{r.byID[RecordsSetID]})
	r.RscDefaults = r.values(configuration.Find("rsc_defaults", "meta_attributes"))
	r.OpDefaults = r.values(configuration.Find("op_defaults", "meta_attributes"))
	for _, x := range configuration.Find("nodes", "node") {
		r.Nodes = append(r.Nodes, Node{
			Name:       x.Attr("uname"),
			Remote:     x.Attr("type") == "remote",
			Attributes: r.values(x.Find("instance_attributes")),
		})
	}
	r.resources(configuration.Child("resources"), "", "")
	for _, x := range configuration.Find("fencing-topology", "fencing-level") {
		r.Levels = append(r.Levels, parseLevel(x))
	}
	for _, x := range configuration.Find("constraints", "rsc_location") {
		r.Locations = append(r.Locations, parseLocation(x))
	}
	r.ACLs = configuration.Child("acls")
	for _, x := range configuration.Find("alerts", "alert") {
		r.Alerts = append(r.Alerts, x.Attr("path"))
	}
	return r.Config, nil
}

// parser builds a Config. The names of elements and attributes are those of Pacemaker's schemas (xml/*.rng).
type parser struct {
	Config
	root       *Element
	byID       map[string]*Element
	referenced map[string]bool // the IDs that some id-ref refers to
}

// resources parses the resources in parent. clone and group are the IDs of the enclosing clone and group.
func (r *parser) resources(parent *Element, clone, group string) {
	if parent == nil {
		return
	}
	for _, x := range parent.Children {
		id := x.Attr("id")
		switch x.Name() {
		case "primitive":
			r.Primitives = append(r.Primitives, r.primitive(x, clone, group))
		case "group":
			r.resources(x, clone, id)
		case "clone", "master":
			meta := r.values(x.Find("meta_attributes"))
			if x.Name() == "master" {
				meta["promotable"] = "true" // master is the name of a promotable clone before Pacemaker 2
			}
			r.Clones = append(r.Clones, Clone{ID: id, Meta: meta})
			r.resources(x, id, "")
		case "bundle":
			r.Bundles = append(r.Bundles, id)
			r.resources(x, clone, "")
		}
	}
}

// primitive parses a resource. Its own attributes override those of its template, as do its operations, which are
// matched by name and interval (Pacemaker, unpack_template and add_template_rsc).
func (r *parser) primitive(x *Element, clone, group string) Primitive {
	template := r.byID[x.Attr("template")]
	agent := cmp.Or(template, x)
	p := Primitive{
		ID:         x.Attr("id"),
		Class:      agent.Attr("class"),
		Provider:   agent.Attr("provider"),
		Type:       agent.Attr("type"),
		Parameters: r.values(x.Find("instance_attributes"), template.Find("instance_attributes")),
		Meta:       r.values(x.Find("meta_attributes"), template.Find("meta_attributes")),
		Operations: r.operations(x),
		Clone:      clone,
		Group:      group,
	}
	if group != "" {
		p.GroupMeta = r.values(r.byID[group].Find("meta_attributes"))
	}
	if p.IsFenceDevice() {
		p.hasPlainHostMap = r.hasPlainHostMaps()
		p.cachedTargets = p.targets()
		p.ParameterSets = r.parameterSets(x, clone, group)
	}
	for _, list := range slices.Concat(x.Find("operations"), template.Find("operations")) {
		p.SharesOperations = p.SharesOperations || r.referenced[r.resolveRef(list).Attr("id")]
	}
	own := p.Operations
	for _, o := range r.operations(template) {
		if !slices.ContainsFunc(own, func(p Operation) bool { return p.Name == o.Name && p.Interval == o.Interval }) {
			p.Operations = append(p.Operations, o)
		}
	}
	return p
}

// ShieldPrefix begins the ID of the operation, or of its set of meta attributes, with which nova-evac has Pacemaker ignore
// the failed starts of a parked host's connection. A shield is temporary, and Operations omit it.
const ShieldPrefix = "nova-evac-shield-"

func isShield(x *Element) bool { return strings.HasPrefix(x.Attr("id"), ShieldPrefix) }

func (r *parser) operations(primitive *Element) (operations []Operation) {
	for _, list := range primitive.Find("operations") {
		for _, x := range slices.DeleteFunc(r.resolveRef(list).Find("op"), isShield) {
			// An operation's options may also be set as meta attributes.
			meta := r.values(slices.DeleteFunc(x.Find("meta_attributes"), isShield))
			enabled := cmp.Or(meta["enabled"], x.Attr("enabled"))
			operations = append(operations, Operation{
				ID:       x.Attr("id"),
				Name:     x.Attr("name"),
				Interval: x.Attr("interval"),
				Timeout:  cmp.Or(meta["timeout"], x.Attr("timeout")),
				Disabled: enabled != "" && !IsTrue(enabled),
				OnFail:   cmp.Or(x.Attr("on-fail"), meta["on-fail"]),
			})
		}
	}
	return operations
}

// resolveRef returns the element that x refers to by id-ref, or x itself if it has no id-ref.
func (r *parser) resolveRef(x *Element) *Element {
	if ref := x.Attr("id-ref"); ref != "" {
		return r.byID[ref]
	}
	return x
}

// BootstrapSetID is the ID of the property set that takes precedence over all others, regardless of their scores
// (Pacemaker, CIB_OPTIONS_FIRST).
const BootstrapSetID = "cib-bootstrap-options"

// RecordsSetID is the ID of the property set that holds nova-evac's records instead of options.
const RecordsSetID = "nova-evac"

// properties parses the cluster options.
func (r *parser) properties(sets []*Element) map[string]string {
	var first, others []*Element
	for _, set := range sets {
		switch set.Attr("id") {
		case RecordsSetID:
		case BootstrapSetID:
			first = append(first, set)
		default:
			others = append(others, set)
		}
	}
	properties := r.values(others)
	maps.Copy(properties, r.values(first))
	return properties
}

// values merges sets of nvpairs. If several sets define a name, the highest score wins, and among equal scores the
// first set. Sets with a rule are ignored.
func (r *parser) values(groups ...[]*Element) map[string]string {
	var sets []*Element
	for _, set := range slices.Concat(groups...) {
		set = r.resolveRef(set)
		if set.Child("rule") == nil {
			sets = append(sets, set)
		}
	}
	slices.SortStableFunc(sets, func(a, b *Element) int {
		return parseScore(b.Attr("score")) - parseScore(a.Attr("score"))
	})
	values := map[string]string{}
	for _, set := range sets {
		for _, pair := range set.Find("nvpair") {
			name := pair.Attr("name")
			if _, exists := values[name]; !exists && name != "" {
				values[name] = pair.Attr("value")
			}
		}
	}
	return values
}

// parseScore parses a score as Pacemaker does, for which infinity is one million.
func parseScore(text string) int {
	const infinity = 1000000
	switch strings.ToUpper(strings.TrimPrefix(text, "+")) {
	case "INFINITY":
		return infinity
	case "-INFINITY":
		return -infinity
	}
	n, _ := strconv.Atoi(text)
	return max(-infinity, min(infinity, n))
}

func parseLevel(x *Element) Level {
	index, _ := strconv.Atoi(x.Attr("index")) // the schema guarantees a positive integer
	return Level{
		ID:        x.Attr("id"),
		Index:     index,
		Target:    x.Attr("target"),
		Pattern:   x.Attr("target-pattern"),
		Attribute: x.Attr("target-attribute"),
		Value:     x.Attr("target-value"),
		Devices:   strings.FieldsFunc(x.Attr("devices"), func(c rune) bool { return c == ',' || c == ' ' }),
	}
}

func parseLocation(x *Element) Location {
	l := Location{ID: x.Attr("id"), Pattern: x.Attr("rsc-pattern"), Node: x.Attr("node"), Score: x.Attr("score")}
	x.Walk(func(e *Element) { l.ForRole = l.ForRole || e.Attr("role") != "" && e.Attr("role") != "Started" })
	if resource := x.Attr("rsc"); resource != "" {
		l.Resources = append(l.Resources, resource)
	}
	for _, ref := range x.Find("resource_set", "resource_ref") {
		l.Resources = append(l.Resources, ref.Attr("id"))
	}
	for _, rule := range x.Find("rule") {
		l.Rules = append(l.Rules, parseRule(rule))
	}
	return l
}

func parseRule(x *Element) ConstraintRule {
	rule := ConstraintRule{
		Score:              x.Attr("score"),
		Or:                 x.Attr("boolean-op") == "or",
		HasOtherConditions: x.Attr("id-ref") != "",
	}
	for _, c := range x.Children {
		if c.Name() != "expression" {
			rule.HasOtherConditions = true
			continue
		}
		rule.Expressions = append(rule.Expressions,
			Expression{c.Attr("attribute"), c.Attr("operation"), c.Attr("value")})
	}
	return rule
}
