package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// asRoot skips the test unless root runs it.
func asRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, for files of another user")
	}
}

const somebody = 65534

func TestADirectoryIsOursWhereNobodyElseCanChangeIt(t *testing.T) {
	for _, c := range []struct {
		name    string
		prepare func(dir string) (string, error)
		root    bool
		ours    bool // nobody can put another directory in its place
		owned   bool
	}{
		{"our own", func(dir string) (string, error) { return dir, os.Chmod(dir, 0o700) }, false, true, true},
		{"it is not there yet", func(dir string) (string, error) { return filepath.Join(dir, "a", "b"), nil }, false, true, true},
		{"the group may write", func(dir string) (string, error) { return dir, os.Chmod(dir, 0o770) }, false, false, false},
		{"anybody may write, sticky", func(dir string) (string, error) { return dir, os.Chmod(dir, 0o777|os.ModeSticky) }, false, false, false},
		{"it would be made where anybody may write",
			func(dir string) (string, error) { return filepath.Join(dir, "a"), os.Chmod(dir, 0o777) }, false, false, true},
		{"anybody may rename it", func(dir string) (string, error) {
			return filepath.Join(dir, "a"), errors.Join(os.Mkdir(filepath.Join(dir, "a"), 0o700), os.Chmod(dir, 0o777))
		}, false, false, true},
		{"it is ours in a sticky one", func(dir string) (string, error) {
			return filepath.Join(dir, "a"), errors.Join(os.Mkdir(filepath.Join(dir, "a"), 0o700), os.Chmod(dir, 0o777|os.ModeSticky))
		}, false, true, true},
		{"a file", func(dir string) (string, error) {
			return filepath.Join(dir, "a"), os.WriteFile(filepath.Join(dir, "a"), nil, 0o600)
		}, false, false, false},
		{"a link to nowhere", func(dir string) (string, error) {
			return filepath.Join(dir, "a"), os.Symlink(filepath.Join(dir, "b"), filepath.Join(dir, "a"))
		}, false, false, false},
		{"another user's", func(dir string) (string, error) { return dir, os.Chown(dir, somebody, -1) }, true, false, false},
		{"another user's, behind a link", func(dir string) (string, error) {
			return filepath.Join(dir, "b"), errors.Join(os.Mkdir(filepath.Join(dir, "a"), 0o700), os.Chown(filepath.Join(dir, "a"), somebody, -1),
				os.Symlink(filepath.Join(dir, "a"), filepath.Join(dir, "b")))
		}, true, false, false},
		{"ours below another user's", func(dir string) (string, error) {
			return filepath.Join(dir, "a"), errors.Join(os.Mkdir(filepath.Join(dir, "a"), 0o700), os.Chown(dir, somebody, -1))
		}, true, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.root {
				asRoot(t)
			}
			dir, err := c.prepare(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			if err := CheckDirectory(dir); (err == nil) != c.ours {
				t.Error(err)
			}
			if err := CheckOwned(dir); (err == nil) != c.owned {
				t.Errorf("owned: %v", err)
			}
			if err := MakeOwned(dir); (err == nil) != c.owned {
				t.Errorf("made: %v", err)
			}
		})
	}
}

func TestNoFileIsAppendedToThatAnotherUserHasLaidOut(t *testing.T) {
	asRoot(t)
	for _, c := range []struct {
		name    string
		prepare func(path, secret string) error
		opens   bool
	}{
		{"there is none", func(string, string) error { return nil }, true},
		{"our own", func(path, _ string) error { return os.WriteFile(path, nil, 0o600) }, true},
		{"a link to another file", func(path, secret string) error { return os.Symlink(secret, path) }, false},
		{"another name of another file", func(path, secret string) error { return os.Link(secret, path) }, false},
		{"a fifo", func(path, _ string) error { return unix.Mkfifo(path, 0o600) }, false},
		{"his own file, as logrotate makes it", func(path, _ string) error {
			return errors.Join(os.WriteFile(path, nil, 0o640), os.Chown(path, somebody, -1))
		}, true},
		{"his own file where everybody can make some", func(path, _ string) error {
			return errors.Join(os.WriteFile(path, nil, 0o666), os.Chown(path, somebody, -1), os.Chmod(filepath.Dir(path), 0o777))
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			his, ours := t.TempDir(), t.TempDir()
			path, secret := filepath.Join(his, "log"), filepath.Join(ours, "passwd")
			if err := errors.Join(os.WriteFile(secret, nil, 0o600), os.Chown(his, somebody, -1), c.prepare(path, secret)); err != nil {
				t.Fatal(err)
			}
			file, err := OpenAppend(path, 0o640)
			if (err == nil) != c.opens {
				t.Fatal(err)
			}
			if err == nil {
				file.Close()
			}
		})
	}
	t.Run("a link in a directory of ours", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.Symlink(filepath.Join(dir, "b"), filepath.Join(dir, "a")); err != nil {
			t.Fatal(err)
		}
		file, err := OpenAppend(filepath.Join(dir, "a"), 0o640)
		if err != nil {
			t.Fatal(err)
		}
		file.Close()
		if _, err := os.Stat(filepath.Join(dir, "b")); errors.Is(err, fs.ErrNotExist) {
			t.Error("the link was not followed")
		}
	})
}

func TestAFileOfOursIsOursAlone(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "undo")
	if err := WriteNew(path, []byte("text")); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	if text, err := ReadTrusted(path); err != nil || string(text) != "text" {
		t.Errorf("%q, %v", text, err)
	}
	if err := WriteNew(path, []byte("another")); !errors.Is(err, fs.ErrExist) {
		t.Errorf("it was written again: %v", err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "text" {
		t.Errorf("%q, %v", text, err)
	}
	for _, c := range []struct {
		name    string
		prepare func(path string) error
	}{
		{"others may write to it", func(path string) error { return os.Chmod(path, 0o666) }},
		{"others may write to its directory", func(path string) error { return os.Chmod(filepath.Dir(path), 0o777) }},
		{"a link", func(path string) error { return errors.Join(os.Rename(path, path+"2"), os.Symlink(path+"2", path)) }},
		{"a fifo", func(path string) error { return errors.Join(os.Remove(path), unix.Mkfifo(path, 0o600)) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "undo")
			if err := errors.Join(WriteNew(path, []byte("text")), c.prepare(path)); err != nil {
				t.Fatal(err)
			}
			if text, err := ReadTrusted(path); err == nil {
				t.Errorf("it was read: %q", text)
			}
		})
	}
	t.Run("another user's directory", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.Chmod(dir, 0o777); err != nil {
			t.Fatal(err)
		}
		if err := WriteNew(filepath.Join(dir, "undo"), nil); !errors.Is(err, ErrUntrusted) {
			t.Error(err)
		}
	})
}

// Pacemaker and an operator can start the agent at the same moment.
func TestManyMayMakeADirectoryAtOnce(t *testing.T) {
	for i, parent := 0, t.TempDir(); i < 200 && !t.Failed(); i++ {
		var makers sync.WaitGroup
		for range 8 {
			makers.Go(func() {
				if err := MakeOwned(filepath.Join(parent, strconv.Itoa(i))); err != nil {
					t.Error(err)
				}
			})
		}
		makers.Wait()
	}
}

func TestReadOwnedRefusesAHugeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "huge")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, maxOwnedSize+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadOwned(path); err == nil || !strings.Contains(err.Error(), "longer than 32 MiB") {
		t.Error(err)
	}
}
