// Package archive keeps a controller's history of outages on its disk. It knows the files, and package report knows
// what an outage is. No decision about a host reads any of it.
//
//	outages/FROM_TO_KEY_HOST.json.gz   one outage, as JSON; TO is "open" until it is finished
//	watched.json                       the periods in which this controller has watched the cluster
//	journal.jsonl                      a copy of the journal's end, for the outages that are open at a reboot
//
// Each file is replaced as a whole, so a power cut or a full disk leaves its previous version. gzip's checksum shows
// damage, which costs one outage. The names select a period without opening a file.
//
// Every later release has to read these files: keys may be added, but never renamed.
package archive

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

const (
	// Retention is how long an outage is kept at least, unless all together exceed MaxSize.
	Retention = 400 * 24 * time.Hour
	// MaxSize limits the outages' files. One of 100 instances takes about 16 KiB.
	MaxSize = 256 << 20
	// maxOutageSize limits an outage's JSON, because a file may come from another machine.
	maxOutageSize = 32 << 20
	// blockSize is what a file takes at least.
	blockSize = 4 << 10
)

const (
	outagesDir = "outages"
	suffix     = ".json.gz"
	timeLayout = "20060102T150405Z"
	openEnd    = "open"
)

// Dir is the directory of one controller's history. Any process may read it, and only its supervisor writes it.
type Dir string

// Lasting is the history of a state_dir that a reboot empties.
const Lasting Dir = "/var/lib/nova-evac/history"

// Of returns the history that belongs to a state_dir.
func Of(stateDir string) Dir {
	clean := filepath.Clean(stateDir)
	if strings.HasPrefix(clean, "/run/") || strings.HasPrefix(clean, "/var/run/") {
		return Lasting
	}
	return Dir(filepath.Join(clean, "history"))
}

// Entry is what the name of an outage's file tells.
type Entry struct {
	// Host is the name in Nova. Key tells the host's outages of one second apart.
	Host, Key string
	// From and To enclose the outage. To is zero while the outage is open.
	From, To time.Time
}

// IsOpen reports whether the outage may still change.
func (e Entry) IsOpen() bool { return e.To.IsZero() }

func (e Entry) fileName() string {
	to := openEnd
	if !e.IsOpen() {
		to = e.To.Add(time.Second - 1).UTC().Format(timeLayout)
	}
	key := strings.ReplaceAll(url.PathEscape(e.Key), "_", "%5F")
	return strings.Join([]string{e.From.UTC().Format(timeLayout), to, key, url.PathEscape(e.Host)}, "_") + suffix
}

// parseEntry is the reverse of fileName. It returns false for any other name.
func parseEntry(name string) (e Entry, isEntry bool) {
	parts := strings.SplitN(strings.TrimSuffix(name, suffix), "_", 4)
	if len(parts) != 4 {
		return Entry{}, false
	}
	// The comparison at the end finds every error.
	e.From, _ = time.Parse(timeLayout, parts[0])
	e.To, _ = time.Parse(timeLayout, parts[1])
	e.Key, _ = url.PathUnescape(parts[2])
	e.Host, _ = url.PathUnescape(parts[3])
	return e, e.fileName() == name
}

func (d Dir) path(names ...string) string { return filepath.Join(string(d), filepath.Join(names...)) }

// Exists reports whether a supervisor has ever written this history.
func (d Dir) Exists() bool {
	_, watchErr := os.Stat(d.path(watchName))
	_, outagesErr := os.Stat(d.path(outagesDir))
	return watchErr == nil || outagesErr == nil
}

// Entries lists the outages, oldest first. A missing history has none.
func (d Dir) Entries() (entries []Entry, err error) {
	files, err := os.ReadDir(d.path(outagesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if e, isEntry := parseEntry(file.Name()); isEntry {
			entries = append(entries, e)
		}
	}
	return entries, err
}

// buffers spare the garbage collector the texts of a month's outages.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Load decodes an outage into the value that outage points to. After an error, that value must not be used.
func (d Dir) Load(e Entry, outage any) error {
	path := d.path(outagesDir, e.fileName())
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	text := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(text)
	text.Reset()
	unpacked, err := gzip.NewReader(file)
	if err == nil {
		_, err = text.ReadFrom(io.LimitReader(unpacked, maxOutageSize))
	}
	if err == nil {
		err = jsonv2.Unmarshal(text.Bytes(), outage) // it reads the text only once
	}
	if err != nil {
		return fmt.Errorf("%s is damaged: %w", path, err)
	}
	return nil
}

// Save stores an outage, and then deletes the files of its earlier versions. A power cut between the two leaves both,
// so a reader has to expect several files of one outage.
func (d Dir) Save(e Entry, outage any, earlier ...Entry) error {
	var packed strings.Builder
	packer := gzip.NewWriter(&packed)
	if err := errors.Join(json.NewEncoder(packer).Encode(outage), packer.Close()); err != nil {
		return err
	}
	if err := d.replace(packed.String(), outagesDir, e.fileName()); err != nil {
		return err
	}
	var errs []error
	for _, old := range earlier {
		if old.fileName() != e.fileName() {
			errs = append(errs, os.RemoveAll(d.path(outagesDir, old.fileName())))
		}
	}
	return errors.Join(errs...)
}

// replace writes a file that only its owner can read, and creates its directory.
func (d Dir) replace(content string, names ...string) error {
	path := d.path(names...)
	if err := errors.Join(safefile.CheckOwned(string(d)), safefile.MakeOwned(filepath.Dir(path))); err != nil {
		return err
	}
	return safefile.Replace(path, nil, content)
}

// Prune deletes the oldest outages: those beyond maxSize, and those that ended more than Retention before the newest one
// that is not after now. A wrong clock or a wrong date alone thus cannot delete everything. It returns when the last
// deleted outage ended, or zero. It must not run during a Save.
func (d Dir) Prune(maxSize int64, now time.Time) (horizon time.Time, err error) {
	files, err := os.ReadDir(d.path(outagesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return horizon, nil
	}
	errs := []error{err}
	var size int64
	var oldest time.Time
	for _, file := range slices.Backward(files) {
		path := d.path(outagesDir, file.Name())
		if strings.HasSuffix(path, suffix+".new") { // the remains of a write that a power cut has ended
			errs = append(errs, os.Remove(path))
			continue
		}
		e, isEntry := parseEntry(file.Name())
		info, err := file.Info()
		if !isEntry || err != nil {
			continue
		}
		if !e.From.After(now) {
			oldest = cmp.Or(oldest, e.From.Add(-Retention))
		}
		size += (info.Size() + blockSize - 1) / blockSize * blockSize
		ended := cmp.Or(e.To, e.From)
		if size > maxSize || ended.Before(oldest) {
			errs = append(errs, os.Remove(path))
			if ended.After(horizon) {
				horizon = ended
			}
		}
	}
	return horizon, errors.Join(errs...)
}
