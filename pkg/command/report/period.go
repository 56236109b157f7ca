package report

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Period is all outages of some time.
type Period struct {
	Since time.Time `json:"since"`
	// Until is zero for a period that lasts until now.
	Until time.Time `json:"until,omitzero"`
	// Projects has the sums of each project, ordered by name. Total has those of all.
	Projects []Project `json:"projects"`
	Total    Totals    `json:"total"`
	// Missed are the times of which none of the histories that were read has watched the cluster.
	Missed []archive.Span `json:"missed"`
	// Outages has a report for each fencing, oldest first.
	Outages []Report `json:"outages"`
	// Gaps lists what is missing beside the gaps of those.
	Gaps []string `json:"lacks"`

	// project is the ID of the project to which the reports are limited, or "". projectName may be empty.
	project, projectName string
}

// add adds the reports of one host, which are oldest first.
func (p *Period) add(reports []Report) {
	for n, r := range reports {
		if n+1 < len(reports) && reports[n+1].ID == r.ID && reports[n+1].Gen > r.Gen && r.Gen > 0 {
			r.markContinued(reports[n+1])
		}
		if len(r.Instances) > 0 || p.project == "" {
			p.Outages = append(p.Outages, r)
		}
	}
}

// markContinued marks the instances whose downtime the report of the next generation has.
func (r *Report) markContinued(next Report) {
	isInNext := map[string]bool{}
	for _, i := range next.Instances {
		isInNext[i.ID] = true
	}
	for n, i := range r.Instances {
		hasRunBetween := !i.Since.IsZero() && i.Since.Before(next.Fenced)
		r.Instances[n].Continued = isInNext[i.ID] && !hasRunBetween
	}
}

// ownInstances returns the instances that no later report covers.
func (r Report) ownInstances() []Instance {
	return lists.Without(r.Instances, func(i Instance) bool { return i.Continued })
}

// AllGaps returns the gaps of the period, and then those of each outage, with its name.
func (p Period) AllGaps() []string {
	gaps := slices.Clone(p.Gaps)
	for _, r := range p.Outages {
		for _, gap := range r.Gaps {
			if gap != r.earlierFencingGap() { // the period has that one, too
				gaps = append(gaps, fmt.Sprintf("for %s at %s, %s", r.Host, r.Fenced.Format(time.RFC3339), gap))
			}
		}
	}
	return gaps
}

// scope returns the time and the project that the period covers, as the end of a sentence.
func (p Period) scope() string {
	text := "since " + p.Since.Format(time.RFC3339)
	if !p.Until.IsZero() {
		text = "from " + p.Since.Format(time.RFC3339) + " until " + p.Until.Format(time.RFC3339)
	}
	switch {
	case p.projectName != "":
		text += fmt.Sprintf(" for the project %s (%s)", p.projectName, p.project)
	case p.project != "":
		text += " for the project " + p.project
	}
	return text
}

// title introduces the tables, or says that there are none.
func (p Period) title() string {
	if len(p.Outages) == 0 {
		return "No outage is known " + p.scope()
	}
	return "The outages " + p.scope()
}

// table has a heading for a page, and rows that begin with a header.
type table struct {
	Heading string
	Rows    [][]string
}

// tables returns the outages, the projects, and the instances of a selected project.
func (p Period) tables() []table {
	if len(p.Outages) == 0 {
		return nil
	}
	all := []table{{"Outages", p.outageRows()}, {"Projects", p.projectRows()}}
	if p.project != "" {
		all = append(all, table{"Instances", p.instanceRows()})
	}
	return all
}

// sumLegend explains the tables of a period.
const sumLegend = "INSTANCES were down, and STOPPED ones did not run anyway. A project's DOWNTIME is the sum of its " +
	"instances' within the period, and counts no time twice."

// Text formats the period for a terminal.
func (p Period) Text(terminal screen.Terminal) string {
	if len(p.Outages) == 0 {
		return screen.Note(p.title()+".", terminal) + gapsText(p.AllGaps(), terminal)
	}
	text := screen.Note(p.title()+":", terminal)
	for _, t := range p.tables() {
		text += "\n" + screen.Grid(t.Rows, terminal)
	}
	return text + screen.Note(downtimeLegend+" "+sumLegend, terminal) +
		screen.Note("For each instance, add --output csv. For one outage: nova-evac report HOST --at FENCED",
			terminal) +
		gapsText(p.AllGaps(), terminal)
}

// outageRows returns a table with a row for each outage.
func (p Period) outageRows() [][]string {
	rows := [][]string{{"FENCED", "INSTANCES", "STOPPED", "LONGEST", "HOST"}}
	for _, r := range p.Outages {
		instances, host := r.ownInstances(), r.Host
		switch {
		case r.Rebooted:
			host += " (" + r.describeBoot() + ")"
		case r.Gen > 1:
			host += fmt.Sprintf(" (generation %d)", r.Gen)
		}
		down := downtimesOf(instances)
		rows = append(rows, []string{r.Fenced.Format(time.RFC3339), fmt.Sprint(len(down)),
			fmt.Sprint(len(instances) - len(down)), down.longestText(), host})
	}
	return rows
}

// instanceRows returns a table with a row for each instance and outage.
func (p Period) instanceRows() [][]string {
	rows := [][]string{{"FENCED", "INSTANCE", "DOWN", "STATE", "ID"}}
	for _, r := range p.Outages {
		for _, i := range r.ownInstances() {
			about := i.ID
			if i.DiskMayBeReplaced {
				about += ": " + diskRemark
			}
			rows = append(rows, []string{r.Fenced.Format(time.RFC3339), cmp.Or(i.Name, "-"), r.downtimeText(i),
				i.label(), about})
		}
	}
	return rows
}

// projectRows returns a table with a row for each project, and one for the total of several.
func (p Period) projectRows() [][]string {
	rows := [][]string{{"PROJECT", "OUTAGES", "INSTANCES", "STOPPED", "LONGEST", "DOWNTIME", "ID"}}
	add := func(name, id string, t Totals) {
		longest, sum := "-", "-"
		if t.Instances > 0 {
			longest, sum = t.longest.String(), t.Downtime.bounds().String()
		}
		rows = append(rows, []string{name, fmt.Sprint(t.Outages), fmt.Sprint(t.Instances), fmt.Sprint(t.Stopped),
			longest, sum, id})
	}
	for _, one := range p.Projects {
		add(cmp.Or(one.Name, "-"), cmp.Or(one.ID, unknown), one.Totals)
	}
	if len(p.Projects) > 1 {
		add("(total)", "-", p.Total)
	}
	return rows
}

// JSON writes the period, indented. It streams, because a month's text may be larger than all else in memory.
func (p Period) JSON(out io.Writer) error {
	if err := jsonv2.MarshalWrite(out, p, json.DefaultOptionsV1(), jsontext.WithIndent("  ")); err != nil {
		return fmt.Errorf("write the JSON: %w", err)
	}
	_, err := io.WriteString(out, "\n")
	return err
}
