package monitor

import (
	"context"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/digitalocean/go-libvirt"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has libvirt's calls for a single domain.

const (
	// novaNamespace is followed by the version of Nova's metadata, such as 1.1.
	novaNamespace = "http://openstack.org/xmlns/libvirt/nova/"
	// hangTime is how long a call may occupy a domain before its QEMU is taken to hang.
	hangTime = time.Second
)

// Inspect implements Hypervisor, on the read-only socket.
func (l Libvirt) Inspect(ctx context.Context, id string) (inspection Inspection, err error) {
	err = callDomain(ctx, l.socket(), id, func(daemon *libvirt.Libvirt, domain libvirt.Domain) (err error) {
		inspection, err = inspect(daemon, domain)
		return err
	})
	return inspection, err
}

// inspect reads the time last. If the guest is replaced meanwhile, the new one's state never passes for the old one's.
func inspect(daemon *libvirt.Libvirt, domain libvirt.Domain) (Inspection, error) {
	isBusy, err := hasJob(daemon, domain)
	if err != nil {
		return Inspection{}, fmt.Errorf("read its job: %w", err)
	}
	state, _, err := daemon.DomainGetState(domain, 0)
	if err != nil {
		return Inspection{}, fmt.Errorf("read its state: %w", err)
	}
	definition, err := daemon.DomainGetXMLDesc(domain, 0)
	if err != nil {
		return Inspection{}, fmt.Errorf("read its definition: %w", err)
	}
	return Inspection{
		Created: creationTime(definition), State: protocol.State(state), IsBusy: isBusy,
		HasBlockDevice: hasBlockDevice(definition),
	}, nil
}

// hasJob reports whether a domain migrates, is being saved, or may be doing so behind a QEMU that hangs.
func hasJob(daemon *libvirt.Libvirt, domain libvirt.Domain) (bool, error) {
	// Behind such a QEMU, the next call would hold one of libvirtd's few workers for 30 s, at each poll.
	hangs, err := keepsCallWaiting(daemon, domain)
	if hangs {
		return true, nil
	}
	var job int32
	if err == nil {
		job, _, err = daemon.DomainGetJobStats(domain, 0)
	}
	switch {
	case hasCode(err, libvirt.ErrOperationInvalid): // it does not run
		return false, nil
	case hasCode(err, libvirt.ErrOperationUnsupported): // this is the destination of a migration
		return true, nil
	}
	return libvirt.DomainJobType(job) != libvirt.DomainJobNone, err
}

// keepsCallWaiting reports whether a call has occupied a domain for hangTime. It never waits for QEMU.
func keepsCallWaiting(daemon *libvirt.Libvirt, domain libvirt.Domain) (bool, error) {
	control, _, milliseconds, err := daemon.DomainGetControlInfo(domain, 0)
	isOccupied := libvirt.DomainControlState(control) != libvirt.DomainControlOk
	return isOccupied && milliseconds >= uint64(hangTime.Milliseconds()), err
}

func hasCode(err error, code libvirt.ErrorNumber) bool {
	failure, isOfLibvirt := errors.AsType[libvirt.Error](err)
	return isOfLibvirt && failure.Code == uint32(code)
}

// creationTime returns the time in Nova's metadata of a domain. It is zero unless the definition has exactly one.
func creationTime(definition string) time.Time {
	var domain struct {
		Instances []struct {
			XMLName xml.Name
			Created string `xml:"creationTime"`
		} `xml:"metadata>instance"`
	}
	if xml.Unmarshal([]byte(definition), &domain) != nil {
		return time.Time{}
	}
	var times []string
	for _, instance := range domain.Instances {
		if strings.HasPrefix(instance.XMLName.Space, novaNamespace) {
			times = append(times, instance.Created)
		}
	}
	if len(times) != 1 {
		return time.Time{}
	}
	created, _ := time.Parse(time.DateTime, times[0]) // Nova writes UTC
	return created
}

// hasBlockDevice reports whether a domain's definition has a disk of the type block. A definition that cannot be read
// has no creationTime either, so its guest stays too.
func hasBlockDevice(definition string) bool {
	type disk struct {
		Type string `xml:"type,attr"`
	}
	var domain struct {
		Disks []disk `xml:"devices>disk"`
	}
	return xml.Unmarshal([]byte(definition), &domain) == nil && slices.Contains(domain.Disks, disk{Type: "block"})
}

// CheckAccess implements Hypervisor.
func (l Libvirt) CheckAccess(ctx context.Context) error {
	if l.writableSocket() == l.socket() { // a read-only one would open, and fail each change
		return fmt.Errorf("its path is unknown, because %s does not end in -ro", l.socket())
	}
	return call(ctx, l.writableSocket(), func(*libvirt.Libvirt) error { return nil })
}

func (l Libvirt) writableSocket() string { return strings.TrimSuffix(l.socket(), "-ro") }

// PressPowerButton implements Hypervisor. It avoids the guest's agent, with which a guest could block the call.
func (l Libvirt) PressPowerButton(ctx context.Context, id string) error {
	return callDomain(ctx, l.writableSocket(), id, func(daemon *libvirt.Libvirt, domain libvirt.Domain) error {
		return daemon.DomainShutdownFlags(domain, libvirt.DomainShutdownAcpiPowerBtn)
	})
}

// Destroy implements Hypervisor.
func (l Libvirt) Destroy(ctx context.Context, id string) error {
	return callDomain(ctx, l.writableSocket(), id, (*libvirt.Libvirt).DomainDestroy)
}

// Undefine implements Hypervisor. It keeps a UEFI guest's variables, which the rebuilt guest finds again. It fails for
// a guest that has been suspended, whose memory would be lost.
func (l Libvirt) Undefine(ctx context.Context, id string) error {
	return callDomain(ctx, l.writableSocket(), id, func(daemon *libvirt.Libvirt, domain libvirt.Domain) error {
		return daemon.DomainUndefineFlags(domain, libvirt.DomainUndefineKeepNvram)
	})
}

// callDomain is call for the domain of an instance.
func callDomain(ctx context.Context, socket, id string, use func(*libvirt.Libvirt, libvirt.Domain) error) error {
	bytes, err := hex.DecodeString(strings.ReplaceAll(id, "-", ""))
	if err != nil || len(bytes) != len(libvirt.UUID{}) {
		return fmt.Errorf("%q is no UUID", protocol.Printable(id))
	}
	err = call(ctx, socket, func(daemon *libvirt.Libvirt) error {
		domain, err := daemon.DomainLookupByUUID(libvirt.UUID(bytes))
		if err != nil {
			return err
		}
		return use(daemon, domain)
	})
	if libvirt.IsNotFound(err) {
		return ErrNoDomain
	}
	return err
}
