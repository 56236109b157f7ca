package disks

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file sorts the hosts into groups, by the marks that their monitors report.

// InstallMonitors is the advice for hosts that share their disks, and have no monitor to show it. It can follow a
// comma.
const InstallMonitors = "run the instance monitor on each host: systemctl enable --now nova-evac-instance-monitor"

// Report is what is known of one host's marks.
type Report struct {
	// Marks are the last ones with a written mark, or zero.
	Marks instancemonitor.Marks
	// Err is why they are not current, or nil.
	Err error
	// Answers is true if the monitor has responded. Err is then why it cannot look.
	Answers bool
}

var errNotYet = errors.New("it has not looked yet")

// ReportOf returns the Report in the result of asking a host's monitor.
func ReportOf(report instancemonitor.Report, err error) Report {
	marks := report.Marks
	switch {
	case err != nil:
		return Report{Err: err}
	case marks == nil:
		return Report{Answers: true, Err: errNotYet}
	case marks.Error != "" && marks.Written.IsZero():
		return Report{Answers: true, Err: instancemonitor.LookError(marks.Error)}
	case marks.Error != "":
		return Report{Answers: true, Err: instancemonitor.LookError(marks.Error), Marks: *marks}
	case marks.Written.IsZero() && marks.Kind != instancemonitor.LVM:
		return Report{Answers: true, Err: errNotYet}
	}
	return Report{Answers: true, Marks: *marks}
}

// Reports has a Report for each host that was asked, by its name in Nova.
type Reports map[string]Report

// ShowMonitors reports whether any host has a monitor.
func (all Reports) ShowMonitors() bool {
	for _, r := range all {
		if r.Answers || !r.Marks.Written.IsZero() {
			return true
		}
	}
	return false
}

// IsCurrent reports whether a host was asked, and its monitor has succeeded in its last look.
func (all Reports) IsCurrent(host string) bool {
	r, wasAsked := all[host]
	return wasAsked && r.Err == nil
}

// LookError returns why the monitor of one of the hosts cannot look, or "" if none has given a reason.
func (all Reports) LookError(hosts []string) string {
	for _, host := range hosts {
		if err := all[host].Err; instancemonitor.IsLookError(err) {
			return err.Error()
		}
	}
	return ""
}

// HasNeverMarked reports whether a host is shown to have no monitor that could find a source's disks: it does not
// answer, and neither its own reports nor the source's storage have had its mark. Without a report of the source,
// nothing is shown.
func (all Reports) HasNeverMarked(host, source string) bool {
	report, wasAsked := all[host]
	isUnheard := wasAsked && !report.Answers && report.Marks.Written.IsZero()
	storage := all[source].Marks
	return isUnheard && !storage.Written.IsZero() && storage.Seen[host].IsZero()
}

// AreCurrent reports whether there are reports, and each monitor has succeeded in its last look.
func (all Reports) AreCurrent() bool {
	for _, r := range all {
		if r.Err != nil {
			return false
		}
	}
	return len(all) > 0
}

// Group is the hosts that use one storage now. Its JSON is part of the output of commands.
type Group struct {
	// Hosts are sorted. If there is only one, no other monitor finds its disks.
	Hosts []string                    `json:"hosts"`
	Kind  instancemonitor.StorageKind `json:"kind"`
	// Name is the storage's path, pool or volume group on the first host.
	Name string `json:"name"`
}

// Storage names the storage in a sentence.
func (g Group) Storage() string {
	switch g.Kind {
	case instancemonitor.Ceph:
		return "the Ceph pool " + g.Name
	case instancemonitor.LVM:
		return "the volume group " + g.Name
	}
	return g.Name
}

// maxLag is how far the mark that one host has read may be behind the one that its writer has reported. They act at
// different moments of an interval, and NFS may cache a file's attributes for another minute.
const maxLag = instancemonitor.MarkInterval * 5 / 2

// View is what the reports show together. With the zero value nothing is known.
type View struct {
	reports Reports
	// Groups are ordered by their first hosts. They lack the hosts whose marks are not current.
	Groups  []Group
	groupOf map[string]int
	// isSeen has the hosts of which another host with current marks finds a mark, of any age.
	isSeen map[string]bool
}

// NewView sorts the hosts into groups. It suffices that one of two hosts finds the other's current mark, so a host that
// has just booted or joined belongs to its group at once.
func NewView(reports Reports) View {
	v := View{reports: reports, groupOf: map[string]int{}, isSeen: map[string]bool{}}
	hosts := slices.DeleteFunc(slices.Sorted(maps.Keys(reports)), func(host string) bool { return !v.IsCurrent(host) })
	var joined links
	for _, reader := range hosts {
		joined.add(reader, reader)
		for writer, mark := range reports[reader].Marks.Seen {
			v.isSeen[writer] = v.isSeen[writer] || writer != reader
			if v.IsCurrent(writer) && reports[writer].Marks.Written.Sub(mark).Abs() <= maxLag {
				joined.add(reader, writer)
			}
		}
	}
	for n, group := range joined.groups() {
		storage := reports[group[0]].Marks.Storage
		v.Groups = append(v.Groups, Group{Hosts: group, Kind: storage.Kind, Name: storage.Name})
		for _, host := range group {
			v.groupOf[host] = n
		}
	}
	return v
}

// IsCurrent reports whether a host's monitor has succeeded in its last look.
func (v View) IsCurrent(host string) bool { return v.reports.IsCurrent(host) }

// Silent returns the hosts that were asked, and whose marks are not current, in order. err is the reason of the first.
func (v View) Silent() (hosts []string, err error) {
	hosts = slices.DeleteFunc(slices.Sorted(maps.Keys(v.reports)), v.IsCurrent)
	if len(hosts) == 0 {
		return nil, nil
	}
	return hosts, v.reports[hosts[0]].Err
}

// HasMarked reports whether a host's monitor is known to have written a mark.
func (v View) HasMarked(host string) bool {
	return !v.reports[host].Marks.Written.IsZero() || v.isSeen[host]
}

// GroupOf returns a host's group, which is zero unless its marks are current.
func (v View) GroupOf(host string) Group {
	if !v.IsCurrent(host) {
		return Group{}
	}
	return v.Groups[v.groupOf[host]]
}

func (v View) areTogether(a, b string) bool {
	return v.IsCurrent(a) && v.IsCurrent(b) && v.groupOf[a] == v.groupOf[b]
}

// markAt returns the time in the mark of writer that reader has found, or zero.
func (v View) markAt(reader, writer string) time.Time { return v.reports[reader].Marks.Seen[writer] }

// markFor returns the mark of a source that a host would find now, or zero. If the source has found the host's latest
// mark, the host has merely looked first, as after the start of their monitors.
func (v View) markFor(host, source string) time.Time {
	if v.areTogether(host, source) && v.markAt(source, host).Equal(v.reports[host].Marks.Written) {
		return v.reports[source].Marks.Written
	}
	return v.markAt(host, source)
}

// HasShared reports whether a host shares its storage with one of the listed hosts, or once did.
func (v View) HasShared(host string, listed []nova.Service) bool {
	isNeighbour := func(s nova.Service) bool { return s.Host != host && !v.markAt(host, s.Host).IsZero() }
	return v.isSeen[host] || slices.ContainsFunc(listed, isNeighbour)
}

// Departures returns the hosts that write their marks elsewhere than before, each with the group that has its old mark.
// A host that has lost its mount is among them after three intervals. If each side has an old mark of the other, as in
// a copy, the larger side has stayed.
func (v View) Departures() map[string]Group {
	left := map[string]Group{}
	for _, group := range v.Groups {
		for _, reader := range group.Hosts {
			for writer := range v.reports[reader].Marks.Seen {
				if !v.IsCurrent(writer) || v.areTogether(reader, writer) {
					continue
				}
				isMutual := !v.markAt(writer, reader).IsZero()
				if hasStayed := isMutual && len(v.GroupOf(writer).Hosts) > len(group.Hosts); !hasStayed {
					left[writer] = group
				}
			}
		}
	}
	return left
}

// Contradicts reports whether a host is declared together with hosts that use another storage, and those are at least
// as many as the declared ones that use its own. The hosts in departed are no evidence against a declaration.
func (v View) Contradicts(host string, declared map[string]bool, departed map[string]Group) bool {
	if !v.IsCurrent(host) {
		return false
	}
	members := map[int]int{} // by group
	for peer := range declared {
		if _, hasLeft := departed[peer]; v.IsCurrent(peer) && !hasLeft {
			members[v.groupOf[peer]]++
		}
	}
	own := v.groupOf[host]
	for group, count := range members {
		if group != own && count >= members[own] {
			return true
		}
	}
	return false
}

// unanswered returns the looks at a source that have only the errors of the hosts whose marks are not current.
func (v View) unanswered(source nova.Service) rules.Looks {
	looks := rules.Looks{By: make(map[string]rules.Look, len(v.reports)), LastMark: source.Updated,
		HasMarked: v.HasMarked(source.Host)}
	if written := v.reports[source.Host].Marks.Written; !written.IsZero() {
		looks.LastMark = written
	}
	for host, r := range v.reports {
		if r.Err != nil && host != source.Host {
			looks.By[host] = rules.Look{Err: r.Err}
		}
	}
	return looks
}

// lookBy returns the look of a host that finds these disks of a source.
func (v View) lookBy(host, source string, found map[string]bool) rules.Look {
	return rules.Look{Kind: v.reports[host].Marks.Kind, Mark: v.markFor(host, source), Found: found}
}

// Expect returns what the monitors would say about the disk of an instance that is in a source's storage. It asks
// nobody. Of a source that has never written a mark, nothing is known.
func (v View) Expect(source nova.Service, id string) rules.Looks {
	looks := v.unanswered(source)
	if !looks.HasMarked && !v.IsCurrent(source.Host) {
		return looks
	}
	found := map[bool]map[string]bool{true: {id: true}, false: {id: false}}
	for host := range v.groupOf {
		hasDisk := !v.markAt(host, source.Host).IsZero()
		if v.IsCurrent(source.Host) {
			hasDisk = v.areTogether(host, source.Host)
		}
		if host != source.Host {
			looks.By[host] = v.lookBy(host, source.Host, found[hasDisk])
		}
	}
	return looks
}
