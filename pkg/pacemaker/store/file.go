package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// File stores records in a plain file, one line per host: the host name, then the record's value. Writers lock a
// second file, with the suffix ".lock". If Path is a symbolic link, File uses its target, so that each file has
// exactly one lock.
type File struct{ Path string }

// Resolve returns Path with symbolic links resolved. It fails if the path exists and is not a regular file, since a
// write would otherwise replace a device node with a file.
func (f File) Resolve() (string, error) {
	path, _, err := f.find()
	return path, err
}

// find returns the resolved path and its file info, which is nil if the file does not exist yet.
func (f File) find() (path string, info fs.FileInfo, err error) {
	// Call Lstat first: another process may create the file concurrently, but an existing file is never removed.
	if _, err = os.Lstat(f.Path); errors.Is(err, fs.ErrNotExist) {
		path, err = filepath.EvalSymlinks(filepath.Dir(f.Path))
		path = filepath.Join(path, filepath.Base(f.Path))
	} else if path, err = filepath.EvalSymlinks(f.Path); err == nil {
		info, err = os.Stat(path)
	}
	switch {
	case err != nil:
		return "", nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	case info != nil && !info.Mode().IsRegular():
		return "", nil, fmt.Errorf("%w: %s is not a regular file; specify a file, or a path that does not exist yet",
			ErrUnavailable, f.Path)
	}
	return path, info, nil
}

// Query returns all records, ordered by host. A missing file is an empty store.
func (f File) Query(context.Context) ([]record.Stored, error) {
	path, _, err := f.find()
	if err != nil {
		return nil, err
	}
	return read(path)
}

func read(path string) ([]record.Stored, error) {
	data, err := safefile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	records := slices.Grow([]record.Stored(nil), bytes.Count(data, []byte("phase=")))
	for line := range strings.FieldsFuncSeq(string(data), func(c rune) bool { return c == '\n' || c == '\r' }) {
		// Values escape their control characters, so a tab is an editor's.
		host, value, _ := strings.Cut(strings.TrimSpace(strings.ReplaceAll(line, "\t", " ")), " ")
		if host != "" && !strings.HasPrefix(host, "#") {
			records = append(records, record.ParseStored(host, value))
		}
	}
	sortByHost(records)
	return records, nil
}

// Create adds the record's line.
func (f File) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	return create(ctx, f, r)
}

// Replace changes the record's line.
func (f File) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	return replace(ctx, f, old, r)
}

// Delete deletes the record's line.
func (f File) Delete(ctx context.Context, old record.Stored) error { return remove(ctx, f, old) }

// sibling returns a file next to the records file. Other data than records is kept in such files, because older
// versions would parse it as records.
func (f File) sibling(suffix string) (File, error) {
	path, err := f.Resolve()
	return File{Path: path + suffix}, err
}

// readSibling returns the lines of a sibling file. Only their hosts and their raw values are meaningful.
func (f File) readSibling(ctx context.Context, suffix string) ([]record.Stored, error) {
	file, err := f.sibling(suffix)
	if err != nil {
		return nil, err
	}
	return file.Query(ctx)
}

// changeSibling rewrites a sibling file.
func (f File) changeSibling(ctx context.Context, suffix string, change func([]record.Stored) []record.Stored) error {
	file, err := f.sibling(suffix)
	if err != nil {
		return err
	}
	if err := file.update(ctx, func(lines []record.Stored) ([]record.Stored, error) { return change(lines), nil }); err != nil {
		return err
	}
	// This no-op update wakes the subscribers, which watch only the records file.
	return f.update(ctx, func(all []record.Stored) ([]record.Stored, error) { return all, nil })
}

// fileInterval is the notification interval when the file's directory cannot be watched.
const fileInterval = 250 * time.Millisecond

// Subscribe implements Records by watching the file.
func (f File) Subscribe(ctx context.Context, notify func(changed bool)) {
	path, err := f.Resolve()
	if err != nil {
		path = f.Path // still notify, so that the subscriber's Query returns the error
	}
	subscribe(ctx, path, fileInterval, notify)
}

// update rewrites the file atomically under the lock: readers see either the old or the new content, and so does the
// next run after a crash.
func (f File) update(ctx context.Context, change func([]record.Stored) ([]record.Stored, error)) error {
	path, info, err := f.find()
	if err != nil {
		return err
	}
	unlock, err := lock(ctx, path, info)
	if err != nil {
		return err
	}
	defer unlock()
	if path, info, err = f.find(); err != nil { // the file may have been created while waiting for the lock
		return err
	}
	records, err := read(path)
	if err != nil {
		return err
	}
	records, err = change(records)
	if err != nil {
		return err
	}
	sortByHost(records)
	var b strings.Builder
	for _, s := range records {
		b.WriteString(s.Host + " " + s.Raw() + "\n")
	}
	if b.Len() > safefile.MaxSize {
		return fmt.Errorf("%w: %s would exceed %d MiB, and could not be read back", ErrUnavailable,
			path, safefile.MaxSize>>20)
	}
	if err := safefile.Replace(path, info, b.String()); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// lockTimeout limits the wait for the lock if the context has no deadline. Each writer holds the lock for a single
// write, but there may be hundreds of writers: when a rack fails, all its hooks run concurrently.
const lockTimeout = 10 * time.Second

// lock acquires the exclusive lock for the file at path. Any user who can write that file can lock it.
func lock(ctx context.Context, path string, records fs.FileInfo) (unlock func(), err error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lockTimeout)
		defer cancel()
	}
	file, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err == nil && records != nil && os.Geteuid() == 0 {
		err = safefile.CopyPermissions(file, records)
	}
	if err != nil {
		if file != nil {
			file.Close()
		}
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	// A blocking flock is fair: the kernel grants the lock in request order. Polling for it could starve.
	locked := make(chan error, 1)
	go func() {
		for {
			if err := unix.Flock(int(file.Fd()), unix.LOCK_EX); !errors.Is(err, unix.EINTR) {
				locked <- err
				return
			}
		}
	}()
	select {
	case err = <-locked:
		if err == nil {
			return func() { file.Close() }, nil
		}
		file.Close()
		return nil, fmt.Errorf("%w: lock %s: %w", ErrUnavailable, file.Name(), err)
	case <-ctx.Done():
		go func() {
			<-locked
			file.Close()
		}()
		return nil, fmt.Errorf("%w: %s is still locked by another process", ErrUnavailable, file.Name())
	}
}
