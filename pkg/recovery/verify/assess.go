package verify

import (
	"errors"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Assessment is what one probe says about an instance, however long ago it arrived. A guest that is still booting is
// assessed as NeedsLook; only a Tracker knows when to believe that.
type Assessment struct {
	State State
	Cause Cause
	// Subject is the port or the volume that Cause is about.
	Subject string
	// Incomplete is true if evidence is missing that a later probe may get.
	Incomplete bool
	// Err is why the instance is Unverified, if a request has failed.
	Err error
}

// Assess interprets the evidence about an instance that was evacuated from the host source.
func Assess(e Evidence, source string) Assessment {
	s := e.Server
	switch {
	case errors.Is(e.ServerErr, nova.ErrNotFound):
		return Assessment{State: Exempt, Cause: Gone}
	case e.ServerErr != nil:
		return Assessment{State: Unverified, Cause: NoNova, Incomplete: true, Err: e.ServerErr}
	case s.VMState == "error" && s.Rebuilding() && !strings.EqualFold(s.Host, source): // as a late request leaves it
		return Assessment{State: NeedsLook, Cause: InError}
	case s.TaskState != "": // ports and volumes may be moving
		return Assessment{State: Unverified, Cause: Busy, Incomplete: true}
	case strings.EqualFold(s.Host, source):
		return Assessment{State: Exempt, Cause: Gone}
	case s.VMState == "error":
		return Assessment{State: NeedsLook, Cause: InError}
	case s.VMState != "active":
		return Assessment{State: Exempt, Cause: Inactive}
	}
	a := e.missing()
	for _, check := range []func() (Cause, string){e.portFault, e.volumeFault, e.guestFault} {
		if cause, subject := check(); cause != "" {
			return Assessment{State: NeedsLook, Cause: cause, Subject: subject, Incomplete: a.Incomplete}
		}
	}
	return a
}

// missing returns the assessment of an instance whose evidence shows no fault.
func (e Evidence) missing() Assessment {
	a := Assessment{State: Working}
	lacks := func(cause Cause, err error) {
		if a.State == Working {
			a.State, a.Cause, a.Err = Unverified, cause, err
		}
		a.Incomplete = a.Incomplete || err != nil && !nova.IsDenied(err)
	}
	if e.GuestErr != nil || e.Guest.Running && e.Guest.Disks == 0 {
		lacks(NoDiagnostics, e.GuestErr)
	}
	if offline := e.Guest.Running && len(e.Guest.NICs) == 0; !offline && e.portsUnknown() {
		lacks(NoNeutron, e.PortsErr)
	}
	if e.volumesUnknown() {
		lacks(NoCinder, e.AttachmentsErr)
	}
	return a
}

// Covers reports whether the evidence includes the source of a cause, and so shows whether that finding still holds.
func (e Evidence) Covers(c Cause) bool {
	switch {
	case e.ServerErr != nil, e.Server.TaskState != "":
		return false
	case c == InError, c == ArrivedInError:
		return true
	case c.isOfPort():
		return !e.portsUnknown()
	case c == VolumeDetached, c == VolumeElsewhere:
		return !e.volumesUnknown()
	}
	return e.GuestErr == nil
}

// portsUnknown also detects a policy that hides ports, which Neutron omits silently.
func (e Evidence) portsUnknown() bool { return e.PortsErr != nil || len(e.Ports) < len(e.Guest.NICs) }

func (e Evidence) volumesUnknown() bool {
	return e.AttachmentsErr != nil ||
		slices.ContainsFunc(e.Attachments, func(a nova.VolumeAttachment) bool { return a.Host == "" })
}

func (e Evidence) portFault() (Cause, string) {
	for _, p := range e.Ports {
		switch {
		case p.Disabled:
		case p.Unbound, !strings.EqualFold(p.Host, e.Server.Host):
			return PortUnbound, p.ID
		case p.Down:
			return PortDown, p.ID
		case p.DownSubport != "":
			return SubportDown, p.DownSubport
		}
	}
	return "", ""
}

// volumeFault ignores the attachments of other instances, which may share a volume.
func (e Evidence) volumeFault() (Cause, string) {
	if e.volumesUnknown() {
		return "", ""
	}
	for _, id := range e.Server.Volumes {
		var here, elsewhere bool
		for _, a := range e.Attachments {
			if a.Volume == id {
				local := strings.EqualFold(a.Host, e.Server.Host)
				here, elsewhere = here || local, elsewhere || !local
			}
		}
		switch {
		case !here:
			return VolumeDetached, id
		case elsewhere:
			return VolumeElsewhere, id
		}
	}
	return "", ""
}

func (e Evidence) guestFault() (Cause, string) {
	g := e.Guest
	enabled := slices.ContainsFunc(e.Ports, func(p nova.Port) bool { return !p.Disabled })
	counted := !slices.ContainsFunc(g.NICs, func(n nova.NIC) bool { return !n.Counted })
	switch {
	case e.GuestErr != nil:
	case !g.Running:
		return NotRunning, ""
	case g.DiskErrors > 0:
		return DiskErrors, ""
	case g.Disks > 0 && g.Writes == 0 && !e.Server.FromImage && len(e.Server.Volumes) > 0:
		return NoWrites, e.Server.Volumes[0]
	case g.Disks > 0 && g.Writes == 0:
		return NoWrites, ""
	case (enabled || len(e.Ports) == 0) && len(g.NICs) > 0 && counted && !slices.ContainsFunc(g.NICs, hasTraffic):
		return NoPackets, ""
	}
	return "", ""
}

// arpFrameSize is the size of an ARP frame that has never left its host, in bytes. A wire pads every frame to 60.
const arpFrameSize = 42

// hasTraffic reports whether an interface has sent a packet, and has received more than ARP from its own host. A guest
// without any network still counts received packets: OVN announces each new port to the host's guests five times (seen
// with OVN 23.03).
func hasTraffic(n nova.NIC) bool {
	return n.SentPackets > 0 && n.ReceivedBytes > arpFrameSize*n.ReceivedPackets
}
