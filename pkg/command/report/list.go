package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// maxListedRecords is how many of Nova's evacuation records a List covers: one page of its API.
const maxListedRecords = 1000

// List is the evacuations of all hosts that Nova has records of, whoever requested them.
type List struct {
	// Evacuations are newest first.
	Evacuations []Summary `json:"evacuations"`
	// Truncated is true if Nova may have older records. The oldest evacuations may then be counted only in part.
	Truncated bool `json:"truncated"`
}

// Summary is one evacuation of a host.
type Summary struct {
	Host string `json:"host"`
	// Started is when Nova accepted the first request, by its clock.
	Started time.Time `json:"started"`
	// Moved, Failed and InProgress count the instances by their last attempt. An instance for which Nova has accepted
	// no request is in none of them.
	Moved      int `json:"moved"`
	Failed     int `json:"failed"`
	InProgress int `json:"in_progress"`
}

// EvacuationLog is the part of nova.Client that NewList uses.
type EvacuationLog interface {
	LatestEvacuations(ctx context.Context, limit int) ([]nova.Migration, error)
}

// NewList queries Nova for its latest evacuation records. It divides them into evacuations as Gather does for a host
// without a record or a journal.
func NewList(ctx context.Context, n EvacuationLog) (List, error) {
	records, err := n.LatestEvacuations(ctx, maxListedRecords)
	if err != nil {
		return List{}, err
	}
	byHost := map[string][]nova.Migration{}
	for _, m := range records {
		byHost[m.Source] = append(byHost[m.Source], m)
	}
	list := List{Evacuations: []Summary{}, Truncated: len(records) == maxListedRecords}
	for _, older := range byHost {
		for len(older) > 0 {
			outage, _ := lastOutage(older)
			list.Evacuations = append(list.Evacuations, summarize(outage))
			older = older[len(outage):]
		}
	}
	slices.SortFunc(list.Evacuations, func(a, b Summary) int {
		return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.Host, b.Host))
	})
	return list, nil
}

// summarize counts the records of one evacuation, which are newest first.
func summarize(records []nova.Migration) Summary {
	first := records[len(records)-1]
	s := Summary{Host: first.Source, Started: first.Created.UTC()}
	counted := map[string]bool{}
	for _, m := range records {
		if counted[m.Instance] {
			continue
		}
		counted[m.Instance] = true
		switch m.Status {
		case nova.StatusDone, nova.StatusCompleted:
			s.Moved++
		case nova.StatusAccepted, nova.StatusPreMigrating:
			s.InProgress++
		default:
			s.Failed++
		}
	}
	return s
}

// Text formats the list for a terminal.
func (l List) Text(terminal screen.Terminal) string {
	if len(l.Evacuations) == 0 {
		return screen.Note("Nova has no record of an evacuation. 'nova-evac status' shows the hosts that are down now.",
			terminal)
	}
	rows := [][]string{{"STARTED", "MOVED", "FAILED", "IN PROGRESS", "HOST"}}
	for _, e := range l.Evacuations {
		rows = append(rows, []string{e.Started.Format(time.RFC3339), fmt.Sprint(e.Moved), fmt.Sprint(e.Failed),
			fmt.Sprint(e.InProgress), e.Host})
	}
	text := screen.Grid(rows, terminal) + "\n"
	if l.Truncated {
		text += screen.Note(fmt.Sprintf(
			"Only Nova's latest %d records were read, so the oldest rows may be incomplete.", maxListedRecords), terminal)
	}
	return text + screen.Note("The columns count only instances whose evacuation Nova has accepted.", terminal) +
		screen.Note("For all instances of one evacuation: nova-evac report HOST --at STARTED", terminal) +
		screen.Note("For all outages of a week, with their projects: nova-evac report --since 7d", terminal)
}
