package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Period is all outages since some time.
type Period struct {
	Since time.Time `json:"since"`
	// Outages has a report for each fencing, oldest first.
	Outages []Report `json:"outages"`
	// Gaps lists what is missing beside the gaps of those.
	Gaps []string `json:"lacks"`

	// isOfProject is true if the reports are limited to some projects.
	isOfProject bool
}

// add adds the reports of one host, which are oldest first.
func (p *Period) add(reports []Report) {
	for n, r := range reports {
		if n+1 < len(reports) && reports[n+1].ID == r.ID && reports[n+1].Gen > r.Gen && r.Gen > 0 {
			r.markContinued(reports[n+1])
		}
		if len(r.Instances) > 0 || !p.isOfProject {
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
	return slices.DeleteFunc(slices.Clone(r.Instances), func(i Instance) bool { return i.Continued })
}

// AllGaps returns the gaps of the period, and then those of each outage, with its name.
func (p Period) AllGaps() []string {
	gaps := slices.Clone(p.Gaps)
	for _, r := range p.Outages {
		for _, gap := range r.Gaps {
			if gap != fmt.Sprintf(gapEarlierFencing, r.Gen, r.Gen-1) { // the period has that one, too
				gaps = append(gaps, fmt.Sprintf("for %s at %s, %s", r.Host, r.Fenced.Format(time.RFC3339), gap))
			}
		}
	}
	return gaps
}

// Text formats the period for a terminal: its outages, and then the projects, or the instances of the selected ones.
func (p Period) Text(terminal screen.Terminal) string {
	since := p.Since.Format(time.RFC3339)
	if len(p.Outages) == 0 {
		return screen.Note("No outage is known since "+since+".", terminal) + gapsText(p.AllGaps(), terminal)
	}
	rows := [][]string{{"FENCED", "INSTANCES", "LONGEST", "HOST"}}
	for _, r := range p.Outages {
		instances, host := r.ownInstances(), r.Host
		switch {
		case r.Rebooted:
			host += " (rebooted without a fencing)"
		case r.Gen > 1:
			host += fmt.Sprintf(" (generation %d)", r.Gen)
		}
		rows = append(rows, []string{r.Fenced.Format(time.RFC3339), fmt.Sprint(len(instances)),
			downtimesOf(instances).longestText(), host})
	}
	text := screen.Note("The outages since "+since+":", terminal) + "\n" + screen.Grid(rows, terminal) + "\n"
	if p.isOfProject {
		text += screen.Grid(p.instanceRows(), terminal)
	} else {
		text += screen.Grid(p.projectRows(), terminal)
	}
	return text + screen.Note(downtimeLegend, terminal) +
		screen.Note("For each instance, add --output csv. For one outage: nova-evac report HOST --at FENCED",
			terminal) +
		gapsText(p.AllGaps(), terminal)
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

// projectRows returns a table with a row for each project, ordered by name.
func (p Period) projectRows() [][]string {
	byProject := map[string][]Instance{}
	for _, r := range p.Outages {
		for _, i := range r.ownInstances() {
			byProject[i.Project] = append(byProject[i.Project], i)
		}
	}
	var rows [][]string
	for _, project := range slices.Sorted(maps.Keys(byProject)) {
		instances, ids, name := byProject[project], map[string]bool{}, ""
		for _, i := range instances {
			ids[i.ID], name = true, cmp.Or(name, i.ProjectName)
		}
		rows = append(rows, []string{cmp.Or(name, "-"), fmt.Sprint(len(ids)), downtimesOf(instances).longestText(),
			cmp.Or(project, unknown)})
	}
	slices.SortStableFunc(rows, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
	return slices.Insert(rows, 0, []string{"PROJECT", "INSTANCES", "LONGEST", "ID"})
}
