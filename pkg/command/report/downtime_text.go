package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// startLabels name the starts of a downtime.
var startLabels = map[DowntimeStart]string{
	FromFailure: "the host's failure", FromFencing: "the fencing", FromFirstEvacuation: "the first evacuation",
}

// String formats the downtime as "75 s ±9", rounded so that it encloses both limits. ">" marks a downtime of which a
// part is unknown.
func (o Downtime) String() string { return o.between(FromFailure, ToFirstWrite) }

// between is String for a sentence that names both ends. ">" marks a downtime of which only less is known.
func (o Downtime) between(from DowntimeStart, to DowntimeEnd) string {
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

// byDowntime returns the instances that have a downtime, the longest first.
func (r Report) byDowntime() []Instance {
	all := slices.DeleteFunc(slices.Clone(r.Instances), func(i Instance) bool { return i.Downtime.IsZero() })
	slices.SortStableFunc(all, func(a, b Instance) int { return cmp.Compare(b.Downtime.estimate(), a.Downtime.estimate()) })
	return all
}

// downtimeSummary returns the median and the longest downtime, or "" if there is none.
func (r Report) downtimeSummary() string {
	all := r.byDowntime()
	if len(all) == 0 {
		return ""
	}
	longest, median := all[0], all[len(all)/2]
	from, to, end := longest.Downtime.From, ToFirstWrite, "the first sign of life"
	if !slices.ContainsFunc(all, func(i Instance) bool { return i.Downtime.To == ToFirstWrite }) {
		to, end = ToGuestStart, "the guest's start"
	}
	text := fmt.Sprintf("Downtime from %s to %s: ", startLabels[from], end)
	if len(all) == 1 {
		return text + longest.Downtime.between(from, to) + "."
	}
	return text + fmt.Sprintf("median %s, longest %s (%s).",
		median.Downtime.between(from, to), longest.Downtime.between(from, to), longest.displayName())
}

// downtimeRows returns the parts of each downtime as a table with a header, or nil if there is no downtime.
func (r Report) downtimeRows() [][]string {
	all := r.byDowntime()
	if len(all) == 0 {
		return nil
	}
	rows := [][]string{{"INSTANCE", "DETECTION", "FENCING", "QUEUE", "REBUILD", "BOOT", "DOWNTIME"}}
	for _, i := range all {
		o, row := i.Downtime, []string{cmp.Or(i.Name, i.ID)}
		for _, part := range []*Seconds{o.Detection, o.Fencing, o.Queue, o.Rebuild, o.Boot} {
			text := "?"
			if part != nil {
				text = fmt.Sprintf("%.0f s", math.Round(time.Duration(*part).Seconds()))
			}
			row = append(row, text)
		}
		rows = append(rows, append(row, o.String()))
	}
	if all[0].Downtime.From != FromFailure { // no instance has a time for detection or fencing
		for n, row := range rows {
			rows[n] = slices.Delete(row, 1, 3)
		}
	}
	return rows
}

// downtimeNotes explains the unknown parts of the downtimes.
func (r Report) downtimeNotes() (notes []string) {
	all := r.byDowntime()
	if len(all) > 0 && all[0].Downtime.From != FromFailure {
		notes = append(notes, "Downtime counts from "+startLabels[all[0].Downtime.From]+
			", because the time of the host's failure is unknown.")
	}
	if n := count(all, func(i Instance) bool { return i.Downtime.To != ToFirstWrite }); n > 0 {
		notes = append(notes, fmt.Sprintf("Boot time is unknown for %s: no supervisor has recorded a first disk write. "+
			"Downtime then ends at the guest's start.", screen.Plural(n, "instance", "instances")))
	}
	return notes
}
