package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// pool is the one storage of all hosts, as host sees it. A host's mark is the time of a file in its state_path. That
// file is empty, unless it was written in a silence.
type pool struct {
	// hosts is the directory that has each host's state_path.
	hosts, host string
	isSilent    *atomic.Bool
	wake        loop.Wakeup
}

func newPool(statePath string) pool {
	return pool{filepath.Dir(statePath), filepath.Base(statePath), new(atomic.Bool), make(loop.Wakeup, 1)}
}

func (p pool) onSilence(isSilent bool) {
	p.isSilent.Store(isSilent)
	p.wake.Signal()
}

func (p pool) storage() instancemonitor.Storage {
	return instancemonitor.Storage{Host: p.host, Kind: instancemonitor.Ceph, Name: "vms"}
}

// filesOfAll returns the files of a name that the hosts have.
func (p pool) filesOfAll(name string) []string {
	files, _ := filepath.Glob(filepath.Join(p.hosts, "*", name)) // the pattern is well-formed
	return files
}

// writeMarks returns only if it fails.
func (p pool) writeMarks() error {
	for {
		content, pause := "", instancemonitor.MarkInterval
		if p.isSilent.Load() {
			content, pause = "in a silence\n", instancemonitor.SilentMarkInterval
		}
		mark := filepath.Join(p.hosts, p.host, "mark")
		if err := errors.Join(os.WriteFile(mark+".new", []byte(content), 0o600), os.Rename(mark+".new", mark)); err != nil {
			return err
		}
		select {
		case <-time.After(pause):
		case <-p.wake:
		}
	}
}

func (p pool) marks() instancemonitor.Marks {
	seen := map[string]time.Time{}
	for _, file := range p.filesOfAll("mark") {
		if info, err := os.Stat(file); err == nil {
			seen[filepath.Base(filepath.Dir(file))] = info.ModTime().Truncate(time.Second).UTC()
		}
	}
	return instancemonitor.Marks{Storage: p.storage(), Written: seen[p.host], Seen: seen}
}

func (p pool) answer(_ context.Context, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
	hasDisk := map[string]bool{}
	for _, file := range p.filesOfAll("disks.json") {
		disks, err := readByInstance[string](file)
		if err != nil {
			return instancemonitor.DiskAnswer{}, err
		}
		for id := range disks {
			hasDisk[id] = true
		}
	}
	answer := instancemonitor.DiskAnswer{Storage: p.storage(), Mark: p.marks().Seen[q.Source]}
	if content, err := os.ReadFile(filepath.Join(p.hosts, q.Source, "mark")); err == nil {
		answer.MarkInSilence = len(content) > 0
	}
	for _, id := range q.Instances {
		if hasDisk[id] {
			answer.Found = append(answer.Found, id)
		}
	}
	return answer, nil
}
