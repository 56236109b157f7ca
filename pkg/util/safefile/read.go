package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	// MaxSize is the size of the largest file that Read accepts. For comparison, a distribution's whole bundle of CA
	// certificates is a quarter of a megabyte.
	MaxSize = 4 << 20
	// pipeTimeout bounds the reading of a pipe.
	pipeTimeout = 2 * time.Second
)

// Error is a problem with a file on this machine, as opposed to one with the cluster's configuration: another node may
// have the file that is missing here.
type Error struct{ Err error }

// Error returns the message of the underlying error.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *Error) Unwrap() error { return e.Err }

// Errorf is like fmt.Errorf, but returns an *Error.
func Errorf(format string, args ...any) error { return &Error{fmt.Errorf(format, args...)} }

// IsLocal reports whether err is due only to files on this machine. Of joined errors, every one must wrap an *Error.
func IsLocal(err error) bool {
	switch e := err.(type) {
	case *Error:
		return true
	case interface{ Unwrap() []error }:
		for _, joined := range e.Unwrap() {
			if !IsLocal(joined) {
				return false
			}
		}
		return true
	}
	inner := errors.Unwrap(err)
	return inner != nil && IsLocal(inner)
}

// Read reads a whole text file. Since the path may be a mistake, it refuses devices, and files larger than MaxSize,
// such as logs. Text with a byte-order mark, as Windows editors save it, is converted to UTF-8 without one. All errors
// are of type *Error.
func Read(path string) ([]byte, error) {
	content, _, err := read(path, false)
	return content, err
}

// ReadFileOrPipe is like Read, but also returns the file's mode, and accepts a pipe, so that a shell can pass a secret
// as <(command).
func ReadFileOrPipe(path string) ([]byte, fs.FileMode, error) { return read(path, true) }

func read(path string, allowPipe bool) ([]byte, fs.FileMode, error) {
	// Without O_NONBLOCK, opening a pipe that has no writer would block forever.
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, 0, &Error{err}
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, &Error{err}
	}
	mode := info.Mode()
	switch {
	case mode.IsRegular():
	case allowPipe && mode&fs.ModeNamedPipe != 0:
		if err := f.SetReadDeadline(time.Now().Add(pipeTimeout)); err != nil {
			return nil, mode, &Error{err}
		}
	default:
		return nil, mode, Errorf("%s is not a regular file", path)
	}
	content, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	switch {
	case err != nil:
		return nil, mode, &Error{err}
	case len(content) > MaxSize:
		return nil, mode, Errorf("%s is longer than %d MiB", path, MaxSize>>20)
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil {
		return nil, mode, Errorf("%s is not text: %w", path, err)
	}
	return text, mode, nil
}
