// Package bmclog reads the log of a failed host's BMC, so that operators learn why the host has failed. No decision
// depends on it.
//
//	the records -> outage -> bmc.ReadLog -> the entries around the failure -+-> the journal, report and an event
//	                                                                        '-> status and the metrics
//
// A log is read once the host is recorded as failed, and again after its boot, at which firmware logs some faults.
// Every supervisor's process reads for itself, so that each journal has the entries, and the CIB is not written. A BMC
// has few sessions: the supervisors take turns, and each reads one log at a time.
package bmclog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

const (
	// roundInterval is how often the records are looked at. A round reads one log at most.
	roundInterval = 2 * time.Second
	// firstDelay lets the fencing end, and the first evacuation requests go out.
	firstDelay = 5 * time.Second
	// turnLength is how much later a supervisor reads than the one before it. No reading takes longer.
	turnLength = cluster.UsualDeviceTime
	// A log that cannot be read is tried maxAttempts times in each stage, retryDelay apart.
	maxAttempts = 3
	retryDelay  = time.Minute
)

// Reader keeps the entries of each host's last failure. Set all exported fields, and call Run once.
type Reader struct {
	Site func() warnings.Site
	// ReadLog is bmc.ReadLog with the cluster's configuration.
	ReadLog func(ctx context.Context, node string) (bmc.Log, error)
	// Emit receives the log of a record's fencing after each attempt to read it.
	Emit func(r record.Record, log status.BMCLog, hasNewEntries bool)
	// StateDir has the journal, from which the entries are restored after a restart.
	StateDir string
	Log      *logrus.Entry

	// outages are by the name of their record.
	outages   map[string]*outage
	published atomic.Pointer[[]status.HostBMCEntries]
}

// Entries returns those of the hosts that have failed within status.FailedWithin, or still have that record. It does
// not block. The caller must not modify the result.
func (r *Reader) Entries() []status.HostBMCEntries {
	if all := r.published.Load(); all != nil {
		return *all
	}
	return nil
}

// Run reads logs until ctx ends.
func (r *Reader) Run(ctx context.Context) {
	r.restore()
	for range loop.Every(ctx, roundInterval, loop.Immediately) {
		site := r.Site()
		r.observe(site, time.Now())
		if o := r.next(time.Now()); o != nil {
			r.read(ctx, o)
		}
		r.publish(site.Directory)
	}
}

func (r *Reader) restore() {
	r.outages = map[string]*outage{}
	events, _, err := event.ReadJournal(r.StateDir, event.BMCLogged)
	if err != nil {
		r.Log.Warnf("status may lack the BMCs' entries from before this start: %v", err)
	}
	for _, e := range events {
		if e.BMCLog != nil {
			o := newOutage(record.Record{Host: e.Host, Node: e.Node, ID: e.ID, Gen: e.Gen, Since: e.Since}, nil)
			o.log, o.stage = *e.BMCLog, hasRun
			r.outages[e.Host] = o
		}
	}
}

// observe begins and ends outages, and plans a reading whenever one enters another stage.
func (r *Reader) observe(site warnings.Site, now time.Time) {
	for _, stored := range site.Records {
		last := r.outages[stored.Host]
		if stored.Err == nil && stored.IsFailure() && (last == nil || !last.isOf(stored.Record)) {
			r.outages[stored.Host] = newOutage(stored.Record, last)
		}
	}
	due := now.Add(firstDelay + time.Duration(site.Rank)*turnLength)
	for host, o := range r.outages {
		stored, hasRecord := store.Find(site.Records, host)
		switch {
		case hasRecord && (stored.Err != nil || !stored.HasCause()): // it may yet turn out to be the same outage
		case hasRecord && o.isOf(stored.Record):
			o.enter(o.follow(stored.Record, now), now, due)
		case o.stage == hasRun && o.attemptsLeft == 0 && now.Sub(o.record.Since) > status.FailedWithin:
			delete(r.outages, host)
		default:
			o.enter(hasRun, now, due)
		}
	}
}

// next returns the outage whose reading has been due for the longest time, or nil.
func (r *Reader) next(now time.Time) (next *outage) {
	for _, host := range slices.Sorted(maps.Keys(r.outages)) { // the same order keeps the supervisors a turn apart
		if o := r.outages[host]; o.isDue(now) && (next == nil || o.due.Before(next.due)) {
			next = o
		}
	}
	return next
}

func (r *Reader) read(ctx context.Context, o *outage) {
	began := time.Now()
	log, err := r.ReadLog(ctx, o.record.NodeName())
	hasNewEntries := false
	switch {
	case ctx.Err() != nil:
		return
	case err == nil:
		o.attemptsLeft = 0
		hasNewEntries = o.add(log, began)
	case errors.Is(err, bmc.ErrNoLog):
		o.attemptsLeft = 0
		o.log.State, o.log.Error = status.BMCUnsupported, screen.OneLine(err.Error())
	default:
		o.attemptsLeft, o.due = o.attemptsLeft-1, began.Add(retryDelay)
		o.log.State, o.log.Error = status.BMCUnreadable, screen.OneLine(err.Error())
		r.Log.WithField("host", o.record.Host).Infof("read the BMC's log: %s", o.log.Error)
	}
	r.Emit(o.record, o.log, hasNewEntries)
}

func (r *Reader) publish(directory hostname.Directory) {
	var all []status.HostBMCEntries
	for _, host := range slices.Sorted(maps.Keys(r.outages)) {
		o := r.outages[host]
		if m := directory.Of(o.record); m.State == hostname.Unique {
			o.novaName = m.Service.Host
		}
		isListed := slices.ContainsFunc(all, func(h status.HostBMCEntries) bool { return h.Host == o.novaName })
		if len(o.log.Entries) > 0 && !isListed { // a host may have records under two names
			all = append(all, status.HostBMCEntries{
				Host: o.novaName, Node: o.record.NodeName(), Since: o.record.Since, Entries: o.log.Entries,
			})
		}
	}
	r.published.Store(&all)
}
