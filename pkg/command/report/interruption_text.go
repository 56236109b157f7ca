package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// startLabels name the starts of an interruption.
var startLabels = map[InterruptionStart]string{
	FromFailure: "the host's failure", FromHeartbeat: "the loss of the host", FromSilence: "the host's silence",
	FromFencing: "the fencing", FromFirstEvacuation: "the first evacuation",
}

// unknown stands for a value that nobody has measured.
const unknown = "unknown"

// bounds are the limits of a downtime, in whole seconds. high is infinite if there is no upper limit.
type bounds struct{ low, high float64 }

// downtime returns the limits of an instance's downtime, rounded outwards. Every table, summary and sum uses it. A
// guest that never worked has no limits, because the time until its start would mislead.
func (i Instance) downtime() bounds {
	o := i.Interruption
	b := bounds{math.Floor(time.Duration(o.Min).Seconds()), math.Inf(1)}
	switch {
	case i.Stopped:
		return bounds{}
	case o.NeverWorked:
		b.low = 0
	}
	if o.Complete {
		b.high = math.Ceil(time.Duration(o.Max).Seconds())
	}
	return b
}

func (b bounds) isOpen() bool { return math.IsInf(b.high, 1) }

func (b bounds) isUnknown() bool { return b.isOpen() && b.low == 0 }

// String formats the limits as "66–84 s" or "≥66 s", and long ones as "16m40s–17m9s".
func (b bounds) String() string {
	const mostSeconds = 999
	long := func(seconds float64) Seconds { return Seconds(time.Duration(seconds) * time.Second) }
	switch {
	case b.isUnknown():
		return unknown
	case b.isOpen() && b.low > mostSeconds:
		return fmt.Sprintf("≥%s", long(b.low))
	case b.isOpen():
		return fmt.Sprintf("≥%.0f s", b.low)
	case b.high > mostSeconds:
		return fmt.Sprintf("%s–%s", long(b.low), long(b.high))
	}
	return fmt.Sprintf("%.0f–%.0f s", b.low, b.high)
}

// wasDown reports whether an instance has a downtime, which may be unknown. None of a rehearsal has.
func (i Instance) wasDown() bool {
	return !i.Stopped && (!i.Interruption.IsZero() || i.State == Deleted)
}

// downtimes are the instances that were down.
type downtimes []Instance

func downtimesOf(instances []Instance) downtimes {
	return lists.Filter(instances, func(i Instance) bool { return i.wasDown() })
}

// quantiles returns the limits of the median and of the longest of the true downtimes. There must be an instance.
func (all downtimes) quantiles() (median, longest bounds) {
	var lows, highs []float64
	for _, i := range all {
		b := i.downtime()
		lows, highs = append(lows, b.low), append(highs, b.high)
	}
	slices.Sort(lows)
	slices.Sort(highs)
	last := len(all) - 1
	return bounds{lows[last/2], highs[last/2]}, bounds{lows[last], highs[last]}
}

// longestText formats the longest downtime, or returns "-" if there is none.
func (all downtimes) longestText() string {
	if len(all) == 0 {
		return "-"
	}
	_, longest := all.quantiles()
	return longest.String()
}

// interruptionSummary returns the median and the longest interruption, or "" if there is none.
func (r Report) interruptionSummary() string {
	all := downtimesOf(r.Instances)
	if len(all) == 0 {
		return ""
	}
	median, longest := all.quantiles()
	if len(all) == 1 {
		return fmt.Sprintf("Downtime: %s.", longest)
	}
	worst := slices.MaxFunc(all, func(a, b Instance) int { return cmp.Compare(a.downtime().low, b.downtime().low) })
	return fmt.Sprintf("Downtime of %d instances: median %s, longest %s (%s).", len(all), median, longest,
		worst.displayName())
}

// phases are the columns of the table of interruptions. An optional one is omitted if no instance has it.
var phases = []struct {
	heading    string
	isOptional bool
	of         func(Interruption) *Seconds
}{
	{"DETECTION", true, func(o Interruption) *Seconds { return o.Detection }},
	{"FENCING", true, func(o Interruption) *Seconds { return o.Fencing }},
	{"QUEUE", false, func(o Interruption) *Seconds { return o.Queue }},
	{"REBUILD", true, func(o Interruption) *Seconds { return o.Rebuild }},
	{"BOOT", false, func(o Interruption) *Seconds { return o.Boot }},
	{"REPAIR", true, func(o Interruption) *Seconds { return o.Repair }},
}

// interruptionRows returns the parts of each started instance's interruption as a table with a header, or nil if there
// is no such instance.
func (r Report) interruptionRows() [][]string {
	all := slices.DeleteFunc(downtimesOf(r.Instances), func(i Instance) bool { return i.Since.IsZero() })
	if len(all) == 0 {
		return nil
	}
	rows := [][]string{{"INSTANCE"}}
	for _, i := range all {
		rows = append(rows, []string{cmp.Or(i.Name, i.ID)})
	}
	for _, phase := range phases {
		missing := "?"
		if phase.isOptional {
			missing = "-"
		}
		hasPhase := func(i Instance) bool { return phase.of(i.Interruption) != nil }
		if phase.isOptional && !slices.ContainsFunc(all, hasPhase) {
			continue
		}
		rows[0] = append(rows[0], phase.heading)
		for n, i := range all {
			text := missing
			if part := phase.of(i.Interruption); part != nil {
				text = fmt.Sprintf("%.0f s", math.Round(time.Duration(*part).Seconds()))
			}
			rows[n+1] = append(rows[n+1], text)
		}
	}
	rows[0] = append(rows[0], "DOWNTIME")
	for n, i := range all {
		rows[n+1] = append(rows[n+1], i.downtime().String())
	}
	return rows
}

// downtimeLegend defines the downtime and its notation.
const downtimeLegend = "Downtime runs from the host's last sign of life until the guest works. " +
	"It lies within the stated interval; ≥ means at least."

// interruptionNotes explains the interruptions, and why a limit is missing.
func (r Report) interruptionNotes() (notes []string) {
	all := downtimesOf(r.Instances)
	if len(all) == 0 {
		return nil
	}
	notes = append(notes, downtimeLegend)
	if !r.start.from.isSignOfLife() {
		notes = append(notes, "The host's last sign of life is unknown, so downtime counts from "+
			startLabels[r.start.from]+".")
	}
	if r.wasSilent && r.Rebooted {
		notes = append(notes, "If the silent host had only lost its management network, its guests ran until its reset.")
	} else if r.wasSilent {
		notes = append(notes,
			"If the silent host had only lost its management network, its guests ran until the fencing.")
	}
	isUnseen := func(i Instance) bool { return !i.State.down() && i.State != Deleted && i.Interruption.Ended.IsZero() }
	if n := count(all, isUnseen); n > 0 {
		notes = append(notes, fmt.Sprintf(
			"The end is unknown for %s that this machine's supervisor has not seen working.",
			screen.Plural(n, "started instance", "started instances")))
	}
	return notes
}
