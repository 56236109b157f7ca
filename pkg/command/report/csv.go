package report

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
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
	{"downtime_min_seconds", func(_ Report, i Instance) string { return i.downtime().lowCell() }},
	{"downtime_max_seconds", func(_ Report, i Instance) string { return i.downtime().highCell() }},
	{"disk_may_be_replaced", func(_ Report, i Instance) string { return strconv.FormatBool(i.DiskMayBeReplaced) }},
	{"remark", func(_ Report, i Instance) string { return i.remark() }},
	{"counted_min_seconds", func(_ Report, i Instance) string { return i.counted().lowCell() }},
	{"counted_max_seconds", func(_ Report, i Instance) string { return i.counted().highCell() }},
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

// lowCell and highCell format the limits of a downtime. An empty cell would count as 0 in a spreadsheet.
func (b bounds) lowCell() string {
	if b.isUnknown() {
		return unknown
	}
	return strconv.Itoa(int(b.low))
}

func (b bounds) highCell() string {
	if b.isOpen() {
		return unknown
	}
	return strconv.Itoa(int(b.high))
}

// remark returns an instance's finding, why it was not evacuated, or what became of its new host or leftover guest.
func (i Instance) remark() string {
	if finding := i.Verification.Explanation; finding != nil {
		return finding.Evidence
	}
	return cmp.Or(i.Why, i.newHostRemark(), i.leftoverRemark())
}

// formula matches the beginning of what a spreadsheet would evaluate. In many locales, a semicolon begins a cell too.
var formula = regexp.MustCompile(`(^|;)([\s\pZ"]*[=+\-@＝＋－＠])`)

// asText keeps a cell from being a formula. Tenants choose the names of instances, and those appear in Nova's errors.
func asText(cell string) string {
	if isPlain(cell) { // most cells are, and a month may have a million
		return cell
	}
	return formula.ReplaceAllString(sanitize(cell), "$1'$2")
}

// isPlain reports whether a cell has only what IDs, numbers and times consist of, and does not begin with a minus.
func isPlain(cell string) bool {
	return !strings.HasPrefix(cell, "-") && !strings.ContainsFunc(cell, func(r rune) bool {
		return r != '-' && r != ':' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
}

// ByteOrderMark begins a CSV for Excel, which otherwise reads it in the code page of Windows.
const ByteOrderMark = "\uFEFF"

// CSV writes a header, and a row for each instance of each report.
func CSV(out io.Writer, reports ...Report) error {
	var header []string
	for _, column := range csvColumns {
		header = append(header, column.name)
	}
	w := csv.NewWriter(out)
	writeRow(w, header...)
	row := make([]string, len(csvColumns))
	for _, r := range reports {
		for _, i := range r.ownInstances() {
			for n, column := range csvColumns {
				row[n] = column.of(r, i)
			}
			writeRow(w, row...)
		}
	}
	return finishCSV(w)
}

// ProjectsCSV writes a header, and a row with the sums of each project. Add new columns at the end.
func (p Period) ProjectsCSV(out io.Writer) error {
	w := csv.NewWriter(out)
	writeRow(w, "project_id", "project_name", "outages", "instances", "stopped_instances", "downtime_min_seconds",
		"downtime_max_seconds")
	for _, one := range p.Projects {
		sum := one.Downtime.bounds()
		writeRow(w, cmp.Or(one.ID, unknown), one.Name, strconv.Itoa(one.Outages), strconv.Itoa(one.Instances),
			strconv.Itoa(one.Stopped), sum.lowCell(), sum.highCell())
	}
	return finishCSV(w)
}

// writeRow writes cells as text, and may modify them. finishCSV returns any error.
func writeRow(w *csv.Writer, cells ...string) {
	for n, cell := range cells {
		cells[n] = asText(cell)
	}
	_ = w.Write(cells)
}

func finishCSV(w *csv.Writer) error {
	w.Flush()
	if err := w.Error(); err != nil {
		return fmt.Errorf("write the CSV: %w", err)
	}
	return nil
}
