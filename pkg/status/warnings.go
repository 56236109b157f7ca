package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// The causes of the warnings that belong to no entry.
const (
	// FailureSeries: several machines have failed within flapping_time.
	FailureSeries Cause = "failure_series"
	// ControllerDown: a controller has failed, and has not joined the cluster since.
	ControllerDown Cause = "controller_down"
	// OutsideCluster: a host has instances, and is no node of the cluster.
	OutsideCluster Cause = "outside_cluster"
	// BMCMismatch: a host's BMC has another UUID than the host, and may be a stranger's.
	BMCMismatch Cause = "bmc_mismatch"
	// HistoryUnwritable: a controller cannot write its history of outages.
	HistoryUnwritable Cause = "history_unwritable"
	// SourcesUnread: a source of the status has been unread for a while.
	SourcesUnread Cause = "sources_unread"
)

// maxWarned is how many machines or instances one warning lists.
const maxWarned = 10

// Warnings are about the past, about doubts, and about machines other than the cluster's compute hosts. They are no
// entries, because scripts and playbooks take an entry for a host that is not protected now.
type Warnings struct {
	// Failed has the last failure of each machine within FailedWithin, newest first.
	Failed []Failure `json:"failed,omitempty"`
	Series Series    `json:"series,omitzero"`
	// Acknowledged lets an alert end that another controller, or an earlier supervisor, has raised.
	Acknowledged Acknowledged `json:"acknowledged,omitempty"`
	// BMCEntries has the hosts whose BMCs have logged something around their last failure, sorted by name.
	BMCEntries []HostBMCEntries `json:"bmc_entries,omitempty"`
	// DeadControllers have failed, and are still offline. OfflineControllers are the other offline ones: they may have
	// left cleanly, and raise no alert.
	DeadControllers    []string `json:"dead_controllers,omitempty"`
	OfflineControllers []string `json:"offline_controllers,omitempty"`
	// Outside are Nova's hosts that have instances, and are no nodes of the cluster.
	Outside []string `json:"outside,omitempty"`
	// MismatchedBMCs are the hosts with the cause BMCMismatch.
	MismatchedBMCs []string `json:"mismatched_bmcs,omitempty"`
	// OnHeldHosts has the number of instances on each host that was held before its record got a count.
	OnHeldHosts map[string]int `json:"on_held_hosts,omitempty"`
	// History is zero while this supervisor's history is written.
	History HistoryTrouble `json:"history,omitzero"`
}

// HistoryTrouble is why a controller cannot write its history of outages.
type HistoryTrouble struct {
	Controller string `json:"controller"`
	Error      string `json:"error"`
}

// Warning is a lasting trouble that can wait until the morning.
type Warning struct {
	Cause Cause
	// Hosts are the machines that it is about, or only record.AllHosts.
	Hosts []string
	// Text is split into lines by record.Lines.
	Text string
}

// Open returns the warnings that an operator has yet to deal with. A single past failure is none.
func (w Warnings) Open() (open []Warning) {
	if len(w.DeadControllers) > 0 {
		text := record.Steps(
			"Controllers that have failed, and are still down: "+listed(w.DeadControllers)+". "+
				"If more fail, the cluster may lose its quorum, and evacuates nothing.",
			"Check their power and their consoles, then start Pacemaker there. To see the cluster: crm_mon -1")
		open = append(open, Warning{ControllerDown, w.DeadControllers, text})
	}
	if len(w.Series.Hosts) > 0 {
		open = append(open, Warning{FailureSeries, []string{record.AllHosts}, w.Series.String()})
	}
	if len(w.Outside) > 0 {
		text := record.Steps(
			"Hosts with instances outside the cluster: "+listed(w.Outside)+". If one fails, it is not evacuated.",
			"Add them to the cluster. If that is not wanted, list them or their aggregates in ignore_outside_hosts.")
		open = append(open, Warning{OutsideCluster, w.Outside, text})
	}
	if len(w.MismatchedBMCs) > 0 {
		text := record.Steps(
			"Hosts whose BMC has another UUID than their own: "+listed(w.MismatchedBMCs)+". "+
				"If it is another machine's BMC, a fencing leaves the host running.",
			"Check the addresses of their fence devices. If this vendor's BMCs have UUIDs of their own, drill the hosts.")
		open = append(open, Warning{BMCMismatch, w.MismatchedBMCs, text})
	}
	if h := w.History; h.Error != "" {
		text := record.Steps(
			h.Controller+" cannot write its history of outages ("+record.Foreign(h.Error)+"). "+
				"Recoveries are not affected, but a reboot would lose the latest outages there.",
			"Make room on that disk, or repair it. The supervisor then catches up.")
		open = append(open, Warning{HistoryUnwritable, []string{h.Controller}, text})
	}
	return open
}

// hosts returns the machines that the headline warns of.
func (w Warnings) hosts() []string {
	hosts := slices.Concat(w.DeadControllers, w.Outside, w.MismatchedBMCs)
	if w.History.Error != "" {
		hosts = append(hosts, w.History.Controller)
	}
	return hosts
}

// remarks returns the texts that ask for no action, each to be split by record.Lines. A failure whose record is among
// the entries needs none.
func (w Warnings) remarks(entries []Host) (texts []string) {
	isListed := func(f Failure) bool { return slices.ContainsFunc(Named(entries, f.Host), Host.HasRecord) }
	if past := lists.Without(w.Failed, isListed); len(past) > 0 {
		text := w.withBMCEntries(describeFailures(past), past[:min(len(past), maxWarned)])
		texts = append(texts, record.Steps(text, "Once you know why: nova-evac acknowledge --all"))
	}
	if len(w.OfflineControllers) > 0 {
		texts = append(texts, "Controllers that are offline: "+listed(w.OfflineControllers)+".")
	}
	return texts
}

func listed(machines []string) string {
	return hostname.Abridged(slices.SortedFunc(slices.Values(machines), hostname.Compare), maxWarned)
}

func describeFailures(failures []Failure) string {
	var parts, reported []string
	for _, f := range failures {
		part := f.Host + " at " + f.At.UTC().Format("15:04 UTC")
		switch {
		case f.Host == record.AllHosts:
			part = "the whole cluster (a cold start at " + f.At.UTC().Format("15:04 UTC") + ")"
		case f.Evacuated > 0:
			part, reported = part+" ("+instancesOf(f.Evacuated)+" evacuated)", append(reported, f.Host)
		case f.HasBooted:
			part, reported = part+" (it has rebooted)", append(reported, f.Host)
		}
		parts = append(parts, part)
	}
	text := fmt.Sprintf("Failed in the last %.0f hours: %s.", FailedWithin.Hours(), hostname.Abridged(parts, maxWarned))
	if len(reported) == 0 {
		return text
	}
	return record.Steps(text, "To see how long instances were down: nova-evac report "+reported[0])
}

// Notes renders the warnings that belong to none of the hosts. It returns "" if there are none.
func Notes(hosts []Host, view Viewer) string {
	var b strings.Builder
	write := func(text string) {
		lines := commandLines(record.Lines(text), view)
		b.WriteString(screen.Note(lines[0], view.Terminal))
		for _, line := range lines[1:] {
			b.WriteString(screen.Indented(line, screen.Plain, view.Terminal))
		}
	}
	for _, w := range view.Warnings.Open() {
		write(w.Text)
	}
	for _, text := range view.Warnings.remarks(hosts) {
		write(text)
	}
	return b.String()
}
