// Package lists has what package slices lacks. Each function returns a new slice, and leaves its argument as it is.
package lists

import "slices"

// Filter returns the items that satisfy keep, in their order.
func Filter[S ~[]T, T any](items S, keep func(T) bool) S {
	return Without(items, func(item T) bool { return !keep(item) })
}

// Without returns the items that do not satisfy drop, in their order. It is nil only if items is.
func Without[S ~[]T, T any](items S, drop func(T) bool) S {
	return slices.DeleteFunc(slices.Clone(items), drop)
}
