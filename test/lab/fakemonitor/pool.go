package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// pool is the one storage of all hosts, as host sees it. A host's mark is the time of a file in its state_path.
type pool struct {
	// hosts is the directory that has each host's state_path.
	hosts, host string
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
		if err := os.WriteFile(filepath.Join(p.hosts, p.host, "mark"), []byte("\n"), 0o600); err != nil {
			return err
		}
		time.Sleep(instancemonitor.MarkInterval)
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
	for _, id := range q.Instances {
		if hasDisk[id] {
			answer.Found = append(answer.Found, id)
		}
	}
	return answer, nil
}
