package setup

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// RemovedReason is the disabled_reason of a host that has left the cluster. Every release takes it for an operator's,
// so nothing enables that host.
const RemovedReason = "removed from the cluster by nova-evac setup"

// OldHost is a compute host that is to leave the cluster.
type OldHost struct {
	// Node is its name in the cluster.
	Node string
	// Nova is its service.
	Nova hostname.Match
	Load
	// DeletesService is true if that service is about to be deleted. IsStopping is true if its nova-compute is expected
	// to stop before that.
	DeletesService, IsStopping bool
	// IsGoneFromNova is true if its service was to be deleted, and Nova has none.
	IsGoneFromNova bool
}

// FindService returns the match for a node among Nova's services. It goes by the hook's host map.
func FindService(c cib.Config, services []nova.Service, domain, node string) hostname.Match {
	name, _ := (&builder{cfg: c}).plug(node)
	return hostname.NewDirectory(services, domain, history.Clock{}).Named(name)
}

// HostRemoval is the plan that takes a compute host out of the cluster.
type HostRemoval struct {
	Removal
	// Disables is true if the host's service needs RemovedReason first.
	Disables bool
	// IsKnown is true if the cluster has an entry for the node, which only crm_node removes.
	IsKnown bool
	// Windows are the host's maintenance windows.
	Windows []record.Disarmed
}

// PlanHostRemoval returns what is left to do for a host. It is pure.
func PlanHostRemoval(s State, h OldHost) HostRemoval {
	var r HostRemoval
	c, service := s.Config, h.Nova.Service
	if connection, _ := c.Primitive(h.Node); connection.IsConnection() {
		r.stop(s, "a remote node that is still connected would be fenced when it shuts down", connection)
		r.Steps = deleteResources(s, "take the host out of the cluster", connection)
	}
	r.planFencing(s, h.Node)
	r.Steps = append(r.Steps, deleteACLs(c, h.Node, "the host needs no access to the CIB any more")...)
	r.IsKnown = slices.ContainsFunc(slices.Concat(c.Status.Find("node_state"), s.configuration("nodes", "node")),
		func(e *cib.Element) bool { return e.Attr("uname") == h.Node })
	r.Windows = lists.Without(s.Windows, func(w record.Disarmed) bool {
		return w.Host != h.Node && w.Host != service.Host
	})
	// nova-evac or nova-compute would end any other reason, and so enable the host.
	staysDisabled := slices.Contains([]nova.DisableReason{nova.ByOperator, nova.ByForget}, service.WhyDisabled())
	r.Disables = h.Nova.State == hostname.Unique && !staysDisabled
	r.checkName(s, h)
	r.checkCluster(s, h)
	r.checkNova(h)
	return r
}

// planFencing deletes a node's levels, and the devices that serve no other node.
func (r *HostRemoval) planFencing(s State, node string) {
	const why = "the host is no longer fenced"
	usedByOthers := map[string]bool{}
	for _, l := range s.Config.Levels {
		if strings.EqualFold(l.Target, node) {
			r.Steps = append(r.Steps, setLevel(l, nil, why))
			continue
		}
		for _, id := range l.Devices {
			usedByOthers[id] = true
		}
	}
	isNode := func(name string) bool { return strings.EqualFold(name, node) }
	for _, p := range s.Config.Primitives {
		if !p.IsFenceDevice() || !p.HasTarget(node) {
			continue
		}
		// Pacemaker may use a device with an empty list for any node.
		namesOthers := len(slices.DeleteFunc(p.Targets(), isNode)) > 0
		mayServeOthers := usedByOthers[p.ID] || p.HostCheck() != cib.CheckStatic
		switch {
		case namesOthers:
			r.Steps = append(r.Steps, withoutTarget(s.Config, p, isNode, why)...)
			if s.Config.CutsPower(p) {
				r.leave("the fence device %s, which serves other hosts", p.ID)
			}
		case p.Type == hookType:
			r.refuse(LastHost, "%s is the last host of the hook %s. Take nova-evac out of the cluster first: "+
				"nova-evac setup --remove", node, p.ID)
		case mayServeOthers, isOurs(p), p.Group != "":
			r.leave("the fence device %s, which still names %s, because other hosts may need it", p.ID, node)
		default:
			r.Steps = append(r.Steps, deleteResources(s, why, p)...)
		}
	}
}

// withoutTarget returns the steps that take a node out of a device's host list and host map.
func withoutTarget(c cib.Config, p cib.Primitive, isNode func(string) bool, why string) (steps []Step) {
	set := func(name, value string) {
		change := SetAttribute{Resource: p.ID, IsFenceDevice: true, Name: name, Value: value}
		steps = append(steps, Step{Change: change, Why: why})
	}
	if list := cib.HostList(p.Parameters["pcmk_host_list"]); slices.ContainsFunc(list, isNode) {
		set("pcmk_host_list", strings.Join(slices.DeleteFunc(list, isNode), " "))
	}
	if plugs, nodes := p.HostMap(); slices.ContainsFunc(nodes, isNode) {
		var entries []string
		for _, other := range slices.DeleteFunc(nodes, isNode) {
			entries = append(entries, c.HostMapEntry(other, plugs[other]))
		}
		set("pcmk_host_map", strings.Join(entries, ";"))
	}
	return steps
}

// checkName refuses a name that is not, and was not, exactly that of a remote node.
func (r *HostRemoval) checkName(s State, h OldHost) {
	c := s.Config
	connection, _ := c.Primitive(h.Node)
	other := hostname.NodeIn(c, h.Node)
	hasTrace := len(r.Steps) > 0 || r.IsKnown || len(r.Windows) > 0
	wasRemoved := h.Nova.State == hostname.Unique && !r.Disables
	switch {
	case c.IsMember(h.Node):
		r.refuse(IsController, "%s is a controller. See \"Replacing a controller\" in docs/installing.md", h.Node)
	case connection.IsConnection():
	case c.ConfiguredNodes().Has(other):
		r.refuse(UnknownNode, "The cluster has no remote node %s, but the node %s", h.Node, other)
	case h.IsGoneFromNova: // an earlier run may have left nothing
	case !hasTrace && !wasRemoved:
		r.refuse(UnknownNode, "The cluster has no node %s%s", h.Node, hostname.Hint(h.Node, c.NodeNames()))
	}
}

// checkCluster refuses while the cluster cannot know that the host's guests are gone.
func (r *HostRemoval) checkCluster(s State, h OldHost) {
	r.requireQuorum(s)
	if !cib.IsTrue(s.Config.Property("stonith-enabled")) {
		r.refuse(FencingOff, "The cluster's fencing is off, so it cannot tell whether %s has failed", h.Node)
	}
	if s.View.Nodes[h.Node].Unclean {
		r.refuse(IsUnclean, "The cluster has yet to fence %s. To see why: nova-evac status", h.Node)
	}
	r.requireNoRecord(s, h.Node, h.Nova.Name)
}

func (r *HostRemoval) checkNova(h OldHost) {
	switch service := h.Nova.Service; {
	case h.Nova.State == hostname.Ambiguous:
		r.refuse(AmbiguousHost, "%s matches several Nova hosts: %s", h.Node, strings.Join(h.Nova.Names(), ", "))
	case service.Partial:
		r.refuse(HasInstances, "The cell of %s is down, so its instances are unknown", service.Host)
	case service.Marked():
		r.refuse(HasRecord, "Nova has %s as fenced. If it will never boot again, wait until it is evacuated, and "+
			"run: nova-evac forget %[1]s", service.Host)
	}
	if h.DeletesService && h.Nova.Service.Up && !h.IsStopping {
		r.refuse(ComputeIsUp, "nova-compute runs on %s, and would register again. Remove the host without "+
			"--delete-service, and stop nova-compute then", h.Node)
	}
	r.checkInstances(h)
	r.checkMoves(h)
}
