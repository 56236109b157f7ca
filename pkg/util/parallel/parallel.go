// Package parallel runs functions concurrently, with a limit. They return nothing: each keeps its own error, and none
// cancels the others.
package parallel

import "golang.org/x/sync/errgroup"

// Group runs functions concurrently. Create one with Limited.
type Group struct{ group errgroup.Group }

// Limited returns a Group that runs at most limit functions at once.
func Limited(limit int) *Group {
	g := new(Group)
	g.group.SetLimit(limit)
	return g
}

// Go waits until fewer functions run than the limit, and then starts do.
func (g *Group) Go(do func()) { g.group.Go(func() error { do(); return nil }) }

// Wait returns when all functions have ended.
func (g *Group) Wait() { _ = g.group.Wait() }

// Each calls do for all items in their order, with at most limit calls at once, and returns when all have ended.
func Each[T any](items []T, limit int, do func(n int, item T)) {
	g := Limited(limit)
	for n, item := range items {
		g.Go(func() { do(n, item) })
	}
	g.Wait()
}
