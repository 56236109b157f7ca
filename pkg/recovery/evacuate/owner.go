package evacuate

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file has what an evacuation needs of its caller.

// Cluster is what the cluster and its records know about a dead host, and Nova does not. Its owner and an observer both
// provide it. Only KnownGroup may block.
type Cluster interface {
	// FencingTime returns when the host was fenced, on Nova's clock. marker is the one on the host's service in Nova.
	FencingTime(clock history.Clock, marker record.NovaMarker) history.FencingTime
	// OnPoll receives the services of each poll before anything is decided, and returns what is known of fenced hosts.
	// An owner may update its own state then, or end the evacuation.
	OnPoll([]nova.Service) FencedHosts
	// Gap returns the state of Nova's messaging after a controller's loss.
	Gap([]nova.Service) history.Gap
	// LastMark returns when the host has last marked its storage, as in rules.Looks.
	LastMark() (lastMark time.Time, hasMarked bool)
	// KnownGroup returns the hosts that were known to share their disks with a host. It is called if a disk has nowhere
	// to go, also if nobody is asked. No disk is then moved until it has succeeded once.
	KnownGroup(ctx context.Context, host string) ([]string, error)
	// MuteHosts returns those of the asked hosts whose answer about a host's disks nobody needs to wait for.
	MuteHosts(host string, asked []string) map[string]bool
	// IsFullMember reports whether the host is a full member of the cluster.
	IsFullMember() bool
	// Vetoes returns those of a destination, by its name in Nova, as they were last seen.
	Vetoes(host string) permit.Vetoes
}

// Owner is whoever has claimed the host's record, and runs its Engine. A method without a context must not block, unless
// it says so.
type Owner interface {
	Cluster

	// CheckQuorum is called before every request that changes something. An error blocks the request.
	CheckQuorum() error
	// Source returns the host's power state, given the liveness of its nova-compute. It is called at every poll and
	// before every request, concurrently.
	Source(history.Liveness) SourceState
	// MachineOff reports whether the host's machine was probed and is unreachable.
	MachineOff() bool
	// CanReturn reports whether the host can be powered on after the evacuation.
	CanReturn() bool
	// AbandonedUpTo returns the ID of the newest evacuation that an operator has declared dead.
	AbandonedUpTo() int
	// LostHosts returns the hosts that the cluster has lost, and that Nova's scheduler would still choose. It is called
	// before every request.
	LostHosts([]nova.Service) []string
	// Share returns how many evacuations from the host may be in flight now, given the number of usable destinations,
	// and the host's share of Burst. Lowering them cancels nothing. Policy.MaxInFlight and Burst are the upper limits.
	Share(destinations int) (slots, burst int)
	// PollInterval returns the minimum interval between polls while evacuations are in progress. Run calls it before
	// each wait, so that a supervisor that evacuates many hosts can poll less often.
	PollInterval() time.Duration

	// BeforeFirstPoll is called once, after the claim was written to Nova. It may wait for what Source and OnPoll are
	// to return.
	BeforeFirstPoll()
	// BeforeFirstRequest is called once before the first instance is submitted. It may take a long time, and reports
	// whether it has done anything.
	BeforeFirstRequest() (hasActed bool)
	// AwaitMark returns when the state SourceUnread may have ended, or ctx has. It is called once at most.
	AwaitMark(ctx context.Context)
	// Forecast returns the forecast for the host's instances, or nil if there is none. It is called in the background.
	Forecast(ctx context.Context) (Forecast, error)
	// PurgeQueues purges the RPC queues of a dead destination that OnPoll has returned as purgeable. It returns nil
	// only if the purge is confirmed, and that host's nova-compute has not run since its fencing. It is called
	// concurrently for different hosts.
	PurgeQueues(ctx context.Context, host string) error
	// ReadVetoes is like Vetoes, but reads them afresh. It is called just before a removal.
	ReadVetoes(ctx context.Context, host string) (permit.Vetoes, error)

	// OnProgress receives every progress report, and OnRemoval each removal that a monitor has accepted.
	OnProgress(Progress)
	OnRemoval(Removal)
	// StoreProgress returns once the latest report is where operators see it, or that has failed.
	StoreProgress(ctx context.Context)
	// MarkUnconfirmed is called if the Nova marker names a claim that the record has lost, whose owner may have
	// submitted requests. It must set Unconfirmed in the record. Nothing is submitted until it returns nil.
	MarkUnconfirmed(ctx context.Context) error
	// NoteMark is called when a destination shows a mark of the host while LastMark knows of none. It must store that
	// in the record, so that every later owner waits for the proof of each arrival. No disk is moved until it returns
	// nil.
	NoteMark(ctx context.Context, kind instancemonitor.StorageKind) error
}

// NoCluster is the Cluster of a caller that knows only when the host has died, by this machine's clock.
type NoCluster struct{ Died time.Time }

// FencingTime implements Cluster.
func (c NoCluster) FencingTime(clock history.Clock, _ record.NovaMarker) history.FencingTime {
	return clock.LocalFencing(c.Died)
}

// OnPoll implements Cluster.
func (NoCluster) OnPoll([]nova.Service) FencedHosts { return FencedHosts{} }

// Gap implements Cluster.
func (NoCluster) Gap([]nova.Service) history.Gap { return history.Gap{} }

// LastMark implements Cluster.
func (NoCluster) LastMark() (time.Time, bool) { return time.Time{}, false }

// KnownGroup implements Cluster.
func (NoCluster) KnownGroup(context.Context, string) ([]string, error) { return nil, nil }

// MuteHosts implements Cluster.
func (NoCluster) MuteHosts(string, []string) map[string]bool { return nil }

// IsFullMember implements Cluster.
func (NoCluster) IsFullMember() bool { return false }

// Vetoes implements Cluster.
func (NoCluster) Vetoes(string) permit.Vetoes { return permit.None }

// FencedHosts is what the cluster knows about fenced and unhealthy hosts, and Nova does not.
type FencedHosts struct {
	// These are as in history.Snapshot, and Unhealthy is as in Situation.
	PoweredOn, MaybeRunning, KeptOff, QueuePurgeable map[string]bool
	GuestReports                                     history.GuestReports
	Unhealthy                                        []string
	// Controllers is history.Snapshot.FencedControllers, without their conductors.
	Controllers []history.ControllerFencing
}
