// Package safefile keeps root from trusting files that another user may have made. Through such
// a pid file root would end any process, through such a symbolic link root would write any
// file. The package also keeps root from endless reading if a path leads to no regular file.
package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ErrNotOurs is returned for a file or directory that another user can modify.
var ErrNotOurs = errors.New("another user can modify it")

// CheckOwned gives an error unless a directory belongs to root or to this process's user,
// and nobody else may write to it. The error says what to do. A missing directory is fine.
//
// A parent may belong to another user, as /var/lib/pacemaker belongs to hacluster. That user can replace the
// directory after the check. So read files in it with ReadOwned, and write them without following links.
func CheckOwned(dir string) error {
	resolved, err := resolve(dir)
	if err != nil || resolved == "" {
		return err
	}
	return check(resolved, false)
}

// resolve gives a directory's path without links; empty if there is no such directory.
func resolve(dir string) (string, error) {
	// This look comes first: another process may make the directory between the two.
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	resolved, err := filepath.EvalSymlinks(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%s is a dangling symbolic link", dir)
	}
	return resolved, err
}

// MakeOwned makes a directory that passes CheckOwned, unless it exists.
func MakeOwned(dir string) error {
	if err := CheckOwned(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return CheckOwned(dir) // another user may have made it meanwhile
}

// CheckDirectory gives an error if anybody but root and this process's user can change what is in a directory,
// or replace the directory. The error says what to do. A missing directory is fine if its parents are.
func CheckDirectory(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	resolved, err := resolve(dir)
	if err != nil {
		return err
	}
	if resolved == "" {
		return CheckDirectory(filepath.Dir(dir))
	}
	if err := check(resolved, false); err != nil {
		return err
	}
	// A user who can rename a parent can put another directory there.
	for parent := resolved; parent != "/"; {
		parent = filepath.Dir(parent)
		if err := check(parent, true); err != nil {
			return err
		}
	}
	return nil
}

// check checks one directory. A parent may be sticky and open to
// all, such as /tmp: nobody can rename there what others own.
func check(dir string, parent bool) error {
	var at unix.Stat_t
	if err := unix.Stat(dir, &at); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	switch {
	case at.Mode&unix.S_IFMT != unix.S_IFDIR:
		return fmt.Errorf("%s is not a directory", dir)
	case !owned(at):
		return fmt.Errorf("%s is owned by user %d: %w; choose another directory, or chown it",
			dir, at.Uid, ErrNotOurs)
	case at.Mode&0o022 != 0 && (!parent || at.Mode&unix.S_ISVTX == 0):
		return fmt.Errorf("%s is writable by group or others: %w; choose another directory, "+
			"or 'chmod go-w' it", dir, ErrNotOurs)
	}
	return nil
}

// owned reports whether a file belongs to root or to this process's user.
func owned(at unix.Stat_t) bool { return at.Uid == 0 || int(at.Uid) == os.Geteuid() }

// OpenAppend opens a file to append to it, and makes it if it is missing. If another user can make
// files in its directory, OpenAppend follows no link, and takes only a regular file with one name.
//
// If everybody can make files there, the file also has to belong to root or to this process's user.
// In other directories, logrotate may have made the file for the service that owns the directory.
func OpenAppend(path string, mode os.FileMode) (*os.File, error) {
	const flags = os.O_CREATE | os.O_APPEND | os.O_WRONLY
	if CheckDirectory(filepath.Dir(path)) == nil {
		return os.OpenFile(path, flags, mode)
	}
	// Without O_NONBLOCK, opening another user's fifo would wait for ever.
	file, err := os.OpenFile(path, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK, mode)
	if err != nil {
		return nil, err
	}
	var at, dir unix.Stat_t
	err = errors.Join(unix.Fstat(int(file.Fd()), &at), unix.Stat(filepath.Dir(path), &dir))
	if err == nil && (at.Mode&unix.S_IFMT != unix.S_IFREG || at.Nlink != 1 || dir.Mode&0o002 != 0 && !owned(at)) {
		err = ErrNotOurs
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("%s: %w; choose another path, or remove the file", path, err)
	}
	return file, nil
}

// WriteNew makes a file that only this process's user can read, in a directory that nobody
// else can change. If the file exists, WriteNew leaves it alone, and gives an error.
func WriteNew(path string, text []byte) error {
	if err := CheckDirectory(filepath.Dir(path)); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		_ = os.Remove(path)
	}
	return err
}

// ReadOurs reads a file whose content decides what root does. It refuses a file that another user can have written.
func ReadOurs(path string) ([]byte, error) {
	if err := CheckDirectory(filepath.Dir(path)); err != nil {
		return nil, err
	}
	return ReadOwned(path)
}

// maxOwned is the largest file that ReadOwned accepts. It is above Most because the file that undoes a setup grows
// with the cluster, by some kilobytes for each host.
const maxOwned = 32 << 20

// ReadOwned reads a regular file that belongs to root or to this process's user, and that nobody else
// may write to. A user who can change its directory can still put an older such file in its place.
func ReadOwned(path string) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var at unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &at); err != nil {
		return nil, err
	}
	if at.Mode&unix.S_IFMT != unix.S_IFREG || !owned(at) || at.Mode&0o022 != 0 {
		return nil, fmt.Errorf("%s: %w; use a file that you own, and that only you can write to", path, ErrNotOurs)
	}
	if at.Size > maxOwned {
		return nil, fmt.Errorf("%s is longer than %d MiB", path, maxOwned>>20)
	}
	return io.ReadAll(io.LimitReader(file, maxOwned)) // it may grow meanwhile
}
