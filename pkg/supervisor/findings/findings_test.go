package findings

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guests"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/onecontroller"
)

// site has a Latest whose monitor and watcher of the guests have found nothing yet.
type site struct {
	*onecontroller.Site
	latest  *Latest
	account hostmonitor.Account
	guests  guests.Findings
}

func onSite(t *testing.T, name string, test func(s *site)) {
	onecontroller.Run(t, name, func(plain *onecontroller.Site) {
		s := &site{Site: plain}
		s.latest = &Latest{
			KeepsAccount: true, AsksMonitors: true, Monitor: s, Guests: s, Facts: s.Facts, Began: time.Now(), Now: time.Now,
		}
		test(s)
	})
}

func (s *site) Account() hostmonitor.Account                { return s.account }
func (s *site) Refresh(context.Context) hostmonitor.Account { return s.account }
func (s *site) Findings() *guests.Findings                  { return &s.guests }
func (s *site) AwaitFirstRound(context.Context)             { time.Sleep(time.Second) }

func (s *site) AwaitFirstPoll(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *site) Locate(context.Context, string) instancemonitor.Node {
	return instancemonitor.Node{Name: "remembered"}
}

func state(node, host string) hostmonitor.HostState {
	return hostmonitor.HostState{Node: node, Service: nova.Service{Host: host}}
}

func TestLatestAsksNoLoopThatTheModeLeavesOut(t *testing.T) {
	for name, mode := range map[string]Mode{"on a file": {}, "in a shell": {AsksMonitors: true}} {
		onecontroller.Run(t, name, func(s *onecontroller.Site) {
			l := &Latest{Mode: mode, Facts: s.Facts, Now: time.Now}
			l.Health.Attributes = []string{"#health-disk"}
			l.AwaitHealth(s.Context())
			for n, found := range []any{
				l.Account(), l.Census(s.Context()), *l.OfGuests(), l.OfBMCs(), l.BMCStanding("compute-1"), l.BetterSupervisor(),
				l.LastWrites(), l.Roster(), l.Locate(s.Context(), "compute-1").Name, l.IsOutside("compute-9"),
			} {
				if !reflect.ValueOf(found).IsZero() {
					s.Errorf("finding %d: got %+v, want none", n, found)
				}
			}
			if !l.IsOurs("compute-9") {
				s.Error("without an account, a host is not ours")
			}
		})
	}
}

func TestLatestFindsAHostByItsNameInNova(t *testing.T) {
	for name, c := range map[string]struct {
		known             hostmonitor.HostState
		host, node        string
		isOurs, isOutside bool
	}{
		"through a host map":         {state("node-a", "nova-a"), "nova-a", "node-a", true, false},
		"outside the cluster":        {state("node-a", "nova-a"), "nova-b", "remembered", false, true},
		"a node that is not counted": {state("node-a", "nova-a"), "compute-2", "remembered", false, false},
		"while Nova is away":         {state("node-a", ""), "nova-a", "remembered", true, false},
	} {
		onSite(t, name, func(s *site) {
			s.account.Hosts, s.account.Census.Names = []hostmonitor.HostState{c.known}, []string{"nova-a"}
			node, isOurs, isOutside := s.latest.Locate(s.Context(), c.host).Name, s.latest.IsOurs(c.host), s.latest.IsOutside(c.host)
			if node != c.node || isOurs != c.isOurs || isOutside != c.isOutside {
				s.Errorf("got %q, IsOurs %v and IsOutside %v; want %q, %v and %v", node, isOurs, isOutside, c.node, c.isOurs, c.isOutside)
			}
		})
	}
}

func TestLatestKeepsAListOfServicesThatIsNoLongerFresh(t *testing.T) {
	for name, c := range map[string]struct {
		then    func(*site)
		isFresh bool
	}{
		"it is recent":           {func(*site) { time.Sleep(timing.ServiceDownTime) }, true},
		"it is old":              {func(*site) { time.Sleep(timing.ServiceDownTime + time.Second) }, false},
		"a later one has failed": {func(s *site) { s.latest.OnServices(nil, errors.New("no answer")) }, false},
	} {
		onSite(t, name, func(s *site) {
			s.latest.OnServices(s.Services(), nil)
			c.then(s)
			fresh, isFresh := s.latest.FreshServices()
			if isFresh != c.isFresh || (len(fresh) > 0) != c.isFresh || len(s.latest.Services()) != 3 {
				s.Errorf("got %d fresh services of %d, want them to be fresh: %v", len(fresh), len(s.latest.Services()), c.isFresh)
			}
		})
	}
}

func TestLatestAvoidsTheHostsOfBothLoops(t *testing.T) {
	onSite(t, "in the census", func(s *site) {
		s.account.Census.Unhealthy, s.guests.Avoided = []string{"b", "c"}, []string{"a", "b"}
		if got, want := s.latest.Census(s.Context()).Unhealthy, []string{"a", "b", "c"}; !slices.Equal(got, want) {
			s.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestLatestWaitsForHealthOnlyAtTheStart(t *testing.T) {
	for name, c := range map[string]struct {
		attributes []string
		age, want  time.Duration
		awaited    string
	}{
		"without attributes": {nil, 0, time.Second, ""},
		"at the start":       {[]string{"b", "a"}, 5 * time.Second, firstPollTime - 5*time.Second, "a"},
		"later":              {[]string{"b", "a"}, time.Minute, time.Second, "a"},
	} {
		onSite(t, name, func(s *site) {
			s.latest.Health.Attributes, s.account.Census.Starting = c.attributes, true
			time.Sleep(c.age)
			began := time.Now()
			s.latest.AwaitHealth(s.Context())
			if took, awaited := time.Since(began), s.latest.AwaitedAttribute("compute-1"); took != c.want || awaited != c.awaited {
				s.Errorf("got a wait of %v and the attribute %q, want %v and %q", took, awaited, c.want, c.awaited)
			}
		})
	}
}

func TestStorageOfDatesTheLastMarkByTheBestWitness(t *testing.T) {
	const silence = 10 * time.Minute
	report := func(s *site) {
		s.guests.LastMarks = map[string]instancemonitor.Marks{"compute-1": {Written: time.Now().Add(-time.Hour)}}
	}
	for name, c := range map[string]struct {
		before     func(*site)
		age        time.Duration
		isReported bool
	}{
		"its fencing": {func(*site) {}, 0, false},
		"its last heartbeat": {func(s *site) {
			s.latest.OnServices([]nova.Service{{Host: "compute-1", Updated: time.Now().Add(-silence)}}, nil)
		}, silence, false},
		"its monitor": {report, time.Hour, true},
	} {
		onSite(t, name, func(s *site) {
			s.latest.OnServices(s.Services(), nil)
			c.before(s)
			r := onecontroller.Fenced("compute-1")
			if got := s.latest.StorageOf(r); time.Since(got.LastMark) != c.age || got.IsReported != c.isReported {
				s.Errorf("got %+v, want a mark that is %v old, and reported: %v", got, c.age, c.isReported)
			}
			s.latest.AsksMonitors = false
			if got := s.latest.StorageOf(r); got != r.Storage {
				s.Errorf("without monitors: got %+v, want what the record has", got)
			}
		})
	}
}

func TestLatestKnowsWhichHostsCanSeeASourcesMark(t *testing.T) {
	onSite(t, "of compute-1", func(s *site) {
		shared := instancemonitor.Marks{Written: time.Now(), Seen: map[string]time.Time{"compute-1": time.Now(), "peer": time.Now()}}
		s.account.Hosts = []hostmonitor.HostState{state("compute-1", "compute-1")}
		s.guests.LastMarks = map[string]instancemonitor.Marks{"compute-1": shared, "peer": shared, "apart": {}}
		s.guests.Marks = disks.Reports{"compute-1": {Marks: shared}, "peer": {}, "unmarked": {}, "apart": {Answers: true}}
		if got := s.latest.PeersOf("compute-1"); !slices.Equal(got, []string{"peer"}) {
			s.Errorf("its peers: got %v, want peer", got)
		}
		want := map[string]bool{"peer": false, "apart": false, "unmarked": true, "outside": true}
		if got := s.latest.MuteHosts("compute-1", slices.Collect(maps.Keys(want))); !maps.Equal(got, want) {
			s.Errorf("the mute hosts: got %v, want %v", got, want)
		}
	})
}

func TestForMarksCountsAHostAsSilentUntilItIsEvacuated(t *testing.T) {
	onSite(t, "among other hosts", func(s *site) {
		for _, name := range []string{"connected", "silent", "fenced", "evacuated", "unlisted"} {
			h := state(name, name)
			h.Connected, h.Off = name == "connected", name == "fenced" || name == "evacuated"
			if name == "unlisted" {
				h.Service = nova.Service{}
			}
			s.account.Hosts = append(s.account.Hosts, h)
		}
		s.SetRecords(onecontroller.Fenced("fenced"), onecontroller.Fenced("evacuated").Finished(time.Now()))
		got := s.latest.ForMarks()
		if !slices.Equal(got.Connected, []string{"connected"}) || !slices.Equal(got.Silent, []string{"silent", "fenced"}) {
			s.Errorf("got the connected hosts %v and the silent ones %v", got.Connected, got.Silent)
		}
	})
}
