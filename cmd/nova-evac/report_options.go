package main

import (
	"regexp"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
)

// reportOptions are the arguments of `report`. Each but format is zero if it was not given.
type reportOptions struct {
	host, project, format string
	gen                   int
	since, until, at      time.Time
	merged                []archive.Dir
	byProject, excel      bool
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
	o.byProject, o.excel = c.Bool("by-project"), c.Bool("excel")
	if o.since, o.until, err = parsePeriod(c, now); err != nil {
		return o, err
	}
	for _, path := range c.StringSlice("merge") {
		if !archive.Dir(path).Exists() {
			return o, misuse("report: --merge %s: no history is there; copy %s from the other controller",
				path, archive.Lasting)
		}
		o.merged = append(o.merged, archive.Dir(path))
	}
	if c.IsSet("at") {
		var isTime bool
		if o.at, isTime = parseTime(c.String("at")); !isTime {
			return o, misuse("report: --at %s: use a date and a time, such as 2026-03-01T03:00", c.String("at"))
		}
	}
	hasHost, hasSince, hasAt, hasGen := o.host != "", !o.since.IsZero(), c.IsSet("at"), c.IsSet("gen")
	switch {
	case hasSince && hasAt, hasSince && hasGen, hasAt && hasGen:
		return o, misuse("report: use only one of --since, --month, --at and --gen")
	case c.IsSet("project") && o.project == "":
		return o, misuse("report: --project is empty: give a project's name or ID")
	case (o.byProject || o.excel) && o.format != "csv":
		return o, misuse("report: --by-project and --excel need --output csv")
	case o.byProject && !hasSince:
		return o, misuse("report: --by-project needs a period, such as --month 2026-03")
	case hasHost && hasGen && o.gen < 1:
		return o, misuse("report: --gen %d: generations begin at 1", o.gen)
	case hasHost, hasSince:
		return o, nil
	case o.format == "html":
		return o, misuse("report: --output html needs a host or a period: nova-evac report --output html NAME")
	case hasGen:
		return o, misuse("report: --gen needs a host: nova-evac report --gen %d NAME", o.gen)
	case hasAt:
		return o, misuse("report: --at needs a host: nova-evac report --at TIME NAME")
	case o.format == "csv":
		return o, misuse("report: --output csv needs a host or a period: nova-evac report --output csv --since 7d")
	case len(o.merged) > 0:
		return o, misuse("report: --merge needs a host or a period, such as --since 7d")
	case o.project != "":
		return o, misuse("report: --project needs a host or a period, such as --since 7d")
	}
	return o, nil
}

// parsePeriod returns the period of --since and --until, or of --month. Each end is zero if it was not given.
func parsePeriod(c *cli.Context, now time.Time) (since, until time.Time, err error) {
	option := "since"
	switch {
	case c.IsSet("month") && (c.IsSet("since") || c.IsSet("until")):
		return since, until, misuse("report: use either --month, or --since and --until")
	case c.IsSet("month"):
		option = "month"
		if since, err = time.ParseInLocation("2006-01", c.String(option), time.Local); err != nil || since.Year() < 1970 {
			return since, until, misuse("report: --month %s: use a year and a month, such as 2026-03", c.String(option))
		}
		until = since.AddDate(0, 1, 0)
	case c.IsSet("since"):
		since, err = parseLimit(option, c.String(option), now)
		if err == nil && c.IsSet("until") {
			until, err = parseLimit("until", c.String("until"), now)
		}
	case c.IsSet("until"):
		err = misuse("report: --until needs --since")
	}
	switch {
	case err != nil:
	case !since.Before(now):
		err = misuse("report: --%s %s: that time is not in the past", option, c.String(option))
	case !until.IsZero() && !until.After(since):
		err = misuse("report: --until %s: that time is not after --since", c.String("until"))
	}
	return since, until, err
}

// days matches a number of days, which no other duration may be.
var days = regexp.MustCompile(`^(\d{1,4})d$`)

// parseLimit returns one end of a period. text is the option's value: a duration before now, a date, or a time.
func parseLimit(option, text string, now time.Time) (time.Time, error) {
	limit, isValid := parseTime(text)
	if date, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		limit, isValid = date, true
	}
	_, bareErr := strconv.ParseFloat(text, 64) // 7 would be seconds, and hide a week's outages
	if duration, err := config.ParseDuration(text); err == nil && bareErr != nil {
		limit, isValid = now.Add(-duration), true
	}
	if match := days.FindStringSubmatch(text); match != nil {
		n, _ := strconv.Atoi(match[1])
		limit, isValid = now.Add(-time.Duration(n)*24*time.Hour), true
	}
	if !isValid || limit.Year() < 1970 {
		return limit, misuse("report: --%s %s: use a duration, such as 12h or 7d, or a time, "+
			"such as 2026-03-01 or 2026-03-01T06:00", option, text)
	}
	return limit, nil
}
