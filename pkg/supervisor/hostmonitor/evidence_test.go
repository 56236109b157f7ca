package hostmonitor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// The cases are in the order of evidenceRules, and each must be decided by its own rule.
func TestEvidenceRules(t *testing.T) {
	type change func(*rack)
	var (
		recorded change = func(r *rack) {
			r.Records = []record.Stored{{Record: record.NewlyRebooted("c1", "", record.Outage{From: died, To: died}, 1, record.Stamp{At: died})}}
		}
		down       change = func(r *rack) { r.services[0].Up = false }
		offline    change = func(r *rack) { r.View.Nodes["c1"] = cluster.Node{Remote: true} }
		novaIsDown change = func(r *rack) { r.services, r.NovaErr = nil, errors.New("refused") }
		guestsOff  change = func(r *rack) { r.Memory["c1"].guests.off = []nova.Server{{}} }
		maintained change = func(r *rack) { r.View.MaintenanceMode = true }
		mayBeOff   change = func(r *rack) {
			r.Memory["c1"].left, r.Memory["c1"].guests = true, inspection{dueSince: r.Now.Add(-time.Hour)}
		}
	)
	cases := []struct {
		changes []change
		want    condition
	}{
		{[]change{down, func(r *rack) { r.Memory["c1"].sparedAt = r.Now.Add(-gatherTime) }}, silent},
		{[]change{recorded, down, offline, func(r *rack) { r.Memory["c1"].lateSince = r.Now.Add(-rebootGrace) }}, neverReached},
		{[]change{recorded, down, offline}, lost},
		{[]change{recorded, mayBeOff}, guestsMayBeOff},
		{[]change{recorded}, recovering},
		{[]change{guestsOff, func(r *rack) { g := &r.Memory["c1"].guests; g.offFoundAt, g.outage.booted = r.Now, true }}, pending},
		{[]change{guestsOff, func(r *rack) { r.Disarmed = []record.Disarmed{{Host: "c1", Parks: true}} }}, leftToOperator},
		{[]change{guestsOff}, rebooted},
		{[]change{down, func(r *rack) { r.Disarmed = []record.Disarmed{{Host: "c1"}} }}, leftToOperator},
		{[]change{maintained, down, offline}, lost},
		{[]change{func(r *rack) { r.services[0] = nova.Service{Host: "c1", ForcedDown: true} }}, unused},
		{[]change{novaIsDown, offline, func(r *rack) { r.Memory["c1"].heard = true }}, onlyHeard},
		{[]change{down, offline, func(r *rack) { r.Memory["c1"].lateSince = r.Now }}, booting},
		{[]change{novaIsDown, func(r *rack) { r.Memory["c1"].gateWaits = true }}, awaitsBootRecord},
		{[]change{novaIsDown, offline}, lost},
		{[]change{novaIsDown}, sharesCause},
		{[]change{func(r *rack) { r.services = r.services[1:] }}, unknownToNova},
		{[]change{func(r *rack) { r.services[0].Partial = true }}, cellDown},
		{[]change{mayBeOff, func(r *rack) { r.Memory["c1"].wasOverdue = true }}, guestsMayBeOff},
		{[]change{down, offline}, lost},
		{[]change{offline}, notMonitored},
		{[]change{func(r *rack) { r.Memory["c1"].guests = inspection{} }}, uninspected},
		{[]change{maintained}, leftToOperator},
		{[]change{func(r *rack) { r.View.Quorum = false }}, withoutQuorum},
	}
	if len(cases) != len(evidenceRules) {
		t.Fatalf("%d cases for %d rules", len(cases), len(evidenceRules))
	}
	for n, c := range cases {
		r := newRack()
		for _, change := range c.changes {
			change(r)
		}
		r.Directory = hostname.NewDirectory(r.services, "", history.Clock{})
		h := r.hosts()[0]
		first := slices.IndexFunc(evidenceRules, func(rule evidenceRule) bool { return rule.fact(h) })
		if got := h.judgeEvidence().condition; first != n || got != c.want {
			t.Errorf("case %d: rule %d gives the condition %v, want %v", n, first, got, c.want)
		}
	}
	if got := newRack().hosts()[0].judgeEvidence().condition; got != protected {
		t.Errorf("a healthy host has the condition %v", got)
	}
}

func TestAWindowThatEndsWhileNovaIsDownRenewsTheGracePeriod(t *testing.T) {
	for _, state := range []cluster.ConnectionState{cluster.Connecting, cluster.Connected} {
		r := newRack()
		r.NovaErr = errors.New("refused")
		h := r.hosts()[0]
		h.cover.Connection.State = state
		h.wasDisarmed, h.left, h.gateWaits, h.doubtedSince = true, true, true, r.Now.Add(-time.Hour)
		h.noteAbsence()
		for after, want := range map[time.Duration]condition{0: pending, gracePeriod: awaitsBootRecord} {
			h.now = r.Now.Add(after)
			if got := h.judgeEvidence().condition; got != want {
				t.Errorf("connection state %d: after %v the condition is %v, want %v", state, after, got, want)
			}
		}
	}
}

// The machine answers, its nova-compute has been down for five minutes, and no poll has seen its connection break.
func TestASilentComputePagesUnlessARebootIsRuledOut(t *testing.T) {
	for name, c := range map[string]struct {
		connectedFor                         time.Duration
		maintenanceMode, member, uninspected bool
		want                                 condition
	}{
		"the cluster monitors the host":    {connectedFor: time.Minute, want: computeDown},
		"maintenance mode":                 {connectedFor: time.Hour, maintenanceMode: true, want: computeDownAfterBoot},
		"a member in maintenance mode":     {connectedFor: time.Hour, maintenanceMode: true, member: true, want: leftToOperator},
		"uninspected after a blackout":     {connectedFor: time.Minute, uninspected: true, want: computeDownAfterBoot},
		"uninspected, but long in service": {connectedFor: time.Hour, uninspected: true, want: computeDown},
	} {
		r := newRack()
		r.View.MaintenanceMode = c.maintenanceMode
		h, lastBeat := r.hosts()[0], r.Now.Add(-5*time.Minute)
		h.nova.Service.Up, h.nova.Service.Updated, h.healthyAt = false, lastBeat, lastBeat
		h.node.Remote, h.probe = !c.member, cluster.Connectable
		began := lastBeat.Add(-c.connectedFor)
		h.cover.Connection.Began, h.guests = began, inspection{session: session{connectedAt: began}}
		if !c.uninspected {
			h.guests.inspectedUnder = began
		}
		h.noteAbsence()
		if got := h.judgeEvidence().condition; got != c.want {
			t.Errorf("%s: the condition is %v, want %v", name, got, c.want)
		}
	}
}

// The host's connection has moved, and its heartbeats have paused, as after a reboot.
func TestAControllersLossIsNoReboot(t *testing.T) {
	for name, c := range map[string]struct {
		lost, silent time.Duration // ago
		wentOff      bool
		want         condition
	}{
		"in the gap":               {lost: 4 * time.Minute, silent: 4 * time.Minute, want: pending},
		"after it":                 {lost: 5 * time.Minute, silent: 5 * time.Minute, want: computeDownAfterBoot},
		"the machine was off":      {lost: 2 * time.Minute, silent: 2 * time.Minute, wentOff: true, want: computeDownAfterBoot},
		"silent since long before": {lost: time.Minute, silent: 3 * time.Minute, want: computeDownAfterBoot},
	} {
		r := newRack()
		lost, lastBeat := r.Now.Add(-c.lost), r.Now.Add(-c.silent)
		r.ControllerLoss = history.ControllerLoss{First: lost, Last: lost}
		h := r.hosts()[0]
		h.nova.Service.Up, h.nova.Service.Updated, h.healthyAt = false, lastBeat, lastBeat
		h.probe, h.absence = cluster.Connectable, absence{left: true, wentOff: c.wentOff}
		h.cover.Connection.Began = lost.Add(20 * time.Second)
		h.noteAbsence()
		if got := h.judgeEvidence().condition; got != c.want {
			t.Errorf("%s: the condition is %v, want %v", name, got, c.want)
		}
	}
}

// The start of a resource replaces its probe in the CIB, which may have been the member's oldest action.
func TestAResourceThatMovesToAMemberIsNoReboot(t *testing.T) {
	for name, c := range map[string]struct {
		oldestAction time.Duration // ago
		left, want   bool
	}{
		"a resource has moved":      {oldestAction: time.Hour - time.Second},
		"it has rejoined unnoticed": {oldestAction: time.Minute, want: true},
		"it was seen to leave":      {oldestAction: time.Hour - time.Second, left: true, want: true},
	} {
		r := newRack()
		h, lastBeat := r.hosts()[0], r.Now.Add(-5*time.Minute)
		h.node.Remote, h.left = false, c.left
		h.nova.Service.Up, h.nova.Service.Updated, h.healthyAt = false, lastBeat, lastBeat
		h.cover.Connection.Began = r.Now.Add(-c.oldestAction)
		h.guests.inspectedUnder, h.guests.session.connectedAt = r.Now.Add(-time.Hour), h.cover.Connection.Began
		if got := h.mayHaveRebooted(); got != c.want {
			t.Errorf("%s: mayHaveRebooted is %v", name, got)
		}
	}
}

func TestAStartingClusterHasLostNoHost(t *testing.T) {
	for want, self := range map[string]cluster.Node{"The cluster is starting": {Unclean: true}, "The cluster has lost": {Online: true}} {
		r := newRack()
		r.View.Quorum, r.View.Nodes["ctl1"], r.View.Nodes["c1"] = false, self, cluster.Node{Unclean: true}
		if h := Classify(r.Facts).Named[0]; !strings.HasPrefix(h.WaitingFor, want) || h.Urgency != record.ActionRequired {
			t.Errorf("%+v, want %q", h, want)
		}
	}
}
