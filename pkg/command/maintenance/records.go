package maintenance

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
	"github.com/nova-evac/nova-evac/pkg/supervisor/windows"
)

// This file is what the command does for a host that has failed, and so has a record. Package windows explains the notes.

// PowerOn says whether the end of a maintenance has asked for the power-on of a host.
type PowerOn int

const (
	// NotDue means that the host was not fenced, or is on.
	NotDue PowerOn = iota
	// Asked means that the supervisors power the host on, once its evacuation is over and that is safe.
	Asked
	// Held means that the host stays off, because an operator holds it.
	Held
)

// noteBeginning notes the window in the records of its host. It withdraws the requests that would power the host on.
func (m Command) noteBeginning(ctx context.Context, window record.Disarmed) error {
	return m.changeRecords(ctx, window.Host, func(r record.Record) record.Record {
		r.Maintenance = r.Maintenance.Begun(window)
		if r.Request == record.RequestAdmit && !r.Unfinished() {
			r = r.WithRequest("", m.Now())
		}
		return r.WithoutPowerOnRequest()
	})
}

// noteEnd notes the end of the window in the records of its host, and asks for the power-on of a host that is off.
func (m Command) noteEnd(ctx context.Context, window record.Disarmed) (result PowerOn, err error) {
	err = m.changeRecords(ctx, window.Host, func(r record.Record) record.Record {
		r = withEnd(r, window)
		switch {
		case !m.isFencedAndOff(ctx, r):
		case r.Hold == record.HeldByOperator: // the request would surprise whoever ends the hold
			result = Held
		default:
			r, result = r.AskingForPowerOn(), max(result, Asked)
		}
		return r
	})
	return result, err
}

func withEnd(r record.Record, window record.Disarmed) record.Record {
	if !r.Maintenance.HasEnded(window) {
		r.Maintenance = r.Maintenance.Begun(window).Ended()
	}
	return r
}

// isFencedAndOff is also true of a host that has booted in its maintenance, and no longer responds.
func (m Command) isFencedAndOff(ctx context.Context, r record.Record) bool {
	switch {
	case r.IsReboot(), r.ReportsGuestsDown(), r.Request == record.RequestForget:
		return false
	case r.Power != record.PowerOn:
		return r.Power == record.PowerOff
	}
	result, err := m.Probe(ctx, r.NodeName())
	return err != nil || !result.On()
}

// changeRecords applies change to each readable record of a host, which is named as its window is.
func (m Command) changeRecords(ctx context.Context, host string, change func(record.Record) record.Record) error {
	all, err := m.Records.Query(ctx)
	if err != nil {
		return err
	}
	for _, r := range hostname.Recorded(all, host) {
		_, _, err := store.Modify(ctx, m.Records, r.Host, func(r record.Stored, found bool) (record.Record, bool) {
			if !found || r.Err != nil {
				return r.Record, false
			}
			next := change(r.Record)
			return next, next != r.Record
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitsForcedDown is parking.AwaitsForcedDown. Without the records it is false: a host must not stay enabled for that.
func (m Command) awaitsForcedDown(ctx context.Context, host *InNova) bool {
	if host.Service.Up {
		return false
	}
	all, _ := m.Records.Query(ctx)
	return parking.AwaitsForcedDown(host.Service, hostname.Recorded(all, host.name))
}

// markEnds notes the end of the windows in the markers of the failed hosts. The supervisors catch up if that fails.
func (m Command) markEnds(ctx context.Context, ended []record.Disarmed) {
	all, _ := m.Records.Query(ctx)
	var failed []string
	for _, window := range ended {
		if len(hostname.Recorded(all, window.Host)) > 0 {
			failed = append(failed, window.Host)
		}
	}
	if len(failed) == 0 {
		return
	}
	m.eachService(ctx, failed, func(ctx context.Context, host *InNova) {
		window := ended[slices.IndexFunc(ended, func(d record.Disarmed) bool { return d.Host == host.name })]
		m.mark(ctx, host, func(r record.Record) record.Record { return withEnd(r, window) })
	})
}

// mark brings the marker of a failed host up to the note of its record, as change leaves that. The supervisors catch up
// if it fails.
func (m Command) mark(ctx context.Context, host *InNova, change func(record.Record) record.Record) {
	if !host.Service.ForcedDown {
		return
	}
	all, _ := m.Records.Query(ctx)
	records := hostname.Recorded(all, host.name)
	if len(records) != 1 || records[0].Err != nil {
		return
	}
	if reason, isDue := windows.MarkerUpdate(change(records[0].Record), host.Service); isDue {
		_ = m.Nova.Disable(ctx, host.Service, reason)
	}
}
