package report

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// evacuationLog has evacuation records, oldest first.
type evacuationLog []nova.Migration

func (l evacuationLog) LatestEvacuations(_ context.Context, limit int) ([]nova.Migration, error) {
	latest := slices.Clone(l[max(len(l)-limit, 0):])
	slices.Reverse(latest)
	return latest, nil
}

func TestList(t *testing.T) {
	attempt := func(host, instance string, status nova.Status, created, updated int) nova.Migration {
		return nova.Migration{Source: host, Instance: instance, Status: status, Created: after(created),
			Updated: after(updated)}
	}
	for _, tt := range []struct {
		name string
		log  evacuationLog
		want List
	}{
		{"none", nil, List{Evacuations: []Summary{}}},
		{"the last attempt counts", evacuationLog{
			attempt("a", "1", nova.StatusError, 0, 1), attempt("a", "2", nova.StatusFailed, 1, 2),
			attempt("a", "1", nova.StatusDone, 30, 40), attempt("a", "3", nova.StatusAccepted, 31, 31),
		}, List{Evacuations: []Summary{{Host: "a", Started: t0, Moved: 1, Failed: 1, InProgress: 1}}}},
		{"two hosts concurrently", evacuationLog{
			attempt("a", "1", nova.StatusDone, 0, 9), attempt("b", "2", nova.StatusDone, 1, 9),
			attempt("a", "3", nova.StatusDone, 2, 9),
		}, List{Evacuations: []Summary{{Host: "b", Started: after(1), Moved: 1}, {Host: "a", Started: t0, Moved: 2}}}},
		{"a restart of the host separates two", evacuationLog{
			attempt("a", "1", nova.StatusCompleted, 0, 300), attempt("a", "1", nova.StatusDone, 600, 610),
		}, List{Evacuations: []Summary{
			{Host: "a", Started: after(600), Moved: 1}, {Host: "a", Started: t0, Moved: 1},
		}}},
		{"a long hold does not", evacuationLog{
			attempt("a", "1", nova.StatusCompleted, 0, 2*day), attempt("a", "2", nova.StatusCompleted, day, 2*day),
		}, List{Evacuations: []Summary{{Host: "a", Started: t0, Moved: 2}}}},
		{"more than a page",
			slices.Repeat(evacuationLog{attempt("a", "1", nova.StatusError, 0, 1)}, maxListedRecords+1),
			List{Evacuations: []Summary{{Host: "a", Started: t0, Failed: 1}}, Truncated: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := NewList(t.Context(), tt.log)
			if diff := cmp.Diff(tt.want, got); err != nil || diff != "" {
				t.Errorf("%v; -want +got:\n%s", err, diff)
			}
		})
	}
}

func TestListText(t *testing.T) {
	list := List{Truncated: true, Evacuations: []Summary{
		{Host: "compute-12.example.org", Started: after(7200), Moved: 31, Failed: 1, InProgress: 8},
		{Host: "compute-1", Started: t0, Moved: 7},
	}}
	golden.Compare(t, "testdata/list.txt", list.Text(screen.Terminal{Width: 80}))
}
