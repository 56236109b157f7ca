// Package safefile keeps root from trusting files that another user may have planted. A planted pid file could make
// root kill any process, and a planted symbolic link could make it overwrite any file. The package also prevents
// endless reads from paths that are not regular files.
package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// ErrUntrusted is returned for a file or directory that another user can modify.
var ErrUntrusted = errors.New("another user can modify it")

// CheckOwned returns an error unless dir belongs to root or the current user, and is writable by nobody else. The error
// includes the remedy. A missing directory passes.
//
// A parent may belong to another user, as /var/lib/pacemaker belongs to hacluster, and that user can replace dir after
// the check. Callers must therefore read its files with ReadOwned, and write them without following links.
func CheckOwned(dir string) error {
	resolved, err := resolve(dir)
	if err != nil || resolved == "" {
		return err
	}
	return checkPermissions(resolved, false)
}

// resolve returns dir with its symbolic links resolved, or "" if it does not exist.
func resolve(dir string) (string, error) {
	// Lstat comes first, because another process may create the directory between the two calls.
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	resolved, err := filepath.EvalSymlinks(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("%s is a dangling symbolic link", dir)
	}
	return resolved, err
}

// MakeOwned creates dir if it is missing, and ensures that it passes CheckOwned.
func MakeOwned(dir string) error {
	if err := CheckOwned(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return CheckOwned(dir) // another user may have created it in the meantime
}

// CheckDirectory returns an error if anyone but root and the current user can modify or replace dir. The error includes
// the remedy. A missing directory passes if its parents do.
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
	if err := checkPermissions(resolved, false); err != nil {
		return err
	}
	// A user who can rename a parent can substitute another directory.
	for parent := resolved; parent != "/"; {
		parent = filepath.Dir(parent)
		if err := checkPermissions(parent, true); err != nil {
			return err
		}
	}
	return nil
}

// checkPermissions checks the owner and mode of one directory. A parent may be world-writable if it is sticky, like
// /tmp, because users cannot rename each other's files there.
func checkPermissions(dir string, isParent bool) error {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	switch {
	case st.Mode&unix.S_IFMT != unix.S_IFDIR:
		return fmt.Errorf("%s is not a directory", dir)
	case !hasTrustedOwner(st):
		return fmt.Errorf("%s is owned by user %d: %w; choose another directory, or chown it",
			dir, st.Uid, ErrUntrusted)
	case st.Mode&0o022 != 0 && (!isParent || st.Mode&unix.S_ISVTX == 0):
		return fmt.Errorf("%s is writable by group or others: %w; choose another directory, "+
			"or 'chmod go-w' it", dir, ErrUntrusted)
	}
	return nil
}

// hasTrustedOwner reports whether a file belongs to root or the current user.
func hasTrustedOwner(st unix.Stat_t) bool { return st.Uid == 0 || int(st.Uid) == os.Geteuid() }

// OpenAppend opens a file for appending, and creates it if it is missing. If another user can create files in its
// directory, OpenAppend does not follow a symbolic link, and accepts only a regular file with a single hard link.
//
// In a world-writable directory, the file must also belong to root or the current user. Elsewhere any owner is
// accepted, since logrotate may have created the file for the service that owns the directory.
func OpenAppend(path string, mode os.FileMode) (*os.File, error) {
	const flags = os.O_CREATE | os.O_APPEND | os.O_WRONLY
	if CheckDirectory(filepath.Dir(path)) == nil {
		return os.OpenFile(path, flags, mode)
	}
	// Without O_NONBLOCK, opening another user's FIFO would block forever.
	file, err := os.OpenFile(path, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK, mode)
	if err != nil {
		return nil, err
	}
	var st, dirSt unix.Stat_t
	err = errors.Join(unix.Fstat(int(file.Fd()), &st), unix.Stat(filepath.Dir(path), &dirSt))
	if err == nil &&
		(st.Mode&unix.S_IFMT != unix.S_IFREG || st.Nlink != 1 || dirSt.Mode&0o002 != 0 && !hasTrustedOwner(st)) {
		err = ErrUntrusted
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("%s: %w; choose another path, or remove the file", path, err)
	}
	return file, nil
}

// WriteNew creates a file that only the current user can read. Its directory must pass CheckDirectory. If the file
// exists, WriteNew returns an error and does not touch it.
func WriteNew(path string, text []byte) error {
	if err := CheckDirectory(filepath.Dir(path)); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	err = errors.Join(err, file.Sync(), file.Close())
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}

// Replace atomically replaces the file at path, with the mode and owner of old. If old is nil, only the current user
// can read it. The caller must exclude other writers.
func Replace(path string, old fs.FileInfo, content string) error {
	// Use a fixed temporary name so that crashes do not accumulate files.
	tmp := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := os.OpenFile(tmp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) // O_EXCL does not follow links
	if err != nil {
		return err
	}
	if err = CopyPermissions(file, old); err == nil {
		_, err = file.WriteString(content)
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		os.Remove(tmp)
		return err
	}
	// Without this sync, a power cut may undo the rename.
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}

// CopyPermissions gives file the owner and mode of old. It does nothing if old is nil.
func CopyPermissions(file *os.File, old fs.FileInfo) error {
	if old == nil {
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	want, got := old.Sys().(*syscall.Stat_t), info.Sys().(*syscall.Stat_t)
	if got.Uid != want.Uid || got.Gid != want.Gid {
		if err := file.Chown(int(want.Uid), int(want.Gid)); err != nil {
			return err
		}
	}
	if info.Mode().Perm() == old.Mode().Perm() {
		return nil
	}
	return file.Chmod(old.Mode().Perm())
}

// ReadTrusted reads a file whose content controls what root does. It is like ReadOwned, but the directory must also
// pass CheckDirectory, so that no other user can have supplied the file.
func ReadTrusted(path string) ([]byte, error) {
	if err := CheckDirectory(filepath.Dir(path)); err != nil {
		return nil, err
	}
	return ReadOwned(path)
}

// maxOwnedSize is the size of the largest file that ReadOwned accepts. It exceeds MaxSize because the undo file of a
// setup grows with the cluster, by a few kilobytes per host.
const maxOwnedSize = 32 << 20

// ReadOwned reads a regular file that belongs to root or the current user, and is writable by nobody else. A user who
// can modify its directory can still substitute an older file that meets these conditions.
func ReadOwned(path string) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil {
		return nil, err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG || !hasTrustedOwner(st) || st.Mode&0o022 != 0 {
		return nil, fmt.Errorf("%s: %w; use a file that you own, and that only you can write to", path, ErrUntrusted)
	}
	if st.Size > maxOwnedSize {
		return nil, fmt.Errorf("%s is longer than %d MiB", path, maxOwnedSize>>20)
	}
	return io.ReadAll(io.LimitReader(file, maxOwnedSize)) // the file may have grown since Fstat
}
