package mounts

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// This file changes a list of wanted mounts. It writes in place, so that a container that binds the file sees that.

const (
	noteComment = "# The instance monitor has seen that other hosts share this mount.\n"
	// forgottenPrefix begins the comment that Forget leaves. The time follows.
	forgottenPrefix = "# An operator has taken the mounts back at "
)

// Note adds a mount to the list in a file, and creates the file if necessary. It does nothing if the list has the
// mount, or if Forget was called after usedSince: the operator is then about to change the storage.
func Note(path string, mount Entry, usedSince time.Time) (isNew bool, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("note the mount %q for the gate: %w", mount.Path, err)
		}
	}()
	wanted := Wanted{mount.Kind, mount.Path}
	if !slices.Equal(ParseWanted(wanted.String()), []Wanted{wanted}) {
		return false, errors.New("a line cannot hold its path")
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return false, err
	}
	file, text, err := openLocked(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	isListed := slices.ContainsFunc(ParseWanted(text), func(m Wanted) bool { return m.Path == mount.Path })
	if isListed || forgottenAt(text).After(usedSince) {
		return false, nil
	}
	addition := noteComment + wanted.String() + "\n"
	if text != "" && !strings.HasSuffix(text, "\n") {
		addition = "\n" + addition
	}
	if _, err := file.WriteString(addition); err != nil { // half a line would hold the gate for ever
		return false, errors.Join(err, file.Truncate(int64(len(text))))
	}
	return true, file.Sync()
}

// Forget empties the list in a file, and returns what it had. The file need not exist.
func Forget(path string, now time.Time) ([]Wanted, error) {
	file, text, err := openLocked(path)
	if errors.Is(err, fs.ErrNotExist) { // not even its directory
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Truncate(0); err != nil {
		return nil, err
	}
	if _, err := file.WriteString(forgottenPrefix + now.UTC().Format(time.RFC3339Nano) + "\n"); err != nil {
		return nil, err
	}
	return ParseWanted(text), file.Sync()
}

func forgottenAt(text string) time.Time {
	_, rest, _ := strings.Cut(text, forgottenPrefix)
	line, _, _ := strings.Cut(rest, "\n")
	at, _ := time.Parse(time.RFC3339Nano, line) // zero without such a line
	return at
}

// openLocked opens a file for appending, and reads it. Closing the file unlocks it.
func openLocked(path string) (*os.File, string, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return nil, "", err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return nil, "", errors.Join(err, file.Close())
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, "", errors.Join(err, file.Close())
	}
	return file, string(text), nil
}
