package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// startLabels name the starts of an interruption.
var startLabels = map[InterruptionStart]string{
	FromFailure: "the host's failure", FromFencing: "the fencing", FromFirstEvacuation: "the first evacuation",
}

// String formats the interruption as "75 s ±9", rounded so that it encloses both limits. ">" marks an interruption of
// which a part is unknown.
func (o Interruption) String() string { return o.between(FromFailure, ToFirstWrite) }

// between is String for a sentence that names both ends. ">" marks an interruption of which only less is known.
func (o Interruption) between(from InterruptionStart, to InterruptionEnd) string {
	text := plusMinus(time.Duration(o.Min), time.Duration(o.Max))
	if o.From != from || o.To != to {
		return ">" + text
	}
	return text
}

func plusMinus(low, high time.Duration) string {
	middle := math.Round((low + high).Seconds() / 2)
	return fmt.Sprintf("%.0f s ±%.0f", middle, math.Ceil(max(high.Seconds()-middle, middle-low.Seconds())))
}

// byInterruption returns the instances that have an interruption, the longest first.
func (r Report) byInterruption() []Instance {
	all := slices.DeleteFunc(slices.Clone(r.Instances), func(i Instance) bool { return i.Interruption.IsZero() })
	slices.SortStableFunc(all, func(a, b Instance) int { return cmp.Compare(b.Interruption.estimate(), a.Interruption.estimate()) })
	return all
}

// interruptionSummary returns the median and the longest interruption, or "" if there is none.
func (r Report) interruptionSummary() string {
	all := r.byInterruption()
	if len(all) == 0 {
		return ""
	}
	longest, median := all[0], all[len(all)/2]
	from, to, end := longest.Interruption.From, ToFirstWrite, "the first sign of life"
	if !slices.ContainsFunc(all, func(i Instance) bool { return i.Interruption.To == ToFirstWrite }) {
		to, end = ToGuestStart, "the guest's start"
	}
	text := fmt.Sprintf("Downtime from %s to %s: ", startLabels[from], end)
	if len(all) == 1 {
		return text + longest.Interruption.between(from, to) + "."
	}
	return text + fmt.Sprintf("median %s, longest %s (%s).",
		median.Interruption.between(from, to), longest.Interruption.between(from, to), longest.displayName())
}

// interruptionRows returns the parts of each interruption as a table with a header, or nil if there is no interruption.
func (r Report) interruptionRows() [][]string {
	all := r.byInterruption()
	if len(all) == 0 {
		return nil
	}
	rows := [][]string{{"INSTANCE", "DETECTION", "FENCING", "QUEUE", "REBUILD", "BOOT", "DOWNTIME"}}
	for _, i := range all {
		o, row := i.Interruption, []string{cmp.Or(i.Name, i.ID)}
		for _, part := range []*Seconds{o.Detection, o.Fencing, o.Queue, o.Rebuild, o.Boot} {
			text := "?"
			if part != nil {
				text = fmt.Sprintf("%.0f s", math.Round(time.Duration(*part).Seconds()))
			}
			row = append(row, text)
		}
		rows = append(rows, append(row, o.String()))
	}
	if all[0].Interruption.From != FromFailure { // no instance has a time for detection or fencing
		for n, row := range rows {
			rows[n] = slices.Delete(row, 1, 3)
		}
	}
	return rows
}

// interruptionNotes explains the unknown parts of the interruptions.
func (r Report) interruptionNotes() (notes []string) {
	all := r.byInterruption()
	if len(all) > 0 && all[0].Interruption.From != FromFailure {
		notes = append(notes, "Downtime counts from "+startLabels[all[0].Interruption.From]+
			", because the time of the host's failure is unknown.")
	}
	if n := count(all, func(i Instance) bool { return i.Interruption.To != ToFirstWrite }); n > 0 {
		notes = append(notes, fmt.Sprintf("Boot time is unknown for %s: no supervisor has recorded a first disk write. "+
			"Downtime then ends at the guest's start.", screen.Plural(n, "instance", "instances")))
	}
	return notes
}
