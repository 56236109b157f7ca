package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// computeHosts are the compute hosts, as far as they are known.
type computeHosts struct {
	nodes     []node
	directory *hostname.Directory // nil if Nova did not list its hosts
}

// node is a compute host as the cluster sees it.
type node struct {
	name   string
	remote bool
	// hook is the ID of the hook that covers the node, if any, and plug is that hook's name for the node.
	hook, plug string
	match      hostname.Match
}

// computeNodes returns the cluster's compute hosts: the nodes that Nova knows, or that a hook lists. If Nova's list is
// unavailable, all remote nodes count.
func computeNodes(f Facts) computeHosts {
	var h computeHosts
	if f.Cloud != nil && f.Cloud.Reached && f.Cloud.Services.Err == nil {
		services := nova.WithoutIronic(f.Cloud.Services.Value, f.Cloud.Placement.Value.Hypervisors)
		directory := hostname.NewDirectory(services, f.Supervisor.Domain, history.ClockOf(f.Cloud.Skew))
		h.directory = &directory
	}
	if f.Cluster == nil {
		return h
	}
	hooks := f.Cluster.Config.OfType(ocf.Hook.Name)
	consider := func(name string, remote bool) {
		n := node{name: name, remote: remote, plug: name}
		if i := slices.IndexFunc(hooks, func(p cib.Primitive) bool { return covers(p, name) }); i >= 0 {
			n.hook, n.plug = hooks[i].ID, hooks[i].Plug(name)
		}
		known := h.directory == nil && remote
		if h.directory != nil {
			n.match = h.directory.RanAt(n.plug, f.Now)
			known = n.match.State != hostname.Unknown
		}
		if known || slices.ContainsFunc(hooks, func(p cib.Primitive) bool { return p.HasTarget(name) }) {
			h.nodes = append(h.nodes, n)
		}
	}
	for _, r := range f.Cluster.Config.Remotes() {
		if r.Resource != "" { // without its resource, the node is neither monitored nor fenced
			consider(r.Name, true)
		}
	}
	for _, name := range f.Cluster.Config.Members() {
		consider(name, false)
	}
	return h
}

// covers reports whether a device may apply to a node. If that depends on querying the agent, only Pacemaker knows, and
// covers returns true.
func covers(device cib.Primitive, node string) bool {
	return device.HostCheck() != cib.CheckStatic || device.HasTarget(node)
}

// checkNames checks that the cluster's compute hosts map one-to-one to Nova's hosts.
func (ck *checker) checkNames(f Facts, h computeHosts) {
	if f.Cluster == nil || h.directory == nil || len(f.Cloud.Services.Value) == 0 {
		return
	}
	const hostMap = "correct pcmk_host_map of the hook"
	nodes := map[string]string{}    // by Nova's name
	candidates := map[string]bool{} // Nova hosts that an ambiguous name may refer to
	for _, n := range h.nodes {
		switch n.match.State {
		case hostname.Unique:
			host := n.match.Service.Host
			if other, taken := nodes[host]; taken {
				ck.add(Broken, Names, n.name,
					fmt.Sprintf("This node and %s map to the same Nova host, %s: when one is fenced, the other "+
						"is evacuated",
						other, host), hostMap)
			}
			nodes[host] = n.name
		case hostname.Unknown:
			ck.add(Broken, Names, n.name,
				"Nova knows no host "+n.plug+": if this node fails, nothing is evacuated until you name its host",
				hostMap+": "+oneLine(n.match.Err()))
		default:
			ck.add(Broken, Names, n.name,
				"Several Nova hosts match this node, so nothing is evacuated until you name the right one ("+
					oneLine(n.match.Err())+")",
				hostMap+", or delete the old service")
			for _, host := range n.match.Names() {
				candidates[host] = true
			}
		}
	}
	for _, s := range h.directory.Services {
		switch {
		case nodes[s.Host] != "" || candidates[s.Host]:
		case hostname.IsListed(f.Supervisor.IgnoredOutsideHosts, s.Host, f.Cloud.Aggregates.Value):
		case s.Up && s.InUse():
			ck.add(Warning, Names, s.Host,
				"This Nova host is not a cluster node: if it fails, it is neither fenced nor evacuated",
				"add it with nova-evac setup --add-host; "+
					"if that is not wanted, list it in ignore_outside_hosts")
		default:
			ck.add(Hint, Names, s.Host, "This Nova host is not a cluster node, and is not in use", "")
		}
	}
	for _, remote := range f.Cluster.Config.Remotes() {
		if remote.Resource != "" && !slices.ContainsFunc(h.nodes, func(n node) bool { return n.name == remote.Name }) {
			ck.add(Hint, Names, remote.Name,
				"Nova knows no such host, and no hook names it: nova-evac does not treat it as a compute host",
				"if it is one, add it to pcmk_host_map of the hook")
		}
	}
}

// checkServices checks Nova's compute services, independently of the cluster.
func (ck *checker) checkServices(f Facts) {
	c := f.Cloud
	if c == nil || !c.Reached {
		return
	}
	if c.Services.Err != nil {
		ck.addQueryError(c.Services.Err, Broken, "Nova does not list its compute services",
			"os_compute_api:os-services:list")
		return
	}
	if len(c.Services.Value) == 0 {
		ck.add(Broken, Names, "", "Nova lists no nova-compute service", "check region_name and endpoint_type")
	}
	clock := history.ClockOf(c.Skew)
	directory := hostname.NewDirectory(c.Services.Value, f.Supervisor.Domain, clock)
	recorded := directory.ByHost(f.Records)
	for _, s := range directory.Services {
		ck.checkService(f, s, recorded[s.Host], clock.Time(f.Now).Sub(history.Stamp(s.Updated)))
	}
	ck.checkNextFailure(f, directory)
	reserve := f.Supervisor.Reserve
	if reserve != "" && c.Aggregates.Err == nil &&
		!slices.ContainsFunc(c.Aggregates.Value,
			func(a nova.Aggregate) bool { return a.Name == reserve && len(a.Hosts) > 0 }) {
		ck.add(Warning, Down, reserve,
			"The parameter reserve names this aggregate, but it has no hosts in Nova: no host is reserved",
			"openstack aggregate add host "+reserve+" HOST")
	}
	for _, record := range f.Records {
		if record.Err != nil {
			ck.add(Warning, Down, record.Host,
				"Its record cannot be read: "+oneLine(record.Err),
				"nova-evac forget "+record.Host+", or correct it in the CIB, in the property set nova-evac")
		} else if directory.Of(record.Record).State != hostname.Unique {
			ck.add(Warning, Down, record.Host,
				"This record does not match exactly one Nova host: nothing is evacuated",
				"nova-evac status "+record.Host)
		}
	}
}

// checkService checks one nova-compute service. heartbeatAge is the time since its last heartbeat.
func (ck *checker) checkService(f Facts, s nova.Service, records []record.Stored, heartbeatAge time.Duration) {
	lastHeartbeat := "Its last heartbeat in Nova was at " + s.Updated.UTC().Format(time.RFC3339)
	_, outlived := s.OutlivedMarker()
	switch {
	case s.Partial:
		ck.add(Warning, NovaAPI, s.Host,
			"The cell of this host is unreachable",
			"check the cell's database and message queue")
	case len(records) > 0 && records[0].OnHold():
		ck.add(Warning, Down, s.Host, "It was fenced, and its evacuation is held", "nova-evac status "+s.Host)
	case len(records) > 0:
		ck.add(Hint, Down, s.Host,
			fmt.Sprintf("It was fenced, and nova-evac is handling it (%s)", records[0].Phase),
			"nova-evac status "+s.Host)
	case s.ForcedDown:
		ck.add(Warning, Down, s.Host,
			"It is forced down, but nova-evac has no record of it: it accepts no instances, "+
				"and its own are not evacuated",
			fmt.Sprintf("if it is off: 'nova-evac host %s'; if it is running: "+
				"'openstack compute service set --up %[1]s nova-compute'",
				s.Host))
	case f.Cloud.RunsWithoutNetwork(s):
		ck.add(Warning, Down, s.Host,
			"Neutron has no live network agent on it: its guests may have no network, and its capacity is not counted",
			"start its agent, such as ovn-controller: 'openstack network agent list --host "+s.Host+"'")
	case s.Up && s.WhyDisabled() == nova.ByNova:
		ck.add(Hint, Down, s.Host,
			"Its nova-compute has disabled it ("+s.OperatorReason()+"): no instances are evacuated to it",
			"check libvirt there; nova-compute enables the host when it has reconnected")
	case !s.Enabled && s.DisabledByUs():
		ck.add(Warning, Down, s.Host,
			"It was disabled when it failed, but nova-evac has no record of it: it accepts no instances",
			"if it is running: 'openstack compute service set --enable "+s.Host+" nova-compute'")
	case outlived:
		ck.add(Warning, Down, s.Host,
			"Its disabled_reason has the note of a past fencing: if you force it down, it may count as fenced",
			"a supervisor removes the note, or: 'openstack compute service set --disable --disable-reason REASON "+
				s.Host+" nova-compute'")
	case !s.Up && heartbeatAge > timing.StaleService:
		ck.add(Warning, Heartbeats, s.Host, lastHeartbeat,
			"if the host was decommissioned: 'openstack compute service delete "+s.ID+"'; otherwise start nova-compute")
	case !s.Up:
		ck.add(Warning, Heartbeats, s.Host, lastHeartbeat, "check that nova-compute is running there")
	case !s.Enabled && !rules.InReserve(f.Supervisor.Reserve, s, f.Cloud.Aggregates.Value):
		why := cmp.Or(s.DisabledReason, "no reason given")
		ck.add(Hint, Down, s.Host, "It is disabled ("+why+"): no instances are evacuated to it", "")
	}
}
