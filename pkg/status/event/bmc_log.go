package event

import (
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// OnBMCLog emits the event BMCLogged for the fencing of a record, which may be gone. Operators are notified only if
// hasNewEntries is true.
func (o *Observer) OnBMCLog(r record.Record, log status.BMCLog, hasNewEntries bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.emit(r, Event{Name: BMCLogged, Since: r.Since, BMCLog: &log, Repeated: !hasNewEntries})
}

// identifyBMCEntries returns what all controllers agree on. Each has dated the entries by its own reading.
func identifyBMCEntries(entries []status.BMCEntry) (identity string) {
	for _, e := range entries {
		identity += e.Record
	}
	return identity
}
