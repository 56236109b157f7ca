// Package rehearsal lets compute hosts die in a simulation. It makes a copy of today's cloud, cuts the
// hosts' power there, and has the real supervisors evacuate them, under a clock that does not wait. The report is the
// same as that of a real evacuation.
package rehearsal

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/report"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// Facts are the cloud and the cluster as they are, and what is to happen to them.
type Facts struct {
	// Now is when the hosts die.
	Now time.Time
	// Dying are the hosts that die, by their names in Nova.
	Dying []string
	// OwnerDies lets the controller that evacuates the first host die as well, when a third of the
	// instances have left the host.
	OwnerDies bool

	// Controllers are the nodes with a supervisor.
	Controllers []string
	supervisor.Settings
	Records []cib.Stored

	Services  []nova.Service
	Instances map[string][]nova.Server
	// Aggregates may decide which instances are evacuated.
	Aggregates []nova.Aggregate
	// Images are those that rules about instances look at, by id.
	Images map[string]nova.Image
	// RootOnVolume is as in rules.HostFacts.
	RootOnVolume map[string]bool
	// StopsEvacuated is true if Nova can stop an instance that it evacuates.
	StopsEvacuated bool
	// Fits reports whether a host has room for an instance beside others that have come to it. If it is nil, every host
	// has room.
	Fits func(instance, host string, others []string) bool
	// Rebuild is how long one evacuation takes, and Latency a request to Nova.
	Rebuild, Latency time.Duration
}

const (
	// warmUp is the time before the hosts die in which Nova notices which hosts are dead already.
	warmUp = 2 * time.Minute
	// fencing is how long the cluster takes to notice that a controller is dead and to fence it.
	fencing = 10 * time.Second
	// standstill is the time after which the rehearsal ends if no instance has left its host meanwhile. Instances that
	// wait longer wait for an operator.
	standstill = 15 * time.Minute
	// longest is the longest time that is rehearsed.
	longest = 24 * time.Hour
)

// Run rehearses the death of the hosts, and tells what came of each.
func Run(f Facts) (reports []report.Report, err error) {
	inNoTime(func() {
		var s *stage
		if s, err = newStage(f); err != nil {
			return
		}
		defer s.stop()
		time.Sleep(warmUp)
		if err = s.perform(); err == nil {
			reports, err = s.tell()
		}
	})
	return reports, err
}

// stage is a cloud and a cluster in which hosts die.
type stage struct {
	Facts
	began     time.Time
	cloud     *cloud
	records   cib.Memory
	processes map[string]*process
	running   sync.WaitGroup
	observer  *event.Observer

	mu     sync.Mutex
	events []event.Event
}

// now is the present on the stage.
func (s *stage) now() time.Time { return s.Now.Add(time.Since(s.began) - warmUp) }

// newStage makes the cloud and the cluster of the facts, and starts the supervisors.
func newStage(f Facts) (*stage, error) {
	f.Now = f.Now.Round(0).UTC() // without the monotonic reading, which is of another clock
	s := &stage{Facts: f, began: time.Now(), processes: map[string]*process{}}
	s.cloud = newCloud(&s.Facts, s.now)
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

// process makes the supervisor of a controller.
func (s *stage) process(node string) *process {
	silent := logrus.New()
	silent.SetOutput(io.Discard)
	p := &process{}
	p.Supervisor = supervisor.New(supervisor.Options{
		Settings: s.Settings, Owner: node, Machine: node,
		Records: store{&s.records, p}, Members: s,
		Nova:     client{s.cloud, p, s.Latency},
		Observer: s.observer, Now: s.now, Log: logrus.NewEntry(silent),
	})
	return p
}

// View is the cluster as it is now. A controller that has died is unclean until it was fenced.
func (s *stage) View(context.Context) (cluster.View, error) {
	v := cluster.View{Quorum: true, Nodes: map[string]cluster.Node{}, Supervisors: map[string]bool{}}
	for node, p := range s.processes {
		died := p.died.Load()
		fenced := died != nil && time.Since(*died) >= fencing
		v.Nodes[node] = cluster.Node{Online: died == nil, Unclean: died != nil && !fenced}
		if !fenced {
			v.Supervisors[node] = true
		}
	}
	return v, nil
}

// Quorum is always there.
func (s *stage) Quorum(context.Context) (bool, error) { return true, nil }

// stop stops all supervisors, and waits until they have ended.
func (s *stage) stop() {
	for _, p := range s.processes {
		p.stop()
	}
	s.running.Wait()
}

// perform records the hosts as fenced, and waits until they are evacuated or nothing changes any more.
func (s *stage) perform() error {
	ctx := context.Background()
	for _, host := range s.Dying {
		if _, _, err := cib.NoteFenced(ctx, &s.records, host, "",
			record.Stamp{At: s.now(), By: s.Controllers[0]}); err != nil {
			return err
		}
	}
	all := s.cloud.left(s.Dying[0])
	ownerDies := s.OwnerDies
	died, changed, last := time.Now(), time.Now(), -1
	for time.Since(died) < longest && time.Since(changed) < standstill {
		time.Sleep(time.Second)
		if left := s.cloud.left(s.Dying...); left != last {
			changed, last = time.Now(), left
		}
		records, err := s.dying(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(records, record.Record.Unfinished) {
			return nil
		}
		if owner := records[0].Owner; ownerDies && owner != "" && s.cloud.left(s.Dying[0]) <= all-(all+2)/3 {
			ownerDies = false
			s.processes[owner].kill()
		}
	}
	return nil
}

// dying are the records of the hosts that die, in their order.
func (s *stage) dying(ctx context.Context) ([]record.Record, error) {
	all, err := s.records.Query(ctx)
	if err != nil {
		return nil, err
	}
	var records []record.Record
	for _, host := range s.Dying {
		r, found := cib.Find(all, host)
		if !found || r.Err != nil {
			return nil, fmt.Errorf("rehearse the death of host %s: its record is lost: %w", host, r.Err)
		}
		records = append(records, r.Record)
	}
	return records, nil
}

// tell reports what came of each host.
func (s *stage) tell() ([]report.Report, error) {
	ctx := context.Background()
	records, err := s.dying(ctx)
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
		of := slices.DeleteFunc(slices.Clone(events), func(e event.Event) bool { return e.Host != r.Host })
		fenced, err := report.Choose(&r, of, 0, s.Controllers[0])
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
