package setup

import (
	"cmp"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/fence"
)

// slowest is the longest that Pacemaker may take to notice that a remote node is dead. Only the monitor
// of its connection notices that, after interval and timeout. With those of the examples, 3s and 10s, a
// host is fenced 11 seconds after its power was cut; with 20s and the default of 20s, after 40 seconds
// (seen on 2.1.5).
const slowest = 20 * time.Second

// connections sees to the connections of the compute hosts that are remote nodes.
func (b *builder) connections() {
	var connections []cibconfig.Primitive
	for _, c := range b.computes {
		if p, ok := b.c.Primitive(c.resource); ok && p.IsConnection() {
			connections = append(connections, p)
		}
	}
	for _, p := range connections {
		b.monitor(p)
	}
	for _, p := range connections {
		if p.Parameters["reconnect_interval"] != "" {
			b.parameter(p, "reconnect_interval", "",
				"reconnect_interval delays the fencing of a failed host by minutes, "+
					"because Pacemaker first tries to reconnect")
		}
	}
	rounds := map[string]cibconfig.ReconnectRound{}
	for _, p := range connections {
		rounds[p.ID] = b.shortenRound(p)
	}
	for _, p := range connections {
		now := p.Meta["failure-timeout"]
		timeout, why := b.failureTimeout(now, rounds[p.ID])
		b.step(Step{
			Change: SetAttribute{Resource: p.ID, Meta: true, Name: "failure-timeout", Value: timeout},
			Was:    now,
			There:  now == timeout,
			Why:    why,
		})
	}
}

// shortenRound limits the start timeout of a connection, and returns the round that results.
func (b *builder) shortenRound(p cibconfig.Primitive) cibconfig.ReconnectRound {
	round := b.c.ReconnectRound(p)
	op, configured := p.Operation("start")
	// An operation that is added to a shared list would apply to the other resources, too.
	if round.Start <= cibconfig.StartTimeout || p.SharesOperations && !configured {
		return round
	}
	op.Name = "start"
	b.step(Step{
		Change: b.setOperation(p, op, "timeout", seconds(cibconfig.StartTimeout)),
		Was:    "timeout=" + seconds(round.Start),
		Why:    "Pacemaker may spend this timeout on each controller before it fences a host that is off",
	})
	round.Start = cibconfig.StartTimeout
	return round
}

// failureTimeout returns the failure-timeout that a connection is to have, and why. It keeps today's value if that
// will do.
func (b *builder) failureTimeout(now string, round cibconfig.ReconnectRound) (timeout, why string) {
	why = "reconnect to a host that takes longer to boot than Pacemaker keeps trying"
	want := round.FailureTimeout()
	d, known := cibconfig.Duration(now)
	enough := d >= round.Length()
	if known && d > 0 && !enough {
		why = "Pacemaker fences a host that is off only if it still remembers a failed connection from each controller"
	}
	if b.patienceID != "" {
		why += "; until it expires, Pacemaker also remembers which hosts became unreachable together"
		p, _ := b.c.Primitive(b.patienceID)
		remembered := fence.MinFailureTimeout(fence.PatienceOf(p))
		want, enough = max(want, 5*time.Minute, remembered+fence.OffMargin), enough && d > remembered
	}
	if known && (d == 0 || enough) { // with 0, failures never expire
		return now, why
	}
	return seconds(want), why
}

func (b *builder) monitor(p cibconfig.Primitive) {
	s := Step{Why: "detecting a failed host takes up to the monitor's interval plus its timeout"}
	want := Monitor{Resource: p.ID, Interval: "3s", Timeout: "10s"}
	if op, ok := p.Operation("monitor"); ok {
		if op.Disabled {
			b.problem("The monitor of %s is disabled, so the cluster cannot detect a failure of that host. "+
				"Enable the monitor", p.ID)
			return
		}
		const usual = "20s" // Pacemaker's default
		interval, known := cibconfig.Duration(op.Interval)
		timeout, alsoKnown := cibconfig.Duration(cmp.Or(op.Timeout, b.c.OpDefaults["timeout"], usual))
		s.There = known && alsoKnown && interval > 0 && interval+timeout <= slowest
		s.Was = fmt.Sprintf("interval=%s timeout=%s", op.Interval, cmp.Or(op.Timeout, "the default"))
		want.ID = op.ID
		if s.There {
			want.Interval, want.Timeout = op.Interval, cmp.Or(op.Timeout, usual)
		}
	}
	s.Change = want
	b.step(s)
}
