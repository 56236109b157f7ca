package main

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// errInterrupted means that a signal ended the command.
var errInterrupted = errors.New("interrupted")

// cancelOnHangup returns a context that SIGHUP cancels, as SIGTERM does, because a lost ssh session sends SIGHUP. It is
// not for supervisors, which reload on SIGHUP. Under nohup, SIGHUP remains ignored.
func cancelOnHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, func() {}
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// interruptibleReader reads from a file until ctx ends. A plain read of a terminal or a pipe would continue when the
// program catches a signal.
type interruptibleReader struct {
	ctx    context.Context
	source io.Reader
}

// stdin returns standard input, readable until ctx ends.
func stdin(ctx context.Context) io.Reader { return interruptibleReader{ctx, os.Stdin} }

// Read uses its own buffer, because the underlying read may finish after Read has returned.
func (r interruptibleReader) Read(p []byte) (int, error) {
	data, err := runInterruptibly(r.ctx, func() ([]byte, error) {
		data := make([]byte, min(len(p), 4096))
		n, err := r.source.Read(data)
		return data[:n], err
	})
	if err != nil && r.ctx.Err() != nil {
		err = errInterrupted
	}
	return copy(p, data), err
}

// runInterruptibly calls do, which takes no context, and waits for its result until ctx ends. After that, do keeps
// running in the background.
func runInterruptibly[T any](ctx context.Context, do func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := do()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}
