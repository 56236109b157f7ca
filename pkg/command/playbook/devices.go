package playbook

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/setup"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file compares the inventory's fence devices with the cluster's.

// ownDescription marks the fence devices that the collection may change.
const ownDescription = "created by nova_evac.ha"

// Device is a fence device for one node.
type Device struct {
	Node, Agent string
	// Level is 1 for the BMC. Position counts the devices of a level, from 1.
	Level, Position int
	// Options are the parameters for the CIB. Secrets must not be there: Scripts are the parameters that name the
	// programs which print them.
	Options, Secrets, Scripts map[string]string

	// omitted are the switches that are turned off, which only their absence from Options achieves.
	omitted []string
}

// String names the device in an operator's terms. It quotes no secret.
func (d Device) String() string {
	what := "the BMC"
	if !d.isBMC() {
		what = fmt.Sprintf("device %d of level %d", d.Position, d.Level)
	}
	return fmt.Sprintf("%s of %s (%s)", what, d.Node, cmp.Or(d.Options["ip"], d.Agent))
}

func (d Device) isBMC() bool { return d.Level == 1 }

// newID returns the ID of the device's resource, if that has to be created.
func (d Device) newID() string {
	if d.isBMC() {
		return setup.NewHost{Node: d.Node, Agent: d.Agent}.DeviceID()
	}
	return fmt.Sprintf("fence-%s-%d-%d", d.Node, d.Level, d.Position)
}

// selectors decide, with the address, which machine a device switches.
var selectors = []string{"ipport", "plug", "target", "systems_uri"}

var defaultPorts = map[string]string{"fence_ipmilan": "623", "fence_redfish": "443"}

func presentName(name string) string {
	if name == "port" {
		return "plug"
	}
	return bmc.PresentName(name)
}

// withPresentNames renames the parameters, and drops the empty ones. Of two names for one parameter the older wins,
// because only an operator can have given it.
func withPresentNames(parameters map[string]string) map[string]string {
	renamed := map[string]string{}
	for name, value := range parameters {
		if present := presentName(name); value != "" && (present != name || renamed[name] == "") {
			renamed[present] = value
		}
	}
	return renamed
}

func (d Device) normalized() Device {
	d.Options, d.Secrets, d.Scripts = withPresentNames(d.Options), withPresentNames(d.Secrets), withPresentNames(d.Scripts)
	if port := cmp.Or(d.Options["ipport"], defaultPorts[d.Agent]); port != "" {
		d.Options["ipport"] = port
	}
	return d
}

// deviceOf returns a resource as a device for one of its nodes, without Pacemaker's own parameters.
func deviceOf(p cib.Primitive, node string) Device {
	d := Device{Node: node, Agent: p.Type, Level: 1, Options: p.Parameters}.normalized()
	maps.DeleteFunc(d.Options, func(name, _ string) bool { return strings.HasPrefix(name, "pcmk_") })
	if plugs, _ := p.HostMap(); plugs[node] != "" {
		d.Options["plug"] = plugs[node]
	}
	return d
}

// peers are the fence agents, their devices and the name service.
type peers interface {
	// parameters returns those of an agent, and whether it is installed.
	parameters(ctx context.Context, agent string) (setup.AgentParameters, bool)
	try(ctx context.Context, c cib.Config, device cib.Primitive, node string) bmc.Trial
	// startTime returns how long an agent now takes for an action that asks no device.
	startTime(ctx context.Context, agent string) time.Duration
	// addresses returns the addresses of a host, and its name.
	addresses(ctx context.Context, host string) []string
}

// network has the real peers.
type network struct{}

func (network) parameters(ctx context.Context, agent string) (setup.AgentParameters, bool) {
	known, _ := setup.ParseAgentParameters(cluster.AgentMetadata(ctx, agent)) // a broken agent fails its trial
	_, err := exec.LookPath(agent)
	return known, err == nil
}

func (network) try(ctx context.Context, c cib.Config, device cib.Primitive, node string) bmc.Trial {
	return bmc.TryAlone(ctx, c, device, node)
}

func (network) startTime(ctx context.Context, agent string) time.Duration {
	began := time.Now()
	cluster.AgentMetadata(ctx, agent)
	return time.Since(began)
}

func (network) addresses(ctx context.Context, host string) []string {
	found, _ := net.DefaultResolver.LookupHost(ctx, host) // an unknown name fails the trial
	return append(found, host)
}

// site is a step with the cluster's fence devices. Its Devices have the options that they will have in the cluster, so
// that a trial is one of the final device.
type site struct {
	*step
	peers
	config cib.Config
	// resources are the cluster's fence devices, without nova-evac's agents and their predecessors.
	resources []cib.Primitive
	// own has the elements of those that the collection has created, by ID.
	own map[string]*cib.Element
	// missing has the agents that are not installed.
	missing map[string]bool
	agents  map[string]setup.AgentParameters
}

func (s *step) readSite(ctx context.Context, p peers, text []byte) (*site, error) {
	root, err := cib.ParseElement(text)
	if err != nil {
		return nil, fmt.Errorf("read the cluster: %w", err)
	}
	if root.Child("configuration") == nil { // there is no cluster yet
		text = []byte("<configuration/>")
	}
	t := &site{step: s, peers: p, own: map[string]*cib.Element{}, missing: map[string]bool{},
		agents: map[string]setup.AgentParameters{}}
	if t.config, err = cib.Parse(text); err != nil {
		return nil, err
	}
	root.Child("configuration").Walk(func(e *cib.Element) {
		if e.Name() == "primitive" && e.Attr("description") == ownDescription {
			t.own[e.Attr("id")] = e
		}
	})
	t.resources = lists.Filter(t.config.Primitives, func(p cib.Primitive) bool {
		return p.IsFenceDevice() && !p.IsOurs() && p.Type != "fence_compute" && p.Type != "fence_evacuate"
	})
	for n, d := range t.Devices {
		t.Devices[n] = t.completed(ctx, d.normalized())
	}
	return t, nil
}

// parametersOf runs each agent once, and notes whether it is missing.
func (s *site) parametersOf(ctx context.Context, agent string) setup.AgentParameters {
	if _, isAsked := s.agents[agent]; !isAsked {
		known, isInstalled := s.parameters(ctx, agent)
		s.agents[agent], s.missing[agent] = known, !isInstalled
	}
	return s.agents[agent]
}

func (s *site) completed(ctx context.Context, d Device) Device {
	options := s.keptOptions(ctx, d)
	if d.Agent == "fence_ipmilan" {
		options["lanplus"] = cmp.Or(options["lanplus"], "1")
	}
	maps.Copy(options, d.Options)
	hasFallback := slices.ContainsFunc(s.Devices, func(o Device) bool { return o.Node == d.Node && o.Level > d.Level })
	for _, name := range []string{"pcmk_off_retries", "pcmk_reboot_retries"} {
		if hasFallback && options[name] == cib.FenceRetries { // setup would change it back at each run
			options[name] = cib.SingleAttempt
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if s.parametersOf(ctx, d.Agent).MustOmit(name, options[name]) {
			d.omitted = append(d.omitted, name)
			delete(options, name)
		}
	}
	d.Options = options
	return d
}

// keptOptions returns the parameters of the existing device that stay unless the inventory has other values.
func (s *site) keptOptions(ctx context.Context, d Device) map[string]string {
	p, exists := s.existing(ctx, d)
	if !exists {
		return map[string]string{}
	}
	old := deviceOf(p, d.Node)
	kept := maps.Clone(old.Options)
	maps.DeleteFunc(kept, func(name, _ string) bool {
		return slices.Contains(selectors, name) || d.Secrets[name] != "" || d.Scripts[name] != ""
	})
	// A bridged BMC's target belongs to its address, and stays as long as that does.
	hasMoved := !agree(d, old, "ip", "ipport", "plug", "systems_uri")
	if target := old.Options["target"]; target != "" && !hasMoved && !slices.Contains(s.Confirmed, d.Node) {
		kept["target"] = target
	}
	return kept
}

// agree reports whether two devices have the same agent, and the same values of some options.
func agree(a, b Device, names ...string) bool {
	return a.Agent == b.Agent && !slices.ContainsFunc(names, func(n string) bool { return a.Options[n] != b.Options[n] })
}

// hasSameTarget reports whether a resource switches the machine of a device. It accepts another name of the address.
func (s *site) hasSameTarget(ctx context.Context, p cib.Primitive, d Device) bool {
	old := deviceOf(p, d.Node)
	if !agree(old, d, selectors...) || agree(old, d, "ip") {
		return agree(old, d, selectors...)
	}
	ours, theirs := s.addresses(ctx, d.Options["ip"]), s.addresses(ctx, old.Options["ip"])
	return slices.ContainsFunc(ours, func(a string) bool { return slices.Contains(theirs, a) })
}

// ownResource returns the resource that the collection has created for a device.
func (s *site) ownResource(d Device) (cib.Primitive, bool) {
	ids := []string{d.newID()}
	if d.isBMC() { // its agent may have changed
		ids = []string{"ipmi-" + d.Node, "bmc-" + d.Node}
	}
	return first(s.resources, func(p cib.Primitive) bool { return s.own[p.ID] != nil && slices.Contains(ids, p.ID) })
}

// foreign returns the operator's devices for a node.
func (s *site) foreign(node string) []cib.Primitive {
	var inLevels []string
	for _, l := range s.levelsOf(node) {
		inLevels = append(inLevels, l.Devices...)
	}
	return lists.Filter(s.resources, func(p cib.Primitive) bool {
		return s.own[p.ID] == nil && (p.HasTarget(node) || slices.Contains(inLevels, p.ID))
	})
}

// existing returns the collection's resource for a device, or else the operator's for the same BMC.
func (s *site) existing(ctx context.Context, d Device) (cib.Primitive, bool) {
	if p, isOwn := s.ownResource(d); isOwn || !d.isBMC() {
		return p, isOwn
	}
	return first(s.foreign(d.Node), func(p cib.Primitive) bool { return s.hasSameTarget(ctx, p, d) })
}

// levelsOf returns the levels that name a node. Those with a pattern belong to other nodes too, and are never changed.
func (s *site) levelsOf(node string) []cib.Level {
	return lists.Filter(s.config.LevelsOf(node), func(l cib.Level) bool { return l.Target != "" })
}

func (s *site) isWorking(d Device) bool { return !slices.Contains(s.Broken, d.Node) }

// hasRecord reports whether a node is being recovered.
func (s *site) hasRecord(node string) bool {
	return len(store.Plugged(store.RecordsOf(s.config), node, "")) > 0
}

func first[T any](items []T, matches func(T) bool) (item T, isFound bool) {
	if n := slices.IndexFunc(items, matches); n >= 0 {
		return items[n], true
	}
	return item, false
}
