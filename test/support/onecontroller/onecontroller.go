// Package onecontroller gives the tests of a supervisor's parts the facts of one controller, without any of its loops.
package onecontroller

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// Site is the controller ctl1 with quorum, and the remote nodes compute-1 to compute-3, which are online.
type Site struct {
	*testing.T
	Facts *facts.Facts
	Cloud *novasim.Cloud
	Nova  novasim.Direct
	Store *store.Memory
	Log   *logrus.Entry

	// Cluster is the cluster's state. Facts has it after the next query, such as that of Look.
	Cluster cluster.View
	// Machines and Gates have the answers about each node. By default it is unreachable, and has no gate.
	Machines map[string]cluster.ProbeResult
	Gates    map[string]cluster.GateState
}

// Run runs a subtest on a new site, under a simulated clock. Facts has already seen the cluster and the empty store.
func Run(t *testing.T, name string, test func(s *Site)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t)
			defer s.Facts.Close()
			s.Look()
			s.SetRecords()
			test(s)
		})
	})
}

func newSite(t *testing.T) *Site {
	hosts := []string{"compute-1", "compute-2", "compute-3"}
	logger, _ := logtest.NewNullLogger()
	s := &Site{
		T: t, Store: &store.Memory{}, Log: logrus.NewEntry(logger),
		Cloud:    novasim.New(novasim.Config{Hosts: hosts, RebuildTime: 5 * time.Second, Now: time.Now}),
		Cluster:  cluster.View{Quorum: true, Nodes: map[string]cluster.Node{"ctl1": {Online: true}}},
		Machines: map[string]cluster.ProbeResult{}, Gates: map[string]cluster.GateState{},
	}
	for _, host := range hosts {
		s.Cluster.Nodes[host], s.Machines[host] = cluster.Node{Remote: true, Online: true}, cluster.Unreachable
	}
	s.Nova = novasim.Direct{Cloud: s.Cloud}
	s.Facts = facts.New(facts.Options{
		Owner: "ctl1", Machine: "ctl1", Records: s.Store, Members: pacemaker{s}, Cluster: pacemaker{s}, Nova: s.Nova,
		Claims: func() int { return 0 }, OnServices: func([]nova.Service, error) {}, Now: time.Now, Log: s.Log,
	})
	return s
}

// Must ends the test if there is an error.
func (s *Site) Must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// Look has Facts query the cluster.
func (s *Site) Look() {
	_, err := s.Facts.ViewNow(s.Context())
	s.Must(err)
}

// SetRecords replaces all records, and has Facts read them.
func (s *Site) SetRecords(records ...record.Record) {
	values := map[string]string{}
	for _, r := range records {
		values[r.Host] = r.Encode()
	}
	s.Store.Restore(values)
	stored, err := s.Store.Query(s.Context())
	s.Must(err)
	s.Facts.Cache.Update(stored, time.Now(), time.Now())
}

// Services lists Nova's services.
func (s *Site) Services() []nova.Service {
	services, err := s.Nova.Services(s.Context())
	s.Must(err)
	return services
}

// Fenced returns the record of a host that ctl1 has just fenced. It is not stored.
func Fenced(host string) record.Record {
	return record.NewlyFenced(host, "", record.Stamp{At: time.Now(), By: "ctl1"})
}

// pacemaker implements facts.Membership and facts.Machines.
type pacemaker struct{ s *Site }

func (p pacemaker) View(context.Context) (cluster.View, error) {
	view := p.s.Cluster
	view.Nodes = maps.Clone(view.Nodes)
	return view, nil
}

func (p pacemaker) Quorum(context.Context) (bool, error) { return p.s.Cluster.Quorum, nil }

func (p pacemaker) Probe(_ context.Context, node string) (cluster.ProbeResult, error) {
	return p.s.Machines[node], nil
}

func (p pacemaker) Gate(_ context.Context, node string) (cluster.GateState, error) {
	return p.s.Gates[node], nil
}
