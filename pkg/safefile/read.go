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
	// Most is the largest size of a file that Read accepts. A distribution's
	// whole list of certificate authorities has a quarter of a megabyte.
	Most = 4 << 20
	// pipeTime is how long a pipe may take to give what it holds.
	pipeTime = 2 * time.Second
)

// Error is a problem with a file of this machine, and not with the cluster's
// configuration: another node may have the file that is missing here.
type Error struct{ Err error }

// Error gives the problem's own words.
func (e *Error) Error() string { return e.Err.Error() }

// Unwrap gives the problem itself.
func (e *Error) Unwrap() error { return e.Err }

// Errorf makes an Error as fmt.Errorf makes an error.
func Errorf(format string, args ...any) error { return &Error{fmt.Errorf(format, args...)} }

// IsLocal reports whether this machine's files are all that is wrong. If errors were joined, each has to be an Error.
func IsLocal(err error) bool {
	switch e := err.(type) {
	case *Error:
		return true
	case interface{ Unwrap() []error }:
		for _, one := range e.Unwrap() {
			if !IsLocal(one) {
				return false
			}
		}
		return true
	}
	inner := errors.Unwrap(err)
	return inner != nil && IsLocal(inner)
}

// Read reads a whole text file. It refuses a device, and a file larger than Most,
// such as a log: the path may be wrong. Its errors are of the type Error. A text
// with a byte-order mark, as editors of Windows save it, becomes UTF-8 without one.
func Read(path string) ([]byte, error) {
	content, _, err := read(path, false)
	return content, err
}

// ReadOrDrain reads a regular file, or what a pipe holds: a shell hands a secret over as
// <(command). It gives the file's mode, too.
func ReadOrDrain(path string) ([]byte, fs.FileMode, error) { return read(path, true) }

func read(path string, pipes bool) ([]byte, fs.FileMode, error) {
	// Without O_NONBLOCK, to open a pipe that nobody writes to would never end.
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
	case pipes && mode&fs.ModeNamedPipe != 0:
		if err := f.SetReadDeadline(time.Now().Add(pipeTime)); err != nil {
			return nil, mode, &Error{err}
		}
	default:
		return nil, mode, Errorf("%s is not a regular file", path)
	}
	content, err := io.ReadAll(io.LimitReader(f, Most+1))
	switch {
	case err != nil:
		return nil, mode, &Error{err}
	case len(content) > Most:
		return nil, mode, Errorf("%s is longer than %d MiB", path, Most>>20)
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), content)
	if err != nil {
		return nil, mode, Errorf("%s is not text: %w", path, err)
	}
	return text, mode, nil
}
