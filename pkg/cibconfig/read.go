package cibconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// ErrNoConfiguration: the XML has no configuration of a cluster in it.
var ErrNoConfiguration = errors.New("no configuration")

// Parse reads the output of
//
//	cibadmin --query
//
// or of that with --scope configuration.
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
		return Config{}, fmt.Errorf("read the cluster's configuration: %w in the element %s", ErrNoConfiguration, root.Name())
	}
	r := reader{byID: map[string]*Element{}, referenced: map[string]bool{}}
	r.FeatureSet, r.ValidateWith = root.Attr("crm_feature_set"), root.Attr("validate-with")
	r.Status = root.Child("status")
	r.IDs = map[string]bool{}
	configuration.Each(func(e *Element) {
		if id := e.Attr("id"); id != "" {
			r.byID[id], r.IDs[id] = e, true
		}
		if id := e.Attr("id-ref"); id != "" {
			r.referenced[id] = true
		}
	})
	r.Properties = r.properties(configuration.Find("crm_config", "cluster_property_set"))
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
		r.Levels = append(r.Levels, level(x))
	}
	for _, x := range configuration.Find("constraints", "rsc_location") {
		r.Locations = append(r.Locations, location(x))
	}
	for _, x := range configuration.Find("alerts", "alert") {
		r.Alerts = append(r.Alerts, x.Attr("path"))
	}
	return r.Config, nil
}

// reader fills a Config. The names of elements and attributes are those of Pacemaker's schemas
// (xml/*.rng).
type reader struct {
	Config
	byID       map[string]*Element
	referenced map[string]bool // the ids that an id-ref names
}

// resources reads the resources in an element. clone and group are the ids of those around it.
func (r *reader) resources(in *Element, clone, group string) {
	if in == nil {
		return
	}
	for _, x := range in.Children {
		id := x.Attr("id")
		switch x.Name() {
		case "primitive":
			r.Primitives = append(r.Primitives, r.primitive(x, clone, group))
		case "group":
			r.resources(x, clone, id)
		case "clone", "master":
			meta := r.values(x.Find("meta_attributes"))
			if x.Name() == "master" {
				meta["promotable"] = "true" // so this was called before Pacemaker 2
			}
			r.Clones = append(r.Clones, Clone{ID: id, Meta: meta})
			r.resources(x, id, "")
		case "bundle":
			r.resources(x, clone, "")
		}
	}
}

// primitive reads a resource. Its own attributes go before those of its template; so do its
// operations, by name and interval (Pacemaker, unpack_template and add_template_rsc).
func (r *reader) primitive(x *Element, clone, group string) Primitive {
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
	if p.Fences() {
		p.cachedTargets = p.targets()
	}
	for _, list := range slices.Concat(x.Find("operations"), template.Find("operations")) {
		p.SharesOperations = p.SharesOperations || r.referenced[r.meant(list).Attr("id")]
	}
	own := p.Operations
	for _, o := range r.operations(template) {
		if !slices.ContainsFunc(own, func(p Operation) bool { return p.Name == o.Name && p.Interval == o.Interval }) {
			p.Operations = append(p.Operations, o)
		}
	}
	return p
}

func (r *reader) operations(primitive *Element) (operations []Operation) {
	for _, list := range primitive.Find("operations") {
		for _, x := range r.meant(list).Find("op") {
			// Meta attributes of an operation can say the same as its own attributes.
			meta := r.values(x.Find("meta_attributes"))
			enabled := cmp.Or(meta["enabled"], x.Attr("enabled"))
			operations = append(operations, Operation{
				ID:       x.Attr("id"),
				Name:     x.Attr("name"),
				Interval: x.Attr("interval"),
				Timeout:  cmp.Or(meta["timeout"], x.Attr("timeout")),
				Disabled: enabled != "" && !Truth(enabled),
				OnFail:   cmp.Or(x.Attr("on-fail"), meta["on-fail"]),
			})
		}
	}
	return operations
}

// meant gives the element that x refers to by id-ref, or x itself if it has no id-ref.
func (r *reader) meant(x *Element) *Element {
	if ref := x.Attr("id-ref"); ref != "" {
		return r.byID[ref]
	}
	return x
}

// Bootstrap is the id of the set of properties that goes before all others, whatever their scores
// (Pacemaker, CIB_OPTIONS_FIRST).
const Bootstrap = "cib-bootstrap-options"

// records is the id of the set of properties that has nova-evac's records, and no options.
const records = "nova-evac"

// properties reads the cluster's options.
func (r *reader) properties(sets []*Element) map[string]string {
	var first, others []*Element
	for _, set := range sets {
		switch set.Attr("id") {
		case records:
		case Bootstrap:
			first = append(first, set)
		default:
			others = append(others, set)
		}
	}
	properties := r.values(others)
	maps.Copy(properties, r.values(first))
	return properties
}

// values reads sets of nvpairs. If several sets have a name, the set with the highest
// score counts, and among equals the first one. Sets under a rule are left out.
func (r *reader) values(groups ...[]*Element) map[string]string {
	var sets []*Element
	for _, set := range slices.Concat(groups...) {
		if set = r.meant(set); set.Child("rule") == nil {
			sets = append(sets, set)
		}
	}
	slices.SortStableFunc(sets, func(a, b *Element) int { return score(b.Attr("score")) - score(a.Attr("score")) })
	values := map[string]string{}
	for _, set := range sets {
		for _, pair := range set.Find("nvpair") {
			name := pair.Attr("name")
			if _, known := values[name]; !known && name != "" {
				values[name] = pair.Attr("value")
			}
		}
	}
	return values
}

// score reads a score as Pacemaker does, for which infinity is a million.
func score(text string) int {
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

func level(x *Element) Level {
	index, _ := strconv.Atoi(x.Attr("index")) // the schema has a positive integer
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

func location(x *Element) Location {
	l := Location{ID: x.Attr("id"), Pattern: x.Attr("rsc-pattern"), Score: x.Attr("score")}
	if resource := x.Attr("rsc"); resource != "" {
		l.Resources = append(l.Resources, resource)
	}
	for _, ref := range x.Find("resource_set", "resource_ref") {
		l.Resources = append(l.Resources, ref.Attr("id"))
	}
	for _, rule := range x.Find("rule") {
		l.Rules = append(l.Rules, readRule(rule))
	}
	return l
}

func readRule(x *Element) ConstraintRule {
	rule := ConstraintRule{Score: x.Attr("score"), Or: x.Attr("boolean-op") == "or", Other: x.Attr("id-ref") != ""}
	for _, c := range x.Children {
		if c.Name() != "expression" {
			rule.Other = true
			continue
		}
		rule.Expressions = append(rule.Expressions, Expression{c.Attr("attribute"), c.Attr("operation"), c.Attr("value")})
	}
	return rule
}
