package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Snapshot is the input of Read: the result of one poll of Nova, plus what the caller knows about the hosts.
//
// A poll must list services, evacuation records and instances in this order. If it listed instances first, one could
// still be on the host while its record is already done, and would appear to need another evacuation.
type Snapshot struct {
	// Host is Nova's name of the fenced host.
	Host string
	// Fenced is when the host was fenced.
	Fenced FencingTime
	// Began is when the poll made its first request, and Now is the current time, both on the controller's clock.
	Began, Now time.Time
	// Clock converts the controller's time to Nova's clock.
	Clock Clock
	// SeenPoweredOn is true if there has been any sign since the fencing that the host is powered on.
	SeenPoweredOn bool
	// PoweredOn holds the other fenced hosts that are powered on but have not returned to service yet.
	PoweredOn map[string]bool
	// PoweredOnSince is when the engine first found each of those hosts powered on, on the controller's clock. It is
	// empty for a reader that polls only once.
	PoweredOnSince map[string]time.Time
	// MaybeRunning holds the hosts that may have kept running despite their fencing, so that their rebuilds continue.
	MaybeRunning map[string]bool
	// KeptOff holds the hosts whose nova-compute nova-evac lets start only after the instances in their RPC queues have
	// moved: a fence device has cut their power, or their gate holds. They are not in PoweredOn.
	KeptOff map[string]bool
	// QueuePurgeable holds the fenced hosts whose RPC queues can be purged now, and Dropped the requests that a
	// confirmed purge has dropped (see History.DroppableRebuilds).
	QueuePurgeable map[string]bool
	Dropped        map[QueuedRebuild]bool
	// GuestReports are what the instance monitors show.
	GuestReports GuestReports
	// Domains holds, by instance and host, the domains that monitors have shown. See Instance.DomainHosts.
	Domains map[string]map[string]instancemonitor.Guest
	// FencedControllers and Gap are what is known of the recent losses of controllers.
	FencedControllers []ControllerFencing
	Gap               Gap
	// Answered holds the instances for whose last accepted request this process has had nova-api's own answer.
	Answered map[string]Answer
	// AbandonedUpTo is as in record.Record.
	AbandonedUpTo int
	// Tier returns the tier of an instance; the lowest tier is evacuated first. If nil, there is only one tier.
	Tier func(nova.Server) int

	// Services are all nova-compute services.
	Services []nova.Service
	// Evacuations are the records from or to the host, from FencingTime.RecordsSince on.
	Evacuations []nova.Migration
	// Servers are the instances that Nova has on the host.
	Servers []nova.Server

	// Allocations holds, by instance, the hosts on which it has an allocation in placement. Only queried instances have
	// an entry; see Instance.Queries.
	Allocations map[string][]string
	// AllRecords holds, by instance, all its evacuation records regardless of host. Only queried instances have an
	// entry; see Instance.Queries.
	AllRecords map[string][]nova.Migration
	// LiveMigrations holds, by instance, the host on which a live migration may have left its guest.
	LiveMigrations map[string]string
	// Events holds the events fetched for some evacuations, by record id.
	Events map[int]nova.RebuildEvents
	// EventsFetchedAt holds when those events were requested, on this machine's clock.
	EventsFetchedAt map[int]time.Time
}

// History is the evacuation state of one fenced host, as derived from a Snapshot.
type History struct {
	// Host is Nova's name of the fenced host, and Service its nova-compute.
	Host    string
	Service nova.Service
	// Began is when the poll began, on the controller's clock.
	Began time.Time
	// Instances are those that Nova has on the host, sorted by tier and then by id. They are submitted in this order,
	// which a new owner must be able to recompute from Nova's responses alone.
	Instances []Instance
	// LastArrival is when an evacuation last moved an instance off the host since the fencing, or zero if none has.
	LastArrival Time
	// MovedCount is the number of instances that evacuations have moved off the host since the fencing. It excludes
	// deleted instances, whose records are gone.
	MovedCount int
	// UnfinalizedCount is the number of moved instances whose evacuation is not marked done yet, which the destination
	// does last (nova/compute/manager.py, rebuild_instance). If the host's nova-compute starts before then, it
	// completes the record, and the destination reopens it permanently.
	UnfinalizedCount int
	// MovedOnRetry holds the ids of the instances that moved off the host by an evacuation that was not their first
	// since the fencing, or since shortly before it. An earlier attempt may have put a stopped instance in error or
	// made it active, in which case Nova has started it.
	MovedOnRetry []string
	// EvacuationStarted is true if any evacuation from the host has been started since the fencing.
	EvacuationStarted bool
	// HeartbeatAfterFencing is true if Nova received a heartbeat from the host after the fencing, and the host is not
	// forced down.
	HeartbeatAfterFencing bool
	// Intact is true if the host can resume service as it is: no instance needs inspection, and no evacuation from the
	// host is accepted, pre-migrating or done without being completed.
	Intact bool

	// GuestReports are as in Snapshot.
	GuestReports GuestReports

	onHost  map[string]bool // the instances on the host, by id
	movedTo map[string]bool // the destinations of the instances that MovedCount counts
	reader  *reader
}

// Instance is an instance on the fenced host, with the outcomes of its evacuations.
type Instance struct {
	// Server is the instance as Nova shows it. Tier is the instance's tier.
	Server nova.Server
	Tier   int
	// Evacuations are all evacuations of the instance that Nova shows, from the host and to it.
	Evacuations []Evacuation
	// Last is the newest evacuation from the host since the fencing, or nil.
	Last *Evacuation
	// InProgress is true if an evacuation of the instance may still succeed.
	InProgress bool
	// Dest is the host on which Nova is rebuilding the instance, or empty if unknown. Began is when that evacuation
	// began. Both are zero if no evacuation is in progress.
	Dest  string
	Began Time
	// Failed is true if no evacuation is in progress and the last one failed. Its own record need not show that: if no
	// host is valid, Nova marks the oldest accepted record, which may belong to another evacuation.
	Failed bool
	// FailedBefore is true if an evacuation from the host failed shortly before this fencing. The instance is then in
	// error because of that, not for a reason of its own.
	FailedBefore bool
	// ArrivedBeforeFencing is true if the instance was evacuated to the host shortly before this fencing. Nova starts
	// the guest of a stopped instance and then stops it. If the host died in between, the instance appears to have been
	// running (nova/compute/manager.py, _do_rebuild_instance; seen on Nova 26.2).
	ArrivedBeforeFencing bool
	// ArrivedAfterFencing is true if the instance was evacuated to the host after the host was fenced, and is not
	// being evacuated from it again. Its guest then runs there even while the host is forced down.
	ArrivedAfterFencing bool
	// StaleRequestOn is a booting host whose RPC queue may hold a request from an earlier evacuation of the instance, or
	// "". Nova executes such a request if the instance has the task rebuilding, which a new evacuation would give it.
	StaleRequestOn string
	// Guest is where the instance may have a guest. It is set only if no evacuation is in progress.
	Guest Guest
	// OldDomains are the hosts, in order, whose domain of the instance is shut off and older than the failure. It is no
	// guest, but each rebuild there fails. HasMetOldDomain is true if the last one has failed for that.
	OldDomains      []string
	HasMetOldDomain bool
	// MigratedTo is the host on which a live migration may have left its guest, or "". Unlike Guest.LiveMigrating, it
	// remains after an evacuation to that host has failed.
	MigratedTo string
	// NeedsInspection is true if an operator must check the instance when the host returns to service without an
	// evacuation: it is in error, has a task, or may have been off since the host lost power.
	NeedsInspection bool

	reader *reader
}

// Evacuation is one of Nova's evacuation records, with its outcome. An evacuation with a higher ID began later.
//
// Records can cross: given two evacuations of an instance, the destination of the later one claims the record of the
// earlier one (nova/db/main/api.py, migration_get_by_instance_and_status takes the first that is accepted).
type Evacuation struct {
	nova.Migration
	// Created and Updated are the record's timestamps.
	Created, Updated Time
	// Events summarizes the evacuation's events, if they were fetched.
	Events RebuildEvents
	// BeforeFencing is true if the evacuation began before the fencing.
	BeforeFencing bool
	// Outcome is the state or result of the evacuation. Target is its destination according to the record or placement,
	// or empty if neither names one.
	Outcome Outcome
	Target  string
}

// RebuildEvents is the progress of an evacuation according to the events of its action (see nova.RebuildEvents).
type RebuildEvents struct {
	// Fetched is true if the events were fetched, and FetchedAt is when.
	Fetched   bool
	FetchedAt Time
	// Sent is when the conductor dispatched the evacuation to a destination, Started is when a destination began, and
	// Ended is when it finished successfully. Each is zero until then.
	Sent, Started, Ended Time
	// Host is the destination that began the rebuild, if Nova reports it.
	Host string
	// Failed is true if the rebuild failed on the destination. Failure is the cause, if Nova reports it.
	Failed  bool
	Failure string
	// Err is Nova's error if the conductor abandoned the evacuation, and empty otherwise.
	Err string
	// These are as in nova.RebuildEvents.
	ByUs                         bool
	Exception                    nova.Exception
	Taken, LastStarted, FailedAt Time
	Conductor                    string
	OtherHosts                   []string
	Conductors, Rebuilds         int
}

// isDoubled reports whether several destinations have begun the request. The events then show no host's own result.
func (c RebuildEvents) isDoubled() bool { return c.Rebuilds > 1 }

// hosts returns Host and OtherHosts.
func (c RebuildEvents) hosts() []string { return append([]string{c.Host}, c.OtherHosts...) }

// rebuildHosts returns the hosts that have begun e by its events, or else the destination in its record.
func (e Evacuation) rebuildHosts() []string {
	if e.Events.Host == "" {
		return []string{e.Dest}
	}
	return e.Events.hosts()
}

// Finished reports whether the destination has finished, with or without success.
func (c RebuildEvents) Finished() bool { return !c.Ended.IsZero() || c.Failed }

// unfinished reports whether a destination has started the rebuild and reported no result.
func (c RebuildEvents) unfinished() bool { return !c.Started.IsZero() && !c.Finished() }

// Read interprets a snapshot and returns the evacuation state of its host.
func Read(snapshot Snapshot) History {
	r := newReader(snapshot)
	h := History{Host: snapshot.Host, Service: r.services.Of(snapshot.Host), Began: snapshot.Began, Intact: true,
		GuestReports: snapshot.GuestReports, onHost: make(map[string]bool, len(snapshot.Servers)), reader: r}
	h.HeartbeatAfterFencing = !h.Service.ForcedDown && !h.Service.Partial &&
		r.fenced.CertainlyBeforeBy(minRebootTime, Stamp(h.Service.Updated)) &&
		(r.fenced.proven || h.Service.Up)
	h.Instances = slices.Grow(h.Instances, len(snapshot.Servers))
	for _, next := range snapshot.inOrder() {
		i := r.instance(*next.server)
		i.Tier = next.tier
		h.Instances, h.Intact, h.onHost[i.Server.ID] = append(h.Instances, i), h.Intact && !i.NeedsInspection, true
	}
	h.count(r)
	return h
}

type tieredServer struct {
	tier   int
	server *nova.Server
}

// inOrder returns the servers in the order of History.Instances, which are too large to be sorted themselves.
func (s Snapshot) inOrder() []tieredServer {
	all := make([]tieredServer, len(s.Servers))
	for n := range all {
		all[n].server = &s.Servers[n]
		if s.Tier != nil {
			all[n].tier = s.Tier(s.Servers[n])
		}
	}
	slices.SortFunc(all, func(a, b tieredServer) int {
		return cmp.Or(cmp.Compare(a.tier, b.tier), strings.Compare(a.server.ID, b.server.ID))
	})
	return all
}

// count sets the host-wide fields that derive from the evacuation records.
func (h *History) count(r *reader) {
	moved, unfinalized := make(map[string]bool, len(r.byInstance)), map[string]bool{}
	h.movedTo = map[string]bool{}
	for _, e := range r.evacuations {
		id := e.Instance
		h.Intact = h.Intact && !(e.Source == r.Host && e.destroysGuestOnStart())
		h.EvacuationStarted = h.EvacuationStarted || r.sinceFencing(e)
		if r.sinceFencing(e) && !h.onHost[id] && !e.unsuccessful() {
			moved[id], h.movedTo[e.Dest] = true, true
			if e.Status == nova.StatusPreMigrating && r.services.Of(e.Dest).Up {
				unfinalized[id] = true
			}
			if e.Updated.After(h.LastArrival) {
				h.LastArrival = e.Updated
			}
		}
	}
	h.MovedCount, h.UnfinalizedCount = len(moved), len(unfinalized)
	for id, evacuations := range r.byInstance {
		if r.movedOnRetry(evacuations) && !h.onHost[id] {
			h.MovedOnRetry = append(h.MovedOnRetry, id)
		}
	}
	slices.Sort(h.MovedOnRetry)
}

// ServiceOf returns the nova-compute of a host, if Nova lists one.
func (h History) ServiceOf(host string) (nova.Service, bool) {
	return h.reader.services.Find(host)
}

// ServiceOf returns the nova-compute of a host, if it is among services.
func ServiceOf(services []nova.Service, host string) (nova.Service, bool) {
	at := slices.IndexFunc(services, func(s nova.Service) bool { return s.Host == host })
	if at < 0 {
		return nova.Service{}, false
	}
	return services[at], true
}

// Usable reports whether the scheduler can place instances on a service's host: it is up and enabled.
func Usable(s nova.Service) bool { return s.Up && s.Enabled }

// Destinations returns the usable hosts other than the fenced one, in Nova's order.
func (h History) Destinations() []string { return Destinations(h.reader.Services, h.Host) }

// UnusableHosts returns the hosts that are neither among Destinations, nor the fenced one.
func (h History) UnusableHosts() (hosts []string) {
	for _, s := range h.reader.Services {
		if !Usable(s) && s.Host != h.Host {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// Destinations returns the usable hosts among services, except from.
func Destinations(services []nova.Service, from string) []string {
	var hosts []string
	for _, s := range services {
		if Usable(s) && s.Host != from {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// Requests counts, by destination, all evacuations from the host since the fencing, and those that failed.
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

// Arrivals returns the destinations of the evacuations from the host since the fencing that have not failed, by
// instance. It has the newest of each.
func (h History) Arrivals() map[string]string {
	hosts := map[string]string{}
	for id, evacuations := range h.reader.byInstance {
		if e := h.reader.last(evacuations); e != nil && !e.unsuccessful() && e.Dest != "" {
			hosts[id] = e.Dest
		}
	}
	return hosts
}

// HasMovedTo reports whether an evacuation has moved an instance from the host to dest since the fencing.
func (h History) HasMovedTo(dest string) bool { return h.movedTo[dest] }

// HasInstance reports whether Nova has the given instance on the host.
func (h History) HasInstance(instance string) bool { return h.onHost[instance] }

// HasRecordsOf reports whether Nova shows any evacuation record of an instance, regardless of host. It shows none for a
// deleted instance.
func (h History) HasRecordsOf(instance string) bool { return h.reader.byInstance[instance] != nil }

// SinceFencing returns the time elapsed from the host's fencing to the snapshot's Now, or 0 if that is unknown.
func (h History) SinceFencing() time.Duration {
	if h.reader.fenced.from.IsZero() {
		return 0
	}
	return h.Age(h.reader.fenced.from)
}

// Age returns the time elapsed from t to the snapshot's Now.
func (h History) Age(t Time) time.Duration { return h.reader.now.Sub(t) }

// HasEvacuationAfter reports whether an evacuation from the host since the fencing has a record id greater than after.
func (i Instance) HasEvacuationAfter(after int) bool { return i.Last != nil && i.Last.ID > after }

// NewestRecordID returns the highest id among the instance's evacuation records, or 0 if it has none.
func (i Instance) NewestRecordID() int {
	newest := 0
	for _, e := range i.Evacuations {
		newest = max(newest, e.ID)
	}
	return newest
}

// Failures counts the failed evacuations from the host since the fencing. It excludes requests whose named destination
// the scheduler rejected.
func (i Instance) Failures() int {
	n := 0
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.unsuccessful() && !e.destinationRejected() {
			n++
		}
	}
	return n
}

// NoValidHost reports whether the instance's last evacuation ended without a destination. If an earlier record is still
// accepted, the conductor records the failure there and the last record remains accepted (nova/db/main/api.py,
// migration_get_by_instance_and_status). Then only the instance's error state shows it.
func (i Instance) NoValidHost() bool {
	return i.Last != nil && i.Last.Dest == "" &&
		(i.Last.Status == nova.StatusError || i.Last.Status == nova.StatusAccepted && inError(i.Server))
}

// NoValidHostCount counts the evacuations from the host since t for which the scheduler found no host. t is on the
// controller's clock; zero means since the fencing.
func (i Instance) NoValidHostCount(t time.Time) int {
	n := 0
	for _, e := range i.Evacuations {
		if i.reader.startedSince(e, t) && e.Status == nova.StatusError && e.Dest == "" {
			n++
		}
	}
	return n
}

// Requests counts, by destination, the evacuations from the host since t (as in NoValidHostCount).
func (i Instance) Requests(t time.Time) map[string]int {
	to := map[string]int{}
	for _, e := range i.Evacuations {
		if i.reader.startedSince(e, t) && e.Dest != "" {
			to[e.Dest]++
		}
	}
	return to
}

// LastIsOpen reports whether the instance's last evacuation from the host is open. If it has none since the fencing,
// one from shortly before counts: the host may have been fenced twice.
func (i Instance) LastIsOpen() bool {
	if i.Last != nil {
		return i.Last.Open()
	}
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		return e.Source == i.reader.Host && e.Open() && i.reader.fenced.recent(e)
	})
}

// MayBeStoppedByCrash reports whether the instance is stopped, possibly by Nova's power sync after an earlier boot of
// the host. Only its actions can settle that (see Power).
func (i Instance) MayBeStoppedByCrash() bool {
	return i.Server.VMState == "stopped" && i.reader.fenced.MayExplainStop(Stamp(i.Server.Updated))
}

// MayBeInErrorByCrash is like MayBeStoppedByCrash for an instance in error: a nova-compute that fails to resume a guest
// puts it there.
func (i Instance) MayBeInErrorByCrash() bool {
	return i.Server.VMState == vmError && i.reader.fenced.MayExplainStop(Stamp(i.Server.Updated))
}

// DestinationRejected reports whether the last evacuation named a destination that the scheduler rejected
// (nova/conductor/manager.py, rebuild_instance).
func (i Instance) DestinationRejected() bool { return i.Last != nil && i.Last.destinationRejected() }

// LastRejections returns the destinations that the scheduler has rejected since t (as in NoValidHostCount) and since the
// last evacuation with any other result, newest first.
func (i Instance) LastRejections(t time.Time) (hosts []string) {
	newestFirst := slices.SortedFunc(slices.Values(i.Evacuations), func(a, b Evacuation) int { return b.ID - a.ID })
	for _, e := range newestFirst {
		if !i.reader.startedSince(e, t) || !e.destinationRejected() {
			break
		}
		hosts = append(hosts, e.Dest)
	}
	return hosts
}

func (e Evacuation) destinationRejected() bool { return e.Dest != "" && e.Status == nova.StatusError }

// FailedHosts returns the hosts that have failed to rebuild the instance since the fencing, or were rejected for it.
func (i Instance) FailedHosts() map[string]bool {
	tried := map[string]bool{}
	for _, e := range i.Evacuations {
		if i.reader.sinceFencing(e) && e.unsuccessful() {
			tried[e.Dest] = true
		}
	}
	return tried
}

// DiskLost reports whether the instance has lost its disk on the host, or will when the host's nova-compute next
// starts. Each start destroys the guests and disks of all evacuations that Nova does not have as failed, whatever their
// outcome (nova/compute/manager.py, _destroy_evacuated_instances). An instance that a destination took before the
// fencing may have moved back since, with a disk, unless that start came after the fencing.
func (i Instance) DiskLost() bool {
	return slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		since := !e.BeforeFencing || e.Dest == "" || i.reader.fenced.proven && i.reader.fenced.CertainlyBefore(e.Updated)
		return e.Source == i.reader.Host && (e.destroysGuestOnStart() || e.Status == nova.StatusCompleted && since)
	})
}

// DiskMayBeLost reports whether DiskLost is true, or a start of the host between two of its fencings may have destroyed
// the instance's disk. The record lacks the earlier fencing if an operator has had the host forgotten, so every recent
// evacuation counts.
func (i Instance) DiskMayBeLost() bool {
	return i.DiskLost() || slices.ContainsFunc(i.Evacuations, func(e Evacuation) bool {
		fenced := i.reader.fenced
		return e.Source == i.reader.Host && e.Status == nova.StatusCompleted &&
			(fenced.recent(e) || fenced.FirstPossiblyBefore(e.Created))
	})
}

// inError reports whether an instance is in error and has no task.
func inError(s nova.Server) bool { return s.VMState == vmError && s.TaskState == "" }

// vmError is the vm_state of an instance in error.
const vmError = "error"

// OverdueAfter returns the age at which a rebuild is overdue. It follows from the successful evacuations from and to
// the host. Nova's API cannot distinguish the copy of a large disk from a rebuild that will never end, so nothing may
// be reset or retried because it is overdue.
func (h History) OverdueAfter() time.Duration {
	longest := time.Duration(0)
	for _, e := range h.reader.evacuations {
		// A completed record was last written by its source's nova-compute.
		if e.Status == nova.StatusDone && !h.reader.includesOutage(e) {
			longest = max(longest, e.Updated.Sub(e.Created))
		}
	}
	return min(max(overdueFactor*longest, MinOverdue), MaxOverdue)
}

// includesOutage reports whether the record of a successful evacuation may span more than its rebuild: it has met the
// gap after a controller's death, or a retry has taken it over.
func (r *reader) includesOutage(e Evacuation) bool {
	isRetry := func(later Evacuation) bool { return later.ID > e.ID && !later.Created.After(e.Updated) }
	hasMet := func(f ControllerFencing) bool { return r.mayHaveMet(f, e.Created, e.Updated) }
	return slices.ContainsFunc(r.byInstance[e.Instance], isRetry) || slices.ContainsFunc(r.FencedControllers, hasMet)
}
