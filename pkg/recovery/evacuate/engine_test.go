package evacuate_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/soleowner"
)

// dead is the host that every test evacuates; d1 to d3 are what is left.
const dead = "src"

// world is an evacuation on the simulated cloud, through the real client and real HTTP, under a simulated clock.
type world struct {
	*testing.T
	cloud *novasim.Cloud
	api   *api.Server
	nova  *nova.Client
	log   *logtest.Hook
	// monitors is set by askMonitors.
	monitors *novasim.Monitors
	// lastReport is the last report, and peakInFlight is the highest number of instances in flight.
	lastReport   evacuate.Progress
	peakInFlight int
	// maxInFlight is what requireAllEvacuated allows for peakInFlight, if that is more than the four slots.
	maxInFlight int
	mu          sync.Mutex
	quorumErr   error // why nothing may be sent
	engine      *evacuate.Engine
	owner       *soleowner.Hooks
}

// simulate brings a cloud up with n instances on a host that has just lost its power.
func simulate(t *testing.T, n int, test func(w *world)) {
	t.Helper()
	simulateScheduling(t, n, 300*time.Millisecond, test)
}

func simulateScheduling(t *testing.T, n int, scheduling time.Duration, test func(w *world)) {
	t.Helper()
	simulateCloud(t, novasim.Config{Instances: []novasim.Batch{{Count: n, Host: dead}}, ScheduleTime: scheduling}, test)
}

func simulateCloud(t *testing.T, cfg novasim.Config, test func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t}
		cfg.Hosts, cfg.RebuildTime, cfg.Now = []string{dead, "d1", "d2", "d3"}, 5*time.Second, time.Now
		w.cloud = novasim.New(cfg)
		w.api = api.New(w.cloud, api.Config{Latency: 50 * time.Millisecond})
		network := api.NewPipe()
		server := &http.Server{Handler: w.api}
		served := make(chan struct{})
		go func() { defer close(served); _ = server.Serve(network) }()
		defer func() { server.Close(); <-served }()
		var err error
		w.nova, err = nova.Connect(nova.Options{AuthURL: "http://127.0.0.1:5000/v3", Username: "admin", Password: "secret", ProjectName: "admin",
			Timeout: time.Minute, Dial: network.Dial})
		w.must(err)
		w.must(w.cloud.ChangeHost(dead, novasim.HostChange{Power: "off"}))
		var logger *logrus.Logger
		logger, w.log = logtest.NewNullLogger()
		logger.SetOutput(io.Discard)
		policy := settings.DefaultPolicy
		policy.MaxInFlight = 4
		w.newOwner(record.NovaMarker{Gen: 1, Since: time.Now(), Claim: "me/1"}, policy)
		w.engine.Log = logrus.NewEntry(logger)
		w.owner.CheckQuorum = func() error { w.mu.Lock(); defer w.mu.Unlock(); return w.quorumErr }
		w.owner.OnProgress = func(p evacuate.Progress) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.lastReport, w.peakInFlight = p, max(w.peakInFlight, p.InFlight)
		}
		test(w)
	})
}

// newOwner replaces the engine and its owner.
func (w *world) newOwner(claim record.NovaMarker, policy settings.Policy) {
	roomy := policy
	roomy.MaxInFlight = settings.DefaultPolicy.MaxInFlight // a test may raise the limit later
	w.engine, w.owner = soleowner.New(dead, claim, w.nova, roomy)
	w.engine.Policy = policy
}

// captureReport returns the last report that had the text in it.
func (w *world) captureReport(text string) *string {
	seen, report := new(string), w.owner.OnProgress
	w.owner.OnProgress = func(p evacuate.Progress) {
		if says := statusText(p); strings.Contains(says, text) {
			*seen = says
		}
		report(p)
	}
	return seen
}

// statusText returns the line that a record has of a report.
func statusText(p evacuate.Progress) string { return record.Join(p.Messages...).String() }

// latestReport returns the last report, while the evacuation runs.
func (w *world) latestReport() evacuate.Progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastReport
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) addFault(f api.Fault) {
	w.Helper()
	_, err := w.api.AddFault(f)
	w.must(err)
}

func (w *world) changeHost(host string, change novasim.HostChange) {
	w.Helper()
	w.must(w.cloud.ChangeHost(host, change))
}

// run evacuates the host, while meanwhile does its harm. It fails
// after three simulated hours, and returns how long it took.
func (w *world) run(meanwhile func()) time.Duration {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), 3*time.Hour)
	defer cancel()
	began := time.Now()
	if meanwhile != nil {
		harm := make(chan struct{})
		go func() { defer close(harm); meanwhile() }()
		defer func() { <-harm }()
	}
	if err := w.engine.Run(ctx); err != nil {
		w.Fatalf("%v; last: %+v", err, w.lastReport)
	}
	return time.Since(began)
}

// requireAllEvacuated fails unless the cloud says that all n instances run elsewhere, after at most so many evacuations
// each.
func (w *world) requireAllEvacuated(n, evacuations int) {
	w.Helper()
	r := w.cloud.Report()
	for _, b := range r.Breaches {
		w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
	}
	if r.Running != n || r.OnHost[dead] != 0 || r.MostAccepted > evacuations {
		w.Errorf("of %d instances: %+v", n, r)
	}
	if w.lastReport.Done != n || w.lastReport.Total != n || w.peakInFlight > cmp.Or(w.maxInFlight, 4) {
		w.Errorf("reported %+v, at most %d in flight", w.lastReport, w.peakInFlight)
	}
}

func (w *world) countLogged(text string) int {
	n := 0
	for _, e := range w.log.AllEntries() {
		if strings.Contains(e.Message, text) {
			n++
		}
	}
	return n
}

// accepted reports whether Nova has accepted the request for an instance.
func (w *world) accepted(id string) bool {
	return slices.ContainsFunc(w.log.AllEntries(), func(e *logrus.Entry) bool { return e.Message == "evacuation accepted" && e.Data["instance"] == id })
}

func TestAllInstancesLeaveOnceAndTheSlotsStayFull(t *testing.T) {
	simulate(t, 20, func(w *world) {
		took := w.run(nil)
		w.requireAllEvacuated(20, 1)
		if w.peakInFlight != 4 || took > time.Minute {
			w.Errorf("%d in flight at most, it took %v", w.peakInFlight, took)
		}
	})
}

func TestWhatWasSentIsNotReportedAsWaiting(t *testing.T) {
	simulate(t, 12, func(w *world) {
		glances := 0
		w.engine.Nova = pollObserver{w.nova, func() {
			glances++
			for _, i := range w.latestReport().Instances {
				if i.State == record.InstanceWaiting && w.accepted(i.ID) {
					w.Errorf("%s was sent, and is reported as waiting", i.Name)
				}
			}
		}}
		w.run(nil)
		if glances < 3 {
			w.Errorf("it was looked at %d times only", glances)
		}
	})
}

// pollObserver is a Nova that calls onQuery for each query between two polls.
type pollObserver struct {
	evacuate.Nova
	onQuery func()
}

func (g pollObserver) Rebuilding(ctx context.Context, host string) ([]string, error) {
	g.onQuery()
	return g.Nova.Rebuilding(ctx, host)
}

func TestAnAnswerThatIsLostIsNotSentTwice(t *testing.T) {
	simulate(t, 12, func(w *world) {
		w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Cut: "after", Count: 5})
		w.run(nil)
		w.requireAllEvacuated(12, 1)
	})
}

func TestARequestThatIsLostIsSentAgainAfterTheAPIsTime(t *testing.T) {
	simulate(t, 4, func(w *world) {
		w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Cut: "before", Count: 2})
		if took := w.run(nil); took < settings.DefaultPolicy.APITimeout {
			w.Errorf("done after %v, before anybody could know", took)
		}
		w.requireAllEvacuated(4, 1)
	})
}

func TestAnAnswerAfterAMinuteIsWaitedFor(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Latency: "90s", Count: 1}) // longer than the client waits
		w.run(nil)
		w.requireAllEvacuated(3, 1)
	})
}

func TestWhateverTheAPIAnswersItEnds(t *testing.T) {
	for _, f := range []api.Fault{
		{Match: api.Match{Kind: "evacuate"}, Status: 503, Count: 7},
		{Match: api.Match{Kind: "evacuate"}, Status: 500, Count: 7},
		{Match: api.Match{Kind: "evacuate"}, Status: 429, Count: 7},
		{Match: api.Match{Kind: "evacuate"}, Status: 504, Count: 3},
		{Match: api.Match{Kind: "evacuate"}, Status: 400, Count: 3},
		{Match: api.Match{Kind: "*"}, Status: 401, Count: 9},
		{Match: api.Match{Kind: "services"}, Status: 502, For: "5m"},
		{Match: api.Match{Kind: "services"}, Hang: true, For: "1h"},
		{Match: api.Match{Kind: "service"}, Cut: "after", Count: 2},
		{Match: api.Match{Kind: "servers"}, Cut: "before", For: "3m"},
		{Match: api.Match{Kind: "migrations"}, Status: 500, For: "20m"},
		{Match: api.Match{Kind: "*"}, Cut: "after", Probability: 0.2, For: "10m"},
		{Match: api.Match{Kind: "*"}, Status: 503, Probability: 0.4, For: "10m"},
	} {
		t.Run(fmt.Sprintf("%s %d %s hang=%v", f.Match.Kind, f.Status, f.Cut, f.Hang), func(t *testing.T) {
			simulate(t, 10, func(w *world) {
				w.addFault(f)
				w.run(nil)
				w.requireAllEvacuated(10, 1)
			})
		})
	}
}

func TestKeystoneIsAwayAndNoTokenIsValid(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.run(func() {
			time.Sleep(8 * time.Second)
			w.addFault(api.Fault{Match: api.Match{Kind: "keystone"}, Status: 503, For: "10m"})
			w.api.RevokeTokens()
		})
		w.requireAllEvacuated(20, 1)
		if n := w.countLogged("nova-evac keeps retrying"); n == 0 || n > 3 {
			w.Errorf("complained %d times about one trouble", n)
		}
	})
}

func TestNoValidHostUntilAHostIsEnabled(t *testing.T) {
	simulate(t, 3, func(w *world) {
		for _, host := range []string{"d1", "d2", "d3"} {
			w.changeHost(host, novasim.HostChange{Power: "off"})
			w.must(w.nova.ForceDown(w.Context(), w.service(host), "broken"))
		}
		var back time.Time
		w.run(func() {
			time.Sleep(10 * time.Minute)
			if last := w.latestReport(); last.Failed != 3 || !strings.Contains(statusText(last), "No valid host") {
				w.Errorf("ten minutes without a host: %+v", last)
			}
			w.must(w.cloud.AddHost("new"))
			back = time.Now()
		})
		w.requireAllEvacuated(3, 100)
		if took := time.Since(back); took > 20*time.Second {
			w.Errorf("a host came, and the instances %v later", took)
		}
	})
}

func TestADestinationDiesDuringTheRebuild(t *testing.T) {
	for name, first := range map[string]string{"before it took the message": "kill", "while it works": ""} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 9, func(w *world) {
				if first != "" {
					w.changeHost("d1", novasim.HostChange{Compute: first}) // the scheduler still chooses d1
				}
				w.run(func() {
					time.Sleep(3 * time.Second)
					w.changeHost("d1", novasim.HostChange{Power: "off"})
					time.Sleep(40 * time.Second)
					// d1 is being evacuated by now, and so Nova is told that it is dead.
					w.must(w.nova.ForceDown(w.Context(), w.service("d1"), "nova-evac gen=1: fenced"))
				})
				w.requireAllEvacuated(9, 2)
			})
		})
	}
}

func TestARebuildThatFailsOnOneDestinationWorksOnAnother(t *testing.T) {
	simulate(t, 6, func(w *world) {
		broken := "Build of instance aborted: no space left on device"
		w.changeHost("d2", novasim.HostChange{Fail: &broken})
		seen := w.captureReport(broken)
		w.run(nil)
		w.requireAllEvacuated(6, 20)
		if !strings.Contains(*seen, "could not be started on d2") {
			w.Errorf("nobody was told why, and where: %q", *seen)
		}
	})
}

// The scheduler's refusal replaces the fault that told of the guest.
func TestAnInstanceWhoseFailedRebuildHasLeftAGuestWaitsForRoomOnThatHost(t *testing.T) {
	simulate(t, 1, func(w *world) {
		w.changeHost("d1", novasim.HostChange{CutOff: new(true)})
		seen := w.captureReport("Free capacity on d1")
		w.run(func() {
			for began := time.Now(); w.cloud.State().Instances[0].VMState != "error"; time.Sleep(100 * time.Millisecond) {
				if time.Since(began) > 10*time.Minute {
					w.Error("no rebuild has failed")
					return
				}
			}
			_, err := w.cloud.AddInstances(novasim.Batch{Count: 1, Host: "d1"})
			w.must(err)
			w.changeHost("d1", novasim.HostChange{CutOff: new(false), Capacity: new(1)})
			time.Sleep(10 * time.Minute) // of the simulated clock: so long the host is full, and the tries are counted
			w.cloud.DestroyGuest(w.cloud.State().Instances[0].Name, "d1")
			w.changeHost("d1", novasim.HostChange{Capacity: new(0)})
		})
		if r := w.cloud.Report(); len(r.Breaches) > 0 || r.OnHost["d1"] != 2 || r.MostAccepted > 20 || *seen == "" {
			w.Errorf("%+v; nova-evac said %q", r, *seen)
		}
	})
}

func TestWhatAFrozenSchedulerNeverAnsweredIsSentAgain(t *testing.T) {
	simulate(t, 6, func(w *world) {
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "freeze"}))
		seen := w.captureReport("MessagingTimeout")
		w.run(func() {
			time.Sleep(90 * time.Second)
			w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Scheduler: "thaw"}))
		})
		w.requireAllEvacuated(6, 3)
		if !strings.Contains(*seen, "Nova aborted the evacuation of vm-") {
			w.Errorf("nobody was told why: %q", *seen)
		}
	})
}

func TestWhatAFrozenConductorHasNotReadIsNotSentTwice(t *testing.T) {
	simulate(t, 6, func(w *world) {
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "freeze"}))
		w.run(func() {
			time.Sleep(15 * time.Minute)
			w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "thaw"}))
		})
		w.maxInFlight = 6 // the first four are overdue
		w.requireAllEvacuated(6, 1)
	})
}

// While a backup locks the database, Nova answers every poll. The requests take effect when the lock is gone.
func TestWhatHangsBehindABackupsLockIsNotSentTwice(t *testing.T) {
	for name, sent := range map[string]bool{"the evacuations hang": true, "Nova cannot be told that the host is down": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 6, func(w *world) {
				seen := w.captureReport("Check for a backup that locks it")
				w.run(func() {
					for sent && !slices.ContainsFunc(w.cloud.Services(), func(s novasim.Service) bool { return s.ForcedDown }) {
						time.Sleep(10 * time.Millisecond)
					}
					w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "freeze"}))
					time.Sleep(10 * time.Minute)
					w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "thaw"}))
				})
				w.requireAllEvacuated(6, 1)
				if *seen == "" {
					w.Error("nobody was told why")
				}
			})
		})
	}
}

func TestWhatAStoppingDestinationLostIsSentAgain(t *testing.T) {
	simulate(t, 12, func(w *world) {
		slow := novasim.HostChange{RebuildTime: "2m"}
		w.changeHost("d1", slow)
		w.changeHost("d2", slow)
		w.run(func() {
			for _, state := range []string{"stop", "start"} { // it has rebuilds to finish, then is on again
				time.Sleep(30 * time.Second)
				w.changeHost("d1", novasim.HostChange{Compute: state})
				time.Sleep(4 * time.Minute)
			}
		})
		w.requireAllEvacuated(12, 2)
	})
}

func TestAStoppedInstanceStaysStoppedAlsoAfterARebuildThatFailed(t *testing.T) {
	simulate(t, 2, func(w *world) {
		stopped, err := w.cloud.AddInstances(novasim.Batch{Count: 4, Host: dead, VMState: "stopped"})
		w.must(err)
		broken := "no space left on device"
		w.changeHost("d1", novasim.HostChange{Fail: &broken})
		w.addFault(api.Fault{Match: api.Match{Kind: "action"}, Status: 503, Count: 2})
		w.run(nil)
		for _, i := range w.cloud.State().Instances {
			want := "active"
			if slices.Contains(stopped, i.ID) {
				want = "stopped"
			}
			if i.VMState != want || i.Host == dead {
				w.Errorf("%+v", i)
			}
		}
	})
}

// Its user rebuilds it because Nova shows it in error. That request waits for the dead host, and starts nothing.
func TestAStoppedInstanceStaysStoppedThoughItsUserRebuildsItFromError(t *testing.T) {
	simulate(t, 0, func(w *world) {
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: dead, VMState: "stopped"})
		w.must(err)
		w.cloud.SetOutage(novasim.Outage{Placement: true})
		time.AfterFunc(90*time.Second, func() {
			if i := w.cloud.Instance(ids[0]); i.VMState != "error" || w.cloud.Rebuild(i.ID, "req-user") != nil {
				w.Errorf("it is not rebuilt from error: %+v", i)
			}
			w.cloud.SetOutage(novasim.Outage{})
		})
		w.run(nil)
		time.Sleep(time.Minute)
		if i := w.cloud.Instance(ids[0]); i.VMState != "stopped" || i.Host == dead {
			w.Errorf("%+v", i)
		}
	})
}

// Nova starts an instance that it evacuates from error. The owner
// dies after it has sent the instance, before it can stop it.
func TestTheNextOwnerStopsWhatTheOneBeforeHadStarted(t *testing.T) {
	simulate(t, 2, func(w *world) {
		_, err := w.cloud.AddInstances(novasim.Batch{Count: 4, Host: dead, Name: "shut", VMState: "stopped"})
		w.must(err)
		broken := "no space left on device"
		for _, host := range []string{"d1", "d2", "d3"} {
			w.changeHost(host, novasim.HostChange{Fail: &broken, FailCount: 2})
		}
		w.engine.Nova = novaWithoutStop{w.nova}
		ctx, cancel := context.WithTimeout(w.Context(), 3*time.Minute)
		defer cancel()
		_ = w.engine.Run(ctx)
		running := func() (n int) {
			for _, i := range w.cloud.State().Instances {
				if i.VMState == "active" && i.Host != dead && strings.HasPrefix(i.Name, "shut") {
					n++
				}
			}
			return n
		}
		if running() == 0 {
			t.Fatal("none was started")
		}
		next := *w.engine
		next.Ledger, next.Nova = evacuate.NewLedger(next.Policy), w.nova
		w.engine = &next
		w.run(nil)
		if n := running(); n > 0 {
			t.Errorf("%d run that were stopped", n)
		}
	})
}

// novaWithoutStop is the Nova of an owner that dies before it stops any instance.
type novaWithoutStop struct{ evacuate.Nova }

func (novaWithoutStop) Stop(context.Context, string) error {
	return &nova.Error{Op: "stop", Kind: nova.ErrNotSent, Message: "it is dead"}
}

func TestAPausedInstanceIsResetFirstIfThePolicySaysSo(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.changeHost(dead, novasim.HostChange{Power: "on"})
		_, err := w.cloud.AddInstances(novasim.Batch{Count: 8, Host: dead, VMState: "paused"})
		w.must(err)
		w.changeHost(dead, novasim.HostChange{Power: "off"})
		w.engine.Policy.ResetStates = []string{"paused"}
		w.run(nil)
		w.requireAllEvacuated(11, 1)
	})
	simulate(t, 3, func(w *world) {
		w.changeHost(dead, novasim.HostChange{Power: "on"})
		_, err := w.cloud.AddInstances(novasim.Batch{Count: 8, Host: dead, VMState: "paused"})
		w.must(err)
		w.changeHost(dead, novasim.HostChange{Power: "off"})
		w.run(nil)
		if w.lastReport.Done != 3 || w.lastReport.Skipped != 8 {
			w.Errorf("%+v", w.lastReport)
		}
	})
}

func TestAnInstanceThatItsUserDeletesIsNotMissed(t *testing.T) {
	simulate(t, 6, func(w *world) {
		ids := w.ids()
		w.run(func() {
			time.Sleep(2 * time.Second)
			for _, id := range ids[:2] {
				w.must(w.cloud.Delete(id))
			}
		})
		if r := w.cloud.Report(); r.Running != 4 || len(r.Breaches) > 0 {
			w.Errorf("%+v", r)
		}
		if says := statusText(w.lastReport); !strings.Contains(says,
			"2 instances were deleted while they were being started. One of them: vm-") ||
			!strings.Contains(says, "Its guest may remain on ") {
			w.Errorf("the guests that may be left are not named: %q", says)
		}
	})
}

func TestNothingIsSentWhileTheClusterDoesNotAllowIt(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.quorumErr = errors.New("this node must not act: its partition has no quorum")
		w.run(func() {
			time.Sleep(10 * time.Minute)
			if r := w.api.Requests(); len(r.Evacuations) > 0 || r.Counts["service"] > 0 {
				w.Errorf("sent %v", r.Counts)
			}
			if last := w.latestReport(); !strings.Contains(statusText(last), "no quorum") {
				w.Errorf("it says %q", statusText(last))
			}
			w.mu.Lock()
			w.quorumErr = nil
			w.mu.Unlock()
		})
		w.requireAllEvacuated(3, 1)
	})
}

func TestAStopWaitsForTheAnswersThatComeAndNamesThoseThatDoNot(t *testing.T) {
	for _, c := range []struct {
		name  string
		fault api.Fault
		want  error
	}{
		{"all answered", api.Fault{Match: api.Match{Kind: "evacuate"}, Latency: "2s"}, nil},
		{"one hangs", api.Fault{Match: api.Match{Kind: "evacuate"}, Hang: true, Count: 1}, evacuate.ErrUnanswered},
		{"one was lost", api.Fault{Match: api.Match{Kind: "evacuate"}, Cut: "after", Count: 1}, evacuate.ErrUnanswered},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 20, func(w *world) {
				w.addFault(c.fault)
				ctx, cancel := context.WithCancel(w.Context())
				time.AfterFunc(2*time.Second, cancel)
				began := time.Now()
				err := w.engine.Run(ctx)
				if !errors.Is(err, context.Canceled) || errors.Is(err, evacuate.ErrUnanswered) != (c.want != nil) {
					w.Errorf("ended with %v", err)
				}
				if took := time.Since(began); took > 12*time.Second {
					w.Errorf("a stop took %v", took)
				}
				time.Sleep(2 * time.Minute) // what hangs ends by its own limit
			})
		})
	}
}

// proxiedNova is a Nova behind a proxy: a request takes effect even if nobody waits for its answer any more.
type proxiedNova struct{ evacuate.Nova }

func (p proxiedNova) Evacuate(ctx context.Context, id, dest string) error {
	came := make(chan error, 1)
	go func() { came <- p.Nova.Evacuate(context.WithoutCancel(ctx), id, dest) }()
	select {
	case err := <-came:
		return err
	case <-ctx.Done():
		return &nova.Error{Op: "evacuate", Kind: nova.ErrUnknownOutcome, Message: "interrupted"}
	}
}

// One evacuation ends while a request is on its way to Nova, and the next one begins. With
// the first one's ledger the next one knows of that request, although it has no Doubt.
func TestTheNextEvacuationKnowsWhatTheOneBeforeHasSent(t *testing.T) {
	for _, c := range []struct {
		name   string
		shared bool
	}{
		{"with the ledger of the one before", true},
		{"with a ledger of its own, it sends an instance twice", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 6, func(w *world) {
				w.engine.Ledger, w.engine.Nova = evacuate.NewLedger(w.engine.Policy), proxiedNova{w.nova}
				w.addFault(api.Fault{Match: api.Match{Kind: "evacuate"}, Latency: "14s", Count: 1})
				ctx, cancel := context.WithCancel(w.Context())
				time.AfterFunc(2*time.Second, cancel)
				if err := w.engine.Run(ctx); !errors.Is(err, evacuate.ErrUnanswered) || !w.engine.Ledger.Open() {
					w.Errorf("ended with %v", err)
				}
				next := *w.engine
				if w.engine = &next; !c.shared {
					next.Ledger = evacuate.NewLedger(next.Policy)
					short, cancel := context.WithTimeout(w.Context(), 2*time.Minute)
					defer cancel()
					_ = next.Run(short) // it does not end: the instance may have a guest in two places
					if w.cloud.Report().MostAccepted == 1 {
						w.Error("nothing was sent twice")
					}
					return
				}
				w.run(nil)
				time.Sleep(time.Minute) // by now the late request has taken effect
				if next.Ledger.Open() {
					w.Error("all is answered, and the ledger is open")
				}
				if r := w.cloud.Report(); r.MostAccepted != 1 || r.Running != 6 || len(r.Breaches) > 0 {
					w.Errorf("%+v", r)
				}
			})
		})
	}
}

// If the host's nova-compute started before, it would complete the
// records, and the destination would open them again for good.
func TestItEndsWhenNovaHasAllAsDone(t *testing.T) {
	const settles = 20 * time.Second // the destination is busy
	for _, c := range []struct {
		name string
		away bool // the database is down when the end is to be written, and so never gets it
		want nova.Status
		ends time.Duration // after the last instance has left
	}{
		{"a destination has much to do", false, nova.StatusDone, settles},
		{"Nova has missed it", true, nova.StatusPreMigrating, time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateCloud(t, novasim.Config{Instances: []novasim.Batch{{Count: 1, Host: dead}}, SettleTime: settles}, func(w *world) {
				var left time.Time
				w.run(func() {
					for w.cloud.State().Instances[0].Host == dead {
						time.Sleep(100 * time.Millisecond)
					}
					left = time.Now()
					if c.away {
						time.Sleep(settles - time.Second)
						w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: "freeze"}))
						time.Sleep(2 * time.Second)
						w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: "thaw"}))
					}
				})
				records, err := w.nova.Evacuations(w.Context(), dead, time.Time{})
				if err != nil || len(records) != 1 || records[0].Status != c.want {
					t.Errorf("%+v, %v", records, err)
				}
				if after := time.Since(left); after < c.ends-time.Second || after > c.ends+15*time.Second {
					t.Errorf("it ended %v after the instance had left", after)
				}
			})
		})
	}
}

// service is a host's nova-compute, as Nova lists it.
func (w *world) service(host string) nova.Service {
	w.Helper()
	services, err := w.nova.Services(w.Context())
	w.must(err)
	at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host })
	if at < 0 {
		w.Fatalf("Nova lists no %s", host)
	}
	return services[at]
}

func (w *world) ids() []string {
	var ids []string
	for _, i := range w.cloud.State().Instances {
		ids = append(ids, i.ID)
	}
	slices.Sort(ids)
	return ids
}

// A big host: the slots stay full, and the requests stay few. The same in real time is
// in `make bench`.
func TestABigHost(t *testing.T) {
	const n, slots, rebuild = 400, 16, 5 * time.Second
	simulateScheduling(t, n, 0, func(w *world) {
		w.engine.Policy.MaxInFlight = slots
		took := w.run(nil)
		requests := 0
		for _, count := range w.api.Requests().Counts {
			requests += count
		}
		if r := w.cloud.Report(); r.Evacuated != n || r.MostAccepted != 1 || len(r.Breaches) > 0 {
			t.Errorf("%+v", r)
		}
		ideal := n * rebuild / slots
		t.Logf("%v, %.2f of the ideal; %.2f requests an instance: %v", took, float64(took)/float64(ideal), float64(requests)/n, w.api.Requests().Counts)
		if requests > 2*n {
			t.Errorf("%d requests for %d instances", requests, n)
		}
	})
}
