package verify

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Reason classifies a result for records, JSON and metrics. It is empty for an instance that works or is exempt.
func (r Result) Reason() record.Reason {
	switch {
	case r.State == Starting:
		return record.ReasonVerifying
	case r.State == Unverified:
		return record.ReasonNotVerified
	case r.State != NeedsLook:
		return ""
	case r.Cause.Certain():
		return record.ReasonInstanceBroken
	}
	return record.ReasonInstanceSuspect
}

// Explanation is a finding in words.
type Explanation struct {
	// Evidence is what was observed, and LikelyCause what usually lies behind it. Both are whole sentences.
	Evidence    string `json:"evidence"`
	LikelyCause string `json:"likely_cause"`
	// Commands show whether that is so. Each is a purpose, a colon and a command.
	Commands []string `json:"commands"`
}

// String returns the explanation on one line, in the form of a record's text.
func (e Explanation) String() string {
	return e.Evidence + " " + e.LikelyCause + " " + record.Steps(e.Commands...)
}

// Explain describes a result that needs a look.
func (r Result) Explain() Explanation {
	id, host, subject := cmp.Or(r.Instance, "INSTANCE"), cmp.Or(r.Host, "HOST"), cmp.Or(r.Subject, "ID")
	console := "To read its console: openstack console log show " + id
	agents := "To check the agents: openstack network agent list --host " + host
	attachments := "To list the attachments: openstack volume show -c attachments " + subject
	disk := id + "_disk" // as Nova and Cinder name their RBD images by default
	if r.Subject != "" {
		disk = "volume-" + r.Subject
	}
	switch r.Cause {
	case InError:
		return Explanation{"Nova has the instance in error.",
			"An operation on " + host + " has failed since the evacuation.",
			[]string{"To see the fault: openstack server show -c fault " + id}}
	case ArrivedInError:
		return Explanation{"It has arrived, but Nova has it in error.",
			"Likely cause: Nova has lost the last writes of its evacuation. " +
				"nova-evac resets it to active if its guest runs, unless an operator holds its old host.",
			[]string{"To see the fault: openstack server show -c fault " + id}}
	case SecondGuest:
		other := cmp.Or(r.Subject, "another host")
		return Explanation{fmt.Sprintf("DANGER: beside its guest on %s, an evacuation may have started one on %s.",
			host, other),
			"A request has arrived after its retry, or twice. Two guests corrupt their disk.",
			[]string{fmt.Sprintf("To see whether it runs, on %s: virsh domstate %s", other, id),
				fmt.Sprintf("To end the one that Nova does not know, on %s: virsh destroy %s", other, id), console}}
	case PortUnbound:
		return Explanation{fmt.Sprintf("No network: port %s is not bound to %s.", subject, host),
			"Likely cause: the host's network agent is down, or the host lacks the port's physical network.",
			[]string{agents, fmt.Sprintf("To bind the port: openstack port set --host %s %s", host, subject)}}
	case PortDown:
		return Explanation{fmt.Sprintf("No network: port %s is down on %s.", subject, host),
			"Likely cause: the host's network agent, such as ovn-controller, has not bound the port.",
			[]string{agents, "To see the port: openstack port show " + subject}}
	case SubportDown:
		return Explanation{fmt.Sprintf("A VLAN is missing: trunk subport %s is down on %s.", subject, host),
			"Likely cause: the host's network agent has wired up the trunk's parent port, but not its subports.",
			[]string{agents, "To see the subport: openstack port show " + subject}}
	case VolumeDetached:
		return Explanation{fmt.Sprintf("No disk: Cinder does not have volume %s attached on %s.", subject, host),
			"Likely cause: an evacuation or a migration did not complete the attachment.", []string{attachments, console}}
	case VolumeElsewhere:
		return Explanation{fmt.Sprintf("Volume %s is attached on %s, and also on another host.", subject, host),
			"Likely cause: the old attachment was not deleted. If a guest runs there too, the volume can be corrupted.",
			[]string{attachments}}
	case NotRunning:
		return Explanation{"The guest does not run on " + host + ", although no user has stopped it.",
			"Likely causes: it has crashed, has shut itself down, or is paused after a disk error.", []string{console}}
	case DiskErrors:
		return Explanation{"The guest's disk has I/O errors.",
			"Likely cause: " + host + " cannot reach the storage.", []string{console}}
	case NoWrites:
		return Explanation{"The guest has not written to any disk.",
			"Likely causes: Ceph still has the disk locked for the dead host, " +
				"or the guest is stuck in its boot. Some guests never write.",
			[]string{console, fmt.Sprintf("To find its disk's POOL, on %s: virsh domblklist %s", host, id),
				"To find a lock's ID and LOCKER: rbd lock ls POOL/" + disk,
				"Only if the lock has the dead host's address: rbd lock rm POOL/" + disk + ` "ID" LOCKER`,
				"Then: openstack server reboot --hard " + id}}
	case NoPackets:
		return Explanation{"The guest has exchanged no packets with its network.",
			"Likely causes: " + host + " has no uplink to that network, or the guest has not configured its interface. " +
				"An idle guest may be healthy: ping it, and a reply resolves this finding.",
			[]string{console, "To check the bridges and uplinks on " + host + ": ovs-vsctl show",
				"To find the address to ping: openstack server show -c addresses " + id}}
	}
	return Explanation{fmt.Sprintf("A later version has found a problem (%s).", record.Foreign(string(r.Cause))),
		"Its controller can explain it.", []string{console}}
}

// Unavailable says why an instance with this cause is Unverified, as a clause.
func (c Cause) Unavailable() string {
	switch c {
	case NoDiagnostics:
		return "Nova's diagnostics are unavailable or forbidden"
	case NoNeutron:
		return "Neutron is unavailable or hides the ports"
	case NoCinder:
		return "Cinder is unavailable or hides the attachments"
	case Busy:
		return "another operation on the instance has not ended"
	}
	return "Nova is unavailable"
}
