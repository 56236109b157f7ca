package cluster

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// ErrUnavailable means that Pacemaker cannot be reached on this node.
var ErrUnavailable = errors.New("cannot reach the cluster")

// agentSuffixes match the supervisor's resource agent in crm_mon's output, whatever its provider. NovaEvacuate may
// also be the legacy agent that nova-evac replaces; its nodes count too, because it evacuates the same hosts.
var agentSuffixes = []string{":nova-evacuate", ":NovaEvacuate"}

// Pacemaker queries the cluster of which this machine is a full member, through Pacemaker's command-line tools.
type Pacemaker struct{}

// crmMon are the arguments that limit crm_mon's output to what parse needs. With 10,000 resources that costs 2.7 s
// of CPU, against more than 4 s for the full output (Pacemaker 2.1.5).
var crmMon = []string{"--one-shot", "--output-as=xml", "--inactive", "--include=none,dc,counts,options,nodes,resources"}

// View returns the current state of the cluster. It runs crm_mon, which takes 15 ms.
func (p Pacemaker) View(ctx context.Context) (View, error) {
	view, _, err := p.Snapshot(ctx)
	return view, err
}

// Quorum reports whether this node's partition has quorum. It takes 6 ms regardless of the number of resources. It
// queries the local pacemaker-controld, which corosync notifies of a loss directly; crm_mon shows the loss only once
// it is in the CIB, 1.5 s later on a busy machine (seen on Pacemaker 2.1.5).
func (Pacemaker) Quorum(ctx context.Context) (bool, error) {
	out, code, err := run(ctx, 0, "crm_node", "--quorum")
	if code == tools.ExitQuorum {
		return false, nil
	}
	answer := strings.TrimSpace(string(out))
	if err == nil && answer != "0" && answer != "1" {
		err = errIncomplete("crm_node", "the quorum")
	}
	return answer == "1", err
}

// Resource is the state of a resource, or of one instance of a clone.
type Resource struct {
	// ID is the resource's id, which all instances of a clone share. Agent is the full name of its agent.
	ID, Agent string
	// Active is true if the resource runs somewhere, Failed if the last action on it failed.
	Active, Failed bool
	// FailureIgnored is true if an action with on-fail=ignore has failed. It stays true until a cleanup, also if
	// the action has succeeded since: Results has the present state.
	FailureIgnored bool
	// Managed is false if Pacemaker neither starts nor stops the resource.
	Managed bool
	// Disabled is true if an operator has stopped the resource.
	Disabled bool
	// Nodes are the nodes on which the resource runs.
	Nodes []string
}

func (r Resource) isSupervisor() bool {
	return slices.ContainsFunc(agentSuffixes, func(suffix string) bool { return strings.HasSuffix(r.Agent, suffix) })
}

// IsWorkingSupervisor reports whether r is a supervisor that runs, and has not failed.
func (r Resource) IsWorkingSupervisor() bool { return r.isSupervisor() && r.Active && !r.Failed }

// LacksSupervisors reports whether supervisors are configured and meant to run, and none works.
func LacksSupervisors(resources []Resource) bool {
	isWanted := func(r Resource) bool { return r.isSupervisor() && !r.Disabled }
	return slices.ContainsFunc(resources, isWanted) && !slices.ContainsFunc(resources, Resource.IsWorkingSupervisor)
}

// AllSupervisorsDegraded reports whether supervisors run, and each has told Pacemaker that it cannot evacuate.
func AllSupervisorsDegraded(c cib.Config, view View) bool {
	results := Results(c.Status)
	for node := range view.Supervisors {
		isDegraded := func(p cib.Primitive) bool { return results[node][p.ID].Degraded() }
		if !slices.ContainsFunc(c.OfType("nova-evacuate"), isDegraded) {
			return false
		}
	}
	return len(view.Supervisors) > 0
}

// MembersWithoutPacemaker returns the nodes that corosync has as members, and on which Pacemaker has stopped or has yet
// to join. crm_mon shows such a node as pending, or just like one that is off.
func (Pacemaker) MembersWithoutPacemaker(ctx context.Context, view View) ([]string, error) {
	if live, all := view.CountMembers(nil); live == all {
		return nil, nil
	}
	out, _, err := run(ctx, 0, "crm_node", "--partition")
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Sorted(strings.FieldsSeq(string(out))), func(name string) bool {
		n, known := view.Nodes[name]
		return !known || n.Remote || n.Live() || n.Unclean
	}), nil
}

// Snapshot returns the View and the state of every resource, from a single run of crm_mon.
func (Pacemaker) Snapshot(ctx context.Context) (View, []Resource, error) {
	out, _, err := run(ctx, 0, "crm_mon", crmMon...)
	if err != nil {
		return View{}, nil, err
	}
	return parse(out)
}

// NodeName returns this machine's node name, which may differ from its host name.
func (Pacemaker) NodeName(ctx context.Context) (string, error) {
	out, _, err := run(ctx, 0, "crm_node", "--name")
	name := strings.TrimSpace(string(out))
	if err == nil && name == "" {
		err = errIncomplete("crm_node", "the node's name")
	}
	return name, err
}

// run is tools.Run with every error wrapped in ErrUnavailable.
func run(ctx context.Context, timeout time.Duration, name string, args ...string) ([]byte, int, error) {
	out, code, err := tools.Run(ctx, timeout, name, args...)
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return out, code, err
}

// parse parses crm_mon's XML (xml/api/crm_mon-2.*.rng). A node state that is neither true nor false is an error. So
// is a missing part, which would make a live supervisor look gone.
func parse(out []byte) (View, []Resource, error) {
	var m struct {
		DC struct {
			Present bool   `xml:"present,attr"`
			Quorum  string `xml:"with_quorum,attr"`
		} `xml:"summary>current_dc"`
		Configured struct {
			Number string `xml:"number,attr"`
		} `xml:"summary>resources_configured"`
		Options *struct {
			Maintenance bool `xml:"maintenance-mode,attr"`
		} `xml:"summary>cluster_options"`
		Nodes []struct {
			Name        string `xml:"name,attr"`
			Online      *bool  `xml:"online,attr"`
			Unclean     *bool  `xml:"unclean,attr"`
			Pending     bool   `xml:"pending,attr"`
			Type        string `xml:"type,attr"`
			Maintenance bool   `xml:"maintenance,attr"`
			Standby     bool   `xml:"standby,attr"`
		} `xml:"nodes>node"`
		Resources *cib.Element `xml:"resources"`
		Error     string       `xml:"status>errors>error"`
	}
	if err := xml.Unmarshal(out, &m); err != nil {
		return View{}, nil, fmt.Errorf("%w: crm_mon printed no XML: %w", ErrUnavailable, err)
	}
	switch {
	case len(m.Nodes) == 0 && strings.HasSuffix(m.Error, "is not connected"): // Pacemaker 3.0 exits with 0 then
		return View{}, nil, fmt.Errorf("%w: no controller has connected to this remote node", ErrUnavailable)
	case len(m.Nodes) == 0:
		return View{}, nil, fmt.Errorf("%w: crm_mon lists no nodes; if the cluster has ACLs, "+
			"run 'nova-evac check' on a controller", ErrUnavailable)
	case m.Options == nil:
		return View{}, nil, errIncomplete("crm_mon", "the cluster's options")
	case m.Resources == nil && m.Configured.Number != "0": // crm_mon omits the section if there are no resources
		return View{}, nil, errIncomplete("crm_mon", "the resources")
	}
	v := View{
		// with_quorum is absent without a DC: an election is in progress, or this node cannot see the DC. Either way
		// this node must not act.
		Quorum:          m.DC.Present && m.DC.Quorum == "true",
		MaintenanceMode: m.Options.Maintenance,
		Nodes:           map[string]Node{},
		Supervisors:     map[string]bool{},
	}
	for _, n := range m.Nodes {
		if n.Online == nil || n.Unclean == nil {
			return View{}, nil, errIncomplete("crm_mon", "the state of "+n.Name)
		}
		v.Nodes[n.Name] = Node{Online: *n.Online, Unclean: *n.Unclean, Pending: n.Pending, Remote: n.Type == "remote",
			MaintenanceMode: n.Maintenance, Standby: n.Standby}
	}
	all := resources(m.Resources)
	for _, r := range all {
		if r.isSupervisor() {
			for _, n := range r.Nodes {
				v.Supervisors[n] = true
			}
		}
	}
	return v, all, nil
}

// readXML parses the XML output of a Pacemaker tool. sections are the paths, such as "a/b", of the elements that the
// tool prints even if they are empty. A missing one is an error: its contents are unknown.
func readXML(tool string, out []byte, sections ...string) (*cib.Element, error) {
	root, err := cib.ParseElement(out)
	if err != nil {
		return nil, fmt.Errorf("%w: %s printed no XML: %w", ErrUnavailable, tool, err)
	}
	for _, section := range sections {
		if len(root.Find(strings.Split(section, "/")...)) == 0 {
			return nil, errIncomplete(tool, section)
		}
	}
	return root, nil
}

// errIncomplete returns the error for output that lacks a part.
func errIncomplete(tool, part string) error {
	return fmt.Errorf("%w: the output of %s lacks %s", ErrUnavailable, tool, part)
}

func is(e *cib.Element, attribute string) bool { return e.Attr(attribute) == "true" }

// named returns the elements called name at any depth under in, including in itself.
func named(in *cib.Element, name string) (found []*cib.Element) {
	in.Walk(func(e *cib.Element) {
		if e.Name() == name {
			found = append(found, e)
		}
	})
	return found
}

// resources returns all resources under an element, including those in clones, groups and bundles.
func resources(in *cib.Element) (all []Resource) {
	for _, e := range named(in, "resource") {
		r := Resource{ID: e.Attr("id"), Agent: e.Attr("resource_agent"), Active: is(e, "active"),
			Failed: is(e, "failed"), Disabled: strings.EqualFold(e.Attr("target_role"), "Stopped"),
			FailureIgnored: is(e, "failure_ignored"), Managed: is(e, "managed")}
		for _, n := range e.Find("node") {
			r.Nodes = append(r.Nodes, n.Attr("name"))
		}
		all = append(all, r)
	}
	return all
}
