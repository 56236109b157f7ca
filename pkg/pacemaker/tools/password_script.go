package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// RunPasswordScript runs a program for at most timeout, and returns its output, which may have up to safefile.MaxSize
// bytes. The program gets env, or this process's environment if that is nil. No error quotes what it has printed.
func RunPasswordScript(ctx context.Context, timeout time.Duration, env []string, words ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.WaitDelay = time.Second // a child of the program may hold the pipe open
	var out limitedBuffer
	cmd.Env, cmd.Stdout = env, &out
	err := cmd.Run()
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("it did not finish within %v", timeout)
	}
	if err = cmp.Or(out.err, err); err != nil {
		return "", err
	}
	return string(out.text), nil
}

// limitedBuffer collects up to safefile.MaxSize bytes. A write beyond that fails and sets err.
type limitedBuffer struct {
	text []byte
	err  error
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.text)+len(p) > safefile.MaxSize {
		b.err = fmt.Errorf("its output is longer than %d MiB", safefile.MaxSize>>20)
		return 0, b.err
	}
	b.text = append(b.text, p...)
	return len(p), nil
}
