package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// Change is one change to the cluster's configuration. Each kind of change is a type in this file, whose methods are
// all that setup needs to know about it.
type Change interface {
	// Summary describes the result for the operator, in one line.
	Summary() string
	// crmsh renders the change as shell commands or, if load is true, as input for 'crm configure load'.
	crmsh() (text string, load bool)
	// pcs renders the change as shell commands.
	pcs() string
	// edit applies the change to a CIB.
	edit(t *tree) error
}

// Command prefixes that make a script operate on a CIB file.
const (
	runCrm      = `CIB_file="$dir/after.xml" crm `
	runCibadmin = `CIB_file="$dir/after.xml" cibadmin `
	runPcs      = `pcs -f "$dir/after.xml" `
)

// Pair is a name with its value.
type Pair struct{ Name, Value string }

func (p Pair) String() string { return p.Name + "=" + p.Value }

// Property sets a cluster option.
type Property Pair

// Summary returns, for example, "property stonith-action=off".
func (c Property) Summary() string { return "property " + Pair(c).String() }

func (c Property) crmsh() (string, bool) {
	return runCrm + "configure property " + shellQuote(Pair(c).String()) + "\n", false
}

func (c Property) pcs() string { return runPcs + "property set " + shellQuote(Pair(c).String()) + "\n" }

func (c Property) edit(t *tree) error {
	config := t.section("crm_config")
	set := t.byID[cib.BootstrapSetID]
	if set == nil {
		set = t.add(config, cib.NewElement("cluster_property_set", "id", cib.BootstrapSetID))
	}
	t.setPair(set, Pair(c))
	return nil
}

// SetAttribute sets a parameter or a meta attribute of an existing resource.
type SetAttribute struct {
	Resource string
	// IsFenceDevice selects the commands that pcs has for fence devices.
	IsFenceDevice bool
	// Meta is true for a meta attribute, false for a parameter.
	Meta bool
	Name string
	// Value is empty to remove the attribute.
	Value string
}

// Summary returns, for example, "fence-nova with pcmk_host_check=static-list".
func (c SetAttribute) Summary() string {
	if c.Value == "" {
		return c.Resource + " without " + c.Name
	}
	return fmt.Sprintf("%s with %s=%s", c.Resource, c.Name, config.Redact(c.Name, c.Value))
}

func (c SetAttribute) crmsh() (string, bool) {
	command := runCrm + "resource param "
	if c.Meta {
		command = runCrm + "resource meta "
	}
	if c.Value == "" {
		return command + shellQuote(c.Resource, "delete", c.Name) + "\n", false
	}
	return command + shellQuote(c.Resource, "set", c.Name, c.Value) + "\n", false
}

func (c SetAttribute) pcs() string {
	words := shellQuote(c.Resource, c.Name+"="+c.Value) + "\n"
	switch {
	case c.Meta && c.IsFenceDevice:
		// Since 0.12, pcs rejects a fence device in 'resource meta'. Up to 0.10, it has no alternative.
		return "case $(pcs --version) in\n" +
			"0.9.* | 0.10.*) set -- resource meta ;;\n" +
			"*) set -- stonith meta ;;\n" +
			"esac\n" + runPcs + `"$@" ` + words
	case c.Meta:
		return runPcs + "resource meta " + words
	case c.IsFenceDevice:
		return runPcs + "stonith update " + words
	}
	return runPcs + "resource update " + words
}

func (c SetAttribute) edit(t *tree) error {
	resource, err := t.resource(c.Resource)
	if err != nil {
		return err
	}
	kind := "instance_attributes"
	if c.Meta {
		kind = "meta_attributes"
	}
	// Sets that only refer to another set, and sets with a rule, are not modified.
	sets := slices.DeleteFunc(resource.Find(kind), func(set *cib.Element) bool {
		return set.Attr("id-ref") != "" || set.Child("rule") != nil
	})
	i := slices.IndexFunc(sets, func(set *cib.Element) bool { return findPair(set, c.Name) != nil })
	switch {
	case c.Value != "" && len(sets) == 0:
		set := cib.NewElement(kind, "id", freeID(c.Resource+"-"+kind, t.byID))
		t.setPair(t.add(resource, set), Pair{c.Name, c.Value})
	case c.Value != "":
		t.setPair(sets[max(i, 0)], Pair{c.Name, c.Value})
	case i < 0:
		return fmt.Errorf("%s inherits %s from a template or an id-ref: remove it there, then run setup again",
			c.Resource, c.Name)
	default:
		for _, set := range sets {
			if pair := findPair(set, c.Name); pair != nil {
				t.remove(set, pair)
			}
		}
	}
	return nil
}

// Monitor sets the interval and timeout of an existing resource's monitor.
type Monitor struct {
	Resource string
	// ID is the operation's ID, or empty if the resource has no monitor yet.
	ID                string
	Interval, Timeout string
}

// Summary returns, for example, "compute-1 with op monitor interval=3s timeout=10s".
func (c Monitor) Summary() string {
	return fmt.Sprintf("%s with op monitor interval=%s timeout=%s", c.Resource, c.Interval, c.Timeout)
}

func (c Monitor) crmsh() (string, bool) {
	if c.ID == "" {
		return fmt.Sprintf("%sconfigure monitor %s %s:%s\n", runCrm, shellQuote(c.Resource), c.Interval, c.Timeout),
			false
	}
	// crmsh cannot change an operation.
	op := cib.NewElement("op", "id", c.ID, "interval", c.Interval, "timeout", c.Timeout)
	return runCibadmin + "--modify --xml-text " + shellQuote(oneLine(op)) + "\n", false
}

// oneLine renders an element that has no children.
func oneLine(e *cib.Element) string { return strings.TrimSpace(e.String()) }

func (c Monitor) pcs() string {
	return fmt.Sprintf("%sresource update %s op monitor interval=%s timeout=%s\n",
		runPcs, shellQuote(c.Resource), c.Interval, c.Timeout)
}

func (c Monitor) edit(t *tree) error {
	resource, err := t.resource(c.Resource)
	if err != nil {
		return err
	}
	if op := t.byID[c.ID]; op != nil {
		t.set(op, "interval", c.Interval)
		t.set(op, "timeout", c.Timeout)
		return nil
	}
	operations := resource.Child("operations")
	if operations == nil || operations.Attr("id-ref") != "" {
		operations = t.add(resource, cib.NewElement("operations"))
	}
	t.add(operations, cib.NewElement("op", "id", freeID(c.Resource+"-monitor-"+c.Interval, t.byID),
		"name", "monitor", "interval", c.Interval, "timeout", c.Timeout))
	return nil
}

// SetOperation sets one option of a resource's operation, such as its timeout.
type SetOperation struct {
	Resource string
	// Operation has no ID if it must be added, which happens only to start. It then gets NewID.
	Operation   cib.Operation
	NewID       string
	Name, Value string
}

// Summary returns, for example, "ipmi-compute-1 with op monitor interval=60s on-fail=ignore".
func (c SetOperation) Summary() string {
	return fmt.Sprintf("%s with op %s interval=%s %s=%s",
		c.Resource, c.Operation.Name, cmp.Or(c.Operation.Interval, "0"), c.Name, c.Value)
}

// added returns the operation to add. It has no other options, so that the cluster's defaults still apply.
func (c SetOperation) added() *cib.Element {
	return cib.NewElement("op", "id", c.NewID, "name", c.Operation.Name, "interval", "0", c.Name, c.Value)
}

// crmsh can neither change an operation, nor add one other than a monitor.
func (c SetOperation) crmsh() (string, bool) {
	if c.Operation.ID != "" {
		op := cib.NewElement("op", "id", c.Operation.ID, c.Name, c.Value)
		return runCibadmin + "--modify --xml-text " + shellQuote(oneLine(op)) + "\n", false
	}
	text := `<primitive id="` + cib.Escape(c.Resource) + `"><operations>` + oneLine(c.added()) +
		"</operations></primitive>"
	return runCibadmin + "--modify --scope resources --xml-text " + shellQuote(text) + "\n", false
}

// pcs would replace the whole operation, and drop whatever the command does not repeat. It also refuses to update a
// device that lacks a parameter which the agent's metadata requires (seen on 0.11.5). So this uses cibadmin, too.
func (c SetOperation) pcs() string {
	text, _ := c.crmsh()
	return text
}

func (c SetOperation) edit(t *tree) error {
	resource, err := t.resource(c.Resource)
	if err != nil {
		return err
	}
	if op := t.byID[c.Operation.ID]; op != nil {
		t.set(op, c.Name, c.Value)
		return nil
	}
	operations := resource.Child("operations")
	if operations == nil {
		operations = t.add(resource, cib.NewElement("operations"))
	}
	t.add(operations, c.added())
	return nil
}

// AddPrimitive creates a resource or a fence device.
type AddPrimitive struct {
	ID string
	// Class, Provider and Type name the agent, as in package cib.
	Class, Provider, Type string
	Parameters, Meta      []Pair
	Operations            []Operation
}

// Operation is an action of a resource.
type Operation struct{ Name, Interval, Timeout string }

// Agent returns the full name of the agent, such as ocf:openstack:nova-evacuate.
func (c AddPrimitive) Agent() string {
	return cib.Primitive{Class: c.Class, Provider: c.Provider, Type: c.Type}.Agent()
}

// Summary returns, for example, "fence-nova (stonith:fence_nova_evac) with", followed by the parameters.
func (c AddPrimitive) Summary() string {
	text := fmt.Sprintf("%s (%s)", c.ID, c.Agent())
	for n, p := range c.Parameters {
		if n == 0 {
			text += " with"
		}
		text += " " + p.Name + "=" + config.Redact(p.Name, p.Value)
	}
	return text
}

func (c AddPrimitive) crmsh() (string, bool) {
	return "primitive " + c.ID + " " + c.Agent() +
		crmshPairs("params", c.Parameters) + crmshPairs("meta", c.Meta) + c.operations() + "\n", true
}

func (c AddPrimitive) pcs() string {
	if c.Class != "stonith" {
		return runPcs + "resource create " + shellQuote(c.ID) + " " + c.Agent() + pcsPairs(c.Parameters) +
			c.operations() + "\n"
	}
	text := runPcs + "stonith create " + shellQuote(c.ID, c.Type) + pcsPairs(c.Parameters) + c.operations()
	if len(c.Meta) > 0 {
		text += " \\\n    meta" + pcsPairs(c.Meta)
	}
	return text + "\n"
}

// operations renders the operations, in a syntax that crmsh and pcs share.
func (c AddPrimitive) operations() (text string) {
	for _, o := range c.Operations {
		text += fmt.Sprintf(" \\\n    op %s interval=%s timeout=%s", o.Name, o.Interval, o.Timeout)
	}
	return text
}

func (c AddPrimitive) edit(t *tree) error {
	t.add(t.section("resources"), c.element())
	return nil
}

func (c AddPrimitive) element() *cib.Element {
	e := cib.NewElement("primitive", "id", c.ID, "class", c.Class, "provider", c.Provider, "type", c.Type)
	e.Add(nvpairSet("instance_attributes", c.ID, c.Parameters)...)
	operations := cib.NewElement("operations")
	for _, o := range c.Operations {
		operations.Add(cib.NewElement("op", "id", c.ID+"-"+o.Name+"-"+o.Interval,
			"name", o.Name, "interval", o.Interval, "timeout", o.Timeout))
	}
	return e.Add(operations).Add(nvpairSet("meta_attributes", c.ID, c.Meta)...)
}

// AddClone creates a resource that runs on several nodes.
type AddClone struct {
	ID        string
	Meta      []Pair
	Primitive AddPrimitive
}

// Summary returns, for example, "nova-evacuate-clone, clone of", followed by the primitive's summary.
func (c AddClone) Summary() string { return c.ID + ", clone of " + c.Primitive.Summary() }

func (c AddClone) crmsh() (string, bool) {
	primitive, _ := c.Primitive.crmsh()
	return primitive + "clone " + c.ID + " " + c.Primitive.ID + crmshPairs("meta", c.Meta) + "\n", true
}

func (c AddClone) pcs() string {
	return c.Primitive.pcs() +
		runPcs + "resource clone " + shellQuote(c.Primitive.ID, c.ID) + " meta" + pcsPairs(c.Meta) + "\n"
}

func (c AddClone) edit(t *tree) error {
	clone := cib.NewElement("clone", "id", c.ID).Add(nvpairSet("meta_attributes", c.ID, c.Meta)...)
	t.add(t.section("resources"), clone.Add(c.Primitive.element()))
	return nil
}

// SetLevel creates a fencing level, changes its devices, or deletes it.
type SetLevel struct {
	// Level is the desired level. One without devices is deleted.
	cib.Level
	// Old lists the level's current devices. It is empty if the level does not exist yet.
	Old []string
}

// Targets describes the nodes to which the level applies.
func (c SetLevel) Targets() string {
	switch {
	case c.Pattern != "":
		return "nodes matching " + c.Pattern
	case c.Attribute != "":
		return fmt.Sprintf("nodes with %s=%s", c.Attribute, c.Value)
	}
	return c.Target
}

// Summary returns, for example, "level 1 of compute-1: ipmi-compute-1,fence-nova".
func (c SetLevel) Summary() string {
	if len(c.Devices) == 0 {
		return fmt.Sprintf("no level %d of %s", c.Index, c.Targets())
	}
	return fmt.Sprintf("level %d of %s: %s", c.Index, c.Targets(), strings.Join(c.Devices, ","))
}

// crmsh keeps all levels in one statement, renumbers them, and rejects an attribute whose value contains a space or a
// dot (seen on 4.4.1). So this uses cibadmin instead.
func (c SetLevel) crmsh() (string, bool) {
	level := cib.NewElement("fencing-level", "id", c.ID, "devices", strings.Join(c.Devices, ","))
	switch {
	case len(c.Old) == 0:
		return runCibadmin + c.createArguments() + "\n", false
	case len(c.Devices) == 0:
		return runCibadmin + "--delete --xml-text " + shellQuote(oneLine(level)) + "\n", false
	}
	return runCibadmin + "--modify --xml-text " + shellQuote(oneLine(level)) + "\n", false
}

// createArguments returns the arguments with which cibadmin creates the level, even if the CIB has no fencing topology
// yet.
func (c SetLevel) createArguments() string {
	text := "<configuration><fencing-topology>" + oneLine(c.element()) + "</fencing-topology></configuration>"
	return "--modify --allow-create --scope configuration --xml-text " + shellQuote(text)
}

func (c SetLevel) pcs() (text string) {
	target := c.Target
	switch {
	case c.Pattern != "":
		target = "regexp%" + c.Pattern
	case c.Attribute != "":
		target = "attrib%" + c.Attribute + "=" + c.Value
	}
	if len(c.Old) > 0 {
		text = fmt.Sprintf("%sstonith level delete %d target %s\n", runPcs, c.Index, shellQuote(target))
	}
	if len(c.Devices) > 0 {
		text += fmt.Sprintf("%sstonith level add %d %s %s\n", runPcs, c.Index, shellQuote(target),
			shellQuote(c.Devices...))
	}
	return text
}

func (c SetLevel) edit(t *tree) error {
	topology := t.section("fencing-topology")
	switch existing := t.byID[c.ID]; {
	case existing == nil:
		t.add(topology, c.element())
	case len(c.Devices) == 0:
		t.remove(topology, existing)
	default:
		t.set(existing, "devices", strings.Join(c.Devices, ","))
	}
	return nil
}

func (c SetLevel) element() *cib.Element {
	return cib.NewElement("fencing-level", "id", c.ID, "target", c.Target, "target-pattern", c.Pattern,
		"target-attribute", c.Attribute, "target-value", c.Value,
		"index", strconv.Itoa(c.Index), "devices", strings.Join(c.Devices, ","))
}

// Delete removes an element of the configuration. Kind is its name in the CIB, such as primitive.
type Delete struct{ Kind, ID string }

// Summary returns, for example, "no primitive fence-rejoin".
func (c Delete) Summary() string { return "no " + c.Kind + " " + c.ID }

// crmsh refuses to delete a resource that runs, so this uses cibadmin.
func (c Delete) crmsh() (string, bool) { return c.pcs(), false }

func (c Delete) pcs() string {
	return runCibadmin + "--delete --xml-text " + shellQuote(oneLine(cib.NewElement(c.Kind, "id", c.ID))) + "\n"
}

func (c Delete) edit(t *tree) error {
	element := t.byID[c.ID]
	t.root.Child("configuration").Walk(func(parent *cib.Element) {
		if slices.Contains(parent.Children, element) {
			t.remove(parent, element)
		}
	})
	return nil
}

// Alert makes Pacemaker call a program on cluster events.
type Alert struct{ ID, Path string }

// Summary names the alert and its program.
func (c Alert) Summary() string {
	return fmt.Sprintf("%s: sends node and fencing events to %s", c.ID, c.Path)
}

func (c Alert) crmsh() (string, bool) { return fmt.Sprintf("alert %s \"%s\"\n", c.ID, c.Path), true }

func (c Alert) pcs() string {
	return fmt.Sprintf("%salert create id=%s path=%s\n", runPcs, c.ID, c.Path)
}

func (c Alert) edit(t *tree) error {
	t.add(t.section("alerts"), cib.NewElement("alert", "id", c.ID, "path", c.Path))
	return nil
}

// AddLocation creates a location constraint for all nodes of a kind: cluster, remote or container.
type AddLocation struct {
	ID, Resource string
	Score        string
	// Operation is eq or ne.
	Operation, Kind string
	// Discovery is the constraint's resource-discovery, or empty for the default.
	Discovery string
}

// Summary returns, for example, "nova-evacuate-on-controllers: nova-evacuate-clone has -INFINITY where #kind ne
// cluster".
func (c AddLocation) Summary() string {
	return fmt.Sprintf("%s: %s has %s where #kind %s %s", c.ID, c.Resource, c.Score, c.Operation, c.Kind)
}

func (c AddLocation) crmsh() (string, bool) {
	return fmt.Sprintf("location %s %s%s \\\n    rule %s: #kind %s %s\n", c.ID, c.Resource, c.discovery(),
		strings.Replace(c.Score, "INFINITY", "inf", 1), c.Operation, c.Kind), true
}

func (c AddLocation) pcs() string {
	return fmt.Sprintf(`case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' %s %s ;;   # these versions need a rule as separate arguments
*) set -- '#kind %[1]s %[2]s' ;;   # later versions deprecate that form
esac
`, c.Operation, c.Kind) + fmt.Sprintf("%sconstraint location %s rule%s score=%s constraint-id=%s \"$@\"\n",
		runPcs, shellQuote(c.Resource), c.discovery(), c.Score, shellQuote(c.ID))
}

// discovery renders the option with a leading space, in a syntax that crmsh and pcs share.
func (c AddLocation) discovery() string {
	if c.Discovery == "" {
		return ""
	}
	return " resource-discovery=" + c.Discovery
}

func (c AddLocation) edit(t *tree) error {
	rule := c.ID + "-rule"
	t.add(t.section("constraints"),
		cib.NewElement("rsc_location", "id", c.ID, "rsc", c.Resource, "resource-discovery", c.Discovery).Add(
			cib.NewElement("rule", "id", rule, "score", c.Score).Add(
				cib.NewElement("expression", "id", rule+"-expression",
					"attribute", "#kind", "operation", c.Operation, "value", c.Kind))))
	return nil
}
