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
		if i.Hosts != nil && len(i.Hosts) == 0 {
			style = screen.Red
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
		return fmt.Sprintf("If %s died now, nothing would have to be evacuated: it has no instances.", host)
	case c.Evacuated == 0:
		return fmt.Sprintf("If %s died now, none of its %s would be evacuated.", host, number(c.Left, "instance"))
	case c.Left == 0:
		return fmt.Sprintf("If %s died now, its %s would be evacuated, %d at a time.", host,
			number(c.Evacuated, "instance"), c.AtOnce)
	}
	return fmt.Sprintf("If %s died now, %d of its %s would be evacuated, %d at a time, and %d would not.", host,
		c.Evacuated, number(c.Evacuated+c.Left, "instance"), c.AtOnce, c.Left)
}

// room says whether the evacuated instances find room.
func (c Forecast) room() string {
	switch {
	case c.Room == nil:
		return "Room: unknown."
	case c.Room.Left == 0:
		return "Room: all of them fit on other hosts today."
	}
	text := fmt.Sprintf("Room: %d of them find none today. Missing: %s. To help: %s.", c.Room.Left,
		listed(c.Room.Short), c.Room.Remedy())
	if c.Room.OtherZone > 0 {
		text += fmt.Sprintf(" %d would fit in another zone.", c.Room.OtherZone)
	}
	return text
}

// time says how long the evacuation takes, and on what that estimate rests.
func (c Forecast) time() string {
	if c.Time == nil {
		return "Time: unknown, since Nova shows no successful evacuation to judge by."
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
	case i.To != "":
		return "sent to " + i.To
	case i.Hosts == nil:
		return "?"
	case len(i.Hosts) == 0:
		return "no host"
	case len(i.Hosts) == 1:
		return i.Hosts[0]
	}
	return fmt.Sprintf("%d hosts", len(i.Hosts))
}
