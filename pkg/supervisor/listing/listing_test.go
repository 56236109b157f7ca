package listing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/onecontroller"
)

// site has a Lister. compute-1 is fenced and down, and has two instances.
type site struct {
	*onecontroller.Site
	lister *Lister
	record record.Record
	// onServices and onServers run before those queries. Their errors are Nova's.
	onServices, onServers func() error
	isOwner               bool
}

type hookedNova struct {
	novasim.Direct
	s *site
}

func (n hookedNova) Services(ctx context.Context) ([]nova.Service, error) {
	if err := n.s.onServices(); err != nil {
		return nil, err
	}
	return n.Direct.Services(ctx)
}

func (n hookedNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	if err := n.s.onServers(); err != nil {
		return nil, err
	}
	return n.Direct.Servers(ctx, host)
}

func answer() error { return nil }
func fail() error   { return errors.New("no answer") }

func onSite(t *testing.T, name string, test func(s *site)) {
	onecontroller.Run(t, name, func(plain *onecontroller.Site) {
		s := &site{Site: plain, onServices: answer, onServers: answer}
		s.record = s.fence("compute-1")
		s.lister = &Lister{
			Nova: hookedNova{s.Nova, s}, Records: s.Store, Facts: s.Facts, Inspector: s, Policy: settings.DefaultPolicy,
			Observation: func(r record.Record, host string) evacuate.Observation {
				return evacuate.Observation{Host: host, Record: r, Cluster: evacuate.NoCluster{Died: r.Since}}
			},
			OwnListing: func(string) (evacuate.Listing, bool) {
				return evacuate.Listing{Instances: []evacuate.Verdict{{State: record.InstanceFailed}}}, s.isOwner
			},
			Now: time.Now, Log: s.Log,
		}
		test(s)
	})
}

// fence gives a host two instances, takes it down, and returns its record.
func (s *site) fence(host string) record.Record {
	_, err := s.Cloud.AddInstances(novasim.Batch{Host: host, Count: 2})
	s.Must(err)
	s.Must(s.Cloud.ChangeHost(host, novasim.HostChange{Power: "off"}))
	s.Must(s.Cloud.SetService(host, nova.Down("")))
	return onecontroller.Fenced(host)
}

func (s *site) StillDown(context.Context, record.Record, nova.Service, map[string]bool) ([]remedy.Instance, error) {
	return []remedy.Instance{{Remedy: remedy.ByOperator}, {Remedy: remedy.ByWaiting}}, nil
}

// list returns the hosts of the records, with the instances of those that are named, or of all.
func (s *site) list(records []record.Record, names ...string) (hosts []status.Host) {
	byHost := map[string]record.Record{}
	for _, r := range records {
		hosts, byHost[r.Host] = append(hosts, status.OfRecord(r, nil)), r
	}
	s.lister.AddInstances(s.Context(), hosts, byHost, names)
	return hosts
}

func TestListerChoosesWhereTheInstancesComeFrom(t *testing.T) {
	type states = []record.InstanceState
	waiting := states{record.InstanceWaiting, record.InstanceWaiting}
	for name, c := range map[string]struct {
		change func(*site)
		names  []string
		want   states
		fails  bool
	}{
		"it is being evacuated":       {change: func(*site) {}, want: waiting},
		"its owner asks Nova too":     {change: func(s *site) { s.isOwner = true }, want: waiting},
		"it is named":                 {change: func(*site) {}, names: []string{"compute-1"}, want: waiting},
		"another host is named":       {change: func(*site) {}, names: []string{"compute-2"}},
		"Nova does not know it":       {change: func(s *site) { s.record.Host = "compute-9" }},
		"Nova lists no services":      {change: func(s *site) { s.onServices = fail }, fails: true},
		"Nova lists no instances":     {change: func(s *site) { s.onServers = fail }, fails: true},
		"its owner has an older list": {change: func(s *site) { s.onServers, s.isOwner = fail, true }, want: states{record.InstanceFailed}, fails: true},
		"all have moved": {change: func(s *site) {
			s.record, s.onServices = s.record.Finished(time.Now()), fail
			s.record.Total, s.record.Done = 2, 2
		}},
		"it is in service again": {change: func(s *site) {
			s.record = onecontroller.Fenced("compute-2").Finished(time.Now())
		}, want: states{record.InstanceFailed, record.InstanceSkipped}},
	} {
		onSite(t, name, func(s *site) {
			c.change(s)
			h := s.list([]record.Record{s.record}, c.names...)[0]
			var got states
			for _, i := range h.Instances {
				got = append(got, i.State)
			}
			if !slices.Equal(got, c.want) || (h.InstancesError != "") != c.fails {
				s.Errorf("got %v and the error %q, want %v and an error: %v", got, h.InstancesError, c.want, c.fails)
			}
		})
	}
}

// The guests of a list may be removed only if no owner can have started one since the list began.
func TestListerNoticesThatAPauseHasEnded(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Record)
		want   bool
	}{
		"nothing has changed":           {func(*record.Record) {}, true},
		"it was resumed":                {func(r *record.Record) { r.Hold = record.Resumed }, false},
		"it was resumed and held again": {func(r *record.Record) { r.Claim = "ctl2/c2wfoqo0/20" }, false},
		"a request may be under way":    {func(r *record.Record) { r.Unconfirmed = true }, false},
		"its record is gone":            {func(r *record.Record) { r.Host = "compute-2" }, false},
	} {
		onSite(t, name, func(s *site) {
			before := s.record.Held(record.HeldByOperator, record.Status{}, time.Now())
			after := before
			c.change(&after)
			s.SetRecords(after)
			if got := s.lister.hasStayedPaused(s.Context(), before); got != c.want {
				s.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestTheInstancesOfManyHostsAreListedConcurrently(t *testing.T) {
	const hosts = 16
	onSite(t, "16 hosts", func(s *site) {
		config := novasim.Config{Now: time.Now}
		for n := range hosts {
			config.Hosts = append(config.Hosts, fmt.Sprint("dead-", n))
		}
		s.Cloud = novasim.New(config)
		s.lister.Nova = hookedNova{novasim.Direct{Cloud: s.Cloud}, s}
		var records []record.Record
		for _, host := range config.Hosts {
			records = append(records, s.fence(host))
		}
		s.onServers = func() error { time.Sleep(100 * time.Millisecond); return nil }
		list := func(names ...string) (instances int, took time.Duration) {
			began := time.Now()
			for _, h := range s.list(records, names...) {
				instances += len(h.Instances)
			}
			return instances, time.Since(began)
		}
		_, one := list("dead-0")
		if instances, all := list(); instances != 2*hosts || all > 3*one {
			s.Errorf("one host takes %v, and all take %v for %d instances", one, all, instances)
		}
	})
}
