package nova

import (
	"context"
	"net/url"
	"slices"
)

// Port is a Neutron port of an instance.
type Port struct {
	ID, Instance string
	// Host is the host that the port is assigned to. Unbound is true if no mechanism driver has bound it there.
	Host    string
	Unbound bool
	// Down is true if the network backend has not wired the port up. Disabled is true if a user has shut it down.
	Down, Disabled bool
	// DownSubport is the ID of an enabled subport that is down, if the port is the parent of a trunk that has one.
	DownSubport string
}

// IsSRIOV reports whether a port of this vNIC type needs a PCI device (nova/network/model.py, VNIC_TYPES_SRIOV).
func IsSRIOV(vnicType string) bool {
	return slices.Contains([]string{
		"direct", "direct-physical", "macvtap", "virtio-forwarder", "vdpa", "remote-managed",
	}, vnicType)
}

// port is a port in Neutron's JSON.
type port struct {
	ID       string         `json:"id"`
	Instance string         `json:"device_id"`
	Host     optionalString `json:"binding:host_id"`
	VIFType  string         `json:"binding:vif_type"`
	VNICType string         `json:"binding:vnic_type"`
	Status   string         `json:"status"`
	AdminUp  *bool          `json:"admin_state_up"`
	Trunk    struct {
		Subports []struct {
			ID string `json:"port_id"`
		} `json:"sub_ports"`
	} `json:"trunk_details"`
}

func (p port) id() string { return p.ID }

// isDown does not test for ACTIVE, because some backends have only N/A.
func (p port) isDown() bool { return p.Status == "DOWN" || p.Status == "BUILD" || p.Status == "ERROR" }

func (p port) isDisabled() bool { return p.AdminUp != nil && !*p.AdminUp }

// Ports lists the ports of instances, with one request for every 50 instances, and one for every 50 subports.
func (c *Client) Ports(ctx context.Context, instances []string) ([]Port, error) {
	listed, err := c.instancePorts(ctx, instances)
	if err != nil {
		return nil, err
	}
	downSubportOf, err := c.downSubports(ctx, listed)
	if err != nil {
		return nil, err
	}
	var ports []Port
	for _, p := range listed {
		ports = append(ports, Port{
			ID: p.ID, Instance: p.Instance, Host: p.Host.text,
			Unbound: p.VIFType == "unbound" || p.VIFType == "binding_failed",
			Down:    p.isDown(), Disabled: p.isDisabled(), DownSubport: downSubportOf[p.ID],
		})
	}
	return ports, nil
}

// instancePorts lists the ports of instances. It fails if a policy hides their hosts.
func (c *Client) instancePorts(ctx context.Context, instances []string) ([]port, error) {
	const op = "list the ports of instances"
	ports, err := c.portsBy(ctx, op, "device_id", instances,
		"device_id", "binding:host_id", "binding:vif_type", "binding:vnic_type", "trunk_details")
	for _, p := range ports {
		if !p.Host.present {
			return nil, hidden(op, "to which host port "+p.ID+" is bound", "get_port:binding:host_id")
		}
	}
	return ports, err
}

// downSubports returns an enabled subport that is down for each trunk that has one, by the ID of its parent port.
//
// A subport need not have a device_id, so only its parent's trunk_details lead to it. Only its status counts: OVN
// leaves a working subport unbound, without a host.
func (c *Client) downSubports(ctx context.Context, parents []port) (map[string]string, error) {
	var ids []string
	parentOf := map[string]string{}
	for _, p := range parents {
		for _, sub := range p.Trunk.Subports {
			ids = append(ids, sub.ID)
			parentOf[sub.ID] = p.ID
		}
	}
	subports, err := c.portsBy(ctx, "list the subports of trunks", "id", ids)
	down := map[string]string{}
	for _, sub := range subports {
		if sub.isDown() && !sub.isDisabled() {
			down[parentOf[sub.ID]] = sub.ID
		}
	}
	return down, err
}

// portsBy lists the ports whose field key has one of the values. They have their IDs and states, and the extra fields.
func (c *Client) portsBy(ctx context.Context, op, key string, values []string, extra ...string) ([]port, error) {
	var ports []port
	fields := append([]string{"id", "status", "admin_state_up"}, extra...)
	for batch := range slices.Chunk(values, idsPerRequest) {
		r := request{op: op, service: network, path: "v2.0/ports", query: url.Values{key: batch, "fields": fields}}
		listed, err := list[port](ctx, c, r, "ports")
		if err != nil {
			return nil, err
		}
		ports = append(ports, listed...)
	}
	return ports, nil
}
