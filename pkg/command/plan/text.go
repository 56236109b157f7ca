package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Text renders the plan for a terminal.
func (c Plan) Text(terminal screen.Terminal) string {
	var b strings.Builder
	b.WriteString(screen.Note(c.summary(), terminal))
	if c.Evacuated > 0 {
		b.WriteString(screen.Note(c.capacityNote(), terminal))
		b.WriteString(screen.Note(c.timeNote(), terminal))
	}
	if len(c.Storage.Hosts) > 0 {
		b.WriteString(screen.Note(c.storageNote(), terminal))
	}
	for _, note := range c.Notes {
		b.WriteString(screen.Note(note, terminal))
	}
	if len(c.Instances) == 0 {
		return b.String()
	}
	rows := [][]string{{"TURN", "INSTANCE", "PROJECT", "FITS ON", "RULE"}}
	showTiers := len(c.tierSizes(c.Evacuated)) > 1
	if showTiers {
		rows[0] = slices.Insert(rows[0], 1, "TIER")
	}
	var styles []screen.Style
	for _, i := range c.Instances {
		position, tier, style := "-", "-", screen.Yellow
		if i.Position > 0 {
			position, tier, style = fmt.Sprint(i.Position), fmt.Sprint(i.Tier), screen.Plain
		}
		switch i.Outcome {
		case forecast.Refused, forecast.Fails, forecast.NoHost:
			style = screen.Red
		case forecast.Delayed, forecast.Unknown:
			style = screen.Yellow
		}
		row := []string{position, cmp.Or(i.Name, i.ID), cmp.Or(i.ProjectName, i.Project, "-"), i.fitsOn(), i.Rule}
		if showTiers {
			row = slices.Insert(row, 1, tier)
		}
		rows, styles = append(rows, row), append(styles, style)
	}
	b.WriteString("\n" + screen.Grid(rows, terminal, styles...))
	return b.String()
}

func (c Plan) summary() string {
	host := c.Host
	if c.Node != "" {
		host += " (node " + c.Node + ")"
	}
	switch {
	case len(c.Instances) == 0:
		return fmt.Sprintf("If %s failed now, nothing would have to be evacuated: it has no instances.", host)
	case c.Evacuated == 0:
		return fmt.Sprintf("If %s failed now, none of its %s would be evacuated.", host, count(c.Remaining, "instance"))
	case c.Remaining == 0:
		return fmt.Sprintf("If %s failed now, its %s would be evacuated, %d at a time.", host,
			count(c.Evacuated, "instance"), c.Concurrency)
	}
	return fmt.Sprintf("If %s failed now, %d of its %s would be evacuated, %d at a time, and %d would not.", host,
		c.Evacuated, count(c.Evacuated+c.Remaining, "instance"), c.Concurrency, c.Remaining)
}

// capacityNote describes whether the evacuated instances fit elsewhere.
func (c Plan) capacityNote() string {
	switch {
	case c.Capacity == nil:
		return "Capacity: unknown."
	case c.Capacity.Unplaced > 0:
		return fmt.Sprintf("Capacity: no host for %d of them. Missing: %s%s. To fix this: %s.", c.Capacity.Unplaced,
			forecast.JoinShortages(c.Capacity.Shortages), c.Capacity.OtherZoneNote(), c.Capacity.Remedy())
	case c.Capacity.Uncertain > 0:
		return fmt.Sprintf("Capacity: placement has enough, but the result is unknown for %d of them.",
			c.Capacity.Uncertain)
	}
	return "Capacity: all of them currently fit on other hosts."
}

// storageNote says who shares the host's disks.
func (c Plan) storageNote() string {
	others := lists.Without(c.Storage.Hosts, func(host string) bool { return host == c.Host })
	if len(others) == 0 {
		return "Disks: in " + c.Storage.Storage() + ", where no other host finds them."
	}
	return "Disks: in " + c.Storage.Storage() + ", shared with " + hostname.Abridged(others, maxNamed) + "."
}

// timeNote describes how long the evacuation would take, and the basis of that estimate.
func (c Plan) timeNote() string {
	if c.Time == nil {
		return "Time: unknown, because Nova has no record of a successful evacuation."
	}
	return fmt.Sprintf("Time: about %s after the fencing, if they take as long as the last %s of this cloud (median "+
		"%s, worst %s).",
		c.Time.Total, count(c.Time.Samples, "evacuation"), c.Time.Median, c.Time.Worst)
}

// fitsOn describes the hosts that have capacity for the instance.
func (i Instance) fitsOn() string {
	switch {
	case i.Position == 0:
		return "-"
	case i.Outcome == forecast.NoHost:
		return "no host"
	case i.Outcome == forecast.Unknown, i.Outcome == forecast.Delayed && i.Hosts == nil:
		return "unknown"
	case i.To != "":
		return i.To
	case len(i.Hosts) == 1:
		return i.Hosts[0]
	}
	return fmt.Sprintf("%d hosts", len(i.Hosts))
}

// recordNote describes the record of a host that is already fenced.
func recordNote(s record.Stored) string {
	if s.Err != nil {
		return "Its record cannot be read: " + s.Err.Error()
	}
	switch {
	case s.OnHold():
		return fmt.Sprintf("It was fenced, and its evacuation is held; 'nova-evac resume %s' starts it.", s.Host)
	case s.Phase == record.Evacuating || s.Phase == record.Fenced:
		return fmt.Sprintf("It was fenced, and is being evacuated: 'nova-evac status %s' shows the progress.", s.Host)
	}
	return fmt.Sprintf("It was fenced, and its record is %s.", s.Phase)
}

func count(n int, noun string) string { return screen.Plural(n, noun, noun+"s") }
