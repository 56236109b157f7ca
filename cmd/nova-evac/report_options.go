package main

import (
	"regexp"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// reportOptions are the arguments of `report`. Each but format is zero if it was not given.
type reportOptions struct {
	host, project, format string
	gen                   int
	since, at             time.Time
}

// parseReportOptions reads the arguments of `report`, and refuses those that do not go together.
func parseReportOptions(c *cli.Context, now time.Time) (o reportOptions, err error) {
	if c.Args().Present() {
		o.host, o.format, err = oneHost(c, reportFormats)
	} else {
		o.format, err = reportFormats.selected(c)
	}
	if err != nil {
		return o, err
	}
	o.project, o.gen = c.String("project"), c.Int("gen")
	if c.IsSet("since") {
		if o.since, err = parseSince(c.String("since"), now); err != nil {
			return o, err
		}
	}
	if c.IsSet("at") {
		var isTime bool
		if o.at, isTime = parseTime(c.String("at")); !isTime {
			return o, misuse("report: --at %s: use a date and a time, such as 2026-03-01T03:00", c.String("at"))
		}
	}
	hasHost, hasSince, hasAt, hasGen := o.host != "", c.IsSet("since"), c.IsSet("at"), c.IsSet("gen")
	switch {
	case hasSince && hasAt, hasSince && hasGen, hasAt && hasGen:
		return o, misuse("report: use only one of --since, --at and --gen")
	case c.IsSet("project") && o.project == "":
		return o, misuse("report: --project is empty: give a project's name or ID")
	case hasSince && o.format == "html":
		return o, misuse("report: --output html covers one outage: nova-evac report --output html --at TIME NAME")
	case hasHost && hasGen && o.gen < 1:
		return o, misuse("report: --gen %d: generations begin at 1", o.gen)
	case hasHost, hasSince:
		return o, nil
	case o.format == "html":
		return o, misuse("report: --output html needs a host: nova-evac report --output html NAME")
	case hasGen:
		return o, misuse("report: --gen needs a host: nova-evac report --gen %d NAME", o.gen)
	case hasAt:
		return o, misuse("report: --at needs a host: nova-evac report --at TIME NAME")
	case o.format == "csv":
		return o, misuse("report: --output csv needs a host or a period: nova-evac report --output csv --since 7d")
	case o.project != "":
		return o, misuse("report: --project needs a host or a period, such as --since 7d")
	}
	return o, nil
}

// days matches a number of days, which no other duration may be.
var days = regexp.MustCompile(`^(\d{1,4})d$`)

// parseSince returns the beginning of a period. text is a duration before now, a date, or a time.
func parseSince(text string, now time.Time) (time.Time, error) {
	since, isValid := parseTime(text)
	if date, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		since, isValid = date, true
	}
	_, bareErr := strconv.ParseFloat(text, 64) // 7 would be seconds, and hide a week's outages
	if duration, err := config.ParseDuration(text); err == nil && bareErr != nil {
		since, isValid = now.Add(-duration), true
	}
	if match := days.FindStringSubmatch(text); match != nil {
		n, _ := strconv.Atoi(match[1])
		since, isValid = now.Add(-time.Duration(n)*24*time.Hour), true
	}
	switch {
	case !isValid, since.Year() < 1970:
		return since, misuse("report: --since %s: use a duration, such as 12h or 7d, or a time, "+
			"such as 2026-03-01 or 2026-03-01T06:00", text)
	case !since.Before(now):
		return since, misuse("report: --since %s: that time is not in the past", text)
	}
	return since, nil
}
