package setup

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/fence"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// maxDetectionTime is the longest that Pacemaker should take to detect a dead remote node. Only the monitor of its
// connection can detect that, after its interval plus its timeout. With the examples' 3s and 10s, a host is fenced 11
// seconds after losing power; with 20s and the default timeout of 20s, after 40 seconds (seen on 2.1.5).
const maxDetectionTime = 20 * time.Second

// planConnections plans the connections of the compute hosts that are remote nodes.
func (b *builder) planConnections() {
	var connections []cib.Primitive
	for _, c := range b.computes {
		if p, ok := b.cfg.Primitive(c.resource); ok && p.IsConnection() {
			connections = append(connections, p)
		}
	}
	for _, p := range connections {
		b.planMonitor(p)
	}
	for _, p := range connections {
		if p.Parameters["reconnect_interval"] != "" {
			b.setParameter(p, "reconnect_interval", "",
				"reconnect_interval can delay the fencing of a failed host: "+
					"Pacemaker first tries to reconnect")
		}
	}
	rounds := map[string]cib.ReconnectRound{}
	for _, p := range connections {
		rounds[p.ID] = b.shortenRound(p)
	}
	for _, p := range connections {
		current := p.Meta["failure-timeout"]
		timeout, why := b.failureTimeout(current, rounds[p.ID])
		b.addStep(Step{
			Change:  SetAttribute{Resource: p.ID, Meta: true, Name: "failure-timeout", Value: timeout},
			Current: current,
			Done:    current == timeout,
			Why:     why,
		})
	}
	for _, p := range connections {
		b.planStickiness(p)
	}
	for _, p := range connections {
		b.planThreshold(p)
	}
}

// planThreshold makes Pacemaker try the next controller after a failed start. The cluster's start-failure-is-fatal
// stays, because other resources may rely on it.
func (b *builder) planThreshold(p cib.Primitive) {
	if b.cfg.GivesUpAfterFailedStart(p) {
		return
	}
	b.addStep(Step{
		Change:  SetAttribute{Resource: p.ID, Meta: true, Name: cib.MigrationThreshold, Value: "1"},
		Current: p.Meta[cib.MigrationThreshold],
		Why: "with start-failure-is-fatal=false or migration-threshold=0, " +
			"Pacemaker would never fence a host that dies with its controller",
	})
}

// planStickiness keeps Pacemaker from moving a connection only to balance the controllers.
func (b *builder) planStickiness(p cib.Primitive) {
	if b.cfg.IsSticky(p) {
		return
	}
	b.addStep(Step{
		Change:  SetAttribute{Resource: p.ID, Meta: true, Name: cib.Stickiness, Value: "1"},
		Current: p.Meta[cib.Stickiness],
		Why:     "otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host",
	})
}

// shortenRound limits the start timeout of a connection, and returns the round that results.
func (b *builder) shortenRound(p cib.Primitive) cib.ReconnectRound {
	round := b.cfg.ReconnectRound(p)
	op, configured := p.Operation("start")
	// An operation that is added to a shared list would apply to the other resources, too.
	if round.Start <= cib.StartTimeout || p.SharesOperations && !configured {
		return round
	}
	op.Name = "start"
	b.addStep(Step{
		Change:  b.setOperation(p, op, "timeout", seconds(cib.StartTimeout)),
		Current: "timeout=" + seconds(round.Start),
		Why:     "Pacemaker may spend this timeout on each controller before it fences a host that is off",
	})
	round.Start = cib.StartTimeout
	return round
}

// failureTimeout returns the failure-timeout that a connection should have, and why. It keeps the current value if that
// is sufficient.
func (b *builder) failureTimeout(current string, round cib.ReconnectRound) (timeout, why string) {
	why = "reconnect to a host that takes longer to boot than Pacemaker keeps trying"
	want := round.FailureTimeout()
	d, ok := cib.Duration(current)
	enough := d >= round.Length()
	if ok && d > 0 && !enough {
		why = "Pacemaker fences a host that is off only if it still remembers a failed connection from each controller"
	}
	device, _ := b.cfg.Primitive(b.patienceID)
	minimum := fence.MinFailureTimeout(fence.PatienceOf(device))
	forGracePeriod := max(want, 5*time.Minute, minimum+fence.OffMargin)
	switch {
	case b.hasGracePeriod:
		why += "; until it expires, Pacemaker also remembers which hosts became unreachable together"
		want, enough = forGracePeriod, enough && d > minimum
	case device.IsGracePeriod() && d == forGracePeriod: // any other value is the operator's
		why, enough = "the grace period's longer failure-timeout would delay the reconnection of a spared host", false
	}
	if ok && (d == 0 || enough) { // with 0, failures never expire
		return current, why
	}
	return seconds(want), why
}

// planMonitor plans a monitor that detects a dead host within maxDetectionTime.
func (b *builder) planMonitor(p cib.Primitive) {
	s := Step{Why: "detecting a failed host takes up to the monitor's interval plus its timeout"}
	want := Monitor{Resource: p.ID, Interval: "3s", Timeout: "10s"}
	if op, ok := p.Operation("monitor"); ok {
		if op.Disabled {
			b.problem("The monitor of %s is disabled, so the cluster cannot detect a failure of that host. "+
				"Enable the monitor", p.ID)
			return
		}
		defaultTimeout := timing.OperationTimeout.String()
		interval, intervalOK := cib.Duration(op.Interval)
		timeout, timeoutOK := cib.Duration(cmp.Or(op.Timeout, b.cfg.OpDefaults["timeout"], defaultTimeout))
		s.Done = intervalOK && timeoutOK && interval > 0 && interval+timeout <= maxDetectionTime
		s.Current = fmt.Sprintf("interval=%s timeout=%s", op.Interval, cmp.Or(op.Timeout, "the default"))
		want.ID = op.ID
		if s.Done {
			want.Interval, want.Timeout = op.Interval, cmp.Or(op.Timeout, defaultTimeout)
		}
	}
	s.Change = want
	b.addStep(s)
}
