package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// Change is one change of the cluster's configuration. Each kind of change is a type in this file. Its
// methods say all that setup has to know of it.
type Change interface {
	// What says in one line, for people, what there will be.
	What() string
	// crmsh gives the change as shell commands, or, if load is true, as text for 'crm configure load'.
	crmsh() (text string, load bool)
	// pcs gives the change as shell commands.
	pcs() string
	// edit makes the change in a CIB.
	edit(t *tree) error
}

// The commands of a script work on a CIB in a file.
const (
	runCrm      = `CIB_file="$dir/after.xml" crm `
	runCibadmin = `CIB_file="$dir/after.xml" cibadmin `
	runPcs      = `pcs -f "$dir/after.xml" `
)

// Pair is a name with its value.
type Pair struct{ Name, Value string }

func (p Pair) String() string { return p.Name + "=" + p.Value }

// Property sets an option of the cluster.
type Property Pair

// What says "property stonith-action=off".
func (c Property) What() string { return "property " + Pair(c).String() }

func (c Property) crmsh() (string, bool) {
	return runCrm + "configure property " + shell(Pair(c).String()) + "\n", false
}

func (c Property) pcs() string { return runPcs + "property set " + shell(Pair(c).String()) + "\n" }

func (c Property) edit(t *tree) error {
	config := t.section("crm_config")
	set := t.byID[cibconfig.BootstrapSetID]
	if set == nil {
		set = t.add(config, cibconfig.NewElement("cluster_property_set", "id", cibconfig.BootstrapSetID))
	}
	t.setPair(set, Pair(c))
	return nil
}

// SetAttribute sets a parameter or a meta attribute of a resource that exists.
type SetAttribute struct {
	Resource string
	// Fences is true for a fence device: pcs has other commands for those.
	Fences bool
	// Meta is true for a meta attribute, false for a parameter.
	Meta bool
	Name string
	// Value is empty to remove the attribute.
	Value string
}

// What says "fence-nova with pcmk_host_check=static-list".
func (c SetAttribute) What() string {
	if c.Value == "" {
		return c.Resource + " without " + c.Name
	}
	return fmt.Sprintf("%s with %s=%s", c.Resource, c.Name, c.Value)
}

func (c SetAttribute) crmsh() (string, bool) {
	command := runCrm + "resource param "
	if c.Meta {
		command = runCrm + "resource meta "
	}
	if c.Value == "" {
		return command + shell(c.Resource, "delete", c.Name) + "\n", false
	}
	return command + shell(c.Resource, "set", c.Name, c.Value) + "\n", false
}

func (c SetAttribute) pcs() string {
	words := shell(c.Resource, c.Name+"="+c.Value) + "\n"
	switch {
	case c.Meta && c.Fences:
		// Since 0.12 pcs takes no fence device for 'resource meta'. Up to 0.10 it has no other command.
		return "case $(pcs --version) in\n" +
			"0.9.* | 0.10.*) set -- resource meta ;;\n" +
			"*) set -- stonith meta ;;\n" +
			"esac\n" + runPcs + `"$@" ` + words
	case c.Meta:
		return runPcs + "resource meta " + words
	case c.Fences:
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
	// Sets that only refer to another set, and sets with a rule, stay as they are.
	sets := slices.DeleteFunc(resource.Find(kind), func(set *cibconfig.Element) bool {
		return set.Attr("id-ref") != "" || set.Child("rule") != nil
	})
	at := slices.IndexFunc(sets, func(set *cibconfig.Element) bool { return pairOf(set, c.Name) != nil })
	switch {
	case c.Value != "" && len(sets) == 0:
		set := cibconfig.NewElement(kind, "id", freeID(c.Resource+"-"+kind, t.byID))
		t.setPair(t.add(resource, set), Pair{c.Name, c.Value})
	case c.Value != "":
		t.setPair(sets[max(at, 0)], Pair{c.Name, c.Value})
	case at < 0:
		return fmt.Errorf("%s inherits %s from a template or an id-ref: remove it there, then run setup again",
			c.Resource, c.Name)
	default:
		for _, set := range sets {
			if pair := pairOf(set, c.Name); pair != nil {
				t.remove(set, pair)
			}
		}
	}
	return nil
}

// Monitor sets how often a resource that exists is checked.
type Monitor struct {
	Resource string
	// ID is the id of the operation, empty if the resource has none yet.
	ID                string
	Interval, Timeout string
}

// What says "compute-1 with op monitor interval=3s timeout=10s".
func (c Monitor) What() string {
	return fmt.Sprintf("%s with op monitor interval=%s timeout=%s", c.Resource, c.Interval, c.Timeout)
}

func (c Monitor) crmsh() (string, bool) {
	if c.ID == "" {
		return fmt.Sprintf("%sconfigure monitor %s %s:%s\n", runCrm, shell(c.Resource), c.Interval, c.Timeout), false
	}
	// crmsh cannot change an operation.
	op := cibconfig.NewElement("op", "id", c.ID, "interval", c.Interval, "timeout", c.Timeout)
	return runCibadmin + "--modify --xml-text " + shell(oneLine(op)) + "\n", false
}

// oneLine writes an element that has no children.
func oneLine(e *cibconfig.Element) string { return strings.TrimSpace(e.String()) }

func (c Monitor) pcs() string {
	return fmt.Sprintf("%sresource update %s op monitor interval=%s timeout=%s\n",
		runPcs, shell(c.Resource), c.Interval, c.Timeout)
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
		operations = t.add(resource, cibconfig.NewElement("operations"))
	}
	t.add(operations, cibconfig.NewElement("op", "id", freeID(c.Resource+"-monitor-"+c.Interval, t.byID),
		"name", "monitor", "interval", c.Interval, "timeout", c.Timeout))
	return nil
}

// SetOperation sets one option of a resource's operation, such as its timeout.
type SetOperation struct {
	Resource string
	// Operation has no ID if it has to be added, as only start ever has. It then gets NewID.
	Operation   cibconfig.Operation
	NewID       string
	Name, Value string
}

// What says "ipmi-compute-1 with op monitor interval=60s on-fail=ignore".
func (c SetOperation) What() string {
	return fmt.Sprintf("%s with op %s interval=%s %s=%s",
		c.Resource, c.Operation.Name, cmp.Or(c.Operation.Interval, "0"), c.Name, c.Value)
}

// added is the operation to add. It has no other option, so that the cluster's defaults still apply.
func (c SetOperation) added() *cibconfig.Element {
	return cibconfig.NewElement("op", "id", c.NewID, "name", c.Operation.Name, "interval", "0", c.Name, c.Value)
}

// crmsh can neither change an operation, nor add one other than a monitor.
func (c SetOperation) crmsh() (string, bool) {
	if c.Operation.ID != "" {
		op := cibconfig.NewElement("op", "id", c.Operation.ID, c.Name, c.Value)
		return runCibadmin + "--modify --xml-text " + shell(oneLine(op)) + "\n", false
	}
	text := `<primitive id="` + cibconfig.Escape(c.Resource) + `"><operations>` + oneLine(c.added()) + "</operations></primitive>"
	return runCibadmin + "--modify --scope resources --xml-text " + shell(text) + "\n", false
}

// pcs would replace the whole operation, and drop all that the command does not repeat. It also refuses to update a
// device that lacks a parameter which the agent's metadata requires (seen on 0.11.5). So cibadmin does it here, too.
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
		operations = t.add(resource, cibconfig.NewElement("operations"))
	}
	t.add(operations, c.added())
	return nil
}

// AddPrimitive makes a resource or a fence device.
type AddPrimitive struct {
	ID string
	// Class, Provider and Type name the agent, as in package cibconfig.
	Class, Provider, Type string
	Parameters, Meta      []Pair
	Operations            []Operation
}

// Operation is an action of a resource.
type Operation struct{ Name, Interval, Timeout string }

// Agent is the full name of the agent, such as ocf:openstack:nova-evacuate.
func (c AddPrimitive) Agent() string {
	return cibconfig.Primitive{Class: c.Class, Provider: c.Provider, Type: c.Type}.Agent()
}

// What says "fence-nova (stonith:fence_nova_evac) with" and its parameters, of which none is a secret.
func (c AddPrimitive) What() string {
	text := fmt.Sprintf("%s (%s)", c.ID, c.Agent())
	for n, p := range c.Parameters {
		if n == 0 {
			text += " with"
		}
		text += " " + p.String()
	}
	return text
}

func (c AddPrimitive) crmsh() (string, bool) {
	return "primitive " + c.ID + " " + c.Agent() +
		crmshPairs("params", c.Parameters) + crmshPairs("meta", c.Meta) + c.operations() + "\n", true
}

func (c AddPrimitive) pcs() string {
	if c.Class != "stonith" {
		return runPcs + "resource create " + shell(c.ID) + " " + c.Agent() + pcsPairs(c.Parameters) + c.operations() + "\n"
	}
	text := runPcs + "stonith create " + shell(c.ID, c.Type) + pcsPairs(c.Parameters) + c.operations()
	if len(c.Meta) > 0 {
		text += " \\\n    meta" + pcsPairs(c.Meta)
	}
	return text + "\n"
}

// operations are the same words for crmsh and for pcs.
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

func (c AddPrimitive) element() *cibconfig.Element {
	e := cibconfig.NewElement("primitive", "id", c.ID, "class", c.Class, "provider", c.Provider, "type", c.Type)
	e.Add(pairs("instance_attributes", c.ID, c.Parameters)...)
	operations := cibconfig.NewElement("operations")
	for _, o := range c.Operations {
		operations.Add(cibconfig.NewElement("op", "id", c.ID+"-"+o.Name+"-"+o.Interval,
			"name", o.Name, "interval", o.Interval, "timeout", o.Timeout))
	}
	return e.Add(operations).Add(pairs("meta_attributes", c.ID, c.Meta)...)
}

// AddClone makes a resource that runs on many nodes.
type AddClone struct {
	ID        string
	Meta      []Pair
	Primitive AddPrimitive
}

// What says "nova-evacuate-clone, clone of" and its primitive.
func (c AddClone) What() string { return c.ID + ", clone of " + c.Primitive.What() }

func (c AddClone) crmsh() (string, bool) {
	primitive, _ := c.Primitive.crmsh()
	return primitive + "clone " + c.ID + " " + c.Primitive.ID + crmshPairs("meta", c.Meta) + "\n", true
}

func (c AddClone) pcs() string {
	return c.Primitive.pcs() + runPcs + "resource clone " + shell(c.Primitive.ID, c.ID) + " meta" + pcsPairs(c.Meta) + "\n"
}

func (c AddClone) edit(t *tree) error {
	clone := cibconfig.NewElement("clone", "id", c.ID).Add(pairs("meta_attributes", c.ID, c.Meta)...)
	t.add(t.section("resources"), clone.Add(c.Primitive.element()))
	return nil
}

// SetLevel makes a fencing level, changes its devices, or deletes it.
type SetLevel struct {
	// Level has the devices that the level is to have. None means that it is to be deleted.
	cibconfig.Level
	// Old are the devices that the level has now. None means that the level does not exist yet.
	Old []string
}

// For says which nodes the level is for.
func (c SetLevel) For() string {
	switch {
	case c.Pattern != "":
		return "nodes matching " + c.Pattern
	case c.Attribute != "":
		return fmt.Sprintf("nodes with %s=%s", c.Attribute, c.Value)
	}
	return c.Target
}

// What says "level 1 of compute-1: ipmi-compute-1,fence-nova".
func (c SetLevel) What() string {
	if len(c.Devices) == 0 {
		return fmt.Sprintf("no level %d of %s", c.Index, c.For())
	}
	return fmt.Sprintf("level %d of %s: %s", c.Index, c.For(), strings.Join(c.Devices, ","))
}

// crmsh has all levels in one statement, numbers them anew, and takes no attribute whose value has a
// space or a dot (seen on 4.4.1). So cibadmin changes them.
func (c SetLevel) crmsh() (string, bool) {
	level := cibconfig.NewElement("fencing-level", "id", c.ID, "devices", strings.Join(c.Devices, ","))
	switch {
	case len(c.Old) == 0:
		return runCibadmin + c.createArguments() + "\n", false
	case len(c.Devices) == 0:
		return runCibadmin + "--delete --xml-text " + shell(oneLine(level)) + "\n", false
	}
	return runCibadmin + "--modify --xml-text " + shell(oneLine(level)) + "\n", false
}

// createArguments are the arguments with which cibadmin creates the level, even if the CIB has no fencing topology yet.
func (c SetLevel) createArguments() string {
	text := "<configuration><fencing-topology>" + oneLine(c.element()) + "</fencing-topology></configuration>"
	return "--modify --allow-create --scope configuration --xml-text " + shell(text)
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
		text = fmt.Sprintf("%sstonith level delete %d target %s\n", runPcs, c.Index, shell(target))
	}
	if len(c.Devices) > 0 {
		text += fmt.Sprintf("%sstonith level add %d %s %s\n", runPcs, c.Index, shell(target), shell(c.Devices...))
	}
	return text
}

func (c SetLevel) edit(t *tree) error {
	topology := t.section("fencing-topology")
	switch there := t.byID[c.ID]; {
	case there == nil:
		t.add(topology, c.element())
	case len(c.Devices) == 0:
		t.remove(topology, there)
	default:
		t.set(there, "devices", strings.Join(c.Devices, ","))
	}
	return nil
}

func (c SetLevel) element() *cibconfig.Element {
	return cibconfig.NewElement("fencing-level", "id", c.ID, "target", c.Target, "target-pattern", c.Pattern,
		"target-attribute", c.Attribute, "target-value", c.Value,
		"index", strconv.Itoa(c.Index), "devices", strings.Join(c.Devices, ","))
}

// Alert has Pacemaker call a program when something has happened in the cluster.
type Alert struct{ ID, Path string }

// What names the program.
func (c Alert) What() string {
	return fmt.Sprintf("%s: sends node and fencing events to %s", c.ID, c.Path)
}

func (c Alert) crmsh() (string, bool) { return fmt.Sprintf("alert %s \"%s\"\n", c.ID, c.Path), true }

func (c Alert) pcs() string {
	return fmt.Sprintf("%salert create id=%s path=%s\n", runPcs, c.ID, c.Path)
}

func (c Alert) edit(t *tree) error {
	t.add(t.section("alerts"), cibconfig.NewElement("alert", "id", c.ID, "path", c.Path))
	return nil
}

// AddLocation makes a location constraint for all nodes of a kind: cluster, remote or container.
type AddLocation struct {
	ID, Resource string
	Score        string
	// Operation is eq or ne.
	Operation, Kind string
	// Discovery is the constraint's resource-discovery, empty for the default.
	Discovery string
}

// What says "nova-evacuate-on-controllers: nova-evacuate-clone has -INFINITY where #kind ne cluster".
func (c AddLocation) What() string {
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
		runPcs, shell(c.Resource), c.discovery(), c.Score, shell(c.ID))
}

// discovery is the same word for crmsh and for pcs, behind a space.
func (c AddLocation) discovery() string {
	if c.Discovery == "" {
		return ""
	}
	return " resource-discovery=" + c.Discovery
}

func (c AddLocation) edit(t *tree) error {
	rule := c.ID + "-rule"
	t.add(t.section("constraints"),
		cibconfig.NewElement("rsc_location", "id", c.ID, "rsc", c.Resource, "resource-discovery", c.Discovery).Add(
			cibconfig.NewElement("rule", "id", rule, "score", c.Score).Add(
				cibconfig.NewElement("expression", "id", rule+"-expression",
					"attribute", "#kind", "operation", c.Operation, "value", c.Kind))))
	return nil
}
