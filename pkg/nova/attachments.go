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
	attachments, err := c.VolumeAttachments(ctx, s.Volumes)
	if err != nil {
		return m, err
	}
	for _, id := range s.Volumes {
		onItsHost := func(a VolumeAttachment) bool {
			return a.Volume == id && a.Instance == s.ID && strings.EqualFold(a.Host, s.Host)
		}
		if !slices.ContainsFunc(attachments, onItsHost) {
			m.Volumes = append(m.Volumes, id)
		}
	}
	return m, nil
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
// does not have, or hides, gets one attachment without an instance or a host. Each volume that the list lacks is
// fetched by its ID.
func (c *Client) VolumeAttachments(ctx context.Context, volumes []string) ([]VolumeAttachment, error) {
	var attachments []VolumeAttachment
	for batch := range slices.Chunk(volumes, idsPerRequest) {
		listed, err := c.listVolumes(ctx, batch)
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
			for _, a := range v.Attachments {
				a.Volume = id
				attachments = append(attachments, a)
			}
		}
	}
	return attachments, nil
}

// listVolumes lists the volumes with the given IDs. For an administrator, Cinder evaluates a filter's value as a Python
// literal, and a list matches any of its items (cinder/volume/api.py, check_volume_filters; seen on Cinder 21). That is
// not documented, so only one page is read, and the result may lack volumes.
func (c *Client) listVolumes(ctx context.Context, volumes []string) ([]volume, error) {
	ids, _ := json.Marshal(volumes) // strings cannot fail
	r := request{op: "list volumes", service: blockStorage, path: "volumes/detail",
		query: url.Values{"all_tenants": {"1"}, "id": {string(ids)}, "limit": {strconv.Itoa(len(volumes))}}}
	return listUntil(ctx, c, r, "volumes", func([]volume) bool { return true })
}

func (c *Client) volume(ctx context.Context, id string) (volume, error) {
	r := request{op: "show volume " + id, service: blockStorage, path: "volumes/" + url.PathEscape(id)}
	return get[volume](ctx, c, r, "volume")
}
