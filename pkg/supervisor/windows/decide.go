package windows

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file compares the copies of one host's maintenance. It does no I/O.

// repair is what a host's window needs.
type repair int

const (
	nothing repair = iota
	restore
	remove
)

// copies is what each place has of one host's maintenance.
type copies struct {
	// stored is the note in the record. known is the latest one that was seen, there or in the marker.
	stored, known record.MaintenanceNote
	// window is valid if hasWindow is true.
	window    record.Disarmed
	hasWindow bool
}

// decide returns what the window needs, and the note that the record is to have afterwards. The window is right unless
// the record shows that the CIB has lost writes.
func (c copies) decide() (repair, record.MaintenanceNote) {
	latest, hasLostWrites := c.stored.Later(c.known), c.known.Serial > c.stored.Serial
	isEnded := c.hasWindow && latest.HasEnded(c.window)
	switch {
	case isEnded && hasLostWrites:
		return remove, latest
	case isEnded: // the command notes the end before it removes the window
		return nothing, latest
	case c.hasWindow:
		return nothing, latest.Begun(c.window)
	case latest.IsInForce() && hasLostWrites:
		return restore, latest
	}
	return nothing, latest.Ended()
}

// MarkerUpdate returns the disabled_reason that brings the marker of r's host up to r's note. isDue is false if the
// marker needs no write, or if an owner may be writing its claim there: Nova's API has no preconditions.
func MarkerUpdate(r record.Record, service nova.Service) (reason string, isDue bool) {
	marker, isFenced := service.FencingMarker()
	isIdle := r.Owner == "" && (!r.Unfinished() || r.OnHold())
	if !isFenced || !isIdle || marker.OtherRecord(r.NovaMarker()) {
		return "", false
	}
	before := marker.Maintenance
	marker.Maintenance = r.Maintenance
	reason, _ = service.ForceDownUpdate(marker.DisabledReason())
	after, _ := record.ParseMarker(reason) // an operator's reason may leave no room
	return reason, after.Maintenance.Serial > before.Serial
}
