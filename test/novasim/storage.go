package novasim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has the instance storage: where the root and ephemeral disks are that are no volumes, and which of them hold
// their users' data. Only an evacuation looks for a disk. A migration takes it along, and a guest that starts again on
// its host has the disk that it had, even if the mount has gone.

// store is a directory, or a pool in Ceph.
type store struct {
	kind  instancemonitor.StorageKind
	disks map[string]*disk     // by instance
	marks map[string]time.Time // by host
	// silentMarks has each host's last silent mark, which its present one may be.
	silentMarks map[string]time.Time
}

func newStore() *store {
	return &store{kind: instancemonitor.Files, disks: map[string]*disk{}, marks: map[string]time.Time{},
		silentMarks: map[string]time.Time{}}
}

// disk is all that one store has of an instance.
type disk struct {
	in      *store // nil once it is deleted
	content content
}

type content int

const (
	usersData content = iota // an instance has one such disk at most
	staleData
	blank
)

func (s *store) put(id string, d *disk) {
	d.remove(id)
	s.disks[id], d.in = d, s
}

func (d *disk) remove(id string) {
	if d.in != nil && d.in.disks[id] == d {
		delete(d.in.disks, id)
	}
	d.in = nil
}

// storage is a host's part of the instance storage.
type storage struct {
	// own is the directory on the host's own disk. A mount hides it.
	own *store
	// named is what HostChange.Storage has given the host, or nil.
	named       *store
	name        string
	isUnmounted bool
	hangs       bool
	changed     time.Time // when the mount last came or went
	// used has the disk of each of the host's domains.
	used map[string]*disk
}

// visible returns the store in which nova-compute looks now.
func (s *storage) visible() *store {
	if s.named == nil || s.isUnmounted && s.named.kind == instancemonitor.Files {
		return s.own
	}
	return s.named
}

// sharesWith reports whether a host finds the disks of another one.
func (h *host) sharesWith(other *host) bool { return h.storage.visible() == other.storage.visible() }

// changeStorage applies the fields of a change that are about the instance storage.
func (c *Cloud) changeStorage(h *host, change HostChange) {
	if change.Storage != "" {
		c.moveStorage(h, change.Storage, change.StorageKind)
	}
	if change.Mounted != nil {
		h.storage.isUnmounted, h.storage.changed = !*change.Mounted, c.now
	}
	if change.StorageHangs != nil {
		h.storage.hangs = *change.StorageHangs
		h.setHang(h.hang) // the rebuilds that have waited go on
	}
}

// moveStorage makes it as if a host had always had a storage: its instances' disks and its mark are there.
func (c *Cloud) moveStorage(h *host, name string, kind instancemonitor.StorageKind) {
	if c.stores[name] == nil {
		c.stores[name] = newStore()
	}
	to := c.stores[name]
	to.kind = cmp.Or(kind, to.kind)
	marked, hasMarked := h.storage.visible().marks[h.name]
	c.eraseMarks(h)
	if hasMarked { // it may be off now
		to.marks[h.name] = marked
	}
	h.storage.named, h.storage.name = to, name
	for id, d := range h.storage.used {
		if c.byID[id].host == h.name && d.in != nil {
			to.put(id, d)
		}
	}
	c.writeMarks(c.now)
}

// LeaveStaleCopy copies the disks and marks that the host of finds now into the directory on the own disk of the host
// on, as they were age ago. That host finds the copy if it has no Storage, or while that is not Mounted.
func (c *Cloud) LeaveStaleCopy(of, on string, age time.Duration) error {
	defer c.lock()()
	source, h := c.host(of), c.host(on)
	if source == nil || h == nil {
		return fmt.Errorf("no host %s, or no host %s", of, on)
	}
	from, to := source.storage.visible(), h.storage.own
	for id := range from.disks {
		if to.disks[id] == nil {
			to.put(id, &disk{content: staleData})
		}
	}
	for name, written := range from.marks {
		to.marks[name] = written.Add(-age)
	}
	return nil
}

// createDisk gives a new instance its disk.
func (h *host) createDisk(i *instance) {
	if i.hasHostDisk() {
		i.data = &disk{}
		h.storage.visible().put(i.id, i.data)
		h.storage.used[i.id] = i.data
	}
}

// passesDiskCheck is the check of onSharedStorage. Nova looks for the instance's directory, and takes any pool in Ceph
// for shared (nova/virt/libvirt/driver.py, instance_on_disk).
func (h *host) passesDiskCheck(i *instance, source *host) bool {
	s := h.storage.visible()
	if s.kind == instancemonitor.Ceph {
		return true
	}
	return s.disks[i.id] != nil || (!i.hasHostDisk() && h.sharesWith(source))
}

// openDisk gives a rebuilt guest the disk that its host finds, or else a blank one.
func (h *host) openDisk(i *instance) {
	if !i.hasHostDisk() {
		return
	}
	s := h.storage.visible()
	if s.disks[i.id] == nil {
		s.put(i.id, &disk{content: blank})
	}
	h.storage.used[i.id] = s.disks[i.id]
}

// carryDisk has a migration take an instance's disk along.
func (h *host) carryDisk(i *instance, to *host) {
	d := h.storage.used[i.id]
	if d == nil || d.in == nil {
		return
	}
	to.storage.visible().put(i.id, d)
	to.storage.used[i.id] = d
}

// hasOtherDisk reports whether a host has files of an instance that are not those in use on from. It then refuses a
// live migration (nova/virt/libvirt/driver.py, pre_live_migration: DestinationDiskExists).
func (h *host) hasOtherDisk(i *instance, from *host) bool {
	s, used := h.storage.visible(), from.storage.used[i.id]
	return s.kind == instancemonitor.Files && used != nil && s.disks[i.id] != nil && s.disks[i.id] != used
}

// deleteOldDisk is what a returning host does with the files of an instance that was evacuated. It keeps them if the
// host that it asks finds a file that it puts beside them, or does not answer. It leaves Ceph alone
// (nova/compute/manager.py, _is_instance_storage_shared). For an instance that has not left, deleteCopy records the harm.
func (c *Cloud) deleteOldDisk(evacuation *migration, h *host) {
	i := evacuation.of
	s, present := h.storage.visible(), c.host(i.host)
	d, asked := s.disks[i.id], present
	if h.asksRebuilder && present != h {
		asked = cmp.Or(c.host(evacuation.Dest), present)
	}
	isKept := present != nil && (!asked.compute || asked.sharesWith(h))
	if d == nil || s.kind == instancemonitor.Ceph || isKept {
		return
	}
	d.remove(i.id)
	if d == i.data && !i.deleted && present != nil {
		c.deletedDisks = append(c.deletedDisks, Breach{Kind: DataDeleted, Instance: i.id, At: c.now.UTC(), Host: h.name,
			What: "the last copy of its data is deleted by " + h.name, Causes: []Cause{c.cause, i.causes.Evacuated}})
	}
}

// DeletedDisks returns the harm of the kind DataDeleted. Report omits it, since an operator may have given the disk up.
func (c *Cloud) DeletedDisks() []Breach {
	defer c.look()()
	return slices.Clone(c.deletedDisks)
}

// RestoreDisk is what the alert about an instance's blank or stale disk advises. If its host has lost the mount with the
// old disk, the operator mounts that again, and restarts the guests beneath it. Otherwise the old disk is copied.
func (c *Cloud) RestoreDisk(id string) error {
	return c.ask(id, "", "", func(i *instance) error {
		h := c.host(i.host)
		if guests := c.guestsOf(i); len(guests) == 1 { // the operator checks the data in the guest, wherever that runs
			h = c.host(guests[0])
		}
		if h == nil || i.data == nil || i.data.in == nil {
			return fmt.Errorf("instance %s has no host, or no copy of its data", id)
		}
		if h.storage.isUnmounted && h.storage.named == i.data.in {
			h.storage.isUnmounted = false
			for other, d := range h.storage.used {
				if d.in == h.storage.own && h.storage.named.disks[other] != nil {
					h.storage.used[other] = h.storage.named.disks[other]
				}
			}
		}
		if to := h.storage.visible(); to != i.data.in {
			i.data.content, i.data = staleData, &disk{}
			to.put(id, i.data)
		}
		h.storage.used[id] = i.data
		return nil
	})
}

// contentInUse returns the worst of the disks that an instance has on its host, and wherever a guest of it runs.
func (c *Cloud) contentInUse(i *instance) (worst content) {
	if !i.hasHostDisk() {
		return usersData
	}
	for _, h := range c.hosts {
		if d := h.storage.used[i.id]; d != nil && (h.guests[i.id] || h.name == i.host) {
			worst = max(worst, d.content)
		}
	}
	return worst
}
