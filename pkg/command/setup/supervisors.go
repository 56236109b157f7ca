package setup

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// agentType is the agent that runs a supervisor.
const agentType = "nova-evacuate"

// planSupervisors plans the clone of supervisors and its placement.
func (b *builder) planSupervisors() {
	existing := b.cfg.OfType(agentType)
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
		Meta: append([]Pair{{"interleave", "true"}}, b.defaultOverrides()...),
		Primitive: AddPrimitive{
			ID: "nova-evacuate", Class: "ocf", Provider: "openstack", Type: agentType,
			Parameters: b.newParameters(agentType),
			Operations: []Operation{{"start", "0", "20s"}, {"stop", "0", "20s"}, {"monitor", "10s", "20s"}},
		},
	}
	files := b.transportFiles()
	if files != "" {
		clone.Primitive.Parameters = append(clone.Primitive.Parameters, Pair{TransportParameter, files})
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
		b.requireParameters()
		if b.cfg.NeedsCloneMax(cib.Clone{}) {
			clone.Meta = append(clone.Meta, b.cloneMax())
		}
	}
	b.addStep(Step{
		Change: clone,
		Done:   len(existing) == 1,
		Why:    "run a supervisor on each controller; one evacuates a host, and another takes over if it fails",
	})
	if len(existing) == 1 {
		enclosing, _ := b.cfg.Clone(clone.ID)
		b.overrideDefaults(existing[0], enclosing.Meta)
		b.planAssignments(existing[0], agentType)
		if files != "" {
			b.setParameter(existing[0], TransportParameter, files,
				"purge a fenced host's RPC queues, so that it executes no stale request when it returns")
		}
		if limit := b.cloneMax(); b.cfg.NeedsCloneMax(enclosing) {
			b.addStep(Step{
				Change: SetAttribute{Resource: clone.ID, Meta: true, Name: limit.Name, Value: limit.Value},
				Why: "limit the clone to the number of controllers; by default Pacemaker also schedules an " +
					"instance for each remote node",
			})
		}
	}
	b.keepOnControllers(clone.ID, clone.Primitive.ID)
	b.optIn("nova-evacuate-opt-in", clone.ID, clone.Primitive.ID)
}

// cloneMax returns the meta attribute that allows one supervisor per controller.
func (b *builder) cloneMax() Pair { return Pair{"clone-max", strconv.Itoa(len(b.cfg.Members()))} }

// keepOnControllers keeps the supervisors off remote nodes and guests. Constraints may name the clone or
// its primitive.
func (b *builder) keepOnControllers(clone, primitive string) {
	const why = "run the supervisors on controllers only"
	excluded := b.hasLocation(excludes("remote"), clone, primitive)
	b.addStep(Step{
		Change: AddLocation{
			ID: "nova-evacuate-on-controllers", Resource: clone,
			Score: "-INFINITY", Operation: "ne", Kind: "cluster", Discovery: "never",
		},
		Done: excluded,
		Why:  why,
	})
	guests := slices.ContainsFunc(b.cfg.Remotes(), func(r cib.Remote) bool { return r.Guest })
	if guests && excluded && !b.hasLocation(excludes("container"), clone, primitive) {
		b.addStep(Step{
			Change: AddLocation{
				ID: "nova-evacuate-not-on-guests", Resource: clone,
				Score: "-INFINITY", Operation: "eq", Kind: "container", Discovery: "never",
			},
			Why: why,
		})
	}
}

// optIn allows a resource on the controllers, if the cluster runs resources only where a constraint allows them. The
// hook needs this too, because a level fails if one of its devices may not run anywhere.
func (b *builder) optIn(id string, resources ...string) {
	if cib.IsTrue(b.cfg.Property("symmetric-cluster")) {
		return
	}
	b.addStep(Step{
		Change: AddLocation{ID: id, Resource: resources[0], Score: "0", Operation: "eq", Kind: "cluster"},
		Done:   b.hasLocation(allows, resources...),
		Why:    "with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it",
	})
}

// hasLocation reports whether accepts is true for one of a resource's location constraints, or for one of their rules.
// resources are the IDs by which a constraint may refer to the resource.
func (b *builder) hasLocation(accepts func(cib.Location, cib.ConstraintRule) bool,
	resources ...string) bool {
	return slices.ContainsFunc(b.cfg.Locations, func(l cib.Location) bool {
		if !slices.ContainsFunc(resources, l.AppliesTo) {
			return false
		}
		if len(l.Rules) == 0 {
			return accepts(l, cib.ConstraintRule{})
		}
		return slices.ContainsFunc(l.Rules, func(r cib.ConstraintRule) bool {
			return !r.HasOtherConditions && accepts(l, r)
		})
	})
}

// excludes matches constraints that keep a resource off all nodes of a kind. The kind alone must suffice: it is the
// rule's only condition, or the conditions are joined by or.
func excludes(kind string) func(cib.Location, cib.ConstraintRule) bool {
	return func(_ cib.Location, r cib.ConstraintRule) bool {
		if r.Score != "-INFINITY" || !r.Or && len(r.Expressions) != 1 {
			return false
		}
		return slices.ContainsFunc(r.Expressions, func(e cib.Expression) bool {
			return e == cib.Expression{Attribute: "#kind", Operation: "eq", Value: kind} ||
				e == cib.Expression{Attribute: "#kind", Operation: "ne", Value: "cluster"}
		})
	}
}

// allows matches constraints that let a resource run somewhere. The choice of nodes is the operator's.
func allows(l cib.Location, r cib.ConstraintRule) bool {
	return !strings.HasPrefix(cmp.Or(r.Score, l.Score), "-")
}

// stoppingAttributes are meta attributes that keep a resource from starting, or stop it after a failure. crmsh and pcs
// set some of them as cluster defaults. safe is a harmless value, and stops recognizes a harmful one.
var stoppingAttributes = []struct {
	name, safe string
	stops      func(value string) bool
}{
	{"migration-threshold", "INFINITY", func(value string) bool {
		n, err := strconv.Atoi(value)
		return err == nil && n > 0 && n < 1000000
	}},
	{"target-role", "Started", func(value string) bool { return strings.EqualFold(value, "Stopped") }},
	{"is-managed", "true", func(value string) bool { return value != "" && !cib.IsTrue(value) }},
}

// defaultOverrides returns the meta attributes that a new resource needs to run despite the cluster's defaults.
func (b *builder) defaultOverrides() (meta []Pair) {
	for _, e := range stoppingAttributes {
		if e.stops(b.cfg.RscDefaults[e.name]) {
			meta = append(meta, Pair{e.name, e.safe})
		}
	}
	return meta
}

// overrideDefaults plans the defaultOverrides for an existing resource. It skips those that the resource or its clone
// already sets.
func (b *builder) overrideDefaults(p cib.Primitive, cloneMeta map[string]string) {
	for _, e := range b.defaultOverrides() {
		if p.Meta[e.Name] == "" && cloneMeta[e.Name] == "" {
			b.addStep(Step{
				Change: SetAttribute{
					Resource: p.ID, IsFenceDevice: p.IsFenceDevice(), Meta: true, Name: e.Name, Value: e.Value,
				},
				Current: "the default " + b.cfg.RscDefaults[e.Name],
				Why: "the cluster's resource defaults would keep it from starting, " +
					"or from restarting after a failure",
			})
		}
	}
}
