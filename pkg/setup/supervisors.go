package setup

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// agentType is the agent that runs a supervisor.
const agentType = "nova-evacuate"

// supervisors sees to the clone of supervisors, and to where it runs.
func (b *builder) supervisors() {
	existing := b.c.OfType(agentType)
	if len(existing) > 1 {
		b.block("There are several %s resources (%s, %s). Keep only one, as a clone, then run setup again",
			existing[0].Agent(), existing[0].ID, existing[1].ID)
		return
	}
	if len(existing) == 1 && existing[0].Clone == "" {
		b.problem("%s is not cloned, so no other controller can take over its work. Put it in a clone with "+
			"interleave=true, then run setup again. Or note its parameters, run 'crm_resource --delete --resource "+
			"%[1]s --resource-type primitive', and let setup create the clone", existing[0].ID)
		return
	}
	clone := AddClone{
		ID:   "nova-evacuate-clone",
		Meta: append([]Pair{{"interleave", "true"}}, b.againstDefaults()...),
		Primitive: AddPrimitive{
			ID: "nova-evacuate", Class: "ocf", Provider: "openstack", Type: agentType,
			Parameters: b.Parameters,
			Operations: []Operation{{"start", "0", "20s"}, {"stop", "0", "20s"}, {"monitor", "10s", "20s"}},
		},
	}
	files := b.transportFiles()
	if files != "" {
		clone.Primitive.Parameters = append(slices.Clone(b.Parameters), Pair{TransportParameter, files})
	}
	if len(existing) == 1 {
		p := existing[0]
		primitive := AddPrimitive{ID: p.ID, Class: p.Class, Provider: p.Provider, Type: p.ConfiguredType()}
		clone = AddClone{ID: p.Clone, Primitive: primitive}
	} else if b.ids[clone.ID] || b.ids[clone.Primitive.ID] {
		b.block("The resource ID %s or %s is in use. Rename that resource, "+
			"then run setup again", clone.Primitive.ID, clone.ID)
		return
	} else {
		b.needParameters()
		if b.c.NeedsCloneMax(cibconfig.Clone{}) {
			clone.Meta = append(clone.Meta, b.cloneMax())
		}
	}
	b.step(Step{
		Change: clone,
		There:  len(existing) == 1,
		Why:    "run a supervisor on each controller; one evacuates a host, and another takes over if it fails",
	})
	if len(existing) == 1 {
		around, _ := b.c.Clone(clone.ID)
		b.keepsRunning(existing[0], around.Meta)
		if files != "" {
			b.parameter(existing[0], TransportParameter, files,
				"delete a fenced host's RPC queues, so that it executes no stale request when it returns")
		}
		if limit := b.cloneMax(); b.c.NeedsCloneMax(around) {
			b.step(Step{
				Change: SetAttribute{Resource: clone.ID, Meta: true, Name: limit.Name, Value: limit.Value},
				Why: "limit the clone to the number of controllers; by default Pacemaker also schedules an " +
					"instance for each remote node",
			})
		}
	}
	b.keepOnControllers(clone.ID, clone.Primitive.ID)
	b.optIn("nova-evacuate-opt-in", clone.ID, clone.Primitive.ID)
}

// cloneMax is the meta attribute that allows one supervisor for each controller.
func (b *builder) cloneMax() Pair { return Pair{"clone-max", strconv.Itoa(len(b.c.Members()))} }

// keepOnControllers keeps the supervisors off remote nodes and guests. Constraints may name the clone or
// its primitive.
func (b *builder) keepOnControllers(clone, primitive string) {
	const why = "run the supervisors on controllers only"
	away := b.located(excludes("remote"), clone, primitive)
	b.step(Step{
		Change: AddLocation{
			ID: "nova-evacuate-on-controllers", Resource: clone,
			Score: "-INFINITY", Operation: "ne", Kind: "cluster", Discovery: "never",
		},
		There: away,
		Why:   why,
	})
	guests := slices.ContainsFunc(b.c.Remotes(), func(r cibconfig.Remote) bool { return r.Guest })
	if guests && away && !b.located(excludes("container"), clone, primitive) {
		b.step(Step{
			Change: AddLocation{
				ID: "nova-evacuate-not-on-guests", Resource: clone,
				Score: "-INFINITY", Operation: "eq", Kind: "container", Discovery: "never",
			},
			Why: why,
		})
	}
}

// optIn lets a resource run on controllers if the cluster runs nothing without a constraint that allows it. The
// hook needs that, too: a level fails if one of its devices may run nowhere.
func (b *builder) optIn(id string, resources ...string) {
	if cibconfig.IsTrue(b.c.Property("symmetric-cluster")) {
		return
	}
	b.step(Step{
		Change: AddLocation{ID: id, Resource: resources[0], Score: "0", Operation: "eq", Kind: "cluster"},
		There:  b.located(includes, resources...),
		Why:    "with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it",
	})
}

// located reports whether accepts is true for a location constraint of a resource, or for one of its rules.
// The resource may have several names.
func (b *builder) located(accepts func(cibconfig.Location, cibconfig.ConstraintRule) bool, resources ...string) bool {
	return slices.ContainsFunc(b.c.Locations, func(l cibconfig.Location) bool {
		if !slices.ContainsFunc(resources, l.AppliesTo) {
			return false
		}
		if len(l.Rules) == 0 {
			return accepts(l, cibconfig.ConstraintRule{})
		}
		return slices.ContainsFunc(l.Rules, func(r cibconfig.ConstraintRule) bool { return !r.HasOtherConditions && accepts(l, r) })
	})
}

// excludes finds constraints that keep a resource off all nodes of a kind. The kind alone has to be enough: it is the
// rule's only condition, or the conditions are joined by or.
func excludes(kind string) func(cibconfig.Location, cibconfig.ConstraintRule) bool {
	return func(_ cibconfig.Location, r cibconfig.ConstraintRule) bool {
		if r.Score != "-INFINITY" || !r.Or && len(r.Expressions) != 1 {
			return false
		}
		return slices.ContainsFunc(r.Expressions, func(e cibconfig.Expression) bool {
			return e == cibconfig.Expression{Attribute: "#kind", Operation: "eq", Value: kind} ||
				e == cibconfig.Expression{Attribute: "#kind", Operation: "ne", Value: "cluster"}
		})
	}
}

// includes finds constraints that let a resource run somewhere. An operator chooses the nodes.
func includes(l cibconfig.Location, r cibconfig.ConstraintRule) bool {
	return !strings.HasPrefix(cmp.Or(r.Score, l.Score), "-")
}

// endings are meta attributes that keep a resource from running, or end it after a failure. crmsh and pcs
// set some of them as defaults of a cluster. good is a value that does no harm.
var endings = []struct {
	name, good string
	bad        func(value string) bool
}{
	{"migration-threshold", "INFINITY", func(value string) bool {
		n, err := strconv.Atoi(value)
		return err == nil && n > 0 && n < 1000000
	}},
	{"target-role", "Started", func(value string) bool { return strings.EqualFold(value, "Stopped") }},
	{"is-managed", "true", func(value string) bool { return value != "" && !cibconfig.IsTrue(value) }},
}

// againstDefaults are the meta attributes that a new resource needs to run in spite of the cluster's
// defaults.
func (b *builder) againstDefaults() (meta []Pair) {
	for _, e := range endings {
		if e.bad(b.c.RscDefaults[e.name]) {
			meta = append(meta, Pair{e.name, e.good})
		}
	}
	return meta
}

// keepsRunning sees to the same meta attributes of an existing resource. It changes none that the resource,
// or the clone around it, has already.
func (b *builder) keepsRunning(p cibconfig.Primitive, around map[string]string) {
	for _, e := range b.againstDefaults() {
		if p.Meta[e.Name] == "" && around[e.Name] == "" {
			b.step(Step{
				Change: SetAttribute{Resource: p.ID, Fences: p.IsFenceDevice(), Meta: true, Name: e.Name, Value: e.Value},
				Was:    "the default " + b.c.RscDefaults[e.Name],
				Why: "the cluster's resource defaults would keep it from starting, " +
					"or from restarting after a failure",
			})
		}
	}
}
