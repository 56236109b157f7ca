package disks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

const (
	chooseLocal = "confirm the wait, or accept BLANK disks with " + rules.Evacuate + ": " +
		"nova-evac setup --apply --set local_disks=" + rules.Leave
	confirmWait = "confirm the wait: nova-evac setup --apply --set local_disks=" + rules.Leave
	// MonitorLog is the advice for a host whose monitor cannot look.
	MonitorLog = "On the host, check the storage, and the log: journalctl -u nova-evac-instance-monitor"
)

// Message returns the warning about the trouble. hosts names those that have it in a sentence.
func (t Trouble) Message(hosts string) record.Message {
	m := record.Message{Reason: record.ReasonUnprotected, Action: t.Remedy()}
	switch t.Kind {
	case Departed:
		m.Problem = fmt.Sprintf("The storage %s of %s is no longer used by %s.",
			record.Foreign(t.Storage), t.Peer, hosts)
		m.Next = "New disks there are not shared, and the old ones may not be evacuated."
	case Blinded:
		m.Problem = fmt.Sprintf("The instance monitor can no longer look for disks on %s (%s).", hosts,
			record.Foreign(t.Error))
		m.Next = "The storage may be lost there, and instances with such disks may not be evacuated."
	case Contradicted:
		m.Problem = "The monitors contradict the declaration of shared disks for " + hosts + "."
		m.Next = "Other hosts of the aggregate use another storage. While a monitor is silent, that can cost disks."
	case Unreachable:
		m.Problem = "Running instances of " + hosts + " would not be evacuated."
		m.Next = "No usable host shares their disks, so they would wait for their host."
		if t.Lack != LacksNothing {
			m.Next = "No monitor confirms who shares their disks. A declaration suffices only if it has all hosts."
		}
	case NotChosen:
		m.Problem = "Running instances of " + hosts + " would not be evacuated."
		m.Next = "Their disks may be local, so they would wait for their host."
		if t.Lack == LacksNothing {
			m.Next = "No other host finds their disks, so they would wait for their host."
		}
	case Blind:
		m.Problem = fmt.Sprintf("The instance monitor cannot look for disks on %s (%s).", hosts, record.Foreign(t.Error))
		m.Next = "No instance with a shared disk is evacuated to such a host, " +
			"and nova-evac has to choose among the others."
	}
	if t.Kind.NeedsInstance() && t.LookFault() != "" {
		m.Next = t.LookFault() + ", so they would wait for their host."
	}
	return m
}

// LookFault returns a clause with the reason why a monitor cannot look, or "" if none has given one.
func (t Trouble) LookFault() string {
	switch {
	case t.Error != "":
		return "The monitor there cannot look for their disks (" + record.Foreign(t.Error) + ")"
	case t.OtherError != "":
		return "The monitor of another host cannot look for their disks (" + record.Foreign(t.OtherError) + ")"
	}
	return ""
}

// Remedy returns the steps of which each ends the trouble, the harmless ones first.
func (t Trouble) Remedy() string {
	install := InstallMonitors
	if t.Lack == LacksParameter {
		install = record.Steps(install, "Then have them asked: nova-evac setup --apply --set instance_monitor=yes")
	}
	switch {
	case t.Kind == Departed:
		return record.Steps("Check the mount of Nova's instances, and images_rbd_pool.",
			"If the change is intended, delete the old mark on "+cmp.Or(t.Peer, "another host")+": "+t.deleteMark())
	case t.Kind == Contradicted:
		return "Check the mount of Nova's instances, and images_rbd_pool. " +
			"If they are right, take the declaration back: " +
			"openstack aggregate unset --property " + rules.SharedDisks + " AGGREGATE"
	case t.Kind == NotChosen && t.LookFault() != "":
		return record.Steps(MonitorLog, "If the disks are local, "+confirmWait)
	case t.LookFault() != "":
	case t.Kind == Unreachable && t.Lack == LacksNothing:
		return "Enable or add a host with the same storage. To see who has it: nova-evac check"
	case t.Kind == Unreachable:
		return "Install nova-evac-compute, and " + install
	case t.Kind == NotChosen && t.Lack == LacksNothing:
		return record.Steps("If the disks should be on Ceph or NFS, check the host's mount, and images_rbd_pool.",
			"If they are local, "+chooseLocal)
	case t.Kind == NotChosen:
		return record.Steps("If the disks are on Ceph or NFS, "+install, "If they are local, "+chooseLocal)
	}
	return MonitorLog
}

func (t Trouble) deleteMark() string {
	if t.IsCeph {
		return "rados -p POOL rmomapkey nova-evac.marks HOST"
	}
	return "rm INSTANCES_PATH/.nova-evac-marks/HOST@*"
}

// TroubleGroup is the hosts that have one trouble, in the order of their names.
type TroubleGroup struct {
	Trouble
	Hosts []string
}

// Grouped returns each distinct trouble with its hosts. troubles are by host.
func Grouped(troubles map[string]Trouble) (groups []TroubleGroup) {
	for _, host := range slices.Sorted(maps.Keys(troubles)) {
		n := slices.IndexFunc(groups, func(g TroubleGroup) bool { return g.Trouble == troubles[host] })
		if n < 0 {
			n, groups = len(groups), append(groups, TroubleGroup{Trouble: troubles[host]})
		}
		groups[n].Hosts = append(groups[n].Hosts, host)
	}
	return groups
}

// Warning returns the message about the group.
func (g TroubleGroup) Warning() record.Message { return g.Message(hostname.Few(g.Hosts)) }
