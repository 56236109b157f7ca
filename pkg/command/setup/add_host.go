package setup

import (
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// NewHost is a compute host that is to become a remote node, with its BMC as its fence device.
type NewHost struct {
	// Node is its name in the cluster. Server and Port are where its pacemaker_remote listens. Port may be empty.
	Node, Server, Port string
	// Agent is the fence agent of its BMC, and BMC are that agent's parameters. None is a secret.
	Agent string
	BMC   map[string]string
}

// IsValidName reports whether a node can have a name, which is also the ID of its connection.
func IsValidName(name string) bool {
	return name != "" && !invalidIDChar.MatchString(name) && !strings.ContainsAny(name[:1], "0123456789.-")
}

// DeviceID returns the ID of the host's fence device.
func (h NewHost) DeviceID() string {
	if h.Agent == "fence_ipmilan" {
		return "ipmi-" + h.Node
	}
	return "bmc-" + h.Node
}

func (h NewHost) connection() AddPrimitive {
	parameters := []Pair{{"server", h.Server}}
	if h.Port != "" {
		parameters = append(parameters, Pair{"port", h.Port})
	}
	return AddPrimitive{ID: h.Node, Class: "ocf", Provider: "pacemaker", Type: "remote", Parameters: parameters,
		Operations: []Operation{{"monitor", "3s", "10s"}}}
}

func (h NewHost) device() AddPrimitive {
	parameters := []Pair{{"pcmk_host_list", h.Node}}
	for _, name := range slices.Sorted(maps.Keys(h.BMC)) {
		parameters = append(parameters, Pair{name, h.BMC[name]})
	}
	return AddPrimitive{ID: h.DeviceID(), Class: "stonith", Type: h.Agent, Parameters: parameters,
		Operations: []Operation{{"monitor", "60s", "20s"}}}
}

// isDevice reports whether a fence device is that of the host's BMC.
func (h NewHost) isDevice(p cib.Primitive) bool {
	return p.Type == h.Agent && p.Parameters["ip"] == h.BMC["ip"] && p.Parameters["ipport"] == h.BMC["ipport"]
}

// differences returns the names of the BMC's parameters for which its device has another value.
func (h NewHost) differences(device cib.Primitive) []string {
	has := map[string]string{}
	for name, value := range device.Parameters {
		has[bmc.PresentName(name)] = value
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.BMC)), func(name string) bool { return has[name] == h.BMC[name] })
}

// planNewHost plans the connection and the fence device of NewHost. The other parts of New then take them for existing.
func (b *builder) planNewHost() {
	if b.NewHost == nil {
		return
	}
	h := *b.NewHost
	connection, _ := b.cfg.Primitive(h.Node)
	switch {
	case b.cfg.IsMember(h.Node):
		b.refuse(IsController, "%s is a controller. Give it a fence device, and run 'nova-evac setup --apply'", h.Node)
		return
	case !connection.IsConnection():
		b.checkNewNode(h.Node)
		b.create(h.connection(), "make the host a remote node, which the controllers monitor")
		b.joining = b.Missing()
	case connection.Parameters["server"] != h.Server || connection.Parameters["port"] != h.Port:
		b.refuse(BadAddress, "%s is a remote node already, at another address", h.Node)
	}
	devices := b.powerDevicesOf(h.Node)
	const remedy = "Correct that with crm or pcs, or remove the host first"
	switch at := slices.IndexFunc(devices, h.isDevice); {
	case len(devices) == 0:
		device := h.device()
		device.Meta = b.newDeviceMeta()
		b.create(device, "cut the host's power when it fails")
	case !connection.IsConnection(): // checkNewNode has refused the devices
	case at < 0:
		b.refuse(BadDevice, "%s has another fence device already: %s. %s", h.Node, abridged(cib.IDs(devices)), remedy)
	case len(h.differences(devices[at])) > 0:
		b.refuse(BadDevice, "%s has the fence device %s already, with another value for %s. %s", h.Node, devices[at].ID,
			strings.Join(h.differences(devices[at]), ", "), remedy)
	}
}

// checkNewNode refuses a node whose first connection could do harm.
func (b *builder) checkNewNode(node string) {
	devices, candidates := b.cfg.PowerDevices(node)
	hooks := slices.DeleteFunc(b.cfg.Hooks(), func(p cib.Primitive) bool { return !p.HasTarget(node) })
	ids := cib.IDs(slices.Concat(devices, candidates, hooks))
	for _, l := range b.cfg.LevelsOf(node) {
		ids = append(ids, l.ID)
	}
	if len(ids) > 0 {
		b.refuse(BadDevice, "These devices and levels would fence %s if the first connection to it failed: %s. Make "+
			"them leave it out, or add the remote node with crm or pcs", node, abridged(ids))
	}
	isFirst := !slices.ContainsFunc(b.cfg.Primitives, cib.Primitive.IsConnection)
	if isFirst && b.cfg.AllowsSingleton(node) {
		b.refuse(Unconfined, "%s is the first remote node, and the cluster's resources could move there. See \"If "+
			"your cluster has other resources\" in docs/installing.md", node)
	}
	if b.cfg.ConfiguredNodes().Has(node) {
		b.refuse(BadAddress, "The cluster has a node whose name differs from %s only in case", node)
	}
}

// create plans a resource, and adds it to the builder's copy of the configuration.
func (b *builder) create(resource AddPrimitive, why string) {
	if b.ids[resource.ID] {
		b.refuse(BadDevice, "The ID %s is in use. Rename or delete that element of the CIB", resource.ID)
		return
	}
	b.addStep(Step{Change: resource, Why: why})
	alone := cib.NewElement("configuration").Add(cib.NewElement("resources").Add(resource.element()))
	parsed, _ := cib.Parse([]byte(alone.String())) // it is well-formed
	b.cfg.Primitives = slices.Concat(b.cfg.Primitives, parsed.Primitives)
	maps.Copy(b.ids, parsed.IDs)
	b.optIn(resource.ID+"-opt-in", resource.ID)
}

// requireNewHost refuses a NewHost that the proposal would not protect.
func (b *builder) requireNewHost() {
	switch {
	case b.NewHost == nil || b.Blocked():
	case !slices.Contains(b.computeNodes(), b.NewHost.Node):
		b.refuse(NotInNova, "%s matches no compute host in Nova. Start its nova-compute, or add --host-map %[1]s=HOST",
			b.NewHost.Node)
	case !slices.Contains(b.protected, b.NewHost.Node):
		b.refuse(BadDevice, "%s would not be protected, because of the other problems", b.NewHost.Node)
	}
}
