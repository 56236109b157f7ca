package event

import (
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// OnCrash emits the event GuestCrashed.
func (o *Observer) OnCrash(c status.Crash) { o.emitCrash(GuestCrashed, c, c.Preexisting) }

// OnRestart emits the event GuestRestarted.
func (o *Observer) OnRestart(c status.Crash) { o.emitCrash(GuestRestarted, c, false) }

func (o *Observer) emitCrash(name Name, c status.Crash, preexisting bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: c.Host}
	if c.Node != c.Host {
		r.Node = c.Node
	}
	o.emit(r, Event{Name: name, Preexisting: preexisting, Instance: c.Instance, InstanceName: c.Name, Run: c.Run,
		Reason: record.ReasonGuestCrashed})
}
