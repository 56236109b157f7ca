package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyAFileIsReadAndOnlyWithinItsBound(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	write := func(name string, size int64) {
		if err := os.WriteFile(path(name), []byte("content"), 0o600); err != nil {
			t.Fatal(err)
		}
		if size > 0 {
			if err := os.Truncate(path(name), size); err != nil {
				t.Fatal(err)
			}
		}
	}
	write("good", 0)
	write("full", MaxSize)
	write("long", MaxSize+1)
	if err := os.Symlink("good", path("link")); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(path("pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ name, path, want string }{
		{"a file is read", path("good"), ""},
		{"a file behind a link is read", path("link"), ""},
		{"a file that just fits is read", path("full"), ""},
		{"a file that is missing is named", path("none"), "no such file or directory"},
		{"a file that is too long is refused", path("long"), "is longer than 4 MiB"},
		{"a directory is refused", dir, "is not a regular file"},
		{"a device without an end is refused", "/dev/zero", "is not a regular file"},
		{"a pipe is refused where only a file makes sense", path("pipe"), "is not a regular file"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			content, err := Read(tt.path)
			switch {
			case tt.want == "" && (err != nil || !strings.HasPrefix(string(content), "content")):
				t.Errorf("got %d bytes, %v", len(content), err)
			case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), tt.path) || !IsLocal(err)):
				t.Errorf("got %v, expected %s of %s", err, tt.want, tt.path)
			}
		})
	}
}

// Notepad and PowerShell begin a text with a byte-order mark, and the second writes UTF-16.
func TestATextIsReadAsWhateverItWasSaved(t *testing.T) {
	for name, content := range map[string]string{
		"UTF-8":                        "pässword\r\n",
		"UTF-8 with a byte-order mark": "\xef\xbb\xbfpässword\r\n",
		"UTF-16, little end first":     "\xff\xfep\x00\xe4\x00s\x00s\x00w\x00o\x00r\x00d\x00\r\x00\n\x00",
		"UTF-16, big end first":        "\xfe\xff\x00p\x00\xe4\x00s\x00s\x00w\x00o\x00r\x00d\x00\r\x00\n",
	} {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if text, err := Read(path); err != nil || string(text) != "pässword\r\n" {
			t.Errorf("%s is read as %q, %v", name, text, err)
		}
	}
	path := filepath.Join(t.TempDir(), "latin")
	if err := os.WriteFile(path, []byte("p\xe4ssword"), 0o600); err != nil {
		t.Fatal(err)
	}
	if text, err := Read(path); err != nil || string(text) != "p\xe4ssword" {
		t.Errorf("a password of other bytes is read as %q, %v", text, err)
	}
}

func TestAPipeIsReadToItsEnd(t *testing.T) {
	t.Run("where its writer has gone already", func(t *testing.T) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := w.WriteString("secret"); err != nil {
			t.Fatal(err)
		}
		w.Close()
		content, _, err := ReadFileOrPipe(fmt.Sprintf("/dev/fd/%d", r.Fd()))
		if err != nil || string(content) != "secret" {
			t.Errorf("got %q, %v", content, err)
		}
	})
	t.Run("where its writer is slow", func(t *testing.T) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		reading := make(chan struct{})
		go func() {
			<-reading
			_, _ = w.WriteString("secret")
			w.Close()
		}()
		close(reading)
		content, _, err := ReadFileOrPipe(fmt.Sprintf("/dev/fd/%d", r.Fd()))
		if err != nil || string(content) != "secret" {
			t.Errorf("got %q, %v", content, err)
		}
	})
	t.Run("but not where nobody ends it", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "pipe")
		if err := unix.Mkfifo(path, 0o600); err != nil {
			t.Fatal(err)
		}
		silent, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		if _, _, err := ReadFileOrPipe(path); !errors.Is(err, os.ErrDeadlineExceeded) || !IsLocal(err) {
			t.Error(err)
		}
	})
}

func TestAnErrorIsLocalWhereAllOfItIs(t *testing.T) {
	missing, refused := &Error{fs.ErrNotExist}, Errorf("cacert: %w", fs.ErrPermission)
	wrong := errors.New("insecure is \"perhaps\"")
	for _, tt := range []struct {
		name  string
		err   error
		local bool
	}{
		{"a file that is missing", fmt.Errorf("cacert: %w", missing), true},
		{"two files", errors.Join(errors.Join(missing), refused), true},
		{"a value that is wrong", wrong, false},
		{"a value that is wrong and a file", errors.Join(missing, wrong), false},
		{"both, in the words of another error", fmt.Errorf("start: %w", errors.Join(missing, wrong)), false},
	} {
		if IsLocal(tt.err) != tt.local {
			t.Errorf("%s: %v", tt.name, !tt.local)
		}
	}
}
