// Package bmc proves that a fence device would switch its own machine, and reads event logs. It never changes a BMC.
//
//	Try      asks a new device for the power, and every node's BMC for its machine's UUID
//	TryAlone asks only that device, for the playbooks, which know the machines' UUIDs
//	Trial    holds the answers; Judge is the pure verdict
//	Asker    asks the devices that a node has, for package bmcproof
//	Identify says whose machine a BMC has, for all of them
//	ReadLog  reads the end of the event log, and HasCrashed looks for a fatal entry there
//
// A password comes from the device's parameters or its script, and this package puts it into no program's arguments.
package bmc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// maxConcurrent limits how many BMCs are asked at a time.
const maxConcurrent = 16

// MachineUUIDFile has the UUID of this machine. Only root may read it.
const MachineUUIDFile = "/sys/class/dmi/id/product_uuid"

// localUUID returns the UUID of this machine, or zero.
func localUUID() UUID {
	text, _ := os.ReadFile(MachineUUIDFile)
	id, _ := ParseUUID(string(text))
	return id
}

// Try asks the device that is to fence a node, and the power devices of all other nodes. c is the configuration with
// that node and that device.
func Try(ctx context.Context, c cib.Config, device cib.Primitive, node string) Trial {
	t := TryAlone(ctx, c, device, node)
	t.Shared = sharedUnderAnotherName(ctx, c, device, node)
	if t.Err == nil {
		t.Known, t.Here = knownMachines(ctx, c, node), localUUID()
	}
	return t
}

// TryAlone asks only the device that is to fence a node: for the power, and then for its machines. c need not have that
// device.
func TryAlone(ctx context.Context, c cib.Config, device cib.Primitive, node string) Trial {
	t := Trial{Node: node, Address: device.Parameters["ip"]}
	own, err := connect(ctx, c, device)
	if err != nil {
		t.Err = err
		return t
	}
	own.options["ip"] = own.addressFor(device, node)
	own.limit, own.needsAgent = cluster.DeviceTime(c, device), own.keyFitsNoEnvironment()
	began := time.Now()
	power, err := own.power(ctx, func() (cluster.PowerStatus, error) { return cluster.TryDevice(ctx, c, device, node) })
	t.IsOn, t.Err, t.Took = power == cluster.ReportedOn, err, time.Since(began)
	if err == nil {
		t.Systems = own.systems(ctx)
	}
	return t
}

// knownMachines returns the UUIDs that the BMCs of the other nodes report, by node.
func knownMachines(ctx context.Context, c cib.Config, except string) map[string][]UUID {
	var mu sync.Mutex
	known := map[string][]UUID{}
	group := parallel.Limited(maxConcurrent)
	for _, node := range slices.DeleteFunc(c.NodeNames(), func(name string) bool { return name == except }) {
		devices, _ := c.PowerDevices(node)
		for _, device := range devices {
			group.Go(func() {
				other, err := connect(ctx, c, device)
				if err != nil {
					return // the node's machine is unknown, as with a BMC that is silent
				}
				if systems := other.systems(ctx); len(systems) > 0 {
					mu.Lock()
					defer mu.Unlock()
					known[node] = append(known[node], chosen(systems).UUID)
				}
			})
		}
	}
	group.Wait()
	return known
}

// sharedUnderAnotherName is cib.Config.SharedPower for each name that other devices have for the device's address.
func sharedUnderAnotherName(ctx context.Context, c cib.Config, device cib.Primitive, node string) cib.SharedPower {
	own, _ := net.DefaultResolver.LookupHost(ctx, device.Parameters["ip"]) // an unknown name fails the trial
	n := slices.IndexFunc(c.Primitives, func(p cib.Primitive) bool { return p.ID == device.ID })
	c.Primitives = slices.Clone(c.Primitives)
	for _, other := range c.Primitives {
		name := cmp.Or(other.Parameters["ip"], other.Parameters["ipaddr"])
		if !other.IsFenceDevice() || other.ID == device.ID || name == "" {
			continue
		}
		addresses, _ := net.DefaultResolver.LookupHost(ctx, name)
		if !slices.ContainsFunc(addresses, func(address string) bool { return slices.Contains(own, address) }) {
			continue
		}
		renamed := map[string]string{"ip": name}
		for key, value := range device.Parameters {
			renamed[key] = cmp.Or(renamed[key], value)
		}
		c.Primitives[n].Parameters = renamed
		if shared := c.SharedPower()[node]; !shared.IsZero() {
			return shared
		}
	}
	return cib.SharedPower{}
}

// access is what it takes to log in to a BMC.
type access struct {
	agent string
	// options are the agent's parameters, under their present names.
	options  map[string]string
	password string
	// limit is how long a request may take, if not cluster.UsualDeviceTime.
	limit time.Duration
	// needsAgent is set for the trial of an IPMI device whose key Kg ipmitool takes only as an argument.
	needsAgent bool
}

func (a access) requestTime() time.Duration { return max(a.limit, cluster.UsualDeviceTime) }

// presentNames maps the older names of the agents' parameters to the present ones.
var presentNames = map[string]string{
	"ipaddr": "ip", "login": "username", "passwd": "password", "passwd_script": "password_script",
}

// PresentName returns the name that a parameter of the fence agents has today, with underscores.
func PresentName(name string) string {
	name = strings.ReplaceAll(name, "-", "_")
	return cmp.Or(presentNames[name], name)
}

// quoted matches a parameter in quotes. An agent removes that pair, but none from what a password script prints.
var quoted = regexp.MustCompile(`^"(.*)"$`)

// connect finds a device's password as its agent does.
func connect(ctx context.Context, c cib.Config, device cib.Primitive) (access, error) {
	parameters, err := cluster.DeviceParameters(ctx, c, device)
	if err != nil {
		return access{}, err
	}
	a := access{agent: device.Type, options: map[string]string{}}
	for name, value := range parameters {
		a.options[PresentName(name)] = value
	}
	a.password = quoted.ReplaceAllString(a.options["password"], "$1")
	script := a.options["password_script"]
	if script == "" {
		return a, nil
	}
	out, err := tools.RunPasswordScript(ctx, cluster.UsualDeviceTime, tools.AgentEnviron(), "sh", "-c", script)
	a.password = strings.TrimRight(out, " \t\r\n")
	if err == nil && a.password == "" {
		err = errors.New("it prints nothing")
	}
	if err != nil {
		return access{}, fmt.Errorf("run the password script %s: %w", script, err)
	}
	return a, nil
}

// power asks an IPMI device with ipmitool, because its agent would pass the password on as an argument. For any other
// device it calls askAgent.
func (a access) power(ctx context.Context, askAgent func() (cluster.PowerStatus, error)) (cluster.PowerStatus, error) {
	if a.isIPMI() && !a.needsAgent {
		return a.ipmiPower(ctx)
	}
	return askAgent()
}

// systems returns the machines of the BMC, or none if it does not tell.
func (a access) systems(ctx context.Context) []System {
	switch {
	case a.options["ip"] == "":
	case a.isIPMI():
		return a.ipmiSystems(ctx)
	case a.agent == "fence_redfish":
		return a.redfishSystems(ctx)
	}
	return nil
}
