package store

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"
)

// recheckInterval is how often watchFile compares the file and its directory with their last known state. inotify
// reports nothing when the watched directory is replaced by another one.
const recheckInterval = 10 * time.Second

// subscribe calls notify until ctx is done: whenever the file at path is written or replaced, and every
// recheckInterval otherwise. While the directory cannot be watched, it reports a possible change every interval.
func subscribe(ctx context.Context, path string, interval time.Duration, notify func(changed bool)) {
	for ctx.Err() == nil {
		watchFile(ctx, path, notify)
		notify(true) // a change may have been missed
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
}

// watchFile notifies of changes to the file at path, and returns when it can no longer detect them. It watches the
// directory, because each write replaces the file.
func watchFile(ctx context.Context, path string, notify func(changed bool)) {
	path = filepath.Clean(path)
	dir := filepath.Dir(path)
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return
	}
	defer watcher.Close()
	if watcher.Add(dir) != nil {
		return
	}
	watched, err := os.Stat(dir)
	if err != nil {
		return
	}
	known, _ := os.Stat(path) // nil if there is none yet
	notify(true)
	tick := time.NewTicker(recheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-watcher.Events:
			switch name := filepath.Clean(e.Name); { // fsnotify reports "./records" for "records"
			case name == dir: // the directory was moved or deleted
				return
			case name == path && e.Has(fsnotify.Create|fsnotify.Write):
				known, _ = os.Stat(path)
				notify(true)
			}
		case <-watcher.Errors: // events were lost
			return
		case <-tick.C:
			if now, err := os.Stat(dir); err != nil || !os.SameFile(now, watched) {
				return
			}
			now, _ := os.Stat(path)
			changed := !sameContent(known, now)
			known = now
			notify(changed)
		}
	}
}

// sameContent reports whether a file is unchanged between two stat calls. nil stands for a missing file.
func sameContent(before, after os.FileInfo) bool {
	if before == nil || after == nil {
		return before == nil && after == nil
	}
	return os.SameFile(before, after) && before.ModTime().Equal(after.ModTime()) && before.Size() == after.Size()
}
