package nova

import (
	"context"
	"net/url"
	"path"
	"slices"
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
type StaleBindings struct{ Ports, Volumes []string }

// IsZero reports whether all ports and volumes are bound to the instance's host.
func (m StaleBindings) IsZero() bool { return len(m.Ports)+len(m.Volumes) == 0 }

// port is a port in Neutron's JSON.
type port struct {
	ID   string         `json:"id"`
	Host optionalString `json:"binding:host_id"`
}

func (p port) id() string { return p.ID }

// volume is a volume in Cinder's JSON. It lists only the attachments that a host has completed.
type volume struct{ Attachments []volumeAttachment }

type volumeAttachment struct {
	Server string `json:"server_id"`
	Host   string `json:"host_name"`
}

// StaleBindings returns the ports and volumes of an instance that are not bound to its host. It queries Neutron
// once, and Cinder once per volume.
func (c *Client) StaleBindings(ctx context.Context, s Server) (m StaleBindings, err error) {
	op := "list the ports of instance " + s.ID
	query := url.Values{"device_id": {s.ID}, "fields": {"id", "binding:host_id"}}
	ports, err := list[port](ctx, c, request{op: op, service: network, path: "v2.0/ports", query: query}, "ports")
	if err != nil {
		return m, err
	}
	for _, p := range ports {
		if !p.Host.present {
			return m, hidden(op, "to which host port "+p.ID+" is bound", "get_port:binding:host_id")
		}
		if !strings.EqualFold(p.Host.text, s.Host) {
			m.Ports = append(m.Ports, p.ID)
		}
	}
	for _, id := range s.Volumes {
		r := request{op: "show volume " + id, service: blockStorage, path: "volumes/" + url.PathEscape(id)}
		v, err := get[volume](ctx, c, r, "volume")
		if err != nil {
			return m, err
		}
		onItsHost := func(a volumeAttachment) bool { return a.Server == s.ID && strings.EqualFold(a.Host, s.Host) }
		if !slices.ContainsFunc(v.Attachments, onItsHost) {
			m.Volumes = append(m.Volumes, id)
		}
	}
	return m, nil
}
