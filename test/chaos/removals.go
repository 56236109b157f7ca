package chaos

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- requests to remove leftover guests: their way to a monitor, and the rules that they must keep
//
// The cloud itself reports the end of a guest that Nova has adopted (novasim.AdoptedGuestEnded).

// removals is what a cluster's checks remember about leftover guests.
type removals struct {
	// fencings has the fencingOf the source, by the guestKey of each guest whose removal was requested.
	fencings sync.Map
	// heldSince has, by host, since when each look has found an operator's hold.
	heldSince sync.Map
	// healableSince is by instance. Only the operator uses it.
	healableSince map[string]time.Time
}

func guestKey(id string, created time.Time) string { return fmt.Sprint(id, created.Unix()) }

func (w *world) fencingOf(host string) string {
	r, _ := w.recordOf(host)
	return fmt.Sprint(host, r.ID, r.Gen)
}

// removalFault is what goes wrong with one request for a removal.
type removalFault string

const (
	noRemovalFault  removalFault = ""
	removalIsLost   removalFault = "a request for a removal is lost"
	answerIsLost    removalFault = "the answer to a removal is lost"
	removalIsLate   removalFault = "a request for a removal is late"
	removalRepeats  removalFault = "a request for a removal is repeated"
	monitorRestarts removalFault = "a monitor restarts during a removal"
)

func (w *world) drawRemovalFault(about string, r instancemonitor.GuestRequest) removalFault {
	faults := []removalFault{removalIsLost, answerIsLost, removalIsLate, removalRepeats, monitorRestarts}
	switch n := int(w.chance("fault "+about) * float64(2*len(faults))); {
	case len(r.Remove) == 0:
	case w.guards.requiredFaults() == repeatedRemoval:
		return removalRepeats
	case w.guards == guards{} && n < len(faults):
		return faults[n]
	}
	return noRemovalFault
}

func (p *process) askGuests(
	ctx context.Context, r instancemonitor.GuestRequest,
) (map[string]instancemonitor.Guest, error) {
	w := p.w
	about := w.nthMoment(fmt.Sprintf("%s guests on %s %.8s", p.id, r.Host, r.Instances))
	if err := p.awaitRunnable(); err != nil {
		return nil, err
	}
	w.pause("way "+about, 5*time.Millisecond, 60*time.Millisecond)
	r = w.removeMore(r)
	fault := w.drawRemovalFault(about, r)
	if len(r.Remove) > 0 {
		w.log("%s has %s remove the guests of %.8s; fault: %q", p.id, r.Host, slices.Sorted(maps.Keys(r.Remove)), fault)
		w.count(string(cmp.Or(fault, "a request for a removal arrives")))
		w.checkRemovals(w, p.id, r)
	}
	switch fault {
	case removalIsLate:
		w.boots.Go(func() { w.deliverLate(about, r, time.Second) })
	case removalRepeats:
		w.boots.Go(func() { w.deliverLate(about, r, 2*time.Minute) })
	case monitorRestarts:
		w.boots.Go(func() { w.restartMonitor(about, r.Host) })
	}
	if fault == removalIsLost || fault == removalIsLate || w.isMonitorSilent(r.Host) || w.guards.noRemovals {
		sleep(ctx, silentTime)
		return nil, instancemonitor.ErrSilent
	}
	guests, err := w.cloud.AskGuests(r)
	w.pause("back "+about, time.Millisecond, 30*time.Millisecond)
	if dead := p.awaitRunnable(); dead != nil {
		return nil, dead
	}
	if fault == answerIsLost {
		sleep(ctx, silentTime)
		return nil, instancemonitor.ErrSilent
	}
	return guests, err
}

// deliverLate has a request arrive after its sender has given it up, and often after the next guest has started.
func (w *world) deliverLate(about string, r instancemonitor.GuestRequest, least time.Duration) {
	w.pause("late "+about, least, 3*time.Minute)
	if w.guards.noCreationTime {
		r = w.withPresentGuests(r, slices.Collect(maps.Keys(r.Remove)))
	}
	_, err := w.cloud.AskGuests(r)
	w.log("an old request for a removal reaches %s: %v", r.Host, err)
}

func (w *world) restartMonitor(about, host string) {
	w.pause("restart "+about, 100*time.Millisecond, 20*time.Second)
	if _, err := w.cloud.AskGuests(instancemonitor.GuestRequest{Host: host}); err != nil { // it does not run
		return
	}
	w.log("the monitor of %s restarts", host)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Monitor: novasim.MonitorStopped})
	w.pause("starts "+about, time.Second, 10*time.Second)
	_ = w.cloud.ChangeHost(host, novasim.HostChange{Monitor: novasim.MonitorRuns})
}

// removeMore returns the request of a supervisor that does not wait for a retry, if that guard is off.
func (w *world) removeMore(r instancemonitor.GuestRequest) instancemonitor.GuestRequest {
	hasFailed := func(earlier novasim.Removal) bool { return w.resultOf(earlier) == retryHasFailed }
	isFirst := w.guards.noFirstRemoval && len(r.Remove) > 0
	if isFirst || w.guards.noStopOfRemovals && slices.ContainsFunc(w.cloud.Removals(), hasFailed) {
		return w.withPresentGuests(r, r.Instances)
	}
	return r
}

// withPresentGuests returns a request to remove whichever guests some instances have now.
func (w *world) withPresentGuests(r instancemonitor.GuestRequest, ids []string) instancemonitor.GuestRequest {
	r.Remove = nil
	guests, _ := w.cloud.AskGuests(r)
	r.Remove = map[string]time.Time{}
	for _, id := range ids {
		if guest, exists := guests[id]; exists {
			r.Remove[id] = guest.Created
		}
	}
	return r
}

// removalJudge is a world or a site.
type removalJudge interface {
	violateAs(c class, format string, args ...any)
	// fencingOf identifies a host's last fencing.
	fencingOf(host string) string
	// vetoOfRemoval names what has forbidden a removal on dest for at least a time, or returns "".
	vetoOfRemoval(source, dest string, age time.Duration) string
}

// checkRemovals notes a violation for each rule that a request breaks, whether or not it arrives.
func (w *world) checkRemovals(judge removalJudge, by string, r instancemonitor.GuestRequest) {
	inRequest := 0
	for _, id := range slices.Sorted(maps.Keys(r.Remove)) {
		leftovers := w.cloud.Leftovers(id)
		n := slices.IndexFunc(leftovers, func(l novasim.Leftover) bool {
			return l.Host == r.Host && l.Created.Equal(r.Remove[id])
		})
		if n < 0 {
			continue
		}
		guest, source := leftovers[n], w.hostOf(id)
		violate := func(c class, why string) {
			judge.violateAs(c, "%s has the guest of %.8s on %s removed %s", by, id, r.Host, why)
		}
		if !isOurRebuild(guest.StartedBy) {
			violate(endedGuest, "although no rebuild of ours has started it")
		}
		if !guest.DiskHidden.IsZero() && w.cloud.Now().Sub(guest.DiskHidden) > reactionTime {
			violate(lostDisk, "although that host no longer finds its disk")
		}
		if veto := judge.vetoOfRemoval(source, r.Host, reactionTime); veto != "" {
			violate(brokenRule, "despite "+veto)
		}
		fencing := judge.fencingOf(source)
		if _, isRepeated := w.removals.fencings.LoadOrStore(guestKey(id, guest.Created), fencing); isRepeated {
			continue
		}
		switch others := w.resultsBeside(id, source, fencing); {
		case others[retryHasFailed] > 0:
			violate(brokenRule, "after a retry has failed")
		case others[retryHasSucceeded] == 0 && others[retryIsAwaited]+inRequest > 0:
			violate(brokenRule, "before the first retry has succeeded")
		}
		inRequest++
	}
}

func isOurRebuild(c novasim.Cause) bool { return c.Action == "evacuate" && !isForeign(c) }

// isForeignAt reports whether a neighbour has requested the evacuation whose record was created at a time. All
// supervisors are one user of Nova, but each of their requests has an ID of its own.
func (w *world) isForeignAt(id string, created time.Time) bool {
	actions, _ := w.cloud.Actions(id, true) // newest first
	n := slices.IndexFunc(actions, func(a novasim.Action) bool {
		return a.Name == "evacuate" && !a.Started.After(created.Add(time.Second))
	})
	return n >= 0 && isForeign(novasim.Cause{Request: actions[n].Request})
}

// removalResult is what has followed a removal.
type removalResult int

const (
	// removalIsMoot: its instance is deleted, its host has died, or its monitor has given up.
	removalIsMoot removalResult = iota
	retryIsAwaited
	retryHasSucceeded
	// retryHasFailed: a supervisor has had the time to see that, and no later retry has succeeded.
	retryHasFailed
)

// resultsBeside counts the results of the other instances' removals since a fencing of source. It includes an earlier
// removal whose retry has just succeeded: the host may have been fenced again between the two, or an operator may have
// removed that guest.
func (w *world) resultsBeside(id, source, fencing string) map[removalResult]int {
	results := map[removalResult]int{}
	for _, m := range w.cloud.Migrations("") {
		if m.Source != source || w.cloud.Now().Sub(m.Succeeded) >= 2*time.Minute {
			continue
		}
		if hosts := w.cloud.Instance(m.Instance).RanOn; len(hosts) > 1 && slices.Contains(hosts[:len(hosts)-1], m.Dest) {
			results[retryHasSucceeded]++
		}
	}
	for _, earlier := range w.cloud.Removals() {
		of, _ := w.removals.fencings.Load(guestKey(earlier.Instance, earlier.Created))
		if earlier.Instance != id && of == fencing {
			results[w.resultOf(earlier)]++
		}
	}
	return results
}

func (w *world) resultOf(r novasim.Removal) removalResult {
	i, now := w.cloud.Instance(r.Instance), w.cloud.Now()
	retries := slices.DeleteFunc(w.cloud.Migrations(""), func(m novasim.Migration) bool {
		return m.Instance != r.Instance || m.Kind != novasim.Evacuation || r.Ended.IsZero() || !m.Updated.After(r.Ended)
	})
	hasSucceeded := func(m novasim.Migration) bool { return !m.Succeeded.IsZero() }
	hasFailed := func(m novasim.Migration) bool {
		return (m.Status == nova.StatusFailed || m.Status == nova.StatusError) && now.Sub(m.Updated) > reactionTime
	}
	isGivenUp := r.Ended.IsZero() && len(i.GuestsOn) > 0 && now.Sub(r.Began) > instancemonitor.ShutdownTimeout
	switch dest := w.cloud.Host(r.Host); {
	case i.Host == r.Host, slices.ContainsFunc(retries, hasSucceeded):
		return retryHasSucceeded
	case i.Deleted, isGivenUp, dest.Power == "off", dest.ForcedDown:
		return removalIsMoot
	case slices.ContainsFunc(retries, hasFailed):
		return retryHasFailed
	}
	return retryIsAwaited
}

// noteHolds keeps heldSince up to date.
func (w *world) noteHolds() {
	for _, host := range w.hosts {
		if r, _ := w.recordOf(host); r.IsPausedByOperator() {
			w.removals.heldSince.LoadOrStore(host, time.Now())
		} else {
			w.removals.heldSince.Delete(host)
		}
	}
}

func (w *world) vetoOfRemoval(source, dest string, age time.Duration) string {
	r, _ := w.recordOf(source)
	heldSince, wasHeld := w.removals.heldSince.Load(source)
	windows, _ := w.records.Disarmed(context.Background())
	w.mu.Lock()
	defer w.mu.Unlock()
	isInForce := func(d record.Disarmed) bool {
		lasted := time.Since(w.disarmedAt[d.Reason])
		return (d.Host == record.AllHosts || w.novaName(d.Host) == dest) && lasted >= age && lasted < d.Until.Sub(d.At)
	}
	switch {
	case r.IsPausedByOperator() && wasHeld && time.Since(heldSince.(time.Time)) >= age:
		return string(holding)
	case !w.maintenanceSince.IsZero() && time.Since(w.maintenanceSince) >= age:
		return string(maintenanceMode)
	case slices.ContainsFunc(windows, isInForce):
		return string(disarming)
	}
	return ""
}

// ---- the same at a site

// didRemove is counted among a site's faults.
const didRemove = "(a removal of a leftover guest)"

func (p *siteProcess) askGuests(
	_ context.Context, r instancemonitor.GuestRequest,
) (map[string]instancemonitor.Guest, error) {
	if p.call("guests on "+r.Host) != nil || !p.reachesMonitor(r.Host) {
		return nil, instancemonitor.ErrSilent
	}
	if len(r.Remove) > 0 {
		p.s.note(didRemove)
		p.s.log("%s has %s remove the guests of %.8s", p.node, r.Host, slices.Sorted(maps.Keys(r.Remove)))
		p.s.checkRemovals(p.s, p.node, r)
	}
	return p.s.cloud.AskGuests(r)
}

func (s *site) fencingOf(host string) string {
	r := s.recordOfHost(host)
	return fmt.Sprint(host, r.ID, r.Gen)
}

func (s *site) vetoOfRemoval(source, dest string, age time.Duration) (veto string) {
	isHeld := s.recordOfHost(source).IsPausedByOperator()
	s.locked(func() {
		for _, kind := range vetoKinds {
			host := dest
			if kind == holding {
				host = source
			}
			hasLapsed := kind == holding && !isHeld
			if s.has(kind, host) && !hasLapsed && time.Since(s.vetoes[vetoOf(kind, host)]) >= age {
				veto = string(kind)
			}
		}
	})
	return veto
}

// endLeftoverGuests has a site's operator remove the leftover guests of a host's instances that are at rest.
func (s *site) endLeftoverGuests(host string) {
	for _, i := range s.cloud.Servers(host) {
		for _, guest := range s.cloud.Leftovers(i.ID) {
			s.log("an operator removes the guest of %.8s on %s", i.ID, guest.Host)
			s.cloud.DestroyGuest(i.Name, guest.Host)
		}
	}
}
