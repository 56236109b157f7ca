package monitor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/util/safefile"
)

// This file keeps the settings of each nova-compute for as long as that process runs.

// MemoryDirectory is where a monitor leaves what the next one has to know. The packaged unit creates it.
const MemoryDirectory = "/run/nova-evac-instance-monitor"

// memory has the settings of each running nova-compute. Nova reads them once, so no later write of its files changes
// them here, and no restart of the monitor. It is safe for concurrent use.
type memory struct {
	// directory has the copy for the next monitor.
	directory string
	log       *logrus.Entry

	mu       sync.Mutex
	settings map[processID]settings
}

// storedProcess is an entry of the file. The next release reads it after an upgrade: keys may be added, but never
// renamed.
type storedProcess struct {
	PID       string        `json:"pid"`
	SinceBoot time.Duration `json:"started_ns"`
	Settings  settings      `json:"settings"`
}

// openMemory returns what earlier monitors have left in a directory. If that is unreadable, the memory is empty.
func openMemory(directory string, log *logrus.Entry) *memory {
	m := &memory{directory: directory, log: log, settings: map[processID]settings{}}
	stored, err := m.read()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnf("read what the last monitor knew about nova-compute: %v", err)
	}
	for _, p := range stored {
		m.settings[processID{p.PID, p.SinceBoot}] = p.Settings
	}
	return m
}

// path names the file after the boot and the PID namespace, because a processID is unique only within those.
func (m *memory) path() (string, error) {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, namespaceErr := os.Readlink("/proc/self/ns/pid")
	name := fmt.Sprintf("settings.%s.%s.json", strings.TrimSpace(string(boot)), strings.Trim(namespace, "pid:[]"))
	return filepath.Join(m.directory, name), errors.Join(bootErr, namespaceErr)
}

func (m *memory) read() (stored []storedProcess, _ error) {
	path, err := m.path()
	if err != nil {
		return nil, err
	}
	text, err := safefile.ReadTrusted(path) // it decides for which storage this host vouches
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &stored); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, p := range stored {
		if err := p.Settings.check(); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return stored, nil
}

// write replaces the file. The caller holds the lock.
func (m *memory) write() error {
	var stored []storedProcess
	for id, s := range m.settings {
		stored = append(stored, storedProcess{id.pid, id.sinceBoot, s})
	}
	text, textErr := json.Marshal(stored)
	path, pathErr := m.path()
	if err := errors.Join(textErr, pathErr, safefile.MakeOwned(m.directory)); err != nil {
		return err
	}
	return safefile.Replace(path, nil, string(text))
}

func (m *memory) settingsOf(id processID) (_ settings, isKnown bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, isKnown := m.settings[id]
	return s, isKnown
}

// remember succeeds for this monitor also if the file cannot be written.
func (m *memory) remember(id processID, s settings) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.settings[id] = s
	if err := m.write(); err != nil {
		m.log.Warnf("keep nova-compute's settings for the monitor's next start: %v", err)
	}
}

// forgetAllBut drops the processes that have ended. The file keeps them until its next write, which does no harm.
func (m *memory) forgetAllBut(running []process) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.settings, func(id processID, _ settings) bool {
		return !slices.ContainsFunc(running, func(p process) bool { return p.id == id })
	})
}
