// Package setup finds out what a cluster needs for nova-evac, from its configuration and Nova's hosts:
// which changes there have to be, and why. It writes them for crmsh, for pcs, and as a patch of the CIB
// that can be undone.
//
// The package is pure. What does not follow from the facts is a Problem for an operator, never a guess.
package setup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/broker"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Input is what a Plan is made of.
type Input struct {
	Cluster cibconfig.Config
	// Services are the nova-computes, as Nova lists them.
	Services []nova.Service
	// Domain is the DNS domain of Nova's host names, if those of the cluster have none.
	Domain string
	// HostMap has Nova's host of each node for which an operator names it. The host is
	// empty if the node is no compute host.
	HostMap map[string]string
	// Parameters are the parameters by which new agents reach the cloud. Lacking says what is wrong with them.
	Parameters []Pair
	Lacking    error
	// Patience asks for the device that asks silent hosts before their power is cut.
	Patience bool
	// Brokers are the trials of candidates for transport_url_file. BrokersNamed is true if an operator chose the files.
	Brokers      []broker.Report
	BrokersNamed bool
}

// Proposal is the configuration that the cluster needs.
type Proposal struct {
	// Steps are all parts of it, in an order in which they can be done.
	Steps []Step
	// Problems are for an operator to solve.
	Problems []Problem
	// Notes are worth knowing, and ask for nothing.
	Notes []string
	// Tested is true once Pacemaker has simulated the death of hosts with this configuration.
	Tested bool

	evacuated []string // the compute hosts that have, or get, a level with a power device and the hook
	hooks     []string
	// supervised are the controllers that each resource of supervisors would run on, by its id.
	supervised map[string][]string
}

// Step is a part of the configuration.
type Step struct {
	Change Change
	Why    string
	// Was says what the cluster has in its place, empty for nothing.
	Was string
	// There is true if the cluster has it already.
	There bool
}

// Problem is what this package cannot decide, with what an operator can do.
type Problem struct {
	Text string
	// Blocks is true if nothing may be done before it is solved.
	Blocks bool
}

// Missing gives the steps that the cluster does not have.
func (p Proposal) Missing() []Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s Step) bool { return s.There })
}

// Blocked reports whether nothing may be done before a problem is solved.
func (p Proposal) Blocked() bool {
	return slices.ContainsFunc(p.Problems, func(p Problem) bool { return p.Blocks })
}

// NewAgents names the agents of the resources that steps make, such as stonith:fence_nova_evac.
func NewAgents(steps []Step) (agents []string) {
	for _, s := range steps {
		switch c := s.Change.(type) {
		case AddPrimitive:
			agents = append(agents, c.Agent())
		case AddClone:
			agents = append(agents, c.Primitive.Agent())
		}
	}
	return agents
}

// New makes the plan. Each method that it calls sees to one part of the configuration.
func New(in Input) Proposal {
	b := builder{
		Input: in, c: in.Cluster, ids: maps.Clone(in.Cluster.IDs),
		planned: map[string]bool{},
	}
	b.rejectRivals()
	b.findComputes()
	b.findRemoved()
	b.schema()
	b.fenceControllers()
	b.keepOff()
	b.devices()
	b.chooseHook()
	b.choosePatience()
	levels := b.levels()
	b.watchdogs()
	b.hook()
	b.patience()
	b.Steps = append(b.Steps, levels...)
	b.removeLevels()
	b.options()
	b.connections()
	b.supervisors()
	b.alert()
	return b.Proposal
}

type builder struct {
	Input
	Proposal
	c        cibconfig.Config
	ids      map[string]bool // the ids that exist, also in steps
	planned  map[string]bool // the changes that have a step, by What
	computes []compute
	removed  cibconfig.NodeSet // see findRemoved
	hookIDs  []string          // the fence devices that are hooks, also the one to be made
	// patienceID is the device that asks silent hosts, also one to be made. It is empty for none.
	patienceID string
	mentioned  []string // Nova's hosts that a problem or an operator names
}

// step adds a step, once: several nodes may ask for it.
func (b *builder) step(s Step) {
	if what := s.Change.What(); !b.planned[what] {
		b.planned[what] = true
		b.Steps = append(b.Steps, s)
	}
}

// parameter sees to a parameter of a resource that exists. An empty value removes it.
func (b *builder) parameter(p cibconfig.Primitive, name, value, why string) {
	now := p.Parameters[name]
	b.step(Step{
		Change: SetAttribute{Resource: p.ID, Fences: p.IsFenceDevice(), Name: name, Value: value},
		Was:    now,
		There:  now == value,
		Why:    why,
	})
}

// setOperation returns the change that sets an option of an operation, and adds the operation if it has no ID.
func (b *builder) setOperation(p cibconfig.Primitive, o cibconfig.Operation, name, value string) SetOperation {
	change := SetOperation{Resource: p.ID, Operation: o, Name: name, Value: value}
	if o.ID == "" {
		change.NewID = freeID(p.ID+"-"+o.Name+"-0", b.ids)
		b.ids[change.NewID] = true
	}
	return change
}

func (p *Proposal) problem(format string, args ...any) { p.addProblem(false, format, args...) }

func (p *Proposal) block(format string, args ...any) { p.addProblem(true, format, args...) }

// addProblem adds a problem, once.
func (p *Proposal) addProblem(blocks bool, format string, args ...any) {
	problem := Problem{Text: fmt.Sprintf(format, args...), Blocks: blocks}
	if !slices.Contains(p.Problems, problem) {
		p.Problems = append(p.Problems, problem)
	}
}

// note adds a note, once.
func (p *Proposal) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}
