package setup

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Input holds the facts from which a Proposal is made.
type Input struct {
	Cluster cib.Config
	// Services are Nova's nova-compute services.
	Services []nova.Service
	// Domain is the DNS domain of Nova's host names, if the cluster's names lack one.
	Domain string
	// HostMap holds the operator's explicit mapping from nodes to Nova hosts. An empty host means that the node is not
	// a compute host.
	HostMap map[string]string
	// Parameters are those with which new agents reach the cloud. ParametersErr is set if they are insufficient.
	Parameters    []Pair
	ParametersErr error
	// Assigned are the operator's new values for parameters of the supervisors.
	Assigned config.Assignments
	// Patience requests the grace period device, which probes unreachable hosts before their power is cut.
	Patience bool
	// SpareSilent turns the rules of package sparing on or off. If it is nil, a cluster without a hook gets them, and
	// any other cluster keeps what it has.
	SpareSilent *bool
	// Brokers are the test results of the candidates for transport_url_file. BrokersNamed is true if the operator chose
	// the files.
	Brokers      []broker.Report
	BrokersNamed bool
	// Masakari has the hosts in Masakari's segments, or MasakariErr why they are unknown; see NeedsMasakari.
	Masakari    []nova.MasakariHost
	MasakariErr error
	// MasakariMonitorStopped is the operator's statement with MasakariFlag.
	MasakariMonitorStopped bool
	// Trial, if not nil, is the window with which a first setup begins: see TrialFlag.
	Trial *record.Disarmed
	// NewHost, if not nil, is to become a remote node. Only Applier.AddHost may write such a proposal.
	NewHost *NewHost

	singletons []string // the splitBrainRisks of an earlier proposal
}

// Proposal is the configuration that the cluster needs.
type Proposal struct {
	// Steps are all parts of the configuration, in an order in which they can be applied.
	Steps []Step
	// Problems are for an operator to solve.
	Problems []Problem
	// Notes are informational, and require no action.
	Notes []string
	// Tested is true once Pacemaker has simulated host failures with this configuration.
	Tested bool

	joining   []Step   // the steps that only make Input.NewHost a node
	protected []string // the compute hosts that have, or will get, a level with a power device and the hook
	hooks     []string // the hooks and rejoin devices that started in the simulation
	// supervised lists the controllers on which each supervisor resource would run, by resource ID.
	supervised map[string][]string
	// splitBrainRisks are the resources that may run only once, and that the simulation allows on a spared host.
	splitBrainRisks []string
}

// Step is one part of the configuration.
type Step struct {
	Change Change
	Why    string
	// Current describes what the cluster has instead, if anything.
	Current string
	// Done is true if the cluster already has this part.
	Done bool
}

// Problem is something that this package cannot decide. Text includes what the operator can do about it.
type Problem struct {
	Text string
	// Blocks is true if no change may be applied until the problem is solved.
	Blocks bool
	// Kind is set for a refusal to add or remove something.
	Kind Kind
}

// Missing returns the steps that are not done yet.
func (p Proposal) Missing() []Step {
	return lists.Without(p.Steps, func(s Step) bool { return s.Done })
}

// Blocked reports whether a problem prevents all changes.
func (p Proposal) Blocked() bool {
	return slices.ContainsFunc(p.Problems, func(p Problem) bool { return p.Blocks })
}

// NewAgents returns the agents of the resources that steps create, such as stonith:fence_nova_evac.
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

// New returns the proposal for a cluster. Each method that it calls plans one part of the configuration.
func New(in Input) Proposal {
	b := builder{
		Input: in, cfg: in.Cluster, ids: maps.Clone(in.Cluster.IDs),
		planned: map[string]bool{}, spared: map[string]bool{},
	}
	b.planNewHost()
	b.checkPacemakerVersion()
	b.rejectConflictingAgents()
	b.rejectSharedPower()
	b.findComputes()
	b.rejectMasakari()
	b.findRemoved()
	b.checkSchema()
	b.checkControllerFencing()
	b.planOffActions()
	b.planPowerDevices()
	b.chooseHook()
	b.chooseSpared()
	b.choosePatience()
	levels := b.planLevels()
	b.checkWatchdogs()
	b.planHook()
	b.planPatience()
	unused := b.planSilenceDevices(levels)
	b.Steps = append(b.Steps, levels...)
	b.removeLevels()
	b.removeDevices(unused)
	b.planOptions()
	b.planConnections()
	b.planSupervisors()
	b.planAlert()
	b.planACLs()
	b.planTrial()
	b.requireNewHost()
	return b.Proposal
}

// builder holds the state of New.
type builder struct {
	Input
	Proposal
	cfg      cib.Config
	ids      map[string]bool // the IDs in use, including those that steps create
	planned  map[string]bool // the changes that have a step, by Summary
	computes []compute
	removed  cib.NodeSet // see findRemoved
	hookIDs  []string    // the hook devices, including one that is to be created
	// patienceID is the ID of the existing or planned fence_nova_patience device, if any. It is to give either the
	// grace period (hasGracePeriod), or to spare silent hosts (sparesRemotes), or neither.
	patienceID                    string
	hasGracePeriod, sparesRemotes bool
	spared                        map[string]bool // see chooseSpared
	explained                     []string        // Nova hosts that a problem or the operator's host map already accounts for
}

// addStep adds a step unless it is a duplicate. Several nodes may need the same one.
func (b *builder) addStep(s Step) {
	if what := s.Change.Summary(); !b.planned[what] {
		b.planned[what] = true
		b.Steps = append(b.Steps, s)
	}
}

// setParameter plans a parameter of an existing resource. An empty value removes it.
func (b *builder) setParameter(p cib.Primitive, name, value, why string) {
	current := p.Parameters[name]
	b.addStep(Step{
		Change:  SetAttribute{Resource: p.ID, IsFenceDevice: p.IsFenceDevice(), Name: name, Value: value},
		Current: config.Redact(name, current),
		Done:    current == value,
		Why:     why,
	})
}

// setOperation returns the change that sets an option of an operation, and adds the operation if it has no ID.
func (b *builder) setOperation(p cib.Primitive, o cib.Operation, name, value string) SetOperation {
	change := SetOperation{Resource: p.ID, Operation: o, Name: name, Value: value}
	if o.ID == "" {
		change.NewID = freeID(p.ID+"-"+o.Name+"-0", b.ids)
		b.ids[change.NewID] = true
	}
	return change
}

func (p *Proposal) problem(format string, args ...any) {
	p.addProblem(Problem{Text: fmt.Sprintf(format, args...)})
}

func (p *Proposal) block(format string, args ...any) { p.refuse("", format, args...) }

func (p *Proposal) refuse(kind Kind, format string, args ...any) {
	p.addProblem(Problem{Text: fmt.Sprintf(format, args...), Blocks: true, Kind: kind})
}

// addProblem adds a problem unless it is a duplicate.
func (p *Proposal) addProblem(problem Problem) {
	if !slices.Contains(p.Problems, problem) {
		p.Problems = append(p.Problems, problem)
	}
}

// note adds a note unless it is a duplicate.
func (p *Proposal) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, text) {
		p.Notes = append(p.Notes, text)
	}
}
