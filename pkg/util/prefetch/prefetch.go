// Package prefetch runs a query in the background, beside those that it does not depend on.
package prefetch

import "context"

// Start begins a query in the background. result waits for it. stop cancels it if it is still running, and waits for
// its end.
func Start[T any](
	ctx context.Context, query func(context.Context) (T, error),
) (result func() (T, error), stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var value T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, err = query(ctx)
	}()
	return func() (T, error) { <-done; return value, err }, func() { cancel(); <-done }
}
