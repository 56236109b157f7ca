package hostmonitor

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

// died is when the host of the table died. All other times are given in seconds after that.
var died = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

func after(seconds int) time.Time { return died.Add(time.Duration(seconds) * time.Second) }

// tried is a fencing history, the last one first: F40 has failed 40 seconds after the death, a device has succeeded at
// S40, and a human has confirmed at H40.
func tried(t *testing.T, events string) (all []cluster.Fencing) {
	t.Helper()
	for event := range strings.FieldsSeq(events) {
		at, err := strconv.Atoi(event[1:])
		if err != nil {
			t.Fatal(err)
		}
		all = append([]cluster.Fencing{{Target: "node-1", Completed: after(at), Failed: event[0] == 'F', Confirmed: event[0] == 'H'}}, all...)
	}
	return all
}

// TestOnlyWhereAllAgreesAHostCountsAsOff breaks each condition of a host that is off, one at a time.
func TestOnlyWhereAllAgreesAHostCountsAsOff(t *testing.T) {
	stored := func(phase record.Phase, back record.PowerSeen, updated int) *record.Stored {
		return &record.Stored{Host: "compute-1", Phase: phase, Gen: 1, Power: back, Updated: after(updated)}
	}
	// forgotten has the host forced down with a reason. Nova dates that like a heartbeat.
	forgotten := func(l *host, reason string) {
		l.fencings = tried(t, "F30 H300 F376")
		l.nova.Service = nova.Service{Host: "compute-1", ForcedDown: true, DisabledReason: reason, Updated: after(310)}
	}
	for _, c := range []struct {
		name   string
		change func(l *host)
		want   condition
	}{
		{"all agrees", func(*host) {}, confirmedOff},
		{"it was forgotten", func(l *host) { forgotten(l, nova.DisownedReason) }, noFencingProblem},
		{"it was forgotten, and answers", func(l *host) {
			forgotten(l, nova.DisownedReason)
			l.probe = cluster.Reachable
		}, unconfirmedReachable},
		{"an operator has forced it down, with its instances", func(l *host) {
			forgotten(l, "a faulty fan")
			l.count = instanceCount{total: 3, running: 3, at: after(490)}
		}, unconfirmed},
		{"an operator has forced it down, and it was empty long ago", func(l *host) {
			forgotten(l, "a faulty fan")
			l.count = instanceCount{at: after(-3600)}
			if !l.needsCount() {
				t.Error("its instances are not counted again")
			}
		}, unconfirmed},
		{"it was forgotten under an operator's reason, and is empty", func(l *host) {
			forgotten(l, "a faulty fan")
			l.count = instanceCount{at: after(490)}
		}, noFencingProblem},
		{"nobody has confirmed", func(l *host) { l.fencings = tried(t, "F30") }, unconfirmed},
		{"nobody has confirmed, and it answers", func(l *host) { l.fencings, l.probe = tried(t, "F30"), cluster.Reachable }, unconfirmedReachable},
		{"no fencing has failed", func(l *host) { l.fencings = tried(t, "H300") }, notRecorded},
		{"a human has confirmed before it failed", func(l *host) { l.fencings = tried(t, "H20 F30") }, unconfirmed},
		{"the cluster has tried again since", func(l *host) { l.fencings = tried(t, "F30 H300 F310") }, confirmedOff},
		{"a second try has succeeded", func(l *host) { l.fencings = tried(t, "F30 S90") }, notRecorded},
		{"a device has succeeded before a human has confirmed", func(l *host) { l.fencings = tried(t, "F30 S90 H300") }, notRecorded},
		{"a device has succeeded, and then it failed", func(l *host) { l.fencings = tried(t, "F30 H40 S90 F200") }, unconfirmed},
		{"its machine answers", func(l *host) { l.probe = cluster.Connectable }, confirmedReachable},
		{"its mark advances", func(l *host) { l.lastWrite.IsCurrent = true }, confirmedWrites},
		{"its mark has stopped", func(l *host) { l.lastWrite.At = after(400) }, confirmedOff},
		{"its kernel alone answers", func(l *host) { l.probe = cluster.Reachable }, confirmedReachable},
		{"its machine was asked once", func(l *host) { l.series.Failures = 1 }, confirmedEarly},
		{"nobody knows its address", func(l *host) { l.probe = cluster.NotProbed }, confirmedUnprobeable},
		{"Nova does not answer", func(l *host) { l.novaAnswered = false }, confirmedNovaUnavailable},
		{"Nova does not know it", func(l *host) { l.nova = hostname.Match{} }, confirmedNovaUnavailable},
		{"its cell does not answer", func(l *host) { l.nova.Service.Partial = true }, confirmedNovaUnavailable},
		{"Nova has it up", func(l *host) { l.nova.Service.Up = true }, confirmedEarly},
		{"Nova has heard from it after the failure", func(l *host) { l.nova.Service.Updated = after(60) }, confirmedHeartbeat},
		{"it has failed and was confirmed since Nova has heard from it", func(l *host) {
			l.nova.Service.Updated, l.fencings = after(60), tried(t, "F30 F140 H300")
		}, confirmedOff},
		{"it was confirmed, and then Nova has heard from it and it has failed again", func(l *host) {
			l.nova.Service.Updated, l.fencings = after(60), tried(t, "F30 H50 F140")
		}, unconfirmed},
		{"it is forced down, and Nova has heard from it a moment ago", func(l *host) {
			l.now, l.nova.Service.Updated, l.fencings = after(150), after(138), tried(t, "F140 H145")
		}, confirmedEarly},
		{"Nova's clock may be a minute behind", func(l *host) { l.clock = history.Clock{Ahead: -time.Minute} }, confirmedHeartbeat},
		{"the cluster is connected to it", func(l *host) {
			l.node, l.probe = cluster.Node{Remote: true, Online: true}, cluster.Connectable
		}, noFencingProblem},
		{"the cluster tries to connect to it, and shows it as online", func(l *host) { l.node = cluster.Node{Remote: true, Online: true} }, confirmedOff},
		{"it is a full member that is online", func(l *host) { l.node = cluster.Node{Online: true} }, noFencingProblem},
		{"it is recorded as off", func(l *host) { l.record = stored(record.Evacuated, record.PowerOff, 0) }, noFencingProblem},
		{"it is being evacuated", func(l *host) { l.record = stored(record.Evacuating, record.PowerOn, 0) }, noFencingProblem},
		{"its record cannot be read", func(l *host) {
			l.record = stored(record.Returning, record.PowerOn, 0)
			l.record.Err = record.ErrMalformed
		}, noFencingProblem},
		{"it was on the way back, and has died again", func(l *host) { l.record = stored(record.Returning, record.PowerOn, 0) }, confirmedOff},
		{"it was on the way back after all that", func(l *host) { l.record = stored(record.Returning, record.PowerOn, 400) }, awaited},
		{"it was confirmed before it was on the way back", func(l *host) {
			l.record, l.fencings = stored(record.Returning, record.PowerOn, 400), tried(t, "F30 H300 F430")
		}, unconfirmed},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := host{name: "node-1", node: cluster.Node{Remote: true, Unclean: true},
				Memory: &Memory{fencings: tried(t, "F30 H300"), probe: cluster.Unreachable, series: cluster.ProbeSeries{Failures: cluster.MinProbes}},
				quorum: true, novaAnswered: true, now: after(500),
				nova: hostname.Match{State: hostname.Unique, Service: nova.Service{Host: "compute-1", Updated: after(-5)}}}
			c.change(&l)
			got := l.judgeFencing()
			if got != c.want {
				t.Errorf("%d, expected %d", got, c.want)
			}
			if said := got.fencingMessage("node-1", "compute-1", 12, host{Memory: &Memory{}, name: "node-1"}.whyNotOff()); said.IsZero() != (got == noFencingProblem || got == awaited) {
				t.Errorf("it says %q", said)
			}
		})
	}
}

func TestAnUnfencedHostIsNamedWithWhatIsDownAndTheCommandLast(t *testing.T) {
	for _, c := range []struct {
		stand     condition
		instances int
		want      string
	}{
		{unconfirmed, 12, "The cluster could not power off node-1. 12 instances are on it. nova-evac evacuates it once it is confirmed off. Power it off manually, and verify that it is off: an instance still running there would run on two hosts and can corrupt its disk. Then run: stonith_admin --confirm=node-1"},
		{unconfirmed, 1, "The cluster could not power off node-1. 1 instance is on it. nova-evac evacuates it once it is confirmed off. Power it off manually, and verify that it is off: an instance still running there would run on two hosts and can corrupt its disk. Then run: stonith_admin --confirm=node-1"},
		{unconfirmed, -1, "The cluster could not power off node-1. It may have instances. nova-evac evacuates it once it is confirmed off. Power it off manually, and verify that it is off: an instance still running there would run on two hosts and can corrupt its disk. Then run: stonith_admin --confirm=node-1"},
		{confirmedReachable, 12, "An operator has confirmed that node-1 is off, but it still responds. nova-evac leaves its 12 instances there, because a guest may still be running. Power it off manually, and verify that it is off: an instance still running there would run on two hosts and can corrupt its disk. Then run: stonith_admin --confirm=node-1"},
		{confirmedHeartbeat, 12, "An operator has confirmed that node-1 is off, but Nova has received a heartbeat from it since its fencing failed. nova-evac leaves its 12 instances there, because a guest may still be running. If its power is off, run: nova-evac host --i-have-powered-it-off compute-1"},
	} {
		if got := c.stand.fencingMessage("node-1", "compute-1", c.instances, "The cluster could not power off node-1"); got.String() != c.want {
			t.Errorf("%s\nexpected: %s", got, c.want)
		}
	}
	for stand := unconfirmed; stand <= resetOff; stand++ {
		if stand != awaited {
			wording.CheckMessage(t, stand.fencingMessage("node-1", "compute-1", 12, host{Memory: &Memory{}, name: "node-1"}.whyNotOff()))
		}
	}
}

// TestWatchdogCountsOnlyWhereAllAgrees breaks each condition of a host that its watchdog has reset, one at a time.
func TestWatchdogCountsOnlyWhereAllAgrees(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(l *host)
		want   condition
	}{
		{"all agrees", func(*host) {}, resetOff},
		{"its BMC has failed before", func(l *host) { l.fencings = tried(t, "F10 S30") }, resetOff},
		{"the watchdog's time is not over", func(l *host) { l.fencings = nil }, noFencingProblem},
		{"it has no watchdog", func(l *host) { l.cover.Watchdog = false }, notRecorded},
		{"a human has ended the wait", func(l *host) { l.fencings = tried(t, "H30") }, notRecorded},
		{"its kernel answers", func(l *host) { l.probe = cluster.Reachable }, resetAlive},
		{"its machine has answered since", func(l *host) { l.reachableAfterFencing = true }, resetAlive},
		{"its machine was asked once", func(l *host) { l.series.Failures = 1 }, resetUnproven},
		{"nobody knows its address", func(l *host) { l.probe = cluster.NotProbed }, resetUnproven},
		{"the cluster wants to fence it again", func(l *host) { l.node.Unclean = true }, resetUnproven},
		{"Nova does not answer", func(l *host) { l.novaAnswered = false }, resetUnproven},
		{"Nova has it up", func(l *host) { l.nova.Service.Up = true }, resetUnproven},
		{"Nova stores no host's heartbeats", func(l *host) { l.othersAlive = false }, resetUnproven},
		{"Nova has it up, shortly after", func(l *host) { l.nova.Service.Up, l.now = true, after(50) }, awaited},
		{"Nova has received a heartbeat from it since", func(l *host) { l.nova.Service.Updated = after(60) }, resetAlive},
		{"an operator has had its record forgotten", func(l *host) { l.nova.Service.ForcedDown = true }, noFencingProblem},
	} {
		l := host{name: "node-1",
			Memory: &Memory{fencings: tried(t, "S30"), probe: cluster.Unreachable, series: cluster.ProbeSeries{Failures: cluster.MinProbes}, othersAlive: true},
			cover:  cluster.Cover{Watchdog: true}, quorum: true, novaAnswered: true, now: after(500),
			nova: hostname.Match{State: hostname.Unique, Service: nova.Service{Host: "compute-1", Updated: after(-5)}}}
		if c.change(&l); l.judgeFencing() != c.want {
			t.Errorf("%s: %d, expected %d", c.name, l.judgeFencing(), c.want)
		}
	}
}

func TestARemoteNodesWatchdogCountsAsAFailedFencing(t *testing.T) {
	for _, c := range []struct {
		history  string
		lastBeat int
		probe    cluster.ProbeResult
		want     condition
	}{
		{"S495", -5, cluster.Unreachable, awaited}, // the BMC may have worked, and the record is yet to be read
		{"S30", -5, cluster.Unreachable, unconfirmedReset},
		{"F10 S30 S170", -5, cluster.Unreachable, unconfirmedReset},
		{"H20 S30", -5, cluster.Unreachable, unconfirmedReset},
		{"S30", -5, cluster.Reachable, unconfirmedReachable},
		{"S30 H100", -5, cluster.Reachable, confirmedReachable},
		{"S30 H100", 60, cluster.Unreachable, confirmedHeartbeat},
		{"S30 H100 S300", 200, cluster.Unreachable, unconfirmedReset},
		{"S30 H100", -5, cluster.Unreachable, confirmedOff},
		{"S30 H100 S170", -5, cluster.Unreachable, confirmedOff},
		{"S30 H100 F170", -5, cluster.Unreachable, confirmedOff},
	} {
		h := host{name: "node-1", node: cluster.Node{Remote: true}, cover: cluster.Cover{RemoteWatchdog: true},
			Memory: &Memory{fencings: tried(t, c.history), probe: c.probe, othersAlive: true,
				series: cluster.ProbeSeries{Failures: cluster.MinProbes}},
			quorum: true, novaAnswered: true, now: after(500),
			nova: hostname.Match{State: hostname.Unique, Service: nova.Service{Updated: after(c.lastBeat)}}}
		if got := h.judgeFencing(); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestHeartbeatsFromBeforeAnOutageOfNovaProveNothing(t *testing.T) {
	own := hostname.Match{State: hostname.Unique, Service: nova.Service{Host: "compute-1", Updated: after(0)}}
	h := host{Memory: &Memory{probe: cluster.Unreachable}, nova: own}
	for _, poll := range []struct {
		at            int
		answers, want bool
	}{
		{0, true, false}, {10, true, false}, {20, true, false}, {30, true, true},
		{40, false, false},
		{80, true, false}, {90, true, false}, {100, true, false}, {110, true, true},
	} {
		h.now, h.novaAnswered = after(poll.at), poll.answers
		var services []nova.Service
		if poll.answers {
			services = []nova.Service{own.Service, {Host: "compute-2", Updated: h.now}}
		}
		if h.noteHeartbeats(services); h.othersAlive != poll.want {
			t.Errorf("after %d s: %t", poll.at, h.othersAlive)
		}
	}
}

func TestASparingIsNoAttemptToPowerOff(t *testing.T) {
	const couldNot, notTried = "could not power off", "node-1 and its BMC fell silent at 22:46 UTC"
	for name, c := range map[string]struct {
		isMember bool
		outcome  sparing.Outcome
		fencings string
		want     string
	}{
		"a remote node is spared":      {false, sparing.SparedNoDevice, "S30", notTried},
		"its cut has failed":           {false, sparing.Cut, "F30", couldNot},
		"so has one without a verdict": {false, sparing.SparedNoDevice, "F30", couldNot},
		"a member is spared":           {true, sparing.SparedNoDevice, "F30", notTried},
		"a member's cut has failed":    {true, sparing.Cut, "F30", couldNot},
	} {
		h := host{Memory: &Memory{fencings: tried(t, c.fencings)}, name: "node-1", cover: cluster.Cover{Member: c.isMember}}
		h.verdict = sparing.Verdict{Outcome: c.outcome, Power: cluster.PowerSilent,
			Since: time.Date(2026, 3, 1, 22, 46, 10, 0, time.UTC)}
		m := unconfirmed.fencingMessage(h.name, h.name, 12, h.whyNotOff())
		wording.CheckMessage(t, m)
		if !strings.Contains(m.Problem, c.want) {
			t.Errorf("%s: got %q, want %q", name, m.Problem, c.want)
		}
	}
}

func (c condition) fencingMessage(node, name string, instances int, whyNotOff string) record.Message {
	if !c.isNamed() {
		return record.Message{}
	}
	return conditions[c].message.(fencingMessage)(unfenced{node, name, instances, whyNotOff})
}
