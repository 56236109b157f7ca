package verify

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// PortTime is how long after a start without an evacuation a port may be down. After a blackout, the network agents
	// wire up all ports of the cloud at once.
	PortTime = 5 * time.Minute
	// maxRestartProbes is how many such guests are probed in one PollInterval. 3,000 of them take ten minutes.
	maxRestartProbes = 50
	// restartPollTime limits a poll, for which the verification of evacuated instances waits.
	restartPollTime = 2 * requestTimeout
	// minProbes is how often missing evidence is requested. In a crowd, the first probe may come after every timeout.
	minProbes = 3
	// minListed is the number of guests from which a list of their host's instances costs Nova less than showing each.
	minListed = 4
	// maxWitnesses is how many of a host's other guests are probed before all count as silent.
	maxWitnesses = 3
)

// hostTurn is a host's part of a poll.
type hostTurn struct {
	*restartHost
	due []*guest
	// servers is the list of the host's instances, if isListed is true.
	servers  []nova.Server
	isListed bool
}

// Poll probes the guests whose turn it is. delay postpones the recheck of a finding, as in Tracker.Poll.
func (t *Restarts) Poll(ctx context.Context, delay time.Duration) {
	if t.Now().Sub(t.polledAt) < PollInterval {
		return
	}
	t.polledAt = t.Now()
	t.prune()
	t.expire()
	limited, cancel := context.WithTimeout(ctx, restartPollTime)
	defer cancel()
	turns := t.turns(delay)
	cloud := t.list(limited, turns)
	var probed []*guest
	for _, turn := range turns {
		turn.identify()
		probed = append(probed, turn.due...)
	}
	var instances, hung []string
	for _, g := range probed {
		if g.hung { // last, or it would hide the other guests of its host each time
			hung = append(hung, g.Instance)
		} else {
			instances = append(instances, g.Instance)
		}
	}
	evidence := Probe(limited, cloud, append(instances, hung...), t.Now)
	if ctx.Err() != nil {
		return
	}
	for _, turn := range turns {
		for _, g := range turn.due {
			t.update(turn.restartHost, g, *evidence[g.Instance])
		}
		t.judge(limited, turn.restartHost)
	}
}

// expire closes the findings that are too old, or that no probe would resolve.
func (t *Restarts) expire() {
	for _, h := range t.hosts {
		if t.Timeout > 0 && novaTime(t.Nova, t.Now()).Sub(h.since) < Retention {
			continue
		}
		for _, g := range h.where((*guest).isFinding) {
			g.State, g.Cause, g.isPending = Exempt, Gone, false
		}
	}
}

// turns selects the guests to probe. A host's guests stay together, so that one list serves them all.
func (t *Restarts) turns(delay time.Duration) (turns []*hostTurn) {
	now := t.Now()
	isDue := func(g *guest) bool {
		pause := RecheckInterval + delay
		if g.isPending { // nobody waits for the first sign of life, so most guests need only one probe
			pause = min(RecheckInterval, t.Timeout/3)
		}
		return g.State.Open() && now.Sub(g.probed) >= pause
	}
	byLastProbe := func(a, b *guest) int { return a.probed.Compare(b.probed) }
	for _, name := range slices.Sorted(maps.Keys(t.hosts)) {
		if due := t.hosts[name].where(isDue); len(due) > 0 {
			slices.SortStableFunc(due, byLastProbe)
			turns = append(turns, &hostTurn{restartHost: t.hosts[name], due: due})
		}
	}
	slices.SortStableFunc(turns, func(a, b *hostTurn) int { return byLastProbe(a.due[0], b.due[0]) })
	room := maxRestartProbes
	for n, turn := range turns {
		if room == 0 {
			return turns[:n]
		}
		turn.due = turn.due[:min(len(turn.due), room)]
		room -= len(turn.due)
		for _, g := range turn.due {
			g.probed = now
		}
	}
	return turns
}

// list lists the instances of the hosts for which that is cheaper or necessary, and returns the Cloud for the probe.
func (t *Restarts) list(ctx context.Context, turns []*hostTurn) API {
	group := parallel.Limited(Concurrency)
	for _, turn := range turns {
		if len(turn.due) >= minListed || slices.ContainsFunc(turn.due, (*guest).lacksDetails) {
			group.Go(func() {
				servers, err := timed(ctx, t.Nova.Servers, turn.name)
				turn.servers, turn.isListed = servers, err == nil
			})
		}
	}
	group.Wait()
	cloud := listedAPI{t.Nova, map[string]nova.Server{}}
	for _, turn := range turns {
		for _, s := range turn.servers {
			cloud.servers[s.ID] = s
		}
	}
	return cloud
}

func (g *guest) lacksDetails() bool { return g.Instance == "" }

// identify finds the instances of the findings that were stored without their details. The others lose their turn.
func (turn *hostTurn) identify() {
	for _, s := range turn.servers {
		if g := turn.guests[restartID(s.ID)]; g != nil && g.lacksDetails() {
			g.Instance, g.Name, g.Host = s.ID, s.Name, turn.name
		}
	}
	for _, g := range turn.due {
		if g.lacksDetails() && turn.isListed {
			g.State, g.Cause = Exempt, Gone
		}
	}
	turn.due = slices.DeleteFunc(turn.due, (*guest).lacksDetails)
}

// assessRestart is Assess for a guest that was started on host.
func assessRestart(e Evidence, host string) Assessment {
	a := Assess(e, "")
	switch {
	case e.ServerErr != nil:
	case !strings.EqualFold(e.Server.Host, host):
		return Assessment{State: Exempt, Cause: Gone}
	case a.Cause == InError: // whoever has requested a start reports its failure
		return Assessment{State: Exempt, Cause: Inactive}
	case !a.Cause.Certain():
	// The ports of a guest go down with it, and with its host.
	case e.GuestErr != nil && !nova.IsDenied(e.GuestErr):
		return Assessment{State: Unverified, Cause: NoDiagnostics, Incomplete: true, Err: e.GuestErr}
	case e.GuestErr == nil && !e.Guest.Running:
		return Assessment{State: NeedsLook, Cause: NotRunning}
	}
	return a
}

// update applies a probe to a guest.
func (t *Restarts) update(h *restartHost, g *guest, e Evidence) {
	a, now := assessRestart(e, h.name), t.Now()
	g.probes++
	g.note(a, e, now)
	if e.ServerErr == nil {
		g.Name, g.Project = e.Server.Name, e.Server.Project
	}
	if a.Cause.ProvesDown() {
		g.DownAt = novaTime(t.Nova, g.probed).Truncate(time.Second)
	}
	if e.Guest.Writes > 0 && g.AliveAt.IsZero() {
		g.AliveAt = novaTime(t.Nova, now).Truncate(time.Second)
	}
	if a.Cause == Busy || a.Cause.isOfPort() {
		g.unreadyAt = now
	}
	isSuspicion := a.State == NeedsLook && !a.Cause.Certain()
	if isSuspicion && g.isFinding() && g.Cause.Certain() && e.Covers(g.Cause) {
		t.Add(h.name, g.Instance, now) // the fault is repaired, and the guest gets its time to notice
		h.guests[restartID(g.Instance)].DownAt = g.DownAt
		return
	}
	if !t.believes(g, a, e) {
		return
	}
	isNews, wasFinding := g.State != a.State || g.Cause != a.Cause, g.isFinding()
	g.State, g.Cause, g.Subject = a.State, a.Cause, a.Subject
	if g.State == Working && !wasFinding && t.OnWorking != nil {
		t.OnWorking(g.Result)
	}
	if isNews && g.isFinding() {
		t.report(h, g)
	}
}

// believes is believe with the patience that a blackout needs.
func (t *Restarts) believes(g *guest, a Assessment, e Evidence) bool {
	now := t.Now()
	waited := now.Sub(g.seen)
	switch {
	case a.Cause.isOfPort() && waited < PortTime:
		return false
	case a.State == Unverified && a.Incomplete && (g.probes < minProbes || g.isFinding()):
		return false
	case a.State == NeedsLook && !a.Cause.Certain(): // a guest's time begins when it runs, and has its ports
		waited = now.Sub(timing.Later(g.seen, g.unreadyAt))
	}
	return believe(a, g.Result, e.Covers(g.Cause), waited, now.Sub(g.faultSince), t.Timeout)
}

func (t *Restarts) report(h *restartHost, g *guest) {
	g.isUnsaved, h.since = true, novaTime(t.Nova, t.Now()).Truncate(time.Second)
}

// judge ends the verification of a host's pending guests, once all have a result. Some healthy guests never write or
// send, and a blackout starts thousands. So the suspects become findings only if they are many, and none of the host's
// guests lives.
func (t *Restarts) judge(ctx context.Context, h *restartHost) {
	isPending := func(g *guest) bool { return g.isPending }
	pending := h.where(isPending)
	if len(pending) == 0 || slices.ContainsFunc(pending, func(g *guest) bool { return g.State == Starting }) {
		return
	}
	mayLive := func(g *guest) bool { return g.State == Working || g.State == Unverified }
	areSilent := len(h.where((*guest).isSuspect)) >= minSilentGuests && !slices.ContainsFunc(pending, mayLive)
	if areSilent {
		var isKnown bool
		if areSilent, isKnown = t.areOthersSilent(ctx, h); !isKnown {
			return // until the suspects' next probe
		}
	}
	if t.OnJudged != nil {
		t.OnJudged(h.verification(isPending))
	}
	for _, g := range pending {
		g.isPending = false
		switch {
		case !g.isSuspect():
		case areSilent:
			t.report(h, g)
		default:
			g.State, g.Cause = Exempt, Dismissed
		}
	}
}

// areOthersSilent reports whether the host has no guest with signs of life beside those that are being verified.
func (t *Restarts) areOthersSilent(ctx context.Context, h *restartHost) (areSilent, isKnown bool) {
	servers, err := timed(ctx, t.Nova.Servers, h.name)
	if err != nil {
		return false, false
	}
	var witnesses []string
	for _, s := range servers {
		if s.VMState == "active" && h.guests[restartID(s.ID)] == nil && len(witnesses) < maxWitnesses {
			witnesses = append(witnesses, s.ID)
		}
	}
	for _, e := range Probe(ctx, t.Nova, witnesses, t.Now) {
		if cause, _ := e.guestFault(); cause == "" && e.GuestErr == nil && e.Guest.Running {
			return false, true
		}
	}
	return true, ctx.Err() == nil
}
