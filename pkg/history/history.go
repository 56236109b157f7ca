// Package history says what Nova's records mean.
//
// Read takes one look at Nova and the moment of a fencing. For each instance of the
// fenced host, it returns an outcome of each evacuation. It also returns the host on
// which the instance may have a guest that Nova does not know of. The package is pure: it
// reads no clock and asks nobody. Package evacuate decides what to do about an outcome.
package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Look is one look at Nova, and what else is known. A look asks for services, evacuation records
// and instances, in this order. If it asked for instances first, one could still be on the host
// in their list, and its record already done. It would look as if it had to be sent again.
type Look struct {
	// Host is Nova's name of the fenced host.
	Host string
	// Fenced is when the host was fenced.
	Fenced FencingTime
	// Began is when the look made its first request, and Now is the present, both by the controller's clock.
	Began, Now time.Time
	// Clock converts the controller's time to Nova's clock.
	Clock Clock
	// SeenOn is true if there was any sign since the fencing that the host is on.
	SeenOn bool
	// Back names the other hosts that were fenced, are on again, and have not been let in yet.
	Back map[string]bool
	// Living names the hosts that may have run on although they were fenced: the rebuilds on them go on.
	Living map[string]bool
	// Tier returns the tier of an instance; the lowest tier is evacuated first. nil: there is only one tier.
	Tier func(nova.Server) int

	// Services are all nova-computes.
	Services []nova.Service
	// Evacuations are the records from or to the host, from FencingTime.Records on.
	Evacuations []nova.Migration
	// Servers are the instances that Nova has on the host.
	Servers []nova.Server

	// Headed has the hosts on which placement has set room aside, by instance. It
	// has no entry for an instance that was not asked about; see Instance.Questions.
	Headed map[string][]string
	// Everywhere has the evacuation records of some instances,
	// whatever their hosts, by instance; see Instance.Questions.
	Everywhere map[string][]nova.Migration
	// Moving has the hosts to which instances were being live-migrated when their host died, by instance.
	Moving map[string]string
	// Courses has what the events of some evacuations say, by the ids of their records.
	Courses map[int]nova.RebuildEvents
	// Asked is when Nova was asked for those events, by this machine's clock.
	Asked map[int]time.Time
}

// History is what one look at Nova means.
type History struct {
	// Host is Nova's name of the fenced host, and Service its nova-compute.
	Host    string
	Service nova.Service
	// Began is when the look began, by the controller's clock.
	Began time.Time
	// Instances are those that Nova has on the host, by tier and then by id. This is the order
	// of sending: a new owner must be able to compute it again from Nova's answers alone.
	Instances []Instance
	// Arrived is when the last instance has left the host by an evacuation since the fencing; zero: none has.
	Arrived Time
	// Left counts the instances that have left the host by an evacuation since the
	// fencing. It does not count deleted ones, because their records are gone.
	Left int
	// Closing counts the instances in Left whose evacuation is not marked done yet: the destination
	// does that last (nova/compute/manager.py, rebuild_instance). If the host's nova-compute starts
	// before, it completes the record, and the destination opens it again for good.
	Closing int
	// SentAgain are the ids of the instances whose last evacuation took them from the
	// host, and was not their first since the fencing or not long before. An earlier one
	// may have left a stopped instance in error, or active: then Nova has started it.
	SentAgain []string
	// Evacuated is true if any evacuation was begun since the fencing.
	Evacuated bool
	// Heard is true if Nova has heard from the host's nova-compute
	// after the fencing, and was not told that the host is down.
	Heard bool
	// Whole is true if the host can go on as it is: no instance needs a look,
	// and no record of an evacuation from the host is short of completed.
	Whole bool

	here map[string]bool // the instances on the host, by id
	look *reader
}

// Instance is an instance on the host, and what has become of its evacuations.
type Instance struct {
	// Server is the instance as Nova shows it. Tier is the instance's tier.
	Server nova.Server
	Tier   int
	// Evacuations are all evacuations of the instance that Nova shows, from the host and to it.
	Evacuations []Evacuation
	// Last is the newest evacuation from the host since the fencing; nil: there is none.
	Last *Evacuation
	// UnderWay is true if an evacuation of the instance may still succeed.
	UnderWay bool
	// Dest is where Nova rebuilds the instance; empty: it is not known. Began
	// is when that evacuation began. Both are empty if none is under way.
	Dest  string
	Began Time
	// Failed is true if no evacuation is under way and the last one has failed. Its own record need not say
	// so: if no host is valid, Nova marks the oldest accepted record, which may be another evacuation's.
	Failed bool
	// FailedBefore is true if an evacuation from the host has failed not long before this
	// fencing. Then the instance is in error for that, and not for a reason of its own.
	FailedBefore bool
	// CameBefore is true if the instance came to the host by an evacuation not long before this fencing. Nova
	// starts the guest of a stopped instance, and stops it after that. If the host died between the two, the
	// instance looks as if it ran (nova/compute/manager.py, _do_rebuild_instance; seen on Nova 26.2).
	CameBefore bool
	// CameSince is true if the instance came to the host after the host was
	// fenced. Then its guest runs there, however long the host is forced down.
	CameSince bool
	// Guest is where the instance may have a guest, if no evacuation is under way.
	Guest Guest
	// NeedsLook is true if somebody has to look after the instance when the host is let in without an
	// evacuation. The instance is in error or busy, or it may be off since the host lost its power.
	NeedsLook bool

	look *reader
}

// Evacuation is one evacuation record, and what has become of
// the evacuation. An evacuation with a higher ID began later.
//
// Records cross: of two evacuations of an instance, the destination of the later one claims the record of the
// earlier one (nova/db/main/api.py, migration_get_by_instance_and_status takes the first that is accepted).
type Evacuation struct {
	nova.Migration
	// Created and Updated are Nova's stamps of the record.
	Created, Updated Time
	// Course is what the evacuation's events say, if they were asked for.
	Course Course
	// Earlier is true if the evacuation began before the fencing.
	Earlier bool
	// Outcome is what has become of the evacuation. At is its
	// destination, by the record or by placement; empty: neither tells.
	Outcome Outcome
	At      string
}

// Course is how far an evacuation has come by the events of its action (see nova.RebuildEvents).
type Course struct {
	// Traced is true if the events were asked for, and Asked is when.
	Traced bool
	Asked  Time
	// Sent is when the conductor sent the evacuation to a destination, Taken is when a destination
	// began, and Ended is when that destination finished with success. Each is zero before.
	Sent, Taken, Ended Time
	// On is the destination that began, if Nova tells it.
	On string
	// Failed is true if the destination finished without success. Failure is why, if Nova tells it.
	Failed  bool
	Failure string
	// Err is why the conductor gave the evacuation up, in Nova's words; empty: it did not.
	Err string
}

// Over reports whether the destination has finished, with or without success.
func (c Course) Over() bool { return !c.Ended.IsZero() || c.Failed }

// unfinished reports whether a destination has begun, and has not said how it ended.
func (c Course) unfinished() bool { return !c.Taken.IsZero() && !c.Over() }

// Read says what a look at Nova means.
func Read(look Look) History {
	r := newReader(look)
	h := History{Host: look.Host, Service: r.services[look.Host], Began: look.Began, Whole: true,
		here: map[string]bool{}, look: r}
	h.Heard = !h.Service.ForcedDown && !h.Service.Partial && r.fenced.OverBy(rebootLeast, Stamp(h.Service.Updated)) &&
		(r.fenced.proven || h.Service.Up)
	for _, server := range look.Servers {
		i := r.instance(server)
		if look.Tier != nil {
			i.Tier = look.Tier(server)
		}
		h.Instances, h.Whole, h.here[server.ID] = append(h.Instances, i), h.Whole && !i.NeedsLook, true
	}
	slices.SortFunc(h.Instances, func(a, b Instance) int {
		return cmp.Or(cmp.Compare(a.Tier, b.Tier), cmp.Compare(a.Server.ID, b.Server.ID))
	})
	h.count(r)
	return h
}

// count sets what the evacuation records tell about the whole host.
func (h *History) count(r *reader) {
	left, closing := map[string]bool{}, map[string]bool{}
	for _, e := range r.evacuations {
		id := e.Instance
		h.Whole = h.Whole && !(e.Source == r.Host && e.short())
		h.Evacuated = h.Evacuated || r.own(e)
		if r.own(e) && !h.here[id] && !e.unsuccessful() {
			left[id] = true
			if e.Status == nova.StatusPreMigrating && r.services[e.Dest].Up {
				closing[id] = true
			}
			if e.Updated.After(h.Arrived) {
				h.Arrived = e.Updated
			}
		}
	}
	h.Left, h.Closing = len(left), len(closing)
	for _, id := range slices.Sorted(maps.Keys(r.of)) {
		if !h.here[id] && r.sentAgain(r.of[id]) {
			h.SentAgain = append(h.SentAgain, id)
		}
	}
}

// ServiceOf returns the nova-compute of a host, if Nova lists one.
func (h History) ServiceOf(host string) (nova.Service, bool) {
	s, listed := h.look.services[host]
	return s, listed
}

// ServiceOf returns the nova-compute of a host, if it is among services.
func ServiceOf(services []nova.Service, host string) (nova.Service, bool) {
	at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host })
	if at < 0 {
		return nova.Service{}, false
	}
	return services[at], true
}

// Usable reports whether the scheduler gives instances to a host.
func Usable(s nova.Service) bool { return s.Up && s.Enabled }

// Destinations returns the other hosts to which the scheduler gives instances, as Nova lists them.
func (h History) Destinations() []string { return Destinations(h.look.Services, h.Host) }

// Destinations returns the hosts to which the scheduler gives instances, except the host from.
func Destinations(services []nova.Service, from string) []string {
	var hosts []string
	for _, s := range services {
		if Usable(s) && s.Host != from {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// Requests counts the evacuations of all instances from the host since the fencing, by their destinations. failed
// counts those among them that came to nothing.
func (h History) Requests() (all, failed map[string]int) {
	all, failed = map[string]int{}, map[string]int{}
	for _, e := range h.look.evacuations {
		if h.look.own(e) {
			all[e.Dest]++
			if e.unsuccessful() {
				failed[e.Dest]++
			}
		}
	}
	return all, failed
}

// Lists reports whether Nova has an instance on the host.
func (h History) Lists(instance string) bool { return h.here[instance] }

// Has reports whether Nova shows any evacuation record of an
// instance, whatever its hosts. It shows none of a deleted instance.
func (h History) Has(instance string) bool { return h.look.of[instance] != nil }

// Age returns how long ago a moment was.
func (h History) Age(t Time) time.Duration { return h.look.now.Sub(t) }

// Shows reports whether Nova shows an evacuation from the host that is later than the record with the id after.
func (i Instance) Shows(after int) bool { return i.Last != nil && i.Last.ID > after }

// Newest returns the highest id among the instance's evacuations; 0: it has none.
func (i Instance) Newest() int {
	newest := 0
	for _, e := range i.Evacuations {
		newest = max(newest, e.ID)
	}
	return newest
}

// Failures counts the evacuations from the host since the fencing that Nova
// has as failed. It does not count a request that named an unfit host.
func (i Instance) Failures() int {
	n := 0
	for _, e := range i.Evacuations {
		if i.look.own(e) && e.unsuccessful() && !e.unfit() {
			n++
		}
	}
	return n
}

// FoundNoHost reports whether the instance's last evacuation ended without a destination. If an earlier
// record was left accepted, Nova's conductor notes the end there, and the last record stays accepted
// (nova/db/main/api.py, migration_get_by_instance_and_status). Then the instance's error tells it.
func (i Instance) FoundNoHost() bool {
	return i.Last != nil && i.Last.Dest == "" &&
		(i.Last.Status == nova.StatusError || i.Last.Status == nova.StatusAccepted && inError(i.Server))
}

// NoHostSince counts the evacuations from the host for which the scheduler has
// found no host since a moment, by the controller's clock; zero: since the fencing.
func (i Instance) NoHostSince(t time.Time) int {
	n := 0
	for _, e := range i.Evacuations {
		if i.look.ownSince(e, t) && e.Status == nova.StatusError && e.Dest == "" {
			n++
		}
	}
	return n
}

// FailedOn returns the destination of each rebuild that has failed since a moment, as in NoHostSince. It returns none
// unless the last evacuation is among them, and it leaves out those that an outage of the cloud has failed.
func (i Instance) FailedOn(t time.Time) (hosts []string) {
	if i.Last == nil || i.Last.Status != nova.StatusFailed || outage(i.Server.Fault) {
		return nil
	}
	for _, e := range i.Evacuations {
		if i.look.ownSince(e, t) && e.Status == nova.StatusFailed && !outage(e.Course.Failure) {
			hosts = append(hosts, e.Dest)
		}
	}
	return hosts
}

// Requests counts the evacuations from the host since a moment, as in NoHostSince, by their destinations.
func (i Instance) Requests(t time.Time) map[string]int {
	to := map[string]int{}
	for _, e := range i.Evacuations {
		if i.look.ownSince(e, t) && e.Dest != "" {
			to[e.Dest]++
		}
	}
	return to
}

// MayBeStoppedByCrash reports whether the instance is stopped, and only its actions tell whether Nova's power sync has
// done that after an earlier start of the host (see Power).
func (i Instance) MayBeStoppedByCrash() bool {
	return i.Server.VMState == "stopped" && i.look.fenced.SinceFirst(Stamp(i.Server.Updated))
}

// Unfit reports whether the last evacuation's request named a host, and the scheduler
// found that the host will not do (nova/conductor/manager.py, rebuild_instance).
func (i Instance) Unfit() bool { return i.Last != nil && i.Last.unfit() }

func (e Evacuation) unfit() bool { return e.Dest != "" && e.Status == nova.StatusError }

// Tried returns the hosts on which a rebuild of the instance has failed since the fencing.
func (i Instance) Tried() map[string]bool {
	tried := map[string]bool{}
	for _, e := range i.Evacuations {
		if i.look.own(e) && e.unsuccessful() {
			tried[e.Dest] = true
		}
	}
	return tried
}

// DiskLost reports whether the instance has lost its disk on the host, or loses it at the next
// start of the host's nova-compute. Each start destroys the guests and disks of all evacuations
// that Nova does not have as failed, whatever has become of them (nova/compute/manager.py,
// _destroy_evacuated_instances). An instance that a destination took before the fencing may
// have come back since, with a disk, unless that start was after the fencing.
func (i Instance) DiskLost() bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		since := !e.Earlier || e.Dest == "" || i.look.fenced.proven && i.look.fenced.Over(e.Updated)
		return e.Source == i.look.Host && (e.short() || e.Status == nova.StatusCompleted && since)
	})
}

// DiskInDoubt reports whether DiskLost is true, or a start of the host between two of its fencings may have destroyed
// the instance's disk.
func (i Instance) DiskInDoubt() bool {
	return i.DiskLost() || slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == i.look.Host && e.Status == nova.StatusCompleted && i.look.fenced.SinceFirst(e.Created)
	})
}

// inError reports whether an instance is in error and has no task.
func inError(s nova.Server) bool { return s.VMState == vmError && s.TaskState == "" }

// vmError is the vm_state of an instance in error.
const vmError = "error"
