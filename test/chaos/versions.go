package chaos

import (
	"context"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- versions that change from start to start

// isNextVersion reports whether a process is of the next version. That writes keys into the
// records that this version does not know, and relies on them.
func (w *world) isNextVersion(id string) bool {
	next := w.env.upgrading && w.chance("version "+id) < 0.5
	if next {
		w.count("supervisor of the next version")
	}
	return next
}

// read returns a record as the process reads it.
func (r records) read(s record.Stored) record.Stored {
	if r.p.w.guards.noUnknownKeys && !r.p.isNextVersion {
		s.Extra = ""
	}
	return s
}

// write writes a record in the place of the stored one, if there is one. It checks that the
// record keeps all keys that the process does not know.
func (r records) write(m *store.Memory, next record.Record, write func(record.Record) (record.Stored, error)) (record.Stored, error) {
	all, _ := m.Query(context.Background())
	old, found := store.Find(all, next.Host)
	if r.p.isNextVersion {
		next.Extra = withKey(next.Extra, "lanes", "of-"+strings.ReplaceAll(r.p.id, "/", "-"))
	}
	if r.p.w.guards.noInFlightWindow {
		next.Unconfirmed = false
	}
	s, err := write(next)
	if err != nil {
		return s, err
	}
	if found {
		r.checkKeysKept(old, s.Record)
		r.p.checkAfterCommand(old, s.Record)
		r.p.checkEvacuated(old, s)
	}
	return r.read(s), nil
}

// checkKeysKept notes a violation if a record has lost keys of the record that it replaces.
func (r records) checkKeysKept(old record.Stored, next record.Record) {
	for field := range strings.FieldsSeq(old.Extra) {
		key, _, _ := strings.Cut(field, "=")
		if !strings.Contains(" "+next.Extra, " "+key+"=") && !r.p.w.wasJustRolledBack() && !r.p.w.isRolledBack(old) {
			r.p.w.violate("%s drops %s, which it does not know, from the record of %s", r.p.id, key, next.Host)
		}
	}
}

// wasJustRolledBack reports whether the CIB went back in time a moment ago: then an owner writes its record over an
// older one.
func (w *world) wasJustRolledBack() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.rolledBackAt.IsZero() && time.Since(w.rolledBackAt) < 10*time.Second
}

// isRolledBack reports whether a record is still as the CIB had it when it went back. The owner's write over it may
// have failed for longer than a moment.
func (w *world) isRolledBack(r record.Stored) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	then, err := record.Parse(r.Host, w.rolledBackTo[r.Host])
	return err == nil && then == r.Record
}

// withKey returns a line of key=value pairs with one of them set.
func withKey(line, key, value string) string {
	var fields []string
	for field := range strings.FieldsSeq(line) {
		if !strings.HasPrefix(field, key+"=") {
			fields = append(fields, field)
		}
	}
	return strings.Join(append(fields, key+"="+value), " ")
}
