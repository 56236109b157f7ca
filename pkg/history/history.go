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

// Snapshot is one look at Nova, and what else is known. A look asks for services, evacuation records
// and instances, in this order. If it asked for instances first, one could still be on the host
// in their list, and its record already done. It would look as if it had to be sent again.
type Snapshot struct {
	// Host is Nova's name of the fenced host.
	Host string
	// Fenced is when the host was fenced.
	Fenced FencingTime
	// Began is when the look made its first request, and Now is the present, both by the controller's clock.
	Began, Now time.Time
	// Clock converts the controller's time to Nova's clock.
	Clock Clock
	// SeenPoweredOn is true if there was any sign since the fencing that the host is on.
	SeenPoweredOn bool
	// PoweredOn names the other hosts that were fenced, are on again, and have not been let in yet.
	PoweredOn map[string]bool
	// MaybeRunning names the hosts that may have run on although they were fenced: the rebuilds on them go on.
	MaybeRunning map[string]bool
	// Tier returns the tier of an instance; the lowest tier is evacuated first. nil: there is only one tier.
	Tier func(nova.Server) int

	// Services are all nova-computes.
	Services []nova.Service
	// Evacuations are the records from or to the host, from FencingTime.RecordsSince on.
	Evacuations []nova.Migration
	// Servers are the instances that Nova has on the host.
	Servers []nova.Server

	// Allocations has the hosts on which placement has set room aside, by instance. It
	// has no entry for an instance that was not asked about; see Instance.Queries.
	Allocations map[string][]string
	// AllRecords has the evacuation records of some instances,
	// whatever their hosts, by instance; see Instance.Queries.
	AllRecords map[string][]nova.Migration
	// LiveMigrations has the hosts to which instances were being live-migrated when their host died, by instance.
	LiveMigrations map[string]string
	// Events has what the events of some evacuations say, by the ids of their records.
	Events map[int]nova.RebuildEvents
	// EventsFetchedAt is when Nova was asked for those events, by this machine's clock.
	EventsFetchedAt map[int]time.Time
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
	// LastArrival is when the last instance has left the host by an evacuation since the fencing; zero: none has.
	LastArrival Time
	// MovedCount counts the instances that have left the host by an evacuation since the
	// fencing. It does not count deleted ones, because their records are gone.
	MovedCount int
	// UnfinalizedCount counts the instances in Left whose evacuation is not marked done yet: the destination
	// does that last (nova/compute/manager.py, rebuild_instance). If the host's nova-compute starts
	// before, it completes the record, and the destination opens it again for good.
	UnfinalizedCount int
	// MovedOnRetry are the ids of the instances whose last evacuation took them from the
	// host, and was not their first since the fencing or not long before. An earlier one
	// may have left a stopped instance in error, or active: then Nova has started it.
	MovedOnRetry []string
	// EvacuationStarted is true if any evacuation was begun since the fencing.
	EvacuationStarted bool
	// HeartbeatAfterFencing is true if Nova has heard from the host's nova-compute
	// after the fencing, and was not told that the host is down.
	HeartbeatAfterFencing bool
	// Intact is true if the host can go on as it is: no instance needs a look,
	// and no record of an evacuation from the host is short of completed.
	Intact bool

	onHost map[string]bool // the instances on the host, by id
	reader *reader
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
	// InProgress is true if an evacuation of the instance may still succeed.
	InProgress bool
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
	// ArrivedBeforeFencing is true if the instance came to the host by an evacuation not long before this fencing. Nova
	// starts the guest of a stopped instance, and stops it after that. If the host died between the two, the
	// instance looks as if it ran (nova/compute/manager.py, _do_rebuild_instance; seen on Nova 26.2).
	ArrivedBeforeFencing bool
	// ArrivedAfterFencing is true if the instance came to the host after the host was
	// fenced. Then its guest runs there, however long the host is forced down.
	ArrivedAfterFencing bool
	// Guest is where the instance may have a guest, if no evacuation is under way.
	Guest Guest
	// NeedsInspection is true if somebody has to look after the instance when the host is let in without an
	// evacuation. The instance is in error or busy, or it may be off since the host lost its power.
	NeedsInspection bool

	reader *reader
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
	// Events is what the evacuation's events say, if they were asked for.
	Events RebuildEvents
	// BeforeFencing is true if the evacuation began before the fencing.
	BeforeFencing bool
	// Outcome is what has become of the evacuation. At is its
	// destination, by the record or by placement; empty: neither tells.
	Outcome Outcome
	Target  string
}

// RebuildEvents is how far an evacuation has come by the events of its action (see nova.RebuildEvents).
type RebuildEvents struct {
	// Fetched is true if the events were asked for, and Asked is when.
	Fetched   bool
	FetchedAt Time
	// Sent is when the conductor sent the evacuation to a destination, Started is when a destination
	// began, and Ended is when that destination finished with success. Each is zero before.
	Sent, Started, Ended Time
	// Host is the destination that began, if Nova tells it.
	Host string
	// Failed is true if the destination finished without success. Failure is why, if Nova tells it.
	Failed  bool
	Failure string
	// Err is why the conductor gave the evacuation up, in Nova's words; empty: it did not.
	Err string
}

// Finished reports whether the destination has finished, with or without success.
func (c RebuildEvents) Finished() bool { return !c.Ended.IsZero() || c.Failed }

// unfinished reports whether a destination has begun, and has not said how it ended.
func (c RebuildEvents) unfinished() bool { return !c.Started.IsZero() && !c.Finished() }

// Read says what a look at Nova means.
func Read(look Snapshot) History {
	r := newReader(look)
	h := History{Host: look.Host, Service: r.services[look.Host], Began: look.Began, Intact: true,
		onHost: map[string]bool{}, reader: r}
	h.HeartbeatAfterFencing = !h.Service.ForcedDown && !h.Service.Partial && r.fenced.CertainlyBeforeBy(minRebootTime, Stamp(h.Service.Updated)) &&
		(r.fenced.proven || h.Service.Up)
	for _, server := range look.Servers {
		i := r.instance(server)
		if look.Tier != nil {
			i.Tier = look.Tier(server)
		}
		h.Instances, h.Intact, h.onHost[server.ID] = append(h.Instances, i), h.Intact && !i.NeedsInspection, true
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
		h.Intact = h.Intact && !(e.Source == r.Host && e.destroysGuestOnStart())
		h.EvacuationStarted = h.EvacuationStarted || r.sinceFencing(e)
		if r.sinceFencing(e) && !h.onHost[id] && !e.unsuccessful() {
			left[id] = true
			if e.Status == nova.StatusPreMigrating && r.services[e.Dest].Up {
				closing[id] = true
			}
			if e.Updated.After(h.LastArrival) {
				h.LastArrival = e.Updated
			}
		}
	}
	h.MovedCount, h.UnfinalizedCount = len(left), len(closing)
	for _, id := range slices.Sorted(maps.Keys(r.byInstance)) {
		if !h.onHost[id] && r.movedOnRetry(r.byInstance[id]) {
			h.MovedOnRetry = append(h.MovedOnRetry, id)
		}
	}
}

// ServiceOf returns the nova-compute of a host, if Nova lists one.
func (h History) ServiceOf(host string) (nova.Service, bool) {
	s, listed := h.reader.services[host]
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
func (h History) Destinations() []string { return Destinations(h.reader.Services, h.Host) }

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
	for _, e := range h.reader.evacuations {
		if h.reader.sinceFencing(e) {
			all[e.Dest]++
			if e.unsuccessful() {
				failed[e.Dest]++
			}
		}
	}
	return all, failed
}

// HasInstance reports whether Nova has an instance on the host.
func (h History) HasInstance(instance string) bool { return h.onHost[instance] }

// HasRecordsOf reports whether Nova shows any evacuation record of an
// instance, whatever its hosts. It shows none of a deleted instance.
func (h History) HasRecordsOf(instance string) bool { return h.reader.byInstance[instance] != nil }

// Age returns how long ago a moment was.
func (h History) Age(t Time) time.Duration { return h.reader.now.Sub(t) }

// HasEvacuationAfter reports whether Nova shows an evacuation from the host that is later than the record with the id after.
func (i Instance) HasEvacuationAfter(after int) bool { return i.Last != nil && i.Last.ID > after }

// NewestRecordID returns the highest id among the instance's evacuations; 0: it has none.
func (i Instance) NewestRecordID() int {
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
		if i.reader.sinceFencing(e) && e.unsuccessful() && !e.destinationRejected() {
			n++
		}
	}
	return n
}

// NoValidHost reports whether the instance's last evacuation ended without a destination. If an earlier
// record was left accepted, Nova's conductor notes the end there, and the last record stays accepted
// (nova/db/main/api.py, migration_get_by_instance_and_status). Then the instance's error tells it.
func (i Instance) NoValidHost() bool {
	return i.Last != nil && i.Last.Dest == "" &&
		(i.Last.Status == nova.StatusError || i.Last.Status == nova.StatusAccepted && inError(i.Server))
}

// NoValidHostCount counts the evacuations from the host for which the scheduler has
// found no host since a moment, by the controller's clock; zero: since the fencing.
func (i Instance) NoValidHostCount(t time.Time) int {
	n := 0
	for _, e := range i.Evacuations {
		if i.reader.startedSince(e, t) && e.Status == nova.StatusError && e.Dest == "" {
			n++
		}
	}
	return n
}

// FailedOn returns the destination of each rebuild that has failed since a moment, as in NoValidHostCount. It returns none
// unless the last evacuation is among them, and it leaves out those that an outage of the cloud has failed.
func (i Instance) FailedOn(t time.Time) (hosts []string) {
	if i.Last == nil || i.Last.Status != nova.StatusFailed || isOutage(i.Server.Fault) {
		return nil
	}
	for _, e := range i.Evacuations {
		if i.reader.startedSince(e, t) && e.Status == nova.StatusFailed && !isOutage(e.Events.Failure) {
			hosts = append(hosts, e.Dest)
		}
	}
	return hosts
}

// Requests counts the evacuations from the host since a moment, as in NoValidHostCount, by their destinations.
func (i Instance) Requests(t time.Time) map[string]int {
	to := map[string]int{}
	for _, e := range i.Evacuations {
		if i.reader.startedSince(e, t) && e.Dest != "" {
			to[e.Dest]++
		}
	}
	return to
}

// MayBeStoppedByCrash reports whether the instance is stopped, and only its actions tell whether Nova's power sync has
// done that after an earlier start of the host (see Power).
func (i Instance) MayBeStoppedByCrash() bool {
	return i.Server.VMState == "stopped" && i.reader.fenced.FirstPossiblyBefore(Stamp(i.Server.Updated))
}

// DestinationRejected reports whether the last evacuation's request named a host, and the scheduler
// found that the host will not do (nova/conductor/manager.py, rebuild_instance).
func (i Instance) DestinationRejected() bool { return i.Last != nil && i.Last.destinationRejected() }

func (e Evacuation) destinationRejected() bool { return e.Dest != "" && e.Status == nova.StatusError }

// FailedHosts returns the hosts on which a rebuild of the instance has failed since the fencing.
func (i Instance) FailedHosts() map[string]bool {
	tried := map[string]bool{}
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.unsuccessful() {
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
		since := !e.BeforeFencing || e.Dest == "" || i.reader.fenced.proven && i.reader.fenced.CertainlyBefore(e.Updated)
		return e.Source == i.reader.Host && (e.destroysGuestOnStart() || e.Status == nova.StatusCompleted && since)
	})
}

// DiskMayBeLost reports whether DiskLost is true, or a start of the host between two of its fencings may have destroyed
// the instance's disk.
func (i Instance) DiskMayBeLost() bool {
	return i.DiskLost() || slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == i.reader.Host && e.Status == nova.StatusCompleted && i.reader.fenced.FirstPossiblyBefore(e.Created)
	})
}

// inError reports whether an instance is in error and has no task.
func inError(s nova.Server) bool { return s.VMState == vmError && s.TaskState == "" }

// vmError is the vm_state of an instance in error.
const vmError = "error"
