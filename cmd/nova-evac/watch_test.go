package main

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

func TestTheLiveViewsCountDoesNotFall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		polled, want := []int{6, 0, 3, 12}, []int{6, 6, 6, 12}
		var shown []int
		poll := func(context.Context) ([]status.Host, error) {
			counts := record.Counts{Done: polled[len(shown)], Total: 24}
			return []status.Host{{Host: "compute-1", Phase: record.Evacuating, Counts: counts}}, nil
		}
		render := func(hosts []status.Host, _ error, _ bool) { shown = append(shown, hosts[0].Done) }
		isDone := func(hosts []status.Host) (bool, error) { return hosts[0].Done == 12, nil }
		if err := watch(t.Context(), poll, render, isDone); err != nil || !slices.Equal(shown, want) {
			t.Errorf("got %v and the error %v, want %v", shown, err, want)
		}
	})
}
