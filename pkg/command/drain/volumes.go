package drain

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file finds the guests that need a source although they do not run there: Cinder's LVM backend keeps their
// volumes on its own machine, and no migration moves those.

// volumeUser is an instance with a guest, one of whose volumes a source stores.
type volumeUser struct {
	nova.Server
	source, volume string
}

// findStorage notes which of Cinder's pools are on the sources, and warns of those that may be.
func (d *Drain) findStorage(pools map[string]nova.VolumePool) {
	const unknown = "it is unknown whether the hosts store volumes of running guests: "
	d.localPools = map[string]string{}
	for name, pool := range pools {
		source := cmp.Or(d.sourceNamed(pool.LVMHost), d.sourceNamed(nova.VolumeBackend{Name: name}.Host()))
		if pool.LVMHost != "" && source != "" {
			d.localPools[name] = source
		}
	}
	if err := d.cloud.Volumes.Err; err != nil && !nova.LacksService(err) {
		d.note(unknown + nova.MessageOf(err))
	}
	for _, server := range d.cloud.ListedInstances() {
		for _, id := range server.Volumes {
			v, isListed := d.cloud.Volumes.Value[id]
			source := d.sourceNamed(nova.VolumeBackend{Name: v.Pool}.Host())
			switch {
			case !isListed, !server.HasGuest(), pools[v.Pool].IsCeph, d.localPools[v.Pool] != "":
			case v.Pool == "":
				d.note(unknown + "Cinder hides their backends")
			case source != "":
				d.note(fmt.Sprintf("running guests have volumes of %s, and Cinder does not show where those are stored. "+
					"If that is on %s, the guests lose them while it is off", v.Backend(), source))
			}
		}
	}
}

// sourceNamed returns the source that Cinder knows by a name, or "".
func (d *Drain) sourceNamed(name string) string {
	for _, host := range d.Hosts {
		if name != "" && hostname.Matches(name, host) {
			return host
		}
	}
	return ""
}

// observeVolumeUsers reads who uses the sources' pools now. It sends no request if they have none.
func (d *Drain) observeVolumeUsers(ctx context.Context) error {
	if len(d.localPools) == 0 {
		return nil
	}
	volumes, err := d.Nova.VolumeSummaries(ctx)
	if err != nil {
		return err
	}
	attached := map[string]volumeUser{}
	for _, id := range slices.Sorted(maps.Keys(volumes)) {
		for _, a := range volumes[id].Attachments {
			if source := d.localPools[volumes[id].Pool]; source != "" && a.Server != "" {
				attached[a.Server] = volumeUser{source: source, volume: id}
			}
		}
	}
	ids := slices.Sorted(maps.Keys(attached))
	servers, err := d.showEach(ctx, ids)
	if err != nil {
		return err
	}
	d.volumeUsers = nil
	for _, id := range ids {
		user := attached[id]
		user.Server = servers[id]
		if user.HasGuest() || user.Starting() {
			d.volumeUsers = append(d.volumeUsers, user)
		}
	}
	return nil
}

func (u volumeUser) entry(mayGoDown bool) Entry {
	e := Entry{ID: u.ID, Name: cmp.Or(u.Name, u.ID), Host: u.source, State: Blocks, MayGoDown: mayGoDown,
		Cause: VolumeOnHost, Why: fmt.Sprintf("%s stores its volume %s, which no live migration moves", u.source, u.volume)}
	if mayGoDown {
		e.State = GoesDown
		e.Why += ". Its guest loses that disk, and is not started again"
	} else {
		e.Choices, e.mayBeAccepted = "Move the volume: openstack volume migrate --host HOST@BACKEND#POOL "+u.volume, true
	}
	return e
}
