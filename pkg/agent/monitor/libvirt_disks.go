package monitor

import (
	"context"
	"encoding/xml"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/digitalocean/go-libvirt"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file finds the guests that a running nova-compute has built. Their disks show which storage it uses.

// diskNames are Nova's names of the disks that follow images_type, as in look.py. A config drive need not.
var diskNames = []string{"disk", "disk.eph0", "disk.local"}

// guestDisk is where Nova has put a guest's root disk or ephemeral disk.
type guestDisk struct {
	kind protocol.StorageKind
	// place is the value of instances_path, images_rbd_pool or images_volume_group.
	place string
	// servers has the host:port of each monitor of a Ceph cluster.
	servers []string
}

// disksBuiltBy returns the disks of the running guests that a nova-compute has defined and started. They count also
// with an error.
func (l Libvirt) disksBuiltBy(ctx context.Context, nova processID) (disks []guestDisk, _ error) {
	err := call(ctx, l.socket(), func(daemon *libvirt.Libvirt) error {
		domains, _, err := daemon.ConnectListAllDomains(1, libvirt.ConnectListDomainsActive)
		if err != nil {
			return fmt.Errorf("list the domains: %w", err)
		}
		for _, domain := range domains {
			guest, err := readQEMU("/proc", filepath.Join(filepath.Dir(l.socket()), "qemu", domain.Name+".pid"))
			if err != nil || !guest.hasBootedAfter(nova) { // that spares libvirt a call for most guests
				continue
			}
			if definition, err := daemon.DomainGetXMLDesc(domain, 0); err == nil &&
				guest.isDefinedBy(nova, definition) {
				disks = append(disks, disksOf(idOf(domain), definition)...)
			}
		}
		return ctx.Err()
	})
	return disks, err
}

// qemu is the process of a guest.
type qemu struct {
	id        processID
	arguments []string
}

// readQEMU reads the process in one of libvirt's PID files.
func readQEMU(proc, pidFile string) (qemu, error) {
	text, err := os.ReadFile(pidFile)
	if err != nil {
		return qemu{}, err
	}
	pid := strings.TrimSpace(string(text))
	r := &procReader{dir: filepath.Join(proc, pid)}
	sinceBoot, _ := r.origin()
	arguments := r.list("cmdline")
	return qemu{processID{pid, sinceBoot}, arguments}, r.err
}

// hasBootedAfter is false for a guest that has been migrated here or resumed, because its definition then names the
// storage of another nova-compute. It is also false for a process that is no guest, as if libvirtd has other PIDs.
func (q qemu) hasBootedAfter(nova processID) bool {
	return q.id.sinceBoot > nova.sinceBoot && slices.Contains(q.arguments, "-uuid") &&
		!slices.Contains(q.arguments, "-incoming")
}

// isDefinedBy reports whether Nova has dated a definition between the start of nova-compute and that of the guest. An
// earlier one was started by virsh. A later date is that of an attached port, which leaves the disks as they were.
func (q qemu) isDefinedBy(nova processID, definition string) bool {
	created := creationTime(definition)
	return created.After(nova.started()) && !created.After(q.id.started())
}

// disksOf returns the disks in an instance's definition that have the names that Nova gives them
// (nova/virt/libvirt/imagebackend.py).
func disksOf(id, definition string) (disks []guestDisk) {
	var domain struct {
		Sources []diskSource `xml:"devices>disk>source"`
	}
	if xml.Unmarshal([]byte(definition), &domain) != nil {
		return nil
	}
	for _, source := range domain.Sources {
		for _, name := range diskNames {
			if disk, isThatDisk := source.as(id, name); isThatDisk {
				disks = append(disks, disk)
			}
		}
	}
	return disks
}

// diskSource is the element source of a disk. It has one of File, Device and Protocol.
type diskSource struct {
	File     string `xml:"file,attr"`
	Device   string `xml:"dev,attr"`
	Protocol string `xml:"protocol,attr"`
	Name     string `xml:"name,attr"`
	Hosts    []struct {
		Name string `xml:"name,attr"`
		Port string `xml:"port,attr"`
	} `xml:"host"`
}

// as returns the source's storage, if it is the instance's disk of that name.
func (s diskSource) as(id, name string) (_ guestDisk, isThatDisk bool) {
	directory, isFile := strings.CutSuffix(s.File, "/"+id+"/"+name)
	group, isVolume := strings.CutSuffix(s.Device, "/"+id+"_"+name)
	pool, isImage := strings.CutSuffix(s.Name, "/"+id+"_"+name)
	switch {
	case isFile:
		return guestDisk{kind: protocol.Files, place: filepath.Clean(directory)}, true
	case isVolume:
		return guestDisk{kind: protocol.LVM, place: strings.TrimPrefix(group, "/dev/")}, true
	case isImage && s.Protocol == "rbd":
		disk := guestDisk{kind: protocol.Ceph, place: pool}
		for _, host := range s.Hosts {
			disk.servers = append(disk.servers, net.JoinHostPort(host.Name, host.Port))
		}
		return disk, true
	}
	return guestDisk{}, false
}
