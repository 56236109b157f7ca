package nova

import (
	"context"
	"net/url"
	"slices"
)

// This file finds what a rebuild has left in Cinder if it has failed between two calls. For each volume, Nova reserves
// a new attachment, deletes the old one, connects the new one, and completes it (nova/compute/manager.py,
// _do_rebuild_instance; nova/virt/block_device.py, _volume_attach). Neither Nova nor Cinder clears up afterwards:
//
//   - An attachment that is connected and not completed keeps its volume attaching. Cinder then refuses every new one.
//   - An attachment that is only reserved stays beside that of the next rebuild, and outlasts the volume's detachment.

// Attaching is the status of a volume, and of its attachment, from when the storage driver has connected it until Nova
// completes the attachment.
const Attaching VolumeStatus = "attaching"

// Attachment is a Cinder attachment in any state. A volume shows only those that are complete.
type Attachment struct {
	ID       string       `json:"id"`
	Volume   string       `json:"volume_id"`
	Instance string       `json:"instance"`
	Status   VolumeStatus `json:"status"`
}

func (a Attachment) id() string { return a.ID }

// IsComplete reports whether a host has completed the attachment.
func (a Attachment) IsComplete() bool { return a.Status == "attached" }

// IsOnlyReserved reports whether the attachment is connected to no host.
func (a Attachment) IsOnlyReserved() bool { return a.Status == "reserved" }

// attachmentsVersion is Cinder's first microversion that lists attachments (Ocata).
const attachmentsVersion = "3.27"

// Attachments lists the attachments of the volumes of all projects.
func (c *Client) Attachments(ctx context.Context) ([]Attachment, error) {
	return c.attachments(ctx, url.Values{})
}

// attachments avoids the detailed list, which has the storage's credentials.
func (c *Client) attachments(ctx context.Context, query url.Values) ([]Attachment, error) {
	query.Set("all_tenants", "1")
	query.Set("limit", pageSize)
	query.Set("offset", "0")
	r := request{op: "list volume attachments", service: blockStorage, path: "attachments", query: query,
		serviceVersion: attachmentsVersion}
	return list[Attachment](ctx, c, r, "attachments")
}

// HalfAttached returns, by instance, a volume that is attaching for that instance. A multiattach volume may be
// attaching for another one, so it costs further requests. After an error, the result has what was found until then.
func (c *Client) HalfAttached(ctx context.Context, servers []Server) (map[string]string, error) {
	var ids []string
	for _, s := range servers {
		ids = append(ids, s.Volumes...)
	}
	volumes, err := c.summariesOf(ctx, ids)
	found := map[string]string{}
	for _, v := range volumes {
		if VolumeStatus(v.Status) != Attaching {
			continue
		}
		var attachments []Attachment
		if v.Multiattach && err == nil {
			attachments, err = c.attachments(ctx, url.Values{"volume_id": {v.ID}})
		}
		for _, s := range servers {
			if slices.Contains(s.Volumes, v.ID) && v.IsAttachingFor(s.ID, attachments) {
				found[s.ID] = v.ID
			}
		}
	}
	return found, err
}

// IsAttachingFor reports whether a volume of an instance is attaching for that instance. Only a multiattach volume
// needs the attachments.
func (v VolumeSummary) IsAttachingFor(instance string, attachments []Attachment) bool {
	isItsOwn := func(a Attachment) bool { return a.Volume == v.ID && a.Instance == instance && a.Status == Attaching }
	return VolumeStatus(v.Status) == Attaching && (!v.Multiattach || slices.ContainsFunc(attachments, isItsOwn))
}

// DownBackends returns, by volume, the name of its cinder-volume if Cinder lists that as down, and no other one can
// attach the volume. While all services are up, it costs one request.
func (c *Client) DownBackends(ctx context.Context, ids []string) (map[string]string, error) {
	backends, err := c.VolumeBackends(ctx)
	if err != nil || !slices.ContainsFunc(backends, func(b VolumeBackend) bool { return !b.Up }) {
		return nil, err
	}
	volumes, err := c.summariesOf(ctx, ids)
	found := map[string]string{}
	for _, v := range volumes {
		if up, down := v.BackendsAmong(backends); len(up) == 0 && len(down) > 0 {
			found[v.ID] = v.Backend()
		}
	}
	return found, err
}

// ResetVolumeCommand returns the command after which Cinder attaches a volume again.
func ResetVolumeCommand(volume string) string { return "openstack volume set --state in-use " + volume }

// DeleteAttachmentCommand returns the command that deletes an attachment.
func DeleteAttachmentCommand(attachment string) string {
	return "openstack --os-volume-api-version " + attachmentsVersion + " volume attachment delete " + attachment
}
