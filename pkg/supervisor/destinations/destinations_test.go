package destinations

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/lifesign"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
	"github.com/nova-evac/nova-evac/pkg/supervisor/queues"
	"github.com/nova-evac/nova-evac/test/support/onecontroller"
)

// dest is the destination that each test is about.
const dest = "compute-2"

// site has a Watcher, and the findings that it reads.
type site struct {
	*onecontroller.Site
	watcher       *Watcher
	account       hostmonitor.Account
	roster        parking.Roster
	writes        map[string]lifesign.Write
	hasClaims     chan struct{}
	controlsPower bool
}

func onSite(t *testing.T, name string, test func(s *site)) {
	onecontroller.Run(t, name, func(plain *onecontroller.Site) {
		s := &site{Site: plain, hasClaims: make(chan struct{}), controlsPower: true}
		close(s.hasClaims)
		s.watcher = &Watcher{
			Facts: s.Facts, Findings: s, Queues: queues.New(queues.Options{}), Now: time.Now,
			ControlsPower: func(record.Record) bool { return s.controlsPower },
			HasClaims:     func() <-chan struct{} { return s.hasClaims }, IsClaimed: func(string) bool { return false },
		}
		test(s)
	})
}

func (s *site) Account() hostmonitor.Account          { return s.account }
func (s *site) Roster() parking.Roster                { return s.roster }
func (s *site) LastWrites() map[string]lifesign.Write { return s.writes }
func (s *site) AvoidedHosts() []string                { return nil }
func (s *site) GuestReports() history.GuestReports    { return history.GuestReports{} }

// watch runs the Watcher for a few rounds.
func (s *site) watch() {
	ctx, cancel := context.WithTimeout(s.Context(), 5*pollInterval+pollInterval/2)
	defer cancel()
	s.watcher.Run(ctx)
}

// show has the cluster show the destination as node, and the Watcher find that without an alert.
func (s *site) show(node cluster.Node) {
	s.Cluster.Nodes[dest] = node
	s.watch()
}

func (s *site) lose() { s.show(cluster.Node{Remote: true, Unclean: true}) }

func TestLostNamesTheHostsThatNovaWouldChooseInVain(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		isLost bool
	}{
		"it is online":             {(*site).watch, false},
		"it is to be fenced":       {(*site).lose, true},
		"it is lost, and unfenced": {func(s *site) { s.show(cluster.Node{Remote: true}) }, true},
		"it is fenced":             {func(s *site) { s.SetRecords(onecontroller.Fenced(dest)) }, true},
		"Nova has it down":         {func(s *site) { s.lose(); s.Must(s.Cloud.SetService(dest, nova.Down(""))) }, false},
		"Nova keeps hearing it":    {func(s *site) { s.lose(); time.Sleep(facts.LostHostTimeout) }, false},
		"it is spared and heard":   {func(s *site) { s.lose(); s.account.Heard = map[string]bool{dest: true} }, false},
		"it was spared long ago": {func(s *site) {
			s.lose()
			s.account.SparedAt = map[string]time.Time{dest: time.Now().Add(-facts.LostHostTimeout)}
		}, false},
		"it is back, and Nova has heard it since": {func(s *site) {
			s.lose()
			s.show(cluster.Node{Remote: true, Online: true})
			time.Sleep(facts.LostHostTimeout / 2)
		}, false},
		"it is in maintenance, and yet to be disabled": {func(s *site) {
			s.roster = parking.RosterOf([]record.Disarmed{{Host: dest, Parks: true}}, cluster.Coverage{})
		}, true},
	} {
		onSite(t, name, func(s *site) {
			c.change(s)
			var want []string
			if c.isLost {
				want = []string{dest}
			}
			if got := s.watcher.Lost(s.Services()); !slices.Equal(got, want) {
				s.Errorf("got %v, want %v", got, want)
			}
		})
	}
}

func TestLostPassesOverTheServiceOfAnOldName(t *testing.T) {
	onSite(t, "renamed", func(s *site) {
		s.lose()
		want := []string{dest + ".example.org"}
		got := s.watcher.Lost([]nova.Service{
			{Host: dest, Enabled: true, Updated: time.Now().AddDate(0, -1, 0)},
			{Host: want[0], Enabled: true, Up: true, Updated: time.Now()},
		})
		if !slices.Equal(got, want) {
			s.Errorf("got %v, want %v", got, want)
		}
	})
}

func TestFencedPromisesOnlyOfSomeHostsThatTheyStayOff(t *testing.T) {
	cut := func(f cluster.Fencing, ago time.Duration) func(*site, *record.Record) {
		return func(s *site, _ *record.Record) {
			f.Completed = time.Now().Add(-ago)
			s.account.PowerCuts[dest] = f
		}
	}
	behind := func(gate cluster.GateState) func(*site, *record.Record) {
		return func(s *site, r *record.Record) { r.Power, s.Gates[dest] = record.PowerOn, gate }
	}
	for name, c := range map[string]struct {
		change            func(*site, *record.Record)
		isKeptOff, mayRun bool
	}{
		"a device has cut its power":        {cut(cluster.Fencing{}, 10*time.Second), true, false},
		"that was an earlier fencing":       {cut(cluster.Fencing{}, record.RepeatedFencingWindow), false, true},
		"the hook has ended a wait":         {cut(cluster.Fencing{MayRun: true}, 0), true, false},
		"an operator has ended a wait":      {cut(cluster.Fencing{MayRun: true}, 10*time.Second), false, true},
		"no device has cut its power":       {func(s *site, _ *record.Record) { clear(s.account.PowerCuts) }, false, true},
		"somebody else may power it on":     {func(s *site, _ *record.Record) { s.controlsPower = false }, false, false},
		"it is about to be admitted":        {func(_ *site, r *record.Record) { r.Request = record.RequestAdmit }, false, false},
		"it answers":                        {func(s *site, _ *record.Record) { s.Machines[dest] = cluster.Reachable }, false, true},
		"this supervisor evacuates no host": {func(s *site, _ *record.Record) { s.hasClaims = nil }, false, true},
		"it is on, and its gate holds":      {behind(cluster.GateHolds), true, false},
		"it is on without a gate":           {behind(cluster.GateState(0)), false, true},
		"its mark advances": {func(s *site, _ *record.Record) {
			s.writes = map[string]lifesign.Write{dest: {IsCurrent: true}}
		}, true, true},
	} {
		onSite(t, name, func(s *site) {
			r := onecontroller.Fenced(dest)
			s.account.PowerCuts = map[string]cluster.Fencing{dest: {Completed: time.Now()}}
			c.change(s, &r)
			s.SetRecords(r)
			s.watch()
			got := s.watcher.Fenced(s.Facts.Directory(s.Services()))
			if got.KeptOff[dest] != c.isKeptOff || got.MaybeRunning[dest] != c.mayRun {
				s.Errorf("got KeptOff %v and MaybeRunning %v, want %v and %v",
					got.KeptOff[dest], got.MaybeRunning[dest], c.isKeptOff, c.mayRun)
			}
		})
	}
}
