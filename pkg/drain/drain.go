package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/forecast"
	"github.com/nova-evac/nova-evac/pkg/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
	"github.com/nova-evac/nova-evac/pkg/timing"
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
	// Monitors has, by Nova's name, the means to ask each host that has an instance monitor.
	Monitors map[string]Monitor
	Now      func() time.Time
}

// Monitor asks the instance monitor of one host.
type Monitor func(ctx context.Context) (instancemonitor.Report, error)

// Drain is one run of the command. It tries the migration of each instance once.
type Drain struct {
	Options
	// requestedAt is when the last migration was requested, or else when the run began.
	began, requestedAt time.Time
	// before has each host's service from when it was last up, or else from the start. services are from the last poll.
	before   map[string]nova.Service
	services []nova.Service
	cloud    forecast.Cloud
	known    map[string]*instance
	// monitorErrs has the hosts whose monitors have not listed the domains in the last poll.
	monitorErrs        map[string]error
	wereEnabled, notes []string // as in Report
}

// Plan returns a Drain whose Report says what is expected. It changes nothing.
func Plan(ctx context.Context, o Options) (*Drain, error) {
	d := &Drain{Options: o, began: o.Now(), requestedAt: o.Now(),
		before: map[string]nova.Service{}, known: map[string]*instance{}}
	if err := d.observe(ctx, true); err != nil {
		return nil, err
	}
	for _, i := range d.instances() {
		if !d.before[i.source].Up && i.HasGuest() {
			return nil, fmt.Errorf("%w: no instance can migrate without the nova-compute of %s", ErrHostDown, i.source)
		}
	}
	d.wereEnabled = slices.DeleteFunc(slices.Clone(d.Hosts), func(host string) bool { return !d.before[host].Enabled })
	d.notes = append(d.notes, d.MayGoDown.Dangling(ctx, d.Nova)...)
	if len(d.Report().In(Waiting, Migrating, Busy, Blocks)) > 0 {
		d.predict(ctx)
	}
	return d, ctx.Err()
}

// predict reads the whole cloud, and gives each instance its obstacle.
func (d *Drain) predict(ctx context.Context) {
	d.cloud.Services.Value = d.services
	d.cloud.QueryInventory(ctx, d.Nova, rules.Set{})
	var first, last []nova.Server
	factsOf := d.cloud.HostFacts()
	for _, server := range d.cloud.ListedInstances() { // only this list has the pins
		switch i := d.known[server.ID]; {
		case i == nil || i.judge().state.isFinal() || i.isMigrating() || i.isElsewhere():
		case d.MayGoDown.Select(server, factsOf(i.source)):
			last = append(last, server)
		default:
			first = append(first, server)
		}
	}
	obstacles, knowsRoom := forecast.Drain(&d.cloud, d.Hosts, first, last)
	for id, o := range obstacles {
		d.known[id].obstacle = o
	}
	if !knowsRoom {
		d.note("placement does not answer, so it is unknown where the instances fit")
	}
	if err := d.cloud.Groups.Err; err != nil {
		d.note("the server groups are unknown: " + err.Error())
	}
}

func (d *Drain) note(text string) {
	if !slices.Contains(d.notes, text) {
		d.notes = append(d.notes, text)
	}
}

// Run disables the hosts, and returns nil when they are empty. It calls show after each poll.
func (d *Drain) Run(ctx context.Context, show func(Report)) error {
	if err := d.disable(ctx); err != nil {
		return err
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
			return err
		}
		next := decide(d.instances(), d.Parallel)
		d.send(ctx, next)
		show(d.Report())
		if wasFinal && next.isFinal() {
			return d.result()
		}
		wasFinal = next.isFinal()
		d.wait(ctx, show)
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

func (d *Drain) result() error {
	if !d.Report().IsEmpty {
		return ErrNotEmpty
	}
	return nil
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
		if n < 0 || !services[n].MeantToBeEnabled() || services[n].ForcedDown {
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
	if host := failedHost(d.before, d.services, d.Hosts, d.instances()); host != "" {
		return fmt.Errorf("%w: %s has failed during the drain", ErrHostDown, host)
	}
	for _, s := range d.services {
		if s.Enabled && !s.ForcedDown && slices.Contains(d.Hosts, s.Host) {
			return fmt.Errorf("%w %s", ErrEnabled, s.Host)
		}
	}
	return nil
}

// send sends the requests of a decision. The next poll shows their effects.
func (d *Drain) send(ctx context.Context, next decision) {
	var requests sync.WaitGroup
	for _, id := range next.abort {
		i := d.known[id]
		if i.aborts == 0 { // after an outage of Nova, the rollback still gets all its time
			i.changedAt = d.Now().Add(-d.Timeout)
		}
		i.aborts++
		requests.Go(func() { i.abortErr = d.Nova.AbortMigration(ctx, i.migration) })
	}
	for _, id := range next.migrate {
		requests.Go(func() { d.migrate(ctx, d.known[id]) })
	}
	requests.Wait()
	if len(next.migrate) > 0 {
		d.requestedAt = d.Now()
	}
}

// migrate requests a migration, unless the instance has changed since it was listed: Nova would migrate one that its user
// has just paused.
func (d *Drain) migrate(ctx context.Context, i *instance) {
	current, err := d.Nova.Server(ctx, i.ID)
	if err == nil && !hasSameState(current, i.Server) {
		return
	}
	if err == nil {
		err = d.Nova.LiveMigrate(ctx, i.ID)
	}
	i.requests++
	i.requestErr = err
	if err == nil {
		i.TaskState, i.changedAt = "migrating", d.Now()
	}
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
		case !i.Migrating(), i.aborts > 0:
		case !i.migration.Copying(): // its time counts from when it is seen to run
			polls = min(polls, max(2, int(i.unchanged/PollInterval)))
		case i.unchanged <= i.limit:
			polls = min(polls, 1+int((i.limit-i.unchanged)/PollInterval))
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
