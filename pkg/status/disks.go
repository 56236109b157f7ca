package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// ReplacedDisk is an evacuated instance whose local disk may have been replaced. Like a Finding, it may lack its ID.
type ReplacedDisk struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	On   string `json:"on"`
	// Accepted is true if it raises no warning: see verify.DiskAccepted.
	Accepted bool `json:"accepted"`
	// Proof is set if the disk was believed to be shared, and its proof has failed. That needs an operator, unless
	// Accepted.
	Proof disks.Proof `json:"proof,omitempty"`
	// Evidence says in a sentence why it has failed, and Advice how to save the old disk.
	Evidence string `json:"evidence,omitempty"`
	Advice   string `json:"advice,omitempty"`
}

func (d ReplacedDisk) needsOperator() bool { return d.Proof != "" && !d.Accepted }

// replacedDisksOf returns the instances that need an operator, then those with a warning, and then the others.
func replacedDisksOf(v verify.Verification) []ReplacedDisk {
	var urgent, warned, accepted []ReplacedDisk
	for _, r := range v.ReplacedDisks() {
		d := ReplacedDisk{ID: r.Instance, Name: r.Name, On: r.Host, Accepted: !r.WarnsOfDisk()}
		if r.Proof.HasFailed() {
			d.Proof, d.Evidence, d.Advice = r.Proof, r.WhyUnproven(v.Source), r.SaveOldDisk(v.Source)
		}
		switch {
		case d.needsOperator():
			urgent = append(urgent, d)
		case d.Accepted:
			accepted = append(accepted, d)
		default:
			warned = append(warned, d)
		}
	}
	return slices.Concat(urgent, warned, accepted)
}

// UnprovenDisks returns how many of the DiskWarnings need an operator.
func (a Arrivals) UnprovenDisks() int {
	n := 0
	for _, d := range a.ReplacedDisks {
		if d.needsOperator() {
			n++
		}
	}
	return n
}

// checkLine names the instance, and says why its data has to be checked.
func (d ReplacedDisk) checkLine() string {
	instance := strings.TrimSpace(record.QuoteName(d.Name) + " " + d.ID)
	if d.ID == "" {
		instance = "an instance"
	}
	if d.On != "" {
		instance += " on " + d.On
	}
	return screen.OneLine(strings.TrimSpace("Check the data of " + instance + ". " + d.Evidence))
}

// DiskWarnings returns how many of the ReplacedDisks raise a warning.
func (a Arrivals) DiskWarnings() int {
	n := 0
	for _, d := range a.ReplacedDisks {
		if !d.Accepted {
			n++
		}
	}
	return n
}

// disksReplaced says that the disks of n instances may have been replaced.
func disksReplaced(n int) string {
	if n == 1 {
		return "The local disk of 1 instance may have been replaced by a blank one."
	}
	return fmt.Sprintf("The local disks of %d instances may have been replaced by blank ones.", n)
}

// diskLines names the instances whose disks may have been replaced, all or a few, and says what to do.
func (h Host) diskLines(all bool) (lines []string) {
	disks := h.Arrivals.ReplacedDisks
	named := lists.Without(disks, func(d ReplacedDisk) bool { return d.ID == "" })
	if !all {
		named = named[:min(len(named), maxFindings)]
	}
	for _, d := range named {
		lines = append(lines, d.checkLine())
	}
	if len(named) < len(disks) {
		lines = append(lines, fmt.Sprintf("To see all %d: nova-evac report %s", len(disks), h.Host))
	}
	switch {
	case h.Arrivals.DiskWarnings() == 0:
		return lines
	case h.Reason == record.ReasonDiskUnproven && h.HasRecord(): // its status has the advice
		return lines
	case h.Arrivals.UnprovenDisks() > 0:
		return append(lines, disks[0].Advice, "To dismiss this alert: nova-evac forget --findings "+h.Host)
	}
	if h.Power == "off" && h.Phase == record.Evacuated && h.Reason != record.ReasonOperatorHold {
		lines = append(lines, record.Lines(verify.SaveDisks(h.Host))...)
	}
	return append(lines, "To dismiss this warning: nova-evac forget --findings "+h.Host)
}
