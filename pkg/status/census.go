package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Census accounts for the compute hosts of the cluster that have no entry of their own.
type Census struct {
	// Hosts is the number of all compute hosts. Protected counts those that are proven to be fine, and not disarmed.
	Hosts     int `json:"hosts"`
	Protected int `json:"protected"`
	// Names and ProtectedNames list the hosts that those two count.
	Names          []string `json:"names,omitempty"`
	ProtectedNames []string `json:"protected_names,omitempty"`
	// Draining are the protected hosts that have nova.DrainReason.
	Draining []string `json:"draining,omitempty"`
	// LocalDisks are the hosts with the cause LocalDisksNotChosen. Any other entry of such a host replaces that one.
	LocalDisks []string `json:"local_disks_not_chosen,omitempty"`
	// DiskWarnings are the other hosts that are protected but for their disks.
	DiskWarnings []string `json:"disk_warnings,omitempty"`
	// Storages are the groups of hosts that share their disks, as the instance monitors find them now.
	Storages []disks.Group `json:"storages,omitempty"`
	// Pending are the hosts for which evidence is missing. Each is fine or has an entry within two minutes, or five
	// after it has announced a reboot. The first verdict about its disks can take longer.
	Pending []string `json:"pending,omitempty"`
	// Maintenance are the hosts that are down or not monitored during a maintenance.
	Maintenance []string `json:"maintenance,omitempty"`
	// Waiting are those of them whose instances are down.
	Waiting []Waiting `json:"waiting,omitempty"`
	// Unused are the hosts that an operator has disabled in Nova while they were empty, or has had forgotten.
	Unused []string `json:"unused,omitempty"`
	// Unhealthy are the hosts that evacuations avoid: a health attribute is bad, or libvirt does not answer. They may
	// have an entry, too.
	Unhealthy []string `json:"unhealthy,omitempty"`
	// NovaUnavailable is true if Nova does not list its compute services.
	NovaUnavailable bool `json:"nova_unavailable,omitempty"`
	// Starting is true until the hosts have been checked for the first time.
	Starting bool `json:"starting,omitempty"`
}

// Waiting is a host that has gone off during a maintenance window, with running instances, or that would have been fenced.
type Waiting struct {
	// Host is its name in Nova, and Node that in the cluster.
	Host string `json:"host"`
	Node string `json:"node"`
	// Down is the number of those instances.
	Down int `json:"down"`
	// Spared is true if the host is only silent, so that they may be running.
	Spared bool `json:"spared,omitempty"`
	// WouldBeFenced is true if only the window has kept its power on.
	WouldBeFenced bool `json:"would_be_fenced,omitempty"`
}

// isComplete reports whether the census proves that no host without an entry has instances that are down. A nil census
// claims nothing else: without a cluster there are only records.
func (c *Census) isComplete() bool {
	return c == nil || c.isChecked() && len(c.Pending)+len(c.Maintenance) == 0
}

// isChecked reports whether the hosts have been compared with Nova's services. It is true for a nil census.
func (c *Census) isChecked() bool { return c == nil || !c.NovaUnavailable && !c.Starting }

// gaps returns a sentence for each reason why the census is not complete, each with a leading space.
func (c *Census) gaps() (text string) {
	switch {
	case c == nil:
		return ""
	case c.Starting:
		return " The hosts have not been checked yet."
	case c.NovaUnavailable:
		text = " Nova does not answer, so it is unknown whether instances are down."
	case len(c.Pending) > 0:
		text = " Being checked: " + hostname.Few(c.Pending) + "."
	}
	if len(c.Maintenance) > 0 {
		text += " Not monitored, as configured: " + hostname.Few(c.Maintenance) + "."
	}
	return text
}

// quietHeadline returns the headline if no host has an entry. verdict is its beginning.
func (v Viewer) quietHeadline(verdict string) string {
	c := v.Census
	if c == nil && v.hasReadAll() {
		return verdict + " " + noneDown
	}
	if c == nil || !c.isChecked() {
		return verdict + v.gaps()
	}
	// Such a host is being checked, or has got its record since the records were read.
	hasUnaccounted := c.Protected+len(c.Maintenance)+len(c.Unused) < c.Hosts
	if hasUnaccounted && c.Protected > 0 && verdict == nothingToDo {
		verdict = notKnown
	}
	count := fmt.Sprintf("%d of %d hosts are protected.", c.Protected, c.Hosts+len(v.Warnings.Outside))
	sentences := []string{verdict, count}
	switch {
	case c.Hosts == 0:
		sentences[1] = "No host is protected: the cluster has no compute hosts."
	case c.Protected == 0 && len(c.Maintenance)+len(c.Unused) == c.Hosts:
		sentences[1] = "No host is protected."
	case c.Protected == 0:
		sentences[1] = "No host is known to be protected yet."
	case v.Unread.mayHideUnprotected():
		sentences = []string{verdict}
	case v.hasReadAll() && c.isComplete() && !hasUnaccounted && len(c.Unused)+len(v.Warnings.Outside) == 0:
		sentences = []string{verdict, noneDown, count}
	}
	if c.Protected == 0 && verdict == nothingToDo {
		sentences = sentences[1:]
	}
	text := strings.Join(sentences, " ") + v.gaps()
	if len(c.Unused) > 0 {
		text += " Out of use: " + hostname.Few(c.Unused) + "."
	}
	return text
}

// sharesTextWith returns the first of the hosts before hosts[n] that has the same cause and text, if there is one.
func sharesTextWith(hosts []Host, n int) (first Host, found bool) {
	h := hosts[n]
	at := slices.IndexFunc(hosts[:n], func(other Host) bool {
		return other.Cause == h.Cause && other.WaitingFor == h.WaitingFor
	})
	if h.Phase != Unfenced && h.Phase != Unprotected || h.Cause == "" || at < 0 {
		return Host{}, false
	}
	return hosts[at], true
}

// withoutRepetitions returns the hosts with a text that several of them share only for the first one.
func withoutRepetitions(hosts []Host) []Host {
	short := slices.Clone(hosts)
	for n := range hosts {
		if first, found := sharesTextWith(hosts, n); found {
			short[n].WaitingFor = "See " + first.Host + "."
		}
	}
	return short
}
