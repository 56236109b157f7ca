package cluster

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/pacemaker"
)

// ErrUnavailable: Pacemaker does not answer on this node.
var ErrUnavailable = errors.New("cannot reach the cluster")

// agentSuffixes end the names that crm_mon shows for a supervisor's agent, whatever
// the provider's directory. NovaEvacuate may also be the older agent that nova-evac
// replaces. Its node counts too, because that agent evacuates the same hosts.
var agentSuffixes = []string{":nova-evacuate", ":NovaEvacuate"}

// Pacemaker asks the cluster that this machine is a full member of.
type Pacemaker struct{}

// crmMon asks crm_mon only for what parse reads. With 10,000 resources that
// costs 2.7 s of CPU, and the full output more than 4 s (Pacemaker 2.1.5).
var crmMon = []string{"--one-shot", "--output-as=xml", "--inactive", "--include=none,dc,options,nodes,resources"}

// View runs crm_mon, which takes 15 ms.
func (p Pacemaker) View(ctx context.Context) (View, error) {
	view, _, err := p.Snapshot(ctx)
	return view, err
}

// Quorum reports whether this node's partition may act. It takes 6 ms, however many resources
// there are. It asks this node's controller, which learns of a loss from corosync. crm_mon shows
// a loss only when the CIB has it: 1.5 s later on a busy machine (seen on Pacemaker 2.1.5).
func (Pacemaker) Quorum(ctx context.Context) (bool, error) {
	out, code, err := run(ctx, 0, "crm_node", "--quorum")
	if code == pacemaker.ExitQuorum {
		return false, nil
	}
	return strings.TrimSpace(string(out)) == "1", err
}

// Resource is the state of a resource, or of one instance of a clone.
type Resource struct {
	// ID is the resource's id, which all instances of a clone share. Agent is the full name of its agent.
	ID, Agent string
	// Active is true if the resource runs somewhere, Failed if the last action on it failed.
	Active, Failed bool
	// Managed is false if Pacemaker leaves the resource alone.
	Managed bool
	// Nodes are the nodes on which the resource runs.
	Nodes []string
}

// Snapshot is View with the state of every resource, from one run of crm_mon.
func (Pacemaker) Snapshot(ctx context.Context) (View, []Resource, error) {
	out, _, err := run(ctx, 0, "crm_mon", crmMon...)
	if err != nil {
		return View{}, nil, err
	}
	return parse(out)
}

// NodeName is the cluster's name of this machine, which need not be its host name.
func (Pacemaker) NodeName(ctx context.Context) (string, error) {
	out, _, err := run(ctx, 0, "crm_node", "--name")
	return strings.TrimSpace(string(out)), err
}

// run is pacemaker.Run, and every failure is ErrUnavailable.
func run(ctx context.Context, timeout time.Duration, name string, args ...string) ([]byte, int, error) {
	out, code, err := pacemaker.Run(ctx, timeout, name, args...)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return out, code, err
}

// parse reads crm_mon's XML (xml/api/crm_mon-2.*.rng). It is an error if a node's state is neither true nor false.
func parse(out []byte) (View, []Resource, error) {
	var m struct {
		DC struct {
			Present bool   `xml:"present,attr"`
			Quorum  string `xml:"with_quorum,attr"`
		} `xml:"summary>current_dc"`
		Options struct {
			Maintenance bool `xml:"maintenance-mode,attr"`
		} `xml:"summary>cluster_options"`
		Nodes []struct {
			Name        string `xml:"name,attr"`
			Online      bool   `xml:"online,attr"`
			Unclean     bool   `xml:"unclean,attr"`
			Pending     bool   `xml:"pending,attr"`
			Type        string `xml:"type,attr"`
			Maintenance bool   `xml:"maintenance,attr"`
		} `xml:"nodes>node"`
		Resources *cibconfig.Element `xml:"resources"`
	}
	if err := xml.Unmarshal(out, &m); err != nil {
		return View{}, nil, fmt.Errorf("%w: crm_mon printed no XML: %w", ErrUnavailable, err)
	}
	if len(m.Nodes) == 0 {
		return View{}, nil, fmt.Errorf("%w: crm_mon lists no nodes", ErrUnavailable)
	}
	v := View{
		// Without a DC there is no attribute with_quorum: the cluster is electing
		// a DC, or this node cannot see it. Either way this node must not act.
		Quorum:      m.DC.Present && m.DC.Quorum == "true",
		Maintenance: m.Options.Maintenance,
		Nodes:       map[string]Node{},
		Supervisors: map[string]bool{},
	}
	for _, n := range m.Nodes {
		v.Nodes[n.Name] = Node{Online: n.Online, Unclean: n.Unclean, Pending: n.Pending, Remote: n.Type == "remote",
			Maintenance: n.Maintenance}
	}
	all := resources(m.Resources)
	for _, r := range all {
		if slices.ContainsFunc(agentSuffixes, func(suffix string) bool { return strings.HasSuffix(r.Agent, suffix) }) {
			for _, n := range r.Nodes {
				v.Supervisors[n] = true
			}
		}
	}
	return v, all, nil
}

// readXML reads the XML that a tool has printed.
func readXML(tool string, out []byte) (*cibconfig.Element, error) {
	root, err := cibconfig.ParseElement(out)
	if err != nil {
		return nil, fmt.Errorf("%w: %s printed no XML: %w", ErrUnavailable, tool, err)
	}
	return root, nil
}

func is(e *cibconfig.Element, attribute string) bool { return e.Attr(attribute) == "true" }

// named gives the elements with a name in an element, at any depth. The element itself counts.
func named(in *cibconfig.Element, name string) (found []*cibconfig.Element) {
	in.Each(func(e *cibconfig.Element) {
		if e.Name() == name {
			found = append(found, e)
		}
	})
	return found
}

// resources reads all resources in an element, also those of clones, groups and bundles.
func resources(in *cibconfig.Element) (all []Resource) {
	for _, e := range named(in, "resource") {
		r := Resource{ID: e.Attr("id"), Agent: e.Attr("resource_agent"), Active: is(e, "active"), Failed: is(e, "failed"),
			Managed: is(e, "managed")}
		for _, n := range e.Find("node") {
			r.Nodes = append(r.Nodes, n.Attr("name"))
		}
		all = append(all, r)
	}
	return all
}
