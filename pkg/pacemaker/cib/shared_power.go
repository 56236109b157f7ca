package cib

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// This file finds the nodes whose fencing would switch the same machine, as after a fence device was copied with its
// address. A false alarm keeps a host from being evacuated, so whatever the CIB leaves in doubt counts as different.

// SharedPower says that the fencing of Node would switch the same machine as that of OtherNode. The configuration does
// not show whose machine that is. The zero value means that a node shares nothing.
type SharedPower struct {
	Node, Device           string
	OtherNode, OtherDevice string
}

// IsZero reports whether nothing is shared.
func (s SharedPower) IsZero() bool { return s == SharedPower{} }

// String returns the fact as a sentence without its period. It quotes no parameter.
func (s SharedPower) String() string {
	if s.Device == s.OtherDevice {
		return fmt.Sprintf("The fence device %s switches the same machine for %s and for %s", s.Device, s.Node, s.OtherNode)
	}
	return fmt.Sprintf("The fence devices %s of %s and %s of %s switch the same machine",
		s.Device, s.Node, s.OtherDevice, s.OtherNode)
}

// SharedPower returns an entry for each node that has a power device which switches the same machine as a power device
// of another node. One such device in any fencing level suffices, because nothing shows which level has fenced a node.
// Host names are not resolved, so a name never equals an IP address.
func (c Config) SharedPower() map[string]SharedPower {
	type user struct{ node, device string }
	firstUsers, shared := map[powerSwitch]user{}, map[string]SharedPower{}
	note := func(one, other user) {
		shared[one.node] = cmp.Or(shared[one.node], SharedPower{one.node, one.device, other.node, other.device})
	}
	for _, node := range c.machines() {
		devices, _ := c.PowerDevices(node)
		for _, device := range devices {
			for _, s := range device.switchesFor(node) {
				this := user{node, device.ID}
				first := cmp.Or(firstUsers[s], this)
				firstUsers[s] = first
				if first.node != node {
					note(first, this)
					note(this, first)
				}
			}
		}
	}
	return shared
}

// SharedPowerPairs is SharedPower for a list of findings. It is ordered by node, and has no pair in both directions.
func (c Config) SharedPowerPairs() (pairs []SharedPower) {
	shared := c.SharedPower()
	for _, node := range slices.Sorted(maps.Keys(shared)) {
		s := shared[node]
		if reversed := (SharedPower{s.OtherNode, s.OtherDevice, s.Node, s.Device}); !slices.Contains(pairs, reversed) {
			pairs = append(pairs, s)
		}
	}
	return pairs
}

// machines returns the nodes that Pacemaker fences with devices. It stops a guest node's resource instead, and never
// fences a remote node that has lost its connection resource.
func (c Config) machines() []string {
	nodes := c.Members()
	for _, r := range c.Remotes() {
		if r.Resource != "" && !r.Guest {
			nodes = append(nodes, r.Name)
		}
	}
	return nodes
}

// powerSwitch is one thing that an agent turns off: a BMC's machine, an outlet, a blade or a virtual machine.
type powerSwitch struct {
	agent, plug string
	// selectors are the other parameters that choose it, such as the address, in a canonical form.
	selectors string
}

// singleMachineAgents maps the agents that ignore the plug, because their device has only one machine, to the program
// that runs under that name (the symlink elements of their metadata).
var singleMachineAgents = map[string]string{
	"fence_ipmilan": "ipmilan", "fence_ipmilanplus": "ipmilan", "fence_idrac": "ipmilan", "fence_imm": "ipmilan",
	"fence_ilo3": "ipmilan", "fence_ilo4": "ipmilan", "fence_ilo5": "ipmilan",
	"fence_ilo_ssh": "ilo_ssh", "fence_ilo3_ssh": "ilo_ssh", "fence_ilo4_ssh": "ilo_ssh", "fence_ilo5_ssh": "ilo_ssh",
	"fence_ilo": "ilo", "fence_ilo2": "ilo", "fence_ilo_mp": "ilo_mp", "fence_redfish": "redfish",
	"fence_alom": "alom", "fence_amt": "amt", "fence_amt_ws": "amt_ws", "fence_drac": "drac",
	"fence_rsa": "rsa", "fence_rsb": "rsb",
	"external/ipmi": "external/ipmi", "external/riloe": "external/riloe", "external/drac5": "external/drac5",
}

// bmcSelectors are the only parameters with which a singleMachineAgents agent chooses its machine.
var bmcSelectors = []string{"ip", "ipport", "target", "systems_uri", "port_as_ip"}

// accessParameter matches the parameters that only say how an agent logs in, waits or logs. With any other agent, each
// remaining parameter may choose the machine, as switch does for chained PDUs, and namespace for KubeVirt.
var accessParameter = regexp.MustCompile(`^(pcmk|snmp|ssl|ssh|inet[46]|verbose|debug)|pass|secret|token|timeout|_path$|` +
	`^(login|username|community|identity_file|secure|notls|use_sudo|sudo|cmd_prompt|command_prompt|action|method|` +
	`delay|power_wait|retry_on|stonith_status_sleep|missing_as_off|separator|plug_separator|quiet|priority)$`)

// parameterNames maps other names of a parameter to its present one. The agents also take a hyphen for an underscore.
var parameterNames = map[string]string{"ipaddr": "ip", "ilo_hostname": "ip", "port": "plug"}

func canonicalName(name string) string {
	name = strings.ReplaceAll(name, "-", "_")
	return cmp.Or(parameterNames[name], name)
}

// isSelector reports whether a parameter, by its canonical name, may decide which machine the device switches.
func (p Primitive) isSelector(name string) bool {
	if singleMachineAgents[p.Type] != "" {
		return slices.Contains(bmcSelectors, name)
	}
	return !accessParameter.MatchString(name)
}

// Switches returns a key for each thing that the device turns off to fence a node. Two devices that have a key in
// common share their power, as SharedPower sees it.
func (p Primitive) Switches(node string) (keys []string) {
	for _, s := range p.switchesFor(node) {
		keys = append(keys, fmt.Sprintf("%q", s))
	}
	return keys
}

// switchesFor returns what the device turns off to fence a node. It returns nothing if that is unknown.
func (p Primitive) switchesFor(node string) (switches []powerSwitch) {
	if p.refuses(node) || p.hasUnknownSelector() {
		return nil
	}
	given := p.canonicalParametersFor(node)
	agent, plugs := singleMachineAgents[p.Type], []string{""}
	switch {
	case agent != "" && given["ip"] == "":
		return nil
	case agent != "":
	case p.isPlugin(), given["plug"] == "" && p.passesNoHost(): // the agent goes by nodename
		agent, plugs = p.Type, []string{node}
	default:
		agent, plugs = p.Type, strings.Split(given["plug"], cmp.Or(given["plug_separator"], ","))
	}
	var selectors []string
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if value := canonicalValue(name, given[name]); value != "" && name != "plug" && p.isSelector(name) {
			selectors = append(selectors, name+"="+value)
		}
	}
	for _, plug := range plugs {
		switches = append(switches, powerSwitch{agent, strings.TrimSpace(plug), strings.Join(selectors, "\n")})
	}
	return switches
}

// canonicalParametersFor is ParametersFor with canonical names, and with the address that port_as_ip yields.
func (p Primitive) canonicalParametersFor(node string) map[string]string {
	passed, given := p.ParametersFor(node, "port"), map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(passed)) {
		given[canonicalName(name)] = cmp.Or(given[canonicalName(name)], strings.TrimSpace(passed[name]))
	}
	if IsTrue(given["port_as_ip"]) {
		given["ip"] = cmp.Or(given["plug"], given["ip"])
	}
	delete(given, "port_as_ip")
	return given
}

// standardPorts are those of SSH, Telnet, HTTP, SNMP, HTTPS and IPMI. Each is an agent's default, or another way to the
// same device.
var standardPorts = []string{"22", "23", "80", "161", "443", "623"}

// canonicalValue returns one spelling of a selector's value, and "" for a default.
func canonicalValue(name, value string) string {
	switch name {
	case "ip":
		if address, err := netip.ParseAddr(strings.Trim(value, "[]")); err == nil {
			return address.String()
		}
		return strings.ToLower(strings.TrimSuffix(value, "."))
	case "ipport":
		if slices.Contains(standardPorts, value) {
			return ""
		}
	case "target":
		if address, err := strconv.ParseUint(value, 0, 8); err == nil {
			return fmt.Sprint(address)
		}
	case "systems_uri":
		return strings.TrimSuffix(value, "/")
	}
	return value
}

// isPlugin reports whether the agent is a plugin of Linux-HA, such as external/ipmi. Pacemaker passes it no plug.
func (p Primitive) isPlugin() bool { return !strings.HasPrefix(p.Type, "fence_") }

// refuses reports whether Pacemaker does not use the device for a node, even if it is in one of the node's levels.
func (p Primitive) refuses(node string) bool {
	switch p.HostCheck() {
	case CheckStatic:
		return !p.HasTarget(node)
	case CheckNone:
		return false
	}
	listed := HostList(strings.ToLower(cmp.Or(p.Parameters["hostname"], p.Parameters["hostlist"])))
	return p.isPlugin() && len(listed) > 0 && !slices.Contains(listed, strings.ToLower(node))
}

// hasUnknownSelector reports whether a selector is kept by cibsecret, or has a value that only Pacemaker can determine.
func (p Primitive) hasUnknownSelector() bool {
	var unknown []string
	if p.ParameterSets != nil {
		unknown = slices.Clone(p.ParameterSets.unsure)
	}
	for name, value := range p.Parameters {
		if value == tools.SecretPlaceholder {
			unknown = append(unknown, name)
		}
	}
	return slices.ContainsFunc(unknown, func(name string) bool {
		return strings.HasPrefix(name, "pcmk_host_") || p.isSelector(canonicalName(name))
	})
}
