// Package rehearsal simulates the failure of compute hosts. It copies the current cloud into memory, fails the hosts
// there, and runs the real supervisors under a simulated clock. The result is the same report as for a real evacuation.
package rehearsal

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// Facts are the current state of the cloud and the cluster, and the failure to simulate.
type Facts struct {
	// Now is when the hosts fail.
	Now time.Time
	// FailingHosts are Nova's names of the hosts that fail.
	FailingHosts []string
	// OwnerDies also kills the controller that evacuates the first host, once a third of its instances have moved.
	OwnerDies bool

	// Controllers are the nodes with a supervisor.
	Controllers []string
	settings.Settings
	Records []record.Stored

	Services  []nova.Service
	Instances map[string][]nova.Server
	// Aggregates may decide which instances are evacuated.
	Aggregates []nova.Aggregate
	// Images are those that instance_rules refer to, by id.
	Images map[string]nova.Image
	// RootOnVolume is as in rules.HostFacts.
	RootOnVolume map[string]bool
	// Looks is what the real monitors have said about the disks of the failing hosts.
	Looks map[string]rules.Looks
	// StopsEvacuated is true if Nova can stop an instance that it evacuates.
	StopsEvacuated bool
	// Fits reports whether a host has capacity for an instance in addition to others. If it is nil, every host has.
	Fits func(instance, host string, others []string) bool
	// Refusals has the reason why Nova rejects the evacuation of an instance, and Faults the reason why its rebuild
	// fails on every host. Both are by the instance's id.
	Refusals, Faults map[string]string
	// Rebuild is how long one evacuation takes, and Latency a request to Nova.
	Rebuild, Latency time.Duration
}

const (
	// warmUp is simulated before the failure, so that Nova marks the hosts as down that are dead already.
	warmUp = 2 * time.Minute
	// controllerFencingTime is how long the cluster takes to detect and fence a dead controller.
	controllerFencingTime = 10 * time.Second
	// stallTimeout ends a rehearsal in which no instance has moved for this long, beyond a rebuild and the configured
	// delays. The rest would need an operator.
	stallTimeout = 15 * time.Minute
	// maxDuration limits the simulated time.
	maxDuration = 24 * time.Hour
)

// Run simulates the failure, and returns a report for each of Facts.FailingHosts.
func Run(f Facts) (reports []report.Report, err error) {
	withSimulatedClock(func() {
		var s *simulation
		if s, err = newSimulation(f); err != nil {
			return
		}
		defer s.stop()
		time.Sleep(warmUp)
		if err = s.run(); err == nil {
			reports, err = s.reports()
		}
	})
	return reports, err
}

// simulation is the cloud and the cluster of one rehearsal.
type simulation struct {
	Facts
	began     time.Time
	cloud     *cloud
	records   store.Memory
	processes map[string]*process
	running   sync.WaitGroup
	observer  *event.Observer

	mu     sync.Mutex
	events []event.Event
}

// now returns the simulated time.
func (s *simulation) now() time.Time { return s.Now.Add(time.Since(s.began) - warmUp) }

// newSimulation builds the cloud and the cluster from the facts, and starts the supervisors.
func newSimulation(f Facts) (*simulation, error) {
	f.Now = f.Now.Round(0).UTC() // without the monotonic reading, which is of another clock
	f.InstanceMonitor = wereMonitorsAsked(f.Looks)
	s := &simulation{Facts: f, began: time.Now(), processes: map[string]*process{}}
	s.cloud = newCloud(&s.Facts, s.now)
	if err := s.records.ReplaceSharing(context.Background(), "", knownSharing(f.Looks).Encode()); err != nil {
		return nil, err
	}
	for _, r := range f.Records {
		if r.Err == nil {
			if _, err := s.records.Create(context.Background(), r.Record); err != nil {
				return nil, err
			}
		}
	}
	s.observer = &event.Observer{Machine: f.Controllers[0], Now: s.now, Sinks: []func(event.Event){func(e event.Event) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.events = append(s.events, e)
	}}}
	for _, node := range f.Controllers {
		s.processes[node] = s.process(node)
	}
	for _, node := range f.Controllers {
		p := s.processes[node]
		var ctx context.Context
		ctx, p.stop = context.WithCancel(context.Background())
		s.running.Go(func() { _ = p.Run(ctx) }) // its only error is that it was stopped
	}
	return s, nil
}

// process creates the supervisor of a controller.
func (s *simulation) process(node string) *process {
	silent := logrus.New()
	silent.SetOutput(io.Discard)
	p := &process{}
	p.Supervisor = supervisor.New(supervisor.Options{
		Settings: s.Settings, Owner: node, Machine: node,
		Records: processStore{&s.records, p}, Members: s, ConnectMonitors: s.connectMonitors,
		Nova:     client{cloud: s.cloud, from: p, latency: s.Latency},
		Without:  supervisor.Verifying | supervisor.Forecasting | supervisor.ProbingAddresses | supervisor.RemovingGuests,
		Observer: s.observer, Now: s.now, Log: logrus.NewEntry(silent),
	})
	return p
}

// View returns the cluster's current state. A dead controller is unclean until it is fenced.
func (s *simulation) View(context.Context) (cluster.View, error) {
	v := cluster.View{Quorum: true, Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}
	for node, p := range s.processes {
		died := p.died.Load()
		fenced := died != nil && time.Since(*died) >= controllerFencingTime
		v.Nodes[node] = cluster.Node{Online: died == nil, Unclean: died != nil && !fenced}
		if !fenced {
			v.Supervisors[node] = true
		}
	}
	return v, nil
}

// Quorum always reports quorum.
func (s *simulation) Quorum(context.Context) (bool, error) { return true, nil }

// stop stops all supervisors, and waits until they have ended.
func (s *simulation) stop() {
	for _, p := range s.processes {
		p.stop()
	}
	s.running.Wait()
}

// run records the hosts as fenced, and waits until they are evacuated or the evacuation stalls.
func (s *simulation) run() error {
	ctx := context.Background()
	for _, host := range s.FailingHosts {
		if _, _, err := store.NoteFenced(ctx, &s.records, host, "",
			record.Stamp{At: s.now(), By: s.Controllers[0]}); err != nil {
			return err
		}
	}
	all := s.cloud.instanceCount(s.FailingHosts[0])
	ownerDies := s.OwnerDies
	expectedPause := s.Rebuild + max(s.EvacuateDelay, s.Policy.TierDelay)
	died, changed, last := time.Now(), time.Now(), -1
	for time.Since(died) < maxDuration && time.Since(changed) < stallTimeout+expectedPause {
		time.Sleep(time.Second)
		if remaining := s.cloud.instanceCount(s.FailingHosts...); remaining != last {
			changed, last = time.Now(), remaining
		}
		records, err := s.failingRecords(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(records, record.Record.Unfinished) {
			return nil
		}
		if owner := records[0].Owner; ownerDies && owner != "" &&
			s.cloud.instanceCount(s.FailingHosts[0]) <= all-(all+2)/3 {
			ownerDies = false
			s.processes[owner].kill()
		}
	}
	return nil
}

// failingRecords returns the records of FailingHosts, in that order.
func (s *simulation) failingRecords(ctx context.Context) ([]record.Record, error) {
	all, err := s.records.Query(ctx)
	if err != nil {
		return nil, err
	}
	var records []record.Record
	for _, host := range s.FailingHosts {
		r, found := store.Find(all, host)
		if !found || r.Err != nil {
			return nil, fmt.Errorf("rehearse the failure of host %s: its record is missing: %w", host, r.Err)
		}
		records = append(records, r.Record)
	}
	return records, nil
}

// reports builds the report of each failed host.
func (s *simulation) reports() ([]report.Report, error) {
	ctx := context.Background()
	records, err := s.failingRecords(ctx)
	if err != nil {
		return nil, err
	}
	cloud := client{cloud: s.cloud, from: &process{}}
	services, err := cloud.Services(ctx)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	events := slices.Clone(s.events)
	s.mu.Unlock()
	var reports []report.Report
	for _, r := range records {
		of := lists.Filter(events, func(e event.Event) bool { return e.Host == r.Host })
		fenced, err := report.SelectFencing(&r, of, 0, s.Controllers[0])
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == r.Host })
		facts, err := report.Gather(ctx, cloud, services[at], fenced, s.now)
		if err != nil {
			return nil, err
		}
		reports = append(reports, report.Build(facts))
	}
	return reports, nil
}
