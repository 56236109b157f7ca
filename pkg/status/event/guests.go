package event

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// OnCrash emits the event GuestCrashed.
func (o *Observer) OnCrash(c status.Crash) { o.emitCrash(GuestCrashed, c, c.Preexisting) }

// OnRestart emits the event GuestRestarted.
func (o *Observer) OnRestart(c status.Crash) { o.emitCrash(GuestRestarted, c, false) }

// OnHang emits the event GuestHung.
func (o *Observer) OnHang(c status.Crash) { o.emitCrash(GuestHung, c, c.Preexisting) }

// OnRemoval emits the event GuestRemoved.
func (o *Observer) OnRemoval(r record.Record, removal evacuate.Removal) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.emit(r, Event{Name: GuestRemoved, Instance: removal.ID, InstanceName: removal.Name, Dest: removal.Host,
		Project: removal.Project, Run: removal.Created.UTC().Format(time.RFC3339), Reason: record.ReasonInstancesFailed,
		Why: fmt.Sprintf("Nova cannot adopt that guest, and rebuilds the instance on %s.", removal.Host)})
}

func (o *Observer) emitCrash(name Name, c status.Crash, preexisting bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: c.Host}
	if c.Node != c.Host {
		r.Node = c.Node
	}
	reason := record.ReasonGuestCrashed
	if name == GuestHung {
		reason = record.ReasonGuestHung
	}
	o.emit(r, Event{Name: name, Preexisting: preexisting, Instance: c.Instance, InstanceName: c.Name, Run: c.Run,
		Project: c.Project, Reason: reason})
}
