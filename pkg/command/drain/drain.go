package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// PollInterval is how often an instance is fetched while it migrates.
	PollInterval = time.Second
	// pollsPerListing is after how many such polls all is read again. Nova's list of a full host is costly.
	pollsPerListing = 10
	// maxOutage is how long Nova may fail before a drain ends. That outlasts the failover of a controller.
	maxOutage = 2 * timing.RPCResponseTimeout
)

// The errors that end a drain.
var (
	// ErrNotEmpty means that the Report has instances or hosts that need an operator.
	ErrNotEmpty = errors.New("the drain is incomplete")
	// ErrHarm means that migrations have left a guest down, or instances in error.
	ErrHarm = errors.New("the drain has stopped, because its migrations do harm")
	// ErrEvacuating means that the drain has not begun, and has changed nothing.
	ErrEvacuating = errors.New("an evacuation needs the room")
	// ErrHostDown means that a source or a destination is down, or that any host was fenced.
	ErrHostDown = errors.New("a host is down")
	// ErrEnabled means that somebody has enabled a source, as 'nova-evac maintenance --end' does.
	ErrEnabled = errors.New("somebody has enabled the host")
)

// Options are the input of a Drain.
type Options struct {
	Limits
	Nova *nova.Client
	// Hosts are the sources, by their names in Nova.
	Hosts []string
	// MayGoDown selects the instances that may go down with their host. They migrate last, if they can.
	MayGoDown rules.Selectors
	// CopiesLocalDisks lets Nova copy the disks that are not known to be shared. Otherwise such an instance moves only
	// to a host that turns out to share its disk.
	CopiesLocalDisks bool
	// MovesStopped has the stopped instances cold-migrated, and our earlier cold migrations ended.
	MovesStopped bool
	// Witnesses are the hosts whose monitors are asked.
	Witnesses disks.Witnesses
	// Records reads the records of the fenced hosts, and the maintenance windows.
	Records func(ctx context.Context) ([]record.Stored, []record.Disarmed, error)
	// Drains has the period of each host's last drain.
	Drains store.Drains
	// Settings are the supervisors', and Unhealthy are the hosts that their evacuations avoid.
	Settings  settings.Settings
	Unhealthy []string
	Now       func() time.Time
}

// Drain is one run of the command.
type Drain struct {
	Options
	// back is nil unless the run is a way back.
	back *wayBack
	// requestedAt is when the last migration was requested, or else when the run began.
	began, requestedAt time.Time
	// observedAt is when the last poll began that has succeeded.
	observedAt time.Time
	// before has each host's service from when it was last up, or else from the start. services are from the last poll.
	before   map[string]nova.Service
	services []nova.Service
	cloud    forecast.Cloud
	known    map[string]*instance
	// monitorErrs has the hosts whose monitors have not listed the domains in the last poll.
	monitorErrs map[string]error
	// marks and their view are from the last poll. disksAskedAt is when the monitors were last asked about the sources'
	// disks.
	marks              disks.Reports
	view               disks.View
	disksAskedAt       time.Time
	wereEnabled, notes []string // as in Report

	// novaMayErr is the result of nova.Client.MayErrAfterRollback.
	novaMayErr bool

	forecast forecast.Drained
	// isForecastStale is true if a migration was requested since the forecast, or the usable hosts have changed.
	isForecastStale bool
	windows         []record.Disarmed
	// evacuating are the hosts whose evacuations keep the drain from beginning.
	evacuating []string
	// localPools has the source that stores each of Cinder's pools, by the pool's name.
	localPools  map[string]string
	volumeUsers []volumeUser
}

func (d *Drain) note(text string) {
	if !slices.Contains(d.notes, text) {
		d.notes = append(d.notes, text)
	}
}

// Run disables the hosts, and returns nil when they are empty. On the way back it disables none, and returns nil when
// all guests are back. It calls show after each poll.
func (d *Drain) Run(ctx context.Context, show func(Report)) error {
	if len(d.evacuating) > 0 {
		return fmt.Errorf("%w: that of %s", ErrEvacuating, strings.Join(d.evacuating, ", "))
	}
	if d.back == nil {
		if err := d.disable(ctx); err != nil {
			return err
		}
		d.storeBeginning(ctx)
	}
	// The sources of a poll are not read at one instant, so a second poll has to confirm the end.
	wasFinal, answeredAt := false, d.Now()
	for ctx.Err() == nil {
		if err := d.observe(ctx, wasFinal); err != nil {
			if nova.IsRefusal(err) || d.Now().Sub(answeredAt) > maxOutage {
				return err
			}
			stale := d.Report()
			stale.PollErr = err
			show(stale)
			loop.Sleep(ctx, PollInterval)
			continue
		}
		answeredAt = d.Now()
		if err := d.interruption(); err != nil {
			d.isForecastStale = true
			return err
		}
		next := decide(d.instances(), d.Parallel)
		d.send(ctx, next)
		show(d.Report())
		if !next.isFinal() {
			wasFinal = false
			d.wait(ctx, show)
			continue
		}
		if wasFinal && d.watchLeft() == 0 {
			return d.result()
		}
		if d.isForecastStale { // Nova may have chosen other hosts, and others have taken room too
			d.queryCloud(ctx)
			d.predict()
		}
		loop.Sleep(ctx, min(max(d.watchLeft(), PollInterval), pollsPerListing*PollInterval))
		wasFinal = d.watchLeft() == 0
	}
	return ctx.Err()
}

// Confirm polls once more, and returns nil if the hosts are still empty. A user may start a stopped instance at any time.
func (d *Drain) Confirm(ctx context.Context) error {
	if err := d.observe(ctx, true); err != nil {
		return err
	}
	if err := d.interruption(); err != nil {
		return err
	}
	return d.result()
}

// watchLeft returns for how long the end of a migrated guest could still be unseen.
func (d *Drain) watchLeft() (left time.Duration) {
	for _, i := range d.known {
		left = max(left, i.watchedUntil().Sub(d.Now()))
	}
	return left
}

func (d *Drain) result() error {
	switch {
	case hasDoneHarm(d.instances()):
		return ErrHarm
	case d.Report().IsEmpty:
		return nil
	case d.back != nil:
		return ErrNotBack
	}
	return ErrNotEmpty
}

// disable disables all sources, so that none gets another's instances. Nova's API has no preconditions, and a fencing's
// marker must not be overwritten, so it reads the services anew for each.
func (d *Drain) disable(ctx context.Context) error {
	for _, host := range d.Hosts {
		services, err := d.Nova.Services(ctx)
		if err != nil {
			return err
		}
		n := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host })
		if n < 0 || !services[n].MayReplace(nova.BeginDrain) {
			continue
		}
		if err := d.Nova.Disable(ctx, services[n], nova.DrainReason); err != nil {
			return err
		}
	}
	return nil
}

// interruption returns why the drain must not go on, or nil.
func (d *Drain) interruption() error {
	switch s, hasFailed := failedHost(d.before, d.services, d.Hosts, d.instances()); {
	case hasFailed && s.ForcedDown:
		return fmt.Errorf("%w: %s was fenced during the drain", ErrHostDown, s.Host)
	case hasFailed:
		return fmt.Errorf("%w: the nova-compute of %s sends no heartbeats", ErrHostDown, s.Host)
	}
	if d.back != nil {
		if err := checkUsable(d.services, d.back.homes); err != nil {
			return fmt.Errorf("%w: %w", ErrNotReady, err)
		}
		return nil
	}
	for _, s := range d.services {
		if s.Enabled && !s.ForcedDown && slices.Contains(d.Hosts, s.Host) {
			return fmt.Errorf("%w %s", ErrEnabled, s.Host)
		}
	}
	return nil
}

func hasSameState(a, b nova.Server) bool {
	return a.Host == b.Host && a.VMState == b.VMState && a.TaskState == b.TaskState && a.PowerState == b.PowerState
}

// wait returns when an instance with a task has changed, or the next listing is due.
func (d *Drain) wait(ctx context.Context, show func(Report)) {
	var ids []string
	polls := pollsPerListing
	for _, i := range d.instances() {
		if i.Busy() && !i.judge().state.isFinal() {
			ids = append(ids, i.ID)
		}
		switch {
		case !i.Migrating(), i.abort.wasSent():
		case !i.migration.Copying(): // its time counts from when it is seen to run
			polls = min(polls, max(2, int(i.unchanged/PollInterval)))
		case d.Timeout > 0 && i.unchanged <= d.Timeout:
			polls = min(polls, 1+int((d.Timeout-i.unchanged)/PollInterval))
		}
	}
	// The polls keep their pace, however long a listing has taken.
	for loop.Sleep(ctx, PollInterval-d.Now().Sub(d.requestedAt)%PollInterval) {
		polls--
		if len(ids) == 0 || polls == 0 {
			return
		}
		servers, err := forecast.QueryEach(ctx, ids, d.Nova.Server)
		if err != nil {
			return
		}
		for id, server := range servers {
			if !hasSameState(server, d.known[id].Server) {
				return
			}
			d.known[id].Progress = server.Progress
		}
		show(d.Report())
	}
}
