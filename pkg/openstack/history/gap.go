package history

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// A controller that dies takes a conductor and a node of RabbitMQ with it, and closes no connection. Nova's API is back
// within half a minute, and then accepts requests that its messaging loses for another one to three minutes (seen on
// Nova 26 and 31). This file tells when that gap has ended. A heartbeat takes the way of an evacuation, through RabbitMQ,
// a conductor and the database. Single ones get through in the gap too, so only a steady series counts. With
// several cells, a heartbeat takes only the cell's part of that way, and Nova shows nothing of the rest.

const (
	// MaxGap is how long after a controller's loss requests wait at most.
	MaxGap = 5 * time.Minute
	// steadyBeats is how many heartbeats in a row make a series steady. They must also span aliveSpan.
	steadyBeats = 3
	// beatJitter is by how much a busy conductor may delay a heartbeat.
	beatJitter = timing.ReportInterval / 2
)

// ControllerLoss is when the cluster has lost a controller, on this machine's clock. The zero value is no loss.
type ControllerLoss struct {
	// First and Last enclose a series of losses and fencings that followed each other within MaxGap. A fencing counts,
	// because a controller that has only left the cluster runs RabbitMQ until then.
	First, Last time.Time
}

// Gap is what the heartbeats show of Nova's messaging since a controller's loss. The zero value is that without a loss.
type Gap struct {
	// Age is the time since ControllerLoss.Last.
	Age time.Duration
	// Unheard are the destinations that were up before the loss, and whose heartbeats are not steady.
	Unheard []string
	// Steady has, by destination, for how long its heartbeats have been steady.
	Steady map[string]time.Duration
	// ResumedAt is the first heartbeat after a pause that each host in Steady was seen to have. It is zero if one of them
	// has had none.
	ResumedAt Time
}

// IsOpen reports whether requests have to wait. Once RabbitMQ has closed the dead connections, one host is enough.
func (g Gap) IsOpen() bool {
	return len(g.Unheard) > 0 && (g.Age < timing.BrokerDisconnect || g.Age < MaxGap && len(g.Steady) == 0)
}

// GapTracker follows the heartbeats of all hosts. The zero value is ready to use.
type GapTracker struct {
	loss     ControllerLoss
	listedAt time.Time
	hosts    map[string]*beats
}

// beats are the heartbeats of one host.
type beats struct {
	// stamp is the last updated_at, and seenAt when a list first had it. step is its distance from the one before.
	stamp, seenAt time.Time
	step          time.Duration
	// shownFor is for how long the lists have had that stamp.
	shownFor time.Duration
	// resumed is the first stamp after the last pause. A time without lists is none: it shows nothing of the heartbeats.
	resumed time.Time
	// stepBeforeLoss is at least the host's report_interval. It is a multiple of that if the lists were far apart.
	stepBeforeLoss time.Duration
	// count heartbeats have come in a row, the first of them with the stamp since.
	count int
	since time.Time
}

// NoteLoss notes that a controller was lost or fenced. Earlier heartbeats prove nothing from then on.
func (t *GapTracker) NoteLoss(at time.Time) {
	if !at.After(t.loss.Last) {
		return
	}
	isFirst := at.Sub(t.loss.Last) > MaxGap
	if isFirst {
		t.loss.First = at
	}
	t.loss.Last = at
	for _, b := range t.hosts {
		b.count = 0
		if isFirst {
			b.stepBeforeLoss = b.step
		}
	}
}

// Loss returns the last series of losses.
func (t *GapTracker) Loss() ControllerLoss { return t.loss }

// Observe takes a list of services that has just arrived, with one service for each host.
func (t *GapTracker) Observe(services []nova.Service, clock Clock, now time.Time) {
	if t.hosts == nil {
		t.hosts = map[string]*beats{}
	}
	t.listedAt = now
	for _, s := range services {
		b := t.hosts[s.Host]
		if b == nil {
			b = &beats{}
			t.hosts[s.Host] = b
		}
		if s.Partial || isFromMemcached(s.Updated) {
			continue
		}
		if s.Updated.Equal(b.stamp) {
			b.shownFor = now.Sub(b.seenAt)
			continue
		}
		step := s.Updated.Sub(b.stamp)
		wasSeenOverdue := !b.stamp.IsZero() && b.shownFor > timing.ReportInterval+beatJitter
		if wasSeenOverdue && !b.isUsual(step) {
			b.resumed = s.Updated
		}
		if b.count == 0 || !b.isUsual(step) {
			b.count, b.since = 0, s.Updated
		}
		if Stamp(s.Updated).After(clock.Time(t.loss.Last)) {
			b.count++
		}
		if !b.stamp.IsZero() {
			b.step = step
		}
		b.stamp, b.seenAt, b.shownFor = s.Updated, now, 0
	}
}

// isFromMemcached reports whether a heartbeat has gone straight to memcached, and so proves nothing about RabbitMQ or a
// conductor. Only such a stamp has a fraction of a second (nova/servicegroup/drivers/mc.py, updated_time).
func isFromMemcached(stamp time.Time) bool { return stamp.Nanosecond() != 0 }

// isUsual reports whether a heartbeat has followed the last one after the host's interval, which Nova does not show.
// A longer one than the default has to repeat itself, and to have been seen before the loss.
func (b *beats) isUsual(step time.Duration) bool {
	repeats := (step - b.step).Abs() < beatJitter
	return step <= timing.ReportInterval+beatJitter || repeats && step < b.stepBeforeLoss+beatJitter
}

func (b *beats) isSteady(listedAt time.Time) bool {
	isLate := listedAt.Sub(b.seenAt) > max(b.step, timing.ReportInterval)+beatJitter
	return b.count >= steadyBeats && b.stamp.Sub(b.since) >= aliveSpan && !isLate
}

// Gap returns the state of messaging for the destinations among services. It is zero from MaxOverdue after a loss. If
// Nova keeps heartbeats in memcached, no host becomes steady: the gap lasts for MaxGap, and no request counts as dead.
func (t *GapTracker) Gap(services []nova.Service, clock Clock, now time.Time) Gap {
	if now.Sub(t.loss.Last) > MaxOverdue {
		return Gap{}
	}
	g := Gap{Age: now.Sub(t.loss.Last), Steady: map[string]time.Duration{}}
	var resumed []time.Time
	upSince := clock.Time(t.loss.First).Add(-timing.DownDetection)
	for _, s := range services {
		switch b := t.hosts[s.Host]; {
		case !s.Enabled, s.ForcedDown, Stamp(s.Updated).Before(upSince):
		case b != nil && b.isSteady(t.listedAt):
			g.Steady[s.Host] = b.stamp.Sub(b.since)
			resumed = append(resumed, b.resumed)
		default:
			g.Unheard = append(g.Unheard, s.Host)
		}
	}
	slices.Sort(g.Unheard)
	if len(resumed) > 0 {
		g.ResumedAt = Stamp(slices.MinFunc(resumed, time.Time.Compare))
	}
	return g
}
