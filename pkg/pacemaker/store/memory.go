package store

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Memory is an in-process store for simulations and tests. Like a real CIB after two partitions merge, it can lose
// writes and roll back; see Restore. The zero value is an empty store.
type Memory struct {
	mu          sync.Mutex
	values      map[string]string
	parsed      []record.Stored // cache of values: a simulation reads a thousand times as often as it writes
	writes      int
	subscribers map[chan struct{}]bool
	// disarmed holds the windows by host. Restore does not roll them back: if a simulation dropped an operator's
	// window, it could not check that the supervisors honour it.
	disarmed map[string]record.Disarmed
	// verifications holds their raw values by host; see RestoreVerifications.
	verifications map[string]string
	notes         map[string]string
	changes       int
}

// Query returns all records.
func (m *Memory) Query(ctx context.Context) ([]record.Stored, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all(ctx)
}

func (m *Memory) all(ctx context.Context) ([]record.Stored, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return slices.Clone(m.parsed), nil
}

// Create implements Records.
func (m *Memory) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	return create(ctx, m, r)
}

// Replace implements Records.
func (m *Memory) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	return replace(ctx, m, old, r)
}

// Delete implements Records.
func (m *Memory) Delete(ctx context.Context, old record.Stored) error { return remove(ctx, m, old) }

func (m *Memory) update(ctx context.Context, change func([]record.Stored) ([]record.Stored, error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	records, err := m.all(ctx)
	if err == nil {
		records, err = change(records)
	}
	if err != nil {
		return err
	}
	values := map[string]string{}
	for _, s := range records {
		values[s.Host] = s.Raw()
	}
	m.set(values)
	return nil
}

// set replaces all records. The caller holds mu.
func (m *Memory) set(values map[string]string) {
	m.values, m.parsed = values, nil
	for _, host := range slices.Sorted(maps.Keys(values)) {
		m.parsed = append(m.parsed, record.ParseStored(host, values[host]))
	}
	m.writes++
	m.changed()
}

// Subscribe calls notify after every change, and every ten seconds otherwise, until ctx is done.
func (m *Memory) Subscribe(ctx context.Context, notify func(changed bool)) {
	changes := make(chan struct{}, 1)
	m.mu.Lock()
	if m.subscribers == nil {
		m.subscribers = map[chan struct{}]bool{}
	}
	m.subscribers[changes] = true
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.subscribers, changes)
	}()
	tick := time.NewTicker(recheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changes:
			notify(true)
		case <-tick.C:
			notify(len(changes) > 0)
		}
	}
}

// changed wakes the subscribers. The caller holds mu.
func (m *Memory) changed() {
	m.changes++
	for changes := range m.subscribers {
		select {
		case changes <- struct{}{}:
		default: // a wake-up is already pending
		}
	}
}

// Writes returns the number of successful record writes so far.
func (m *Memory) Writes() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.writes
}

// Changes returns the number of changes so far, of records or of anything else in the store.
func (m *Memory) Changes() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changes
}

// Copy returns the raw values of all records by host, to be passed to Restore.
func (m *Memory) Copy() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.values)
}

// Restore rolls the records back to a result of Copy, as if the CIB had lost later writes. nil deletes all records.
func (m *Memory) Restore(values map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(maps.Clone(values))
}

// CopyVerifications is like Copy, for RestoreVerifications.
func (m *Memory) CopyVerifications() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.verifications)
}

// RestoreVerifications is like Restore, for the verifications.
func (m *Memory) RestoreVerifications(values map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.verifications = maps.Clone(values)
	m.changed()
}
