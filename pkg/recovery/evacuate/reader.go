package evacuate

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// subject is a dead host, with the means to learn about it.
type subject struct {
	// host is its name in Nova.
	host    string
	nova    Nova
	cluster Cluster
	// monitors is used only if asksMonitors.
	monitors     instancemonitor.Monitors
	asksMonitors bool
	policy       settings.Policy
	now          func() time.Time
	log          instanceLog
}

// reader gathers the Situation of one host, and caches what need not be asked at every poll. It changes nothing. The
// Engine, an Observation and Predict all use one: a shared decision still gives different answers if each caller
// assembles its input.
type reader struct {
	subject
	fencing        history.FencingTime
	poweredOnSince map[string]time.Time // see history.Snapshot
	liveMigrations fetchedMigrations
	events         map[int]fetchedEvents    // by the ids of evacuation records
	powers         map[string]fetchedPower  // by instance
	resizes        map[string]fetchedResize // by instance
	queryFailures  map[query]queryFailure
	// domainAsker is nil unless the monitors are asked.
	domainAsker *domainAsker

	hostFacts
	diskFacts
	obstacleFacts
	leftoverFacts
}

func newReader(s subject, earlier DiskHistory) *reader {
	return &reader{subject: s, queryFailures: map[query]queryFailure{}, diskFacts: diskFacts{DiskHistory: earlier}}
}

// newObserver returns a reader for a process that does not own the host, and so logs nothing.
func newObserver(s subject, earlier DiskHistory) *reader {
	discard := logrus.New()
	discard.SetOutput(io.Discard)
	s.log = newInstanceLog(logrus.NewEntry(discard))
	return newReader(s, earlier)
}

// beginQuestions prepares the questions to the monitors. Those about disks last until looking ends, and the others until
// ctx does. Calling end abandons those that are open.
func (r *reader) beginQuestions(ctx, looking context.Context) (end func()) {
	endLooks, endDomainQuestions := r.beginLooks(looking), r.beginDomainQuestions(ctx)
	return func() {
		endDomainQuestions()
		endLooks()
	}
}

// observe returns the situation for a snapshot, as seen by a process that has submitted nothing. s has what that process
// knows by itself. patience is how long the monitors may look.
func (r *reader) observe(
	ctx context.Context, snapshot history.Snapshot, s Situation, patience time.Duration,
) (Situation, error) {
	r.addClusterFacts(&snapshot)
	looking, cancel := context.WithTimeoutCause(ctx, patience, errLate)
	defer cancel()
	defer r.beginQuestions(ctx, looking)()
	r.renewLooks(snapshot.Services, snapshot.Servers)
	snapshot.Now, snapshot.Clock = r.now(), r.clock()
	if err := r.fetchDetails(ctx, &snapshot); err != nil {
		return Situation{}, err
	}
	s.Now, s.ForcedDownConfirmed, s.History = snapshot.Now, true, history.Read(snapshot)
	r.addHostFacts(snapshot, &s)
	if r.looker != nil {
		r.looker.awaitAll(ctx)
	}
	r.addLooks(ctx, &s, func(instancemonitor.StorageKind) bool { return true })
	return r.runQueries(ctx, snapshot, s)
}

// clock returns the converter from this machine's time to Nova's.
func (r *reader) clock() history.Clock { return history.ClockOf(r.nova.Skew()) }

// notePoweredOn returns since when each of the fenced hosts that are powered on has been so at every poll.
func (r *reader) notePoweredOn(hosts map[string]bool) map[string]time.Time {
	since := map[string]time.Time{}
	for host := range hosts {
		since[host] = cmp.Or(r.poweredOnSince[host], r.now())
	}
	r.poweredOnSince = since
	return since
}

// poll lists Nova's services, evacuation records and instances. history.Snapshot explains the order.
func (r *reader) poll(ctx context.Context) (history.Snapshot, error) {
	s, err := r.pollServices(ctx)
	if err == nil {
		err = r.pollInstances(ctx, &s)
	}
	return s, err
}

// pollServices is the first part of poll.
func (r *reader) pollServices(ctx context.Context) (history.Snapshot, error) {
	requested := r.now()
	services, err := r.nova.Services(ctx)
	if err != nil {
		return history.Snapshot{}, err
	}
	return r.snapshotOf(ServiceList{services, requested, r.now()})
}

// noteFencing updates r.fencing. A proven time is never replaced, because it is written to Nova only once.
func (r *reader) noteFencing(service nova.Service) {
	if !r.fencing.Proven() {
		marker, _ := record.ParseMarker(service.DisabledReason)
		r.fencing = r.cluster.FencingTime(r.clock(), marker)
	}
}

// snapshotOf begins a snapshot with a list of services.
func (r *reader) snapshotOf(list ServiceList) (history.Snapshot, error) {
	s := history.Snapshot{
		Began: list.Requested, Host: r.host, Services: hostname.Distinct(list.Services), Tier: r.policy.Rules.Tiers.Of,
	}
	service, listed := history.ServiceOf(s.Services, r.host)
	if !listed {
		return s, &nova.Error{Op: "find the nova-compute of host " + r.host, Kind: nova.ErrNotFound,
			Message: "Nova no longer lists it"}
	}
	r.noteFencing(service)
	s.Fenced = r.fencing
	return s, nil
}

// pollInstances is the second part of poll.
func (r *reader) pollInstances(ctx context.Context, s *history.Snapshot) (err error) {
	if s.Evacuations, err = r.nova.Evacuations(ctx, r.host, s.Fenced.RecordsSince()); err != nil {
		return err
	}
	s.Servers, err = r.nova.Servers(ctx, r.host)
	return err
}

// fetchDetails completes a poll with its live migrations and, concurrently, renews the facts for addHostFacts. The two
// use different fields of r.
func (r *reader) fetchDetails(ctx context.Context, s *history.Snapshot) error {
	var group errgroup.Group
	group.Go(func() (err error) {
		s.LiveMigrations, err = r.fetchLiveMigrations(ctx, s.Servers, s.Fenced)
		return err
	})
	group.Go(func() error { return r.fetchHostFacts(ctx, s.Services, s.Servers) })
	return group.Wait()
}

// fetchedMigrations is the cached result of Nova.LiveMigrations.
type fetchedMigrations struct {
	at       time.Time
	examined map[string]bool   // the instances that it covers
	dests    map[string]string // by instance
}

// fetchLiveMigrations returns the value of history.Snapshot.LiveMigrations. No live migration begins from a dead host,
// so one query is usually enough. It is repeated for an instance that is new to the list, and for one that is in doubt:
// a failed query may have withheld the evidence, or an operator may have provided it.
func (r *reader) fetchLiveMigrations(
	ctx context.Context, servers []nova.Server, fenced history.FencingTime,
) (map[string]string, error) {
	known := r.liveMigrations
	stale := r.now().Sub(known.at) > queryRetryInterval
	if !slices.ContainsFunc(servers, func(s nova.Server) bool {
		return !known.examined[s.ID] || stale && known.dests[s.ID] != ""
	}) {
		return known.dests, nil
	}
	found, err := r.nova.LiveMigrations(ctx, r.host, servers, fenced.LiveMigrationsSince())
	if err != nil {
		return nil, err
	}
	known = fetchedMigrations{at: r.now(), examined: map[string]bool{}, dests: map[string]string{}}
	for _, s := range servers {
		known.examined[s.ID] = true
	}
	for id, m := range found {
		known.dests[id] = m.Dest
	}
	r.liveMigrations = known
	return known.dests, nil
}
