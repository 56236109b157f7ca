package forecast

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file finds the volumes that cannot follow their instance. A rebuild creates a new attachment, deletes the old
// one, and then connects the new one (nova/compute/manager.py, _do_rebuild_instance). Each step can be refused.

// examineVolumes adds the evidence about the volumes of an instance on a host.
func (c *Cloud) examineVolumes(e evidence, host string, i nova.Server) {
	for _, id := range i.Volumes {
		v, listed := c.Volumes.Value[id]
		if !listed {
			if c.Volumes.Err == nil {
				e.add(volumeMissing, "volume "+id)
			}
			continue
		}
		switch status := nova.VolumeStatus(v.Status); {
		case status.InError():
			e.add(volumeError, "volume "+id+" is "+v.Status)
		case i.VMState == "error" && i.TaskState == "" && v.IsAttachingFor(i.ID, c.Attachments.Value):
			e.add(volumeHalfAttached, "volume "+id)
		case !status.Attachable():
			e.add(volumeBusy, "volume "+id+" is "+v.Status)
		}
		switch {
		case !hasSurplusAttachment(v, i):
		case i.TaskState != "" || i.VMState == "resized": // both attachments may be in use
			e.add(volumeMigrating, "volume "+id)
		default:
			e.add(volumeAttachedTwice, "volume "+id)
		}
		switch up, down := v.BackendsAmong(c.Backends.Value); {
		case len(up) == 0 && len(down) > 0 && !allOn(host, down):
			e.add(volumeServiceDown, v.Backend())
		case len(up)+len(down) > 0 && allOn(host, up):
			e.add(volumeOnHost, "volume "+id+" is on "+v.Backend())
		}
		if v.Encrypted {
			e.add(volumeEncrypted, "volume "+id)
		}
	}
}

// hasSurplusAttachment reports whether a volume keeps an attachment after Nova has deleted that of the instance. Unless
// the volume is multiattach, Cinder then refuses to connect the new one: "duplicate connectors detected"
// (cinder/volume/api.py, attachment_update).
func hasSurplusAttachment(v nova.VolumeSummary, i nova.Server) bool {
	foreign := slices.ContainsFunc(v.Attachments, func(a nova.VolumeDevice) bool { return a.Server != i.ID })
	return !v.Multiattach && (len(v.Attachments) > 1 || foreign)
}

// allOn reports whether none of the services runs on a machine other than the compute host.
func allOn(host string, backends []nova.VolumeBackend) bool {
	return !slices.ContainsFunc(backends, func(b nova.VolumeBackend) bool { return !hostname.Matches(b.Host(), host) })
}

// cinder is the part of *nova.Client that queryVolumes calls.
type cinder interface {
	VolumeSummaries(ctx context.Context) (map[string]nova.VolumeSummary, error)
	VolumeBackends(ctx context.Context) ([]nova.VolumeBackend, error)
}

// listedRootOf reports whether an instance's root disk is a volume by Cinder's list, which saves a request to Nova.
// isShown is false unless that list has the device of each of the instance's volumes.
func (c *Cloud) listedRootOf(i nova.Server) (isOnVolume, isShown bool) {
	hasDevice := func(a nova.VolumeDevice) bool { return a.Server == i.ID && a.Device != "" }
	for _, id := range i.Volumes {
		volume := c.Volumes.Value[id]
		if !slices.ContainsFunc(volume.Attachments, hasDevice) {
			return false, false
		}
		isOnVolume = isOnVolume || volume.IsRootOf(i)
	}
	return isOnVolume, true
}

// queryVolumes fills in the volumes and, if Cinder shows which service manages them, the services.
func (c *Cloud) queryVolumes(ctx context.Context, client cinder) {
	c.Volumes = ResultOf(client.VolumeSummaries(ctx))
	for _, v := range c.Volumes.Value {
		if v.Backend() != "" {
			c.Backends = ResultOf(client.VolumeBackends(ctx))
			return
		}
	}
}
