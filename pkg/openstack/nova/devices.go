package nova

import (
	"context"
	"net/url"
	"path"
	"slices"
	"strings"
)

// The queries in this file find the devices that restrict the evacuation of an instance: special ports, volumes and
// shares.

// vnicPort is a port in Neutron's JSON.
type vnicPort struct {
	ID     string `json:"id"`
	Device string `json:"device_id"`
	Type   string `json:"binding:vnic_type"`
}

func (p vnicPort) id() string { return p.ID }

// SpecialVNICs returns the vNIC types other than "normal" of all ports, by the ID of the port's instance. It lists
// all ports, because Neutron cannot filter by this field (neutron_lib/api/definitions/portbindings.py).
func (c *Client) SpecialVNICs(ctx context.Context) (map[string][]string, error) {
	query := url.Values{"fields": {"id", "device_id", "binding:vnic_type"}, "limit": {pageSize}}
	r := request{op: "list the vNIC types of ports", service: network, path: "v2.0/ports", query: query}
	ports, err := list[vnicPort](ctx, c, r, "ports")
	types := map[string][]string{}
	for _, p := range ports {
		if p.Device != "" && p.Type != "" && p.Type != "normal" {
			types[p.Device] = append(types[p.Device], p.Type)
		}
	}
	return types, err
}

// VolumeSummary holds the fields of a Cinder volume that affect the evacuation of its instance.
type VolumeSummary struct {
	ID     string `json:"id"`
	Status string `json:"status"`
	// ImageProperties are those of the image from which the volume was created. Nova applies them to an instance that
	// boots from the volume (nova/block_device.py, get_bdm_image_metadata).
	ImageProperties map[string]string `json:"volume_image_metadata"`
	// Attachments are those that a host has completed.
	Attachments []VolumeDevice `json:"attachments"`
	Multiattach bool           `json:"multiattach"`
	Encrypted   bool           `json:"encrypted"`
	// Pool is HOST@BACKEND#POOL. It is empty unless the user is an administrator.
	Pool string `json:"os-vol-host-attr:host"`
}

// VolumeDevice is the name that a volume has in an instance, such as /dev/vda.
type VolumeDevice struct {
	Server string `json:"server_id"`
	Device string `json:"device"`
}

func (v VolumeSummary) id() string { return v.ID }

// Backend returns the name of the VolumeBackend that manages the volume, or "" if Cinder hides it.
func (v VolumeSummary) Backend() string {
	name, _, _ := strings.Cut(v.Pool, "#")
	return name
}

// IsRootOf reports whether the volume is the root disk of an instance.
func (v VolumeSummary) IsRootOf(s Server) bool {
	for _, a := range v.Attachments {
		if a.Server == s.ID && a.Device != "" && path.Base(a.Device) == path.Base(s.RootDevice) {
			return true
		}
	}
	// Cinder does not list an attachment that a failed rebuild has left incomplete.
	return !s.FromImage && len(s.Volumes) == 1 && s.Volumes[0] == v.ID
}

// VolumeSummaries returns the volumes of all projects, by ID.
func (c *Client) VolumeSummaries(ctx context.Context) (map[string]VolumeSummary, error) {
	query := url.Values{"all_tenants": {"1"}, "limit": {pageSize}}
	r := request{op: "list the volumes of all projects", service: blockStorage, path: "volumes/detail", query: query}
	all, err := list[VolumeSummary](ctx, c, r, "volumes")
	volumes := map[string]VolumeSummary{}
	for _, v := range all {
		volumes[v.ID] = v
	}
	return volumes, err
}

// VolumeBackend is a cinder-volume service. Cinder needs it to create or delete an attachment of one of its volumes.
type VolumeBackend struct {
	// Name is HOST@BACKEND.
	Name string
	// Cluster is equal for the services that manage the same volumes, active-active. It is empty for any other.
	Cluster string
	Up      bool
}

// Host returns the machine that runs the service, unless its operator has given it another name (backend_host).
func (b VolumeBackend) Host() string {
	host, _, _ := strings.Cut(b.Name, "@")
	return host
}

// BackendsAmong returns the services that can attach the volume: its own, and the others of that one's cluster. If
// Cinder has not listed the service, it counts as up and alone.
func (v VolumeSummary) BackendsAmong(all []VolumeBackend) (up, down []VolumeBackend) {
	name := v.Backend()
	if name == "" {
		return nil, nil
	}
	own := slices.IndexFunc(all, func(b VolumeBackend) bool { return b.Name == name })
	if own < 0 {
		return []VolumeBackend{{Name: name}}, nil
	}
	for n, b := range all {
		switch {
		case n != own && (b.Cluster == "" || b.Cluster != all[own].Cluster):
		case b.Up:
			up = append(up, b)
		default:
			down = append(down, b)
		}
	}
	return up, down
}

// clustersVersion is Cinder's first microversion that shows the cluster of a service (Newton).
const clustersVersion = "3.7"

// VolumeBackends lists the cinder-volume services.
func (c *Client) VolumeBackends(ctx context.Context) ([]VolumeBackend, error) {
	type service struct{ Host, Cluster, State string }
	r := request{op: "list Cinder's services", service: blockStorage, path: "os-services",
		query: url.Values{"binary": {"cinder-volume"}}, serviceVersion: clustersVersion}
	services, err := get[[]service](ctx, c, r, "services")
	var backends []VolumeBackend
	for _, s := range services {
		backends = append(backends, VolumeBackend{Name: s.Host, Cluster: s.Cluster, Up: s.State == "up"})
	}
	return backends, err
}

// VolumePool is the storage of a VolumeBackend, as its driver describes it.
type VolumePool struct {
	// LVMHost is the machine whose disks hold the volumes. It is empty unless the driver is LVM.
	LVMHost string
	IsCeph  bool
}

// VolumePools returns the pools by their names, as in VolumeSummary.Pool. Cinder omits those whose service is down or
// disabled (cinder/scheduler/host_manager.py, _update_backend_state_map).
func (c *Client) VolumePools(ctx context.Context) (map[string]VolumePool, error) {
	type pool struct {
		Name         string
		Capabilities struct {
			// Each driver chooses the types of its values.
			Protocol any `json:"storage_protocol"`
			Location any `json:"location_info"`
		}
	}
	r := request{op: "list Cinder's pools", service: blockStorage, path: "scheduler-stats/get_pools",
		query: url.Values{"detail": {"true"}}}
	all, err := get[[]pool](ctx, c, r, "pools")
	pools := map[string]VolumePool{}
	for _, p := range all {
		found := VolumePool{IsCeph: p.Capabilities.Protocol == "ceph"}
		location, _ := p.Capabilities.Location.(string)
		if rest, isLVM := strings.CutPrefix(location, "LVMVolumeDriver:"); isLVM { // cinder/volume/drivers/lvm.py
			found.LVMHost, _, _ = strings.Cut(rest, ":")
		}
		pools[p.Name] = found
	}
	return pools, err
}

// sharesVersion is the first microversion that attaches Manila shares to instances. It came with Nova 31.0 (2025.1).
const sharesVersion microversion = 97

// HasShares reports whether a Manila share is attached to an instance. It sends no request to a Nova that is too old
// for shares.
func (c *Client) HasShares(ctx context.Context, id string) (bool, error) {
	op := "list the shares of instance " + id
	if a, err := c.versionFor(ctx, op, sharesVersion); err != nil || !a.shares {
		return false, err
	}
	shares, err := get[[]struct{}](ctx, c,
		request{op: op, path: serverPath(id, "/shares"), exactly: sharesVersion}, "shares")
	return len(shares) > 0, err
}
