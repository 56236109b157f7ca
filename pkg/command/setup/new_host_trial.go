package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// This file tries a new host's daemon and BMC. It changes nothing.

// CheckedOptions returns the parameters of a BMC as its agent needs them. It fails for one that the agent lacks.
func CheckedOptions(ctx context.Context, agent string, given map[string]string) (map[string]string, error) {
	out, _, err := tools.Run(ctx, 0, "stonith_admin", "--metadata", "--agent", agent)
	if err != nil {
		return nil, fmt.Errorf("find the fence agent %s, which every controller needs: %w", agent, err)
	}
	known, err := ParseAgentParameters(out)
	if err != nil {
		return nil, fmt.Errorf("read the metadata of %s: %w", agent, err)
	}
	checked := maps.Clone(given)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if _, exists := known[name]; !exists && !strings.HasPrefix(name, "pcmk_") {
			return nil, fmt.Errorf("%s has no parameter %s", agent, name)
		}
		if known.MustOmit(name, given[name]) {
			delete(checked, name)
		}
	}
	return checked, nil
}

// AgentParameters has the element content of each parameter of a fence agent, by its bmc.PresentName.
type AgentParameters map[string]*cib.Element

// ParseAgentParameters reads a fence agent's metadata.
func ParseAgentParameters(metadata []byte) (AgentParameters, error) {
	agent, err := cib.ParseElement(metadata)
	known := AgentParameters{}
	for _, p := range agent.Find("parameters", "parameter") {
		known[bmc.PresentName(p.Attr("name"))] = p.Child("content")
	}
	return known, err
}

// MustOmit reports whether a value turns a switch off that has no default. An agent takes such a switch for true if it
// has any value, even 0.
func (known AgentParameters) MustOmit(name, value string) bool {
	isBareSwitch := known[name].Attr("type") == "boolean" && known[name].Attr("default") == ""
	on, isValid := config.ParseSwitch(value)
	return isBareSwitch && isValid && !on
}

// UUIDSource returns the UUID of a new host's machine, or zero if it has none.
type UUIDSource func(context.Context) (bmc.UUID, error)

// UUIDFromMonitor asks the instance monitor of a new host. connect is as in supervisor.Options.ConnectMonitors.
func UUIDFromMonitor(h NewHost, connect func(instancemonitor.Locate) instancemonitor.Monitors) UUIDSource {
	return func(ctx context.Context) (bmc.UUID, error) {
		node := instancemonitor.Node{Name: h.Node, Connection: net.JoinHostPort(h.Server, h.Port)}
		report, err := connect(instancemonitor.Among([]instancemonitor.Node{node})).Report(ctx, node.Key())
		if err == nil && report.Machine == (instancemonitor.Machine{}) {
			err = errors.New("it is of an older release")
		}
		id, _ := bmc.ParseUUID(report.Machine.UUID) // not every firmware has one
		return id, err
	}
}

// TryNewHost adds to a plan why its NewHost cannot be added now, or what is not proven about it. The plan must not be
// blocked.
func (p Prepared) TryNewHost(ctx context.Context, s State, h NewHost, source UUIDSource, plan *Proposal) {
	plan.requireQuorum(s)
	plan.requireNoRecord(s, h.Node)
	if !plan.Blocked() {
		plan.tryDaemon(ctx, p.cluster, h.Node)
	}
	if plan.Blocked() { // a machine that may be off says nothing about its BMC
		return
	}
	uuid, err := source(ctx)
	if err != nil {
		plan.refuse(BadBMC, "%s: its instance monitor does not tell the machine's UUID: %v. Install the compute package "+
			"there and open port %s, or give --uuid from its %s", h.Node, err, instancemonitor.Port, bmc.MachineUUIDFile)
		return
	}
	devices, _ := p.cluster.PowerDevices(h.Node)
	device := devices[slices.IndexFunc(devices, h.isDevice)]
	trial := bmc.Try(ctx, p.cluster, device, h.Node)
	isProven, err := trial.Judge(uuid)
	if err != nil {
		plan.refuse(BadBMC, "%s: %v", h.Node, err)
		return
	}
	if !isProven {
		plan.note("Nothing proves that the BMC %s belongs to %s. Run a failover drill for that host",
			trial.Address, h.Node)
	}
	timeout, _ := cib.Duration(cmp.Or(device.Parameters["pcmk_off_timeout"], p.cluster.Property("stonith-timeout")))
	if trial.IsTooSlow(timeout) {
		plan.note("The BMC %s takes %v to answer, which is too slow for a fencing in %v. Set its option cipher "+
			"(often 3 or 17), or raise pcmk_off_timeout", trial.Address, trial.Took.Round(time.Second), timeout)
	}
}

// tryDaemon refuses a remote node whose daemon does not answer. It also refuses the daemon of another node, which would
// drop that node's connection for the new one.
func (p *Proposal) tryDaemon(ctx context.Context, c cib.Config, node string) {
	names := cluster.NewResolver(time.Now)
	connection, _ := c.Primitive(node)
	address := cluster.RemoteAddress(node, connection.Parameters)
	own, err := names.Resolve(ctx, address)
	if err != nil {
		p.refuse(BadAddress, "%s: %v", address, err)
		return
	}
	for _, other := range c.Primitives {
		if !other.IsConnection() || other.ID == node {
			continue
		}
		theirs, _ := names.Resolve(ctx, cluster.RemoteAddress(other.ID, other.Parameters)) // then it is not ours
		if slices.ContainsFunc(theirs, func(a string) bool { return slices.Contains(own, a) }) {
			p.refuse(BadAddress, "%s is the address of %s, which a second connection would get fenced",
				address, other.ID)
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, tools.Timeout)
	defer cancel()
	if cluster.ProbeDaemon(ctx, names, address, func() {}) != cluster.Connectable {
		p.refuse(BadAddress, "No pacemaker_remote answers at %s. Check the firewall, and on %s: "+
			"systemctl status pacemaker_remote", address, node)
	}
}
