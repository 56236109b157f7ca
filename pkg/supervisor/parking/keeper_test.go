package parking

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

// soon is how long a Keeper may take to act on an alert.
const soon = reactionTime + pollInterval

func TestTiming(t *testing.T) {
	inequality.Less(t, 2*soon, timing.OperationTimeout, "a host would not be parked before its first start has failed")
	inequality.Less(t, timing.DepartTimeout, noDepartureTime, "a pacemaker_remote that is about to stop would be connected to")
}

func TestWhichHostsAreParked(t *testing.T) {
	controllerFenced := func(f *fake) { f.fencings = []cluster.Fencing{{Target: "ctl1", Completed: time.Now()}} }
	for name, c := range map[string]struct {
		state  cluster.ConnectionState
		also   func(*fake)
		parked bool
	}{
		"it has left":                          {cluster.Closed, nil, true},
		"Pacemaker is reconnecting already":    {cluster.Connecting, nil, true},
		"a start has failed":                   {cluster.Disconnected, func(f *fake) { f.connection.StartFailed = true }, true},
		"only its pacemaker_remote is stopped": {cluster.Closed, func(f *fake) { f.probe = cluster.Reachable }, true},
		"it has left, and a controller fails":  {cluster.Closed, controllerFenced, true},
		"a controller was fenced long ago": {cluster.Connecting, func(f *fake) {
			f.fencings = []cluster.Fencing{{Target: host, Completed: time.Now()}, {Target: "ctl1", Completed: time.Now().Add(-time.Hour)}}
		}, true},

		"it is connected, and a probe is lost": {cluster.Connected, nil, false},
		"its pacemaker_remote runs again":      {cluster.Closed, func(f *fake) { f.probe = cluster.Connectable }, false},
		"it cannot be probed":                  {cluster.Closed, func(f *fake) { f.probe = cluster.NotProbed }, false},
		"it has died with its controller":      {cluster.Connecting, controllerFenced, false},
		"its controller has yet to be fenced":  {cluster.Connecting, func(f *fake) { f.view.Nodes["ctl1"] = cluster.Node{Unclean: true} }, false},
		"its monitor has failed":               {cluster.Disconnected, func(f *fake) { f.connection.DroppedAt = time.Now() }, false},
		"it is to be fenced":                   {cluster.Closed, func(f *fake) { f.view.Nodes[host] = cluster.Node{Remote: true, Unclean: true} }, false},
		"it was fenced":                        {cluster.Closed, func(f *fake) { f.connection.Fenced = true }, false},
		"it is being fenced by an operator":    {cluster.Closed, func(f *fake) { f.connection.Banned = true }, false},
		"its connection is stopped":            {cluster.Closed, func(f *fake) { f.connection.Stopped = true }, false},
		"fencing is disabled":                  {cluster.Closed, func(f *fake) { f.fencingOff = true }, false},
		"there is no quorum":                   {cluster.Closed, func(f *fake) { f.view.Quorum = false }, false},
		"a supervisor could not unpark it":     {cluster.Closed, func(f *fake) { f.older = true }, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.keep()
				f.set(func() {
					f.probe = cluster.Unreachable
					if f.setState(c.state); c.also != nil {
						c.also(f)
					}
				})
				if c.parked {
					f.expectWrites(soon, "park")
				}
				f.expectWrites(5 * time.Minute)
			})
		})
	}
}

// The stop is that of a controller which has handed the connection over to the one that dies.
func TestOldStopIsNoCleanDeparture(t *testing.T) {
	simulate(t, func(f *fake) {
		f.connection.StoppedAt = time.Now().Add(-time.Hour)
		f.keep()
		f.set(func() {
			f.probe, f.connection.State = cluster.Unreachable, cluster.Closed
			f.fencings = []cluster.Fencing{{Target: "ctl1", Completed: time.Now()}}
		})
		f.expectWrites(5 * time.Minute)
	})
}

// The old stop shows when the failed controller rejoins, and its supervisor starts just then. In maintenance mode no
// start replaces a stop, so that one of any age may be a departure.
func TestNewSupervisorTellsAnOldStopByItsAge(t *testing.T) {
	for maintenanceMode, want := range map[bool][]string{false: nil, true: {"park"}} {
		simulate(t, func(f *fake) {
			f.probe, f.view.MaintenanceMode = cluster.Unreachable, maintenanceMode
			f.setState(cluster.Closed)
			time.Sleep(time.Hour)
			f.fencings = []cluster.Fencing{{Target: "ctl1", Completed: time.Now()}}
			f.keep()
			f.expectWrites(0, want...)
		})
	}
}

// A new supervisor cannot tell a recent stop from a handover of the connection. Parking a dead host delays its
// recovery and raises an alert, which is less harmful than fencing a host that somebody has shut down.
func TestNewSupervisorParksAHostThatLeftBeforeAControllerFailed(t *testing.T) {
	simulate(t, func(f *fake) {
		f.probe = cluster.Unreachable
		f.setState(cluster.Closed)
		time.Sleep(time.Minute)
		f.fencings = []cluster.Fencing{{Target: "ctl2", Completed: time.Now()}}
		f.keep()
		f.expectWrites(0, "park")
	})
}

// At a cold start, Pacemaker has to fence the hosts that it cannot reach.
func TestHostThatWasNeverConnectedIsNotParked(t *testing.T) {
	simulate(t, func(f *fake) {
		f.probe = cluster.Unreachable
		f.setState(cluster.Connecting)
		f.keep()
		f.expectWrites(time.Hour)
	})
}

func TestHostIsParkedWhenItsConnectionIsStartedTooEarly(t *testing.T) {
	simulate(t, func(f *fake) {
		f.keep()
		f.set(func() { f.connection.Stopped, f.probe = true, cluster.Unreachable; f.setState(cluster.Closed) })
		f.expectWrites(time.Hour)
		f.set(func() { f.connection.Stopped = false; f.setState(cluster.Connecting) })
		f.expectWrites(soon, "park")
	})
}

// The host was spared, and shuts down while an operator keeps its connection stopped. It cannot announce that.
func TestHostThatHasAnsweredBehindAStoppedConnectionIsParked(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile cluster.ProbeResult
		then      func(*fake)
		parked    bool
	}{
		"it has answered":          {cluster.Connectable, func(*fake) {}, true},
		"it has never answered":    {cluster.Unreachable, func(*fake) {}, false},
		"only its machine answers": {cluster.Reachable, func(*fake) {}, false},
		"it was fenced since":      {cluster.Connectable, func(f *fake) { f.connection.Banned = true }, false},
		"it has failed since":      {cluster.Connectable, func(f *fake) { f.connection.DroppedAt = time.Now() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.packaged = true
				f.keep()
				f.set(func() {
					f.connection.Stopped, f.connection.Fenced, f.connection.DroppedAt = true, true, time.Now()
					f.probe = c.meanwhile
					f.setState(cluster.Disconnected)
				})
				f.expectWrites(time.Minute)
				f.set(func() { f.probe = cluster.Unreachable; c.then(f) })
				f.expectWrites(time.Minute)
				f.set(func() { f.connection.Stopped = false; f.setState(cluster.Connecting) })
				if c.parked {
					f.expectWrites(soon, "park")
				}
				f.expectWrites(5 * time.Minute)
			})
		})
	}
}

// The host was spared, and the cluster rests after its failed starts. No alert reports what becomes of the host.
func TestHostThatShutsDownBeforeTheClusterReconnectsIsParked(t *testing.T) {
	const open, closed, silent = cluster.Connectable, cluster.Reachable, cluster.Unreachable
	for name, c := range map[string]struct {
		probes []cluster.ProbeResult
		// meanwhile follows the first probe.
		meanwhile func(*fake)
		want      []string
	}{
		"it shuts down":               {[]cluster.ProbeResult{open, closed, silent}, func(*fake) {}, []string{"park"}},
		"it crashes, or is cut off":   {[]cluster.ProbeResult{open, silent}, func(*fake) {}, nil},
		"it crashes, and boots":       {[]cluster.ProbeResult{open, silent, closed}, func(*fake) {}, nil},
		"a firewall rejects the port": {[]cluster.ProbeResult{closed, closed, silent}, func(*fake) {}, nil},
		"it is being fenced":          {[]cluster.ProbeResult{open, closed}, func(f *fake) { f.connection.Banned = true }, nil},
		"it is connected, and its daemon crashes": {[]cluster.ProbeResult{open, closed, closed}, func(f *fake) {
			f.connection.Fenced = false
			f.setState(cluster.Connected)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.packaged = true
				f.keep()
				f.set(func() {
					f.connection.Fenced, f.connection.StartFailed, f.probe = true, true, silent
					f.setState(cluster.Disconnected)
				})
				f.expectWrites(time.Minute)
				for n, result := range c.probes {
					f.locked(func() { f.probe = result })
					time.Sleep(soon)
					synctest.Wait() // a poll may be due now
					if unparked := f.keeper.Unparked(); len(unparked) > 0 && c.want == nil {
						t.Errorf("%q count as shut down", unparked)
					}
					if n == 0 {
						f.locked(func() { c.meanwhile(f) })
					}
				}
				f.expectWrites(5*time.Minute, c.want...)
			})
		})
	}
}

// In maintenance mode, the connections of a lost controller do not move.
func TestHostThatOutlivesItsControllerInMaintenanceModeIsParked(t *testing.T) {
	for afterLoss, want := range map[cluster.ProbeResult][]string{cluster.Connectable: {"park"}, cluster.Unreachable: nil} {
		simulate(t, func(f *fake) {
			f.packaged, f.view.MaintenanceMode = true, true
			f.keep()
			f.set(func() { f.view.Nodes["ctl1"], f.probe = cluster.Node{Unclean: true}, afterLoss })
			f.expectWrites(time.Minute)
			f.set(func() { f.probe = cluster.Unreachable })
			f.expectWrites(time.Minute)
			f.set(func() {
				f.view.MaintenanceMode, f.view.Nodes["ctl1"] = false, cluster.Node{}
				f.fencings = []cluster.Fencing{{Target: "ctl1", Completed: time.Now()}}
				f.setState(cluster.Connecting)
			})
			f.expectWrites(soon, want...)
			f.expectWrites(5 * time.Minute)
		})
	}
}

func TestWhenAHostIsUnparked(t *testing.T) {
	const never = 0
	for name, c := range map[string]struct {
		connection cluster.Connection
		// before are the probes' results until the port is open for good.
		before []cluster.ProbeResult
		after  time.Duration
	}{
		"its port was closed":             {cluster.Connection{State: cluster.Closed}, []cluster.ProbeResult{cluster.Reachable}, soon},
		"its machine was off":             {cluster.Connection{State: cluster.Closed}, []cluster.ProbeResult{cluster.Unreachable, cluster.Unreachable, cluster.Unreachable}, soon},
		"one probe was lost":              {cluster.Connection{State: cluster.Closed}, []cluster.ProbeResult{cluster.Unreachable}, noDepartureTime},
		"its port stays open":             {cluster.Connection{State: cluster.Closed}, nil, noDepartureTime},
		"it stays connected":              {cluster.Connection{State: cluster.Connected}, nil, noDepartureTime},
		"the cluster restarted":           {cluster.Connection{State: cluster.Disconnected}, nil, noDepartureTime},
		"it has booted after the cluster": {cluster.Connection{State: cluster.Disconnected}, []cluster.ProbeResult{cluster.Reachable}, soon},
		"an earlier start has failed":     {cluster.Connection{State: cluster.Disconnected, StartFailed: true}, nil, noDepartureTime},
		"a supervisor parked it":          {cluster.Connection{State: cluster.Closed, Shielded: true}, nil, soon},
		"a shielded start is in progress": {cluster.Connection{State: cluster.Connecting, Shielded: true}, []cluster.ProbeResult{cluster.Reachable}, never},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.keep()
				f.set(func() {
					f.connection = c.connection
					f.connection.Parked = cluster.Rebooting
					f.setState(c.connection.State)
				})
				for _, result := range c.before {
					f.locked(func() { f.probe = result })
					time.Sleep(pollInterval)
				}
				f.locked(func() { f.probe = cluster.Connectable })
				if c.after == never {
					f.expectWrites(5 * time.Minute)
					return
				}
				f.expectWrites(c.after - soon)
				f.expectWrites(2*soon+pollInterval, "unpark")
			})
		})
	}
}

// The old pacemaker_remote still listens, and Pacemaker 2.1.5 would fence the host when it stops.
func TestHostThatParksItselfAgainBetweenTwoPolls(t *testing.T) {
	simulate(t, func(f *fake) {
		f.keep()
		f.set(func() {
			f.connection.Parked, f.probe = cluster.Rebooting, cluster.Reachable
			f.setState(cluster.Closed)
		})
		f.expectWrites(time.Minute)
		f.set(func() {
			f.setState(cluster.Connected)
			f.setState(cluster.Closed)
			f.probe = cluster.Connectable
		})
		f.expectWrites(timing.DepartTimeout)
		f.expectWrites(noDepartureTime, "unpark")
	})
}

func TestNoShieldStaysBehind(t *testing.T) {
	simulate(t, func(f *fake) {
		f.connection.Shielded = true // somebody has deleted the constraint
		f.keep()
		f.expectWrites(0, "unpark")
	})
}

func TestHostInMaintenanceStaysParked(t *testing.T) {
	simulate(t, func(f *fake) {
		window := record.Disarmed{Host: host, Parks: true}
		_ = f.cib.Disarm(f.Context(), window)
		f.keep()
		f.set(func() { f.setState(cluster.Closed) })
		f.expectWrites(time.Hour, "park", "away "+host)
		_ = f.cib.Arm(f.Context(), window)
		f.keeper.OnChange()
		f.expectWrites(2*soon, "unpark", "back "+host)
	})
}

func TestHostInMaintenanceIsNotParkedWhileSbdWouldResetIt(t *testing.T) {
	simulate(t, func(f *fake) {
		f.connection.FeedsWatchdog = true
		_ = f.cib.Disarm(f.Context(), record.Disarmed{Host: host, Parks: true})
		f.keep()
		f.expectWrites(time.Minute)
		f.set(func() { f.setState(cluster.Closed) })
		f.expectWrites(time.Minute, "park")
	})
}

// The connection may be that of an earlier boot. Without the ban, its monitor would fail, and the host would be fenced.
func TestBanOutlastsMaintenanceModeUntilTheConnectionStops(t *testing.T) {
	simulate(t, func(f *fake) {
		f.view.MaintenanceMode, f.connection.Parked, f.connection.Shielded = true, cluster.Left, true
		f.keep()
		f.expectWrites(2 * noDepartureTime)
		f.set(func() { f.view.MaintenanceMode = false })
		f.expectWrites(2 * soon)
		f.set(func() { f.setState(cluster.Closed) })
		f.expectWrites(soon, "unpark")
	})
}

func TestMemberIsMarkedAsAway(t *testing.T) {
	simulate(t, func(f *fake) {
		f.away = []string{"removed"}
		f.keep()
		f.set(func() { f.view.Nodes[member] = cluster.Node{} })
		f.expectWrites(timing.GoneTime-time.Second, "back removed")
		f.expectWrites(2*soon, "away "+member)
		f.set(func() { f.view.Nodes[member] = cluster.Node{Online: true} })
		f.expectWrites(soon, "back "+member)
	})
}

func TestMemberThatAwaitsItsFencingIsNotAway(t *testing.T) {
	simulate(t, func(f *fake) {
		f.keep()
		f.set(func() { f.view.Nodes[member] = cluster.Node{Unclean: true} })
		f.expectWrites(time.Hour)
		f.set(func() { f.view.Nodes[member] = cluster.Node{} }) // an operator confirms that it is off
		f.expectWrites(timing.GoneTime - time.Second)
	})
}

func TestIdleKeeperIsCheap(t *testing.T) {
	simulate(t, func(f *fake) {
		f.keep()
		time.Sleep(time.Hour)
		f.locked(func() {
			if f.reads > 15 || f.probes > 0 {
				t.Errorf("%d reads of the CIB and %d probes in an hour", f.reads, f.probes)
			}
		})
	})
}

// A host that dies in the middle of a message hangs pacemaker-controld, which then records no failure.
func TestHostWithThePackageIsParkedOnlyOnEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		states []cluster.ConnectionState
		parked bool
	}{
		"it has crashed":                          {[]cluster.ConnectionState{cluster.Connecting}, false},
		"its connection was stopped":              {[]cluster.ConnectionState{cluster.Closed}, true},
		"the same, and Pacemaker is reconnecting": {[]cluster.ConnectionState{cluster.Closed, cluster.Connecting}, true},
		"it has been back since, and has crashed": {
			[]cluster.ConnectionState{cluster.Closed, cluster.Connected, cluster.Connecting}, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.packaged = true
				f.keep()
				for _, state := range c.states {
					f.set(func() { f.setState(state) })
					time.Sleep(soon)
				}
				if f.set(func() { f.probe = cluster.Unreachable }); c.parked {
					f.expectWrites(soon, "park")
				}
				f.expectWrites(5 * time.Minute)
			})
		})
	}
}

func TestListsForTheHook(t *testing.T) {
	simulate(t, func(f *fake) {
		expect := func(unparked ...string) {
			t.Helper()
			time.Sleep(soon)
			f.locked(func() {
				reached := []string{host, "compute-9", "ctl1", member}
				if !slices.Equal(f.lists[cluster.ReachedNodes], reached) || !slices.Equal(f.lists[cluster.ShutDownNodes], unparked) {
					t.Errorf("%v, want %v and %v", f.lists, reached, unparked)
				}
			})
		}
		f.older = true
		f.keep()
		expect()
		f.set(func() { f.probe = cluster.Unreachable; f.setState(cluster.Closed) })
		expect(host)
		f.set(func() { f.view.Nodes[host] = cluster.Node{Remote: true, Unclean: true} }) // the starts have failed
		expect(host)
		f.set(func() { clear(f.lists) }) // corosync restarts
		time.Sleep(idleInterval)
		expect(host)
		f.set(func() { f.setState(cluster.Connected) })
		expect()
	})
}

func TestKeeperNotesOnlyDeparturesByIntent(t *testing.T) {
	drop := func(f *fake) { f.setState(cluster.Disconnected); f.connection.DroppedAt = time.Now() }
	setMember := func(state cluster.Node) func(*fake) { return func(f *fake) { f.view.Nodes[member] = state } }
	disarm := func(f *fake) {
		_ = f.cib.Disarm(f.Context(), record.Disarmed{Host: record.AllHosts, Until: time.Now().Add(time.Hour)})
	}
	type steps []func(*fake)
	for name, c := range map[string]struct {
		steps steps
		want  string
	}{
		"a host parks itself, and is unparked": {steps{
			func(f *fake) {
				f.setState(cluster.Closed)
				f.connection.Parked, f.probe = cluster.Rebooting, cluster.Unreachable
			},
			func(f *fake) { f.probe = cluster.Connectable },
		}, host},
		"an operator stops its connection":  {steps{func(f *fake) { f.setState(cluster.Closed); f.connection.Stopped = true }}, host},
		"it goes off while it is disarmed":  {steps{disarm, drop}, host},
		"it goes off in maintenance mode":   {steps{func(f *fake) { f.view.MaintenanceMode = true }, drop}, host},
		"a member leaves, and joins again":  {steps{setMember(cluster.Node{}), setMember(cluster.Node{Online: true})}, member},
		"a host fails":                      {steps{drop}, ""},
		"a window in which nothing happens": {steps{disarm}, ""},
		"a member fails, and is joining":    {steps{setMember(cluster.Node{Unclean: true}), setMember(cluster.Node{})}, ""},
		"a noted host has been removed": {steps{func(f *fake) {
			_ = f.cib.ReplaceNote(f.Context(), cluster.DeparturesNote, "", host+" compute-9")
		}}, host},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(f *fake) {
				f.keep()
				for _, step := range c.steps {
					f.set(func() { step(f) })
					time.Sleep(time.Minute)
				}
				if got, _ := f.cib.Note(f.Context(), cluster.DeparturesNote); got != c.want {
					f.Errorf("departures: got %q, want %q", got, c.want)
				}
			})
		})
	}
}
