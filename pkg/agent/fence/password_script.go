package fence

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// scriptTimeout bounds a password_script.
const scriptTimeout = 3 * time.Second

// runScript runs command without a shell, for at most timeout, and returns its output without trailing newlines.
func runScript(command string, timeout time.Duration) (string, error) {
	words := strings.Fields(command)
	if len(words) == 0 {
		return "", errors.New("expected a program")
	}
	out, err := tools.RunPasswordScript(context.Background(), timeout, nil, words...)
	return strings.TrimRight(out, "\r\n"), err
}
