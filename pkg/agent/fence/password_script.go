package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// scriptTimeout bounds a password_script.
const scriptTimeout = 3 * time.Second

// runScript runs command without a shell, for at most timeout, and returns its output without trailing newlines.
func runScript(command string, timeout time.Duration) (string, error) {
	words := strings.Fields(command)
	if len(words) == 0 {
		return "", errors.New("expected a program")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.WaitDelay = time.Second // a child of the command may hold the pipe open
	var out limitedBuffer
	cmd.Stdout = &out
	err := cmd.Run()
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("it did not finish within %v", timeout)
	}
	err = cmp.Or(out.err, err)
	if err != nil {
		return "", err
	}
	return strings.TrimRight(string(out.text), "\r\n"), nil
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
