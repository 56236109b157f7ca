package report

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"time"
)

// csvColumns are the columns of the CSV. Their names and their order are a public interface: add new ones at the end.
var csvColumns = []struct {
	name string
	of   func(Report, Instance) string
}{
	{"host", func(r Report, _ Instance) string { return r.Host }},
	{"fenced", func(r Report, _ Instance) string { return csvTime(r.Fenced) }},
	{"project_id", func(_ Report, i Instance) string { return cmp.Or(i.Project, unknown) }},
	{"project_name", func(_ Report, i Instance) string { return i.ProjectName }},
	{"instance_id", func(_ Report, i Instance) string { return i.ID }},
	{"instance_name", func(_ Report, i Instance) string { return i.Name }},
	{"state", func(_ Report, i Instance) string { return i.label() }},
	{"on", func(_ Report, i Instance) string { return i.location() }},
	{"was_stopped", func(_ Report, i Instance) string { return strconv.FormatBool(i.Stopped) }},
	{"last_sign_of_life", func(_ Report, i Instance) string { return i.unlessStopped(csvTime(i.Interruption.Began)) }},
	{"seen_working", func(_ Report, i Instance) string { return i.unlessStopped(csvTime(i.Interruption.Ended)) }},
	{"downtime_min_seconds", func(_ Report, i Instance) string { return i.minSeconds() }},
	{"downtime_max_seconds", func(_ Report, i Instance) string { return i.maxSeconds() }},
	{"disk_may_be_replaced", func(_ Report, i Instance) string { return strconv.FormatBool(i.DiskMayBeReplaced) }},
	{"remark", func(_ Report, i Instance) string { return i.remark() }},
}

func csvTime(t time.Time) string {
	if t.IsZero() {
		return unknown
	}
	return t.UTC().Format(time.RFC3339)
}

// unlessStopped returns text, or "" for an instance that had no downtime because it was stopped.
func (i Instance) unlessStopped(text string) string {
	if i.Stopped {
		return ""
	}
	return text
}

func (i Instance) minSeconds() string { return fmt.Sprintf("%.0f", i.Interruption.bounds().low) }

// maxSeconds returns the upper limit of an instance's downtime. An empty cell would count as 0 in a spreadsheet.
func (i Instance) maxSeconds() string {
	switch b := i.Interruption.bounds(); {
	case i.Stopped:
		return "0"
	case b.isOpen():
		return unknown
	default:
		return fmt.Sprintf("%.0f", b.high)
	}
}

// remark returns an instance's finding, why it was not evacuated, or what became of its leftover guest.
func (i Instance) remark() string {
	if finding := i.Verification.Explanation; finding != nil {
		return finding.Evidence
	}
	return cmp.Or(i.Why, i.leftoverRemark())
}

// formula matches the beginning of what a spreadsheet would evaluate. In many locales, a semicolon begins a cell too.
var formula = regexp.MustCompile(`(^|;)([\s\pZ"]*[=+\-@＝＋－＠])`)

// asText keeps a cell from being a formula. Tenants choose the names of instances, and those appear in Nova's errors.
func asText(cell string) string { return formula.ReplaceAllString(sanitize(cell), "$1'$2") }

// CSV writes a header, and a row for each instance of each report.
func CSV(out io.Writer, reports ...Report) error {
	var header []string
	for _, column := range csvColumns {
		header = append(header, column.name)
	}
	rows := [][]string{header}
	for _, r := range reports {
		for _, i := range r.ownInstances() {
			var row []string
			for _, column := range csvColumns {
				row = append(row, asText(column.of(r, i)))
			}
			rows = append(rows, row)
		}
	}
	if err := csv.NewWriter(out).WriteAll(rows); err != nil {
		return fmt.Errorf("write the CSV: %w", err)
	}
	return nil
}
