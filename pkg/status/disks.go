package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// ReplacedDisk is an evacuated instance whose local disk may have been replaced. Like a Finding, it may lack its ID.
type ReplacedDisk struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	On   string `json:"on"`
	// Accepted is true if it raises no warning: see verify.DiskAccepted.
	Accepted bool `json:"accepted"`
}

// replacedDisksOf returns the instances with a warning, and then the others.
func replacedDisksOf(v verify.Verification) []ReplacedDisk {
	var warned, accepted []ReplacedDisk
	for _, r := range v.ReplacedDisks() {
		if r.Disk == verify.DiskAccepted {
			accepted = append(accepted, ReplacedDisk{r.Instance, r.Name, r.Host, true})
		} else {
			warned = append(warned, ReplacedDisk{r.Instance, r.Name, r.Host, false})
		}
	}
	return slices.Concat(warned, accepted)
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
	named := slices.DeleteFunc(slices.Clone(disks), func(d ReplacedDisk) bool { return d.ID == "" })
	if !all {
		named = named[:min(len(named), maxFindings)]
	}
	for _, d := range named {
		instance := strings.TrimSpace(record.QuoteName(d.Name) + " " + d.ID)
		if d.On != "" {
			instance += " on " + d.On
		}
		lines = append(lines, screen.OneLine("Check the data of "+instance+"."))
	}
	if len(named) < len(disks) {
		lines = append(lines, fmt.Sprintf("To see all %d: nova-evac report %s", len(disks), h.Host))
	}
	if h.Arrivals.DiskWarnings() == 0 {
		return lines
	}
	if h.Power == "off" && h.Phase == record.Evacuated && h.Reason != record.ReasonOperatorHold {
		lines = append(lines, record.Lines(verify.SaveDisks(h.Host))...)
	}
	return append(lines, "To dismiss this warning: nova-evac forget --findings "+h.Host)
}
