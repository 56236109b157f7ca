package event

import (
	"github.com/nova-evac/nova-evac/pkg/guests"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// OnCrash emits the event GuestCrashed.
func (o *Observer) OnCrash(c guests.Crash) { o.emitCrash(GuestCrashed, c, c.Preexisting) }

// OnRestart emits the event GuestRestarted.
func (o *Observer) OnRestart(c guests.Crash) { o.emitCrash(GuestRestarted, c, false) }

func (o *Observer) emitCrash(name Name, c guests.Crash, preexisting bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: c.Host}
	if c.Node != c.Host {
		r.Node = c.Node
	}
	o.emit(r, Event{Name: name, Preexisting: preexisting, Instance: c.Instance, InstanceName: c.Name, Run: c.Run,
		Reason: record.ReasonGuestCrashed})
}
