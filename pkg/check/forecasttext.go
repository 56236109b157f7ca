package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/screen"
)

// Text is the forecast for a terminal.
func (c Forecast) Text(terminal screen.Terminal) string {
	var b strings.Builder
	b.WriteString(screen.Note(c.summary(), terminal))
	if c.Evacuated > 0 {
		b.WriteString(screen.Note(c.room(), terminal))
		b.WriteString(screen.Note(c.time(), terminal))
	}
	for _, note := range c.Notes {
		b.WriteString(screen.Note(note, terminal))
	}
	if len(c.Instances) == 0 {
		return b.String()
	}
	rows := [][]string{{"TURN", "INSTANCE", "FITS ON", "RULE"}}
	tiers := len(c.tiers(c.Evacuated)) > 1
	if tiers {
		rows[0] = slices.Insert(rows[0], 1, "TIER")
	}
	var styles []screen.Style
	for _, i := range c.Instances {
		turn, tier, style := "-", "-", screen.Yellow
		if i.Turn > 0 {
			turn, tier, style = fmt.Sprint(i.Turn), fmt.Sprint(i.Tier), screen.Plain
		}
		switch i.Outcome {
		case Refused, Fails, NoHost:
			style = screen.Red
		case Delayed, Unknown:
			style = screen.Yellow
		}
		row := []string{turn, cmp.Or(i.Name, i.ID), i.fits(), i.Rule}
		if tiers {
			row = slices.Insert(row, 1, tier)
		}
		rows, styles = append(rows, row), append(styles, style)
	}
	b.WriteString("\n" + screen.Grid(rows, terminal, styles...))
	return b.String()
}

func (c Forecast) summary() string {
	host := c.Host
	if c.Node != "" {
		host += " (node " + c.Node + ")"
	}
	switch {
	case len(c.Instances) == 0:
		return fmt.Sprintf("If %s failed now, nothing would have to be evacuated: it has no instances.", host)
	case c.Evacuated == 0:
		return fmt.Sprintf("If %s failed now, none of its %s would be evacuated.", host, number(c.Left, "instance"))
	case c.Left == 0:
		return fmt.Sprintf("If %s failed now, its %s would be evacuated, %d at a time.", host,
			number(c.Evacuated, "instance"), c.AtOnce)
	}
	return fmt.Sprintf("If %s failed now, %d of its %s would be evacuated, %d at a time, and %d would not.", host,
		c.Evacuated, number(c.Evacuated+c.Left, "instance"), c.AtOnce, c.Left)
}

// room says whether the evacuated instances find room.
func (c Forecast) room() string {
	switch {
	case c.Room == nil:
		return "Capacity: unknown."
	case c.Room.Left > 0:
		return fmt.Sprintf("Capacity: no host for %d of them. Missing: %s%s. To fix this: %s.", c.Room.Left,
			listed(c.Room.Short), c.Room.otherZone(), c.Room.Remedy())
	case c.Room.Uncertain > 0:
		return fmt.Sprintf("Capacity: placement has enough, but the result is unknown for %d of them.", c.Room.Uncertain)
	}
	return "Capacity: all of them currently fit on other hosts."
}

// time says how long the evacuation takes, and on what that estimate rests.
func (c Forecast) time() string {
	if c.Time == nil {
		return "Time: unknown, because Nova has no record of a successful evacuation."
	}
	return fmt.Sprintf("Time: about %s after the fencing, if they take as long as the last %s of this cloud (median "+
		"%s, worst %s).",
		c.Time.Whole, number(c.Time.Counted, "evacuation"), c.Time.Median, c.Time.Worst)
}

// fits says on how many hosts there is room for an instance.
func (i Prospect) fits() string {
	switch {
	case i.Turn == 0:
		return "-"
	case i.Outcome == NoHost:
		return "no host"
	case i.Outcome == Unknown, i.Outcome == Delayed && i.Hosts == nil:
		return "unknown"
	case i.To != "":
		return i.To
	case len(i.Hosts) == 1:
		return i.Hosts[0]
	}
	return fmt.Sprintf("%d hosts", len(i.Hosts))
}
