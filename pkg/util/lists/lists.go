// Package lists has what package slices lacks. Each function returns a new slice, and leaves its argument as it is.
package lists

// Filter returns the items that satisfy keep, in their order. It is nil only if items is. It copies only what it keeps:
// callers pick a few of all records for each host.
func Filter[S ~[]T, T any](items S, keep func(T) bool) S {
	kept := items[:0:0]
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}
	return kept
}

// Without returns the items that do not satisfy drop, in their order. It is nil only if items is.
func Without[S ~[]T, T any](items S, drop func(T) bool) S {
	return Filter(items, func(item T) bool { return !drop(item) })
}
