package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- disks that are on their hosts

// diskChoices is what the operator has chosen for instances whose disks are on their hosts.
type diskChoices struct {
	rules rules.Set
	// areLocal: some instances have local disks, which nobody has given up.
	areLocal bool
	// changing: an operator changes, in an aggregate, whether the hosts share their disks.
	changing bool
	// stops: some instances are to come back stopped, which with oldAPIs not every nova-api can do.
	stops, oldAPIs bool
	sharing
	// givenUp has the instances whose disks an operator has given up. named has those with a blank or stale disk that an
	// alert has named.
	givenUp, named sync.Map
	// dismissed has the hosts whose alerts about disks an operator has dismissed. That ends their other findings too.
	dismissed sync.Map
}

// stayTag is the tag of instances that leaveTagged leaves on their hosts.
const stayTag = "stay"

var leaveTagged = rules.List{{Action: rules.Leave, What: "tag", Name: stayTag}}

// localDiskName is the name of instances that were booted from an image.
const localDiskName = "disk"

// addInstancesThatStay adds, in some worlds, instances that have to stay on their hosts: by a tag, or since their disks
// are there.
func (w *world) addInstancesThatStay(cfg *novasim.Config) {
	if w.chance("tags") < 0.2 {
		w.disks.rules.Instances = leaveTagged
		w.count("tagged instances are left")
		cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 2, Host: w.hosts[0], Tags: []string{stayTag}})
	}
	if w.chance("disks") >= 0.3 && !w.guards.noEphemeral && w.guards.requiredFaults() != slowBoot {
		return
	}
	w.disks.areLocal, w.disks.changing = true, w.chance("changing disks") < 0.5 && !w.config.defaults
	if !w.config.defaults && w.chance("local_disks is set") < 0.5 {
		w.disks.rules.LocalDisks = rules.Leave
	}
	w.count("disks are left on their hosts")
	for n, host := range w.hosts[:2] {
		cfg.Instances = append(cfg.Instances, novasim.Batch{Count: 2 + int(w.chance("on disk")*6)/(n+1), Host: host, Name: localDiskName, FromImage: true})
	}
	cfg.Instances = append(cfg.Instances, novasim.Batch{Host: w.hosts[0], Name: localDiskName, Ephemeral: true},
		novasim.Batch{Host: w.hosts[0], Name: localDiskName, FromImage: true, DataVolume: true},
		novasim.Batch{Host: w.hosts[0], BootVolume: true})
}

// sharedDiskName is the name of instances whose disks are in the storage of shareDisks.
const sharedDiskName = "shared"

func (p *process) EvacuateWithDisk(ctx context.Context, id string) error {
	if p.w.guards.noDiskCheck {
		return p.Evacuate(ctx, id, "")
	}
	return p.evacuate(ctx, id, "", checkedEvacuation)
}

// checkDiskRequest holds a request to the manual's rules for onSharedStorage, and for named hosts.
func (w *world) checkDiskRequest(by, id, dest string, isFlagged bool) {
	hasDisk := w.cloud.Instance(id).HasHostDisk
	switch {
	case isFlagged && !hasDisk:
		w.violate("%s has a host look for the disk of %s, which has only volumes", by, id[:8])
	case isFlagged, !hasDisk, w.isGivenUp(id):
	case dest == "":
		w.violateAs(lostDisk, "%s lets the scheduler send %s anywhere, without a check of its disk", by, id[:8])
	case !w.hasMonitors() && !w.mayHaveGuestOn(id, dest):
		w.violateAs(lostDisk, "%s names %s for %s, although no monitor has said that it has the disk", by, dest, id[:8])
	}
}

// mayHaveGuestOn reports whether an earlier request has reached a host, or has left an allocation there.
func (w *world) mayHaveGuestOn(id, host string) bool {
	allocated, _ := novasim.Direct{Cloud: w.cloud}.AllocatedHosts(context.Background(), id)
	isOfInstance := func(m novasim.Migration) bool { return m.Instance == id }
	return slices.Contains(allocated, host) || slices.ContainsFunc(w.cloud.Migrations(host), isOfInstance)
}

// changeAggregates has an operator say of all hosts that they share their disks, or do not.
func (w *world) changeAggregates(about string) {
	if !w.disks.changing {
		return
	}
	shared := map[bool]string{true: "true", false: "false"}[w.chance("shared "+about) < 0.5]
	w.log("an operator says of the hosts' disks: shared %s", shared)
	w.count("an aggregate changes")
	w.cloud.SetAggregate(nova.Aggregate{Name: "storage", Hosts: w.hosts, Metadata: map[string]string{rules.SharedDisks: shared}})
}

// retag has users change the tags of some instances that rules look at.
func (w *world) retag(about string) {
	if w.disks.rules.Instances == nil || w.disks.stops {
		return
	}
	w.count("users change tags")
	for _, i := range w.cloud.State().Instances {
		switch kind := w.chance(about + i.ID); {
		case kind < 0.3:
			_ = w.cloud.SetTags(i.ID, stayTag)
		case kind < 0.6:
			_ = w.cloud.SetTags(i.ID)
		}
	}
}

// mayWaitForHost reports whether an instance may have to wait for its host: with its disk, or by a rule. Users change
// tags, so any instance may have had the tag when its host was evacuated.
func (w *world) mayWaitForHost(i novasim.InstanceState) bool {
	return w.disks.rules.Instances != nil && !w.disks.stops || i.HasHostDisk || w.mustArriveStopped(i) && w.disks.oldAPIs
}

// checkReboot notes harm if a supervisor reboots a guest that runs, and a violation if the guest would have no network.
func (w *world) checkReboot(by, id string) {
	i := w.cloud.Instance(id)
	// The cloud lists the guest of an instance that has arrived stopped, although Nova has powered it off.
	off := (i.ArrivedOff || i.CrashStopped && i.VMState == "stopped") && slices.Equal(i.GuestsOn, []string{i.Host})
	if len(i.GuestsOn) > 0 && !off {
		h := w.env.diagnose(guestRebooted, id, fmt.Sprintf("%s reboots it, and it runs on %v", by, i.GuestsOn), w.cloud.Causes(id).Started)
		if w.cloud.Now().Sub(i.Up) <= apiTime {
			h.cause = justStarted
		}
		w.noteHarm(h)
	}
	if i.Unplugged && i.Host != "" { // Nova refuses to reboot one that its user has just shelved
		w.violate("%s reboots %s, whose port or volume is bound to another host", by, id[:8])
	}
}
