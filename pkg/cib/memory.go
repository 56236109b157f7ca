package cib

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// Memory keeps records in this process, for simulations and tests. Like a real CIB after
// the merge of two partitions, it can lose writes and go back in time.
type Memory struct {
	mu          sync.Mutex
	values      map[string]string
	parsed      []Stored // of values: a simulation reads a thousand times as often as it writes
	writes      int
	subscribers map[chan struct{}]bool
	// disarmed has the windows by host. Restore leaves them alone: if a simulation took
	// an operator's word away, it could not tell whether the supervisors heeded it.
	disarmed map[string]record.Disarmed
}

// Query returns all records.
func (m *Memory) Query(ctx context.Context) ([]Stored, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all(ctx)
}

func (m *Memory) all(ctx context.Context) ([]Stored, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return slices.Clone(m.parsed), nil
}

// Create keeps a record for a host that has none.
func (m *Memory) Create(ctx context.Context, r record.Record) (Stored, error) {
	return create(ctx, m, r)
}

// Replace puts r in the place of old.
func (m *Memory) Replace(ctx context.Context, old Stored, r record.Record) (Stored, error) {
	return replace(ctx, m, old, r)
}

// Delete takes old away.
func (m *Memory) Delete(ctx context.Context, old Stored) error { return remove(ctx, m, old) }

func (m *Memory) update(ctx context.Context, change func([]Stored) ([]Stored, error)) error {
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
		values[s.Host] = s.raw
	}
	m.set(values)
	return nil
}

// set replaces all records. The caller holds mu.
func (m *Memory) set(values map[string]string) {
	m.values, m.parsed = values, nil
	for _, host := range slices.Sorted(maps.Keys(values)) {
		m.parsed = append(m.parsed, stored(host, values[host]))
	}
	m.writes++
	m.changed()
}

// Subscribe calls told after every change, and every ten seconds without one.
func (m *Memory) Subscribe(ctx context.Context, told func(changed bool)) {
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
	tick := time.NewTicker(standsEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-changes:
			told(true)
		case <-tick.C:
			told(len(changes) > 0)
		}
	}
}

// changed wakes the subscribers. The caller holds mu.
func (m *Memory) changed() {
	for changes := range m.subscribers {
		select {
		case changes <- struct{}{}:
		default: // the subscriber has still to take the last wake-up
		}
	}
}

// Writes returns how many writes went through so far.
func (m *Memory) Writes() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.writes
}

// Copy returns all records, for Restore.
func (m *Memory) Copy() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.values)
}

// Restore sets the records back to a copy, as if the CIB had gone back in time. nil deletes all.
func (m *Memory) Restore(values map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(maps.Clone(values))
}
