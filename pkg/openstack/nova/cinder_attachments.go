package nova

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
)

// RootOnVolume reports whether one of an instance's volumes is its root disk. The image ID alone does not show this:
// an instance created with both an image and a boot volume, as Terraform and older Horizon versions do, keeps its
// image ID.
func (c *Client) RootOnVolume(ctx context.Context, s Server) (bool, error) {
	type attachment struct{ Device string }
	r := request{op: "list the volumes of instance " + s.ID, path: serverPath(s.ID, "/os-volume_attachments")}
	all, err := get[[]attachment](ctx, c, r, "volumeAttachments")
	return slices.ContainsFunc(all, func(a attachment) bool {
		return a.Device != "" && path.Base(a.Device) == path.Base(s.RootDevice)
	}), err
}

// StaleBindings lists the IDs of an instance's ports and volumes that are not bound to the instance's host. A
// rebuild binds them to the destination before it starts the guest, and does not revert that on failure
// (nova/compute/manager.py, _do_rebuild_instance). A guest that is then started on its old host has no network (seen
// with OVN).
type StaleBindings struct {
	Ports, Volumes []string
	// SRIOV are those of Ports that have a PCI device. The rebuild has also written the address of the destination's
	// device to their binding profiles (nova/network/neutron.py, _update_port_binding_for_instance).
	SRIOV []string
	// Unattachable are those of Volumes whose status keeps Cinder from attaching them anywhere.
	Unattachable []string
}

// IsZero reports whether all ports and volumes are bound to the instance's host.
func (m StaleBindings) IsZero() bool { return len(m.Ports)+len(m.Volumes) == 0 }

// StaleBindings returns the ports and volumes of an instance that are not bound to its host.
func (c *Client) StaleBindings(ctx context.Context, s Server) (m StaleBindings, err error) {
	ports, err := c.instancePorts(ctx, []string{s.ID})
	if err != nil {
		return m, err
	}
	for _, p := range ports {
		if strings.EqualFold(p.Host.text, s.Host) {
			continue
		}
		m.Ports = append(m.Ports, p.ID)
		if IsSRIOV(p.VNICType) {
			m.SRIOV = append(m.SRIOV, p.ID)
		}
	}
	volumes, err := c.volumes(ctx, s.Volumes)
	onItsHost := func(a VolumeAttachment) bool { return a.Instance == s.ID && strings.EqualFold(a.Host, s.Host) }
	for _, v := range volumes {
		if slices.ContainsFunc(v.Attachments, onItsHost) {
			continue
		}
		m.Volumes = append(m.Volumes, v.ID)
		if !v.Status.Attachable() {
			m.Unattachable = append(m.Unattachable, v.ID)
		}
	}
	return m, err
}

// idsPerRequest keeps the query of a request below 4 kB, the smallest limit of common proxies.
const idsPerRequest = 50

// VolumeAttachment is a Cinder attachment that a host has completed.
type VolumeAttachment struct {
	Volume   string `json:"volume_id"`
	Instance string `json:"server_id"`
	// Host is empty unless the user is an administrator.
	Host string `json:"host_name"`
}

// volume is a volume in Cinder's JSON.
type volume struct {
	ID          string
	Status      VolumeStatus
	Attachments []VolumeAttachment
}

func (v volume) id() string { return v.ID }

// VolumeAttachments lists the attachments of volumes, with one request for every 50 volumes. A volume that Cinder
// does not have, or hides, gets one attachment without an instance or a host.
func (c *Client) VolumeAttachments(ctx context.Context, ids []string) ([]VolumeAttachment, error) {
	volumes, err := c.volumes(ctx, ids)
	var attachments []VolumeAttachment
	for _, v := range volumes {
		for _, a := range v.Attachments {
			a.Volume = v.ID
			attachments = append(attachments, a)
		}
	}
	return attachments, err
}

// volumes returns a volume for each ID. Each that the list lacks is fetched by its ID.
func (c *Client) volumes(ctx context.Context, ids []string) ([]volume, error) {
	var volumes []volume
	for batch := range slices.Chunk(ids, idsPerRequest) {
		listed, err := listVolumes[volume](ctx, c, batch)
		if IsUnreachable(err) {
			return nil, err
		}
		for _, id := range batch {
			var v volume
			if n := slices.IndexFunc(listed, func(v volume) bool { return v.ID == id }); n >= 0 {
				v = listed[n]
			} else if v, err = c.volume(ctx, id); errors.Is(err, ErrNotFound) {
				v.Attachments = []VolumeAttachment{{}}
			} else if err != nil {
				return nil, err
			}
			v.ID = id
			volumes = append(volumes, v)
		}
	}
	return volumes, nil
}

// summariesOf lists volumes, with one request for every 50. It omits those that Cinder does not list.
func (c *Client) summariesOf(ctx context.Context, ids []string) ([]VolumeSummary, error) {
	var volumes []VolumeSummary
	for batch := range slices.Chunk(ids, idsPerRequest) {
		listed, err := listVolumes[VolumeSummary](ctx, c, batch)
		if err != nil {
			return nil, err
		}
		volumes = append(volumes, listed...)
	}
	return volumes, nil
}

// listVolumes lists the volumes with the given IDs. For an administrator, Cinder evaluates a filter's value as a Python
// literal, and a list matches any of its items (cinder/volume/api.py, check_volume_filters; seen on Cinder 21). That is
// not documented, so only one page is read, and the result may lack volumes.
func listVolumes[T row](ctx context.Context, c *Client, volumes []string) ([]T, error) {
	ids, _ := json.Marshal(volumes) // strings cannot fail
	r := request{op: "list volumes", service: blockStorage, path: "volumes/detail",
		query: url.Values{"all_tenants": {"1"}, "id": {string(ids)}, "limit": {strconv.Itoa(len(volumes))}}}
	return listUntil(ctx, c, r, "volumes", func([]T) bool { return true })
}

func (c *Client) volume(ctx context.Context, id string) (volume, error) {
	r := request{op: "show volume " + id, service: blockStorage, path: "volumes/" + url.PathEscape(id)}
	return get[volume](ctx, c, r, "volume")
}
