package verify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// API is the part of OpenStack's APIs that a probe reads. *nova.Client implements it.
type API interface {
	Server(ctx context.Context, id string) (nova.Server, error)
	Diagnostics(ctx context.Context, id string) (nova.Diagnostics, error)
	Ports(ctx context.Context, instances []string) ([]nova.Port, error)
	VolumeAttachments(ctx context.Context, volumes []string) ([]nova.VolumeAttachment, error)
}

const (
	// Concurrency is how many requests a probe sends to Nova at a time. A diagnostics request is an RPC, and each compute
	// host gets only one at a time.
	Concurrency = 4
	// requestTimeout limits each step of a probe, because all its instances wait for the slowest.
	requestTimeout = 15 * time.Second
)

// Evidence is what one probe has found out about an instance. Each error invalidates the field before it. If ServerErr
// is set, or the instance is not active and idle, nothing else counts.
type Evidence struct {
	Server    nova.Server
	ServerErr error

	Guest    nova.Diagnostics
	GuestErr error
	// Asked and Answered enclose the moment at which the hypervisor read the counters, on the clock of Probe.
	Asked, Answered time.Time

	Ports    []nova.Port
	PortsErr error

	// Attachments are those of the instance.
	Attachments    []nova.VolumeAttachment
	AttachmentsErr error
}

// Probe collects the evidence for instances, by their IDs. It takes two requests to Nova for each, and one to Neutron and
// to Cinder for every 50. The guests of a host are read in the given order, until one does not respond.
func Probe(ctx context.Context, cloud API, instances []string, now func() time.Time) map[string]*Evidence {
	evidence := map[string]*Evidence{}
	instances = lists.Without(instances, func(id string) bool {
		_, repeated := evidence[id] // it was evacuated from two hosts
		evidence[id] = &Evidence{}
		return repeated
	})
	showServers(ctx, cloud, instances, evidence)
	var active []*Evidence
	for _, id := range instances {
		if e := evidence[id]; e.ServerErr == nil && e.Server.VMState == "active" && e.Server.TaskState == "" {
			active = append(active, e)
		}
	}
	if len(active) > 0 {
		var sources sync.WaitGroup
		sources.Go(func() { readCounters(ctx, cloud, active, now) })
		sources.Go(func() { listPorts(ctx, cloud, active) })
		sources.Go(func() { listAttachments(ctx, cloud, active) })
		sources.Wait()
	}
	// The guests of a host are read in turn, so somebody may have stopped one since its instance was fetched.
	var off []string
	for _, e := range active {
		if e.GuestErr == nil && !e.Guest.Running {
			off = append(off, e.Server.ID)
		}
	}
	showServers(ctx, cloud, off, evidence)
	return evidence
}

// showServers fetches the instances. It gives up on the rest when Nova is unreachable.
func showServers(ctx context.Context, cloud API, instances []string, evidence map[string]*Evidence) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(Concurrency)
	for _, id := range instances {
		e := evidence[id]
		group.Go(func() error {
			if e.ServerErr = context.Cause(ctx); e.ServerErr != nil {
				return nil
			}
			e.Server, e.ServerErr = timed(ctx, cloud.Server, id)
			if e.ServerErr == nil && e.Server.Partial {
				e.ServerErr = errors.New("the cell of instance " + id + " is unavailable")
			}
			if nova.IsUnreachable(e.ServerErr) {
				return e.ServerErr
			}
			return nil
		})
	}
	_ = group.Wait() // the evidence has the errors
}

// readCounters reads the guests' diagnostics. It gives up on a host that does not respond.
func readCounters(ctx context.Context, cloud API, active []*Evidence, now func() time.Time) {
	byHost := map[string][]*Evidence{}
	for _, e := range active {
		byHost[e.Server.Host] = append(byHost[e.Server.Host], e)
	}
	group := parallel.Limited(Concurrency)
	for _, host := range slices.Sorted(maps.Keys(byHost)) {
		group.Go(func() {
			var unreachable error
			for _, e := range byHost[host] {
				e.GuestErr = unreachable
				if unreachable != nil {
					continue
				}
				e.Asked = now()
				e.Guest, e.GuestErr = timed(ctx, cloud.Diagnostics, e.Server.ID)
				e.Answered = now()
				if nova.IsUnreachable(e.GuestErr) {
					unreachable = e.GuestErr
				}
			}
		})
	}
	group.Wait()
}

func listPorts(ctx context.Context, cloud API, active []*Evidence) {
	var ids []string
	for _, e := range active {
		ids = append(ids, e.Server.ID)
	}
	ports, err := timed(ctx, cloud.Ports, ids)
	byInstance := map[string][]nova.Port{}
	for _, p := range ports {
		byInstance[p.Instance] = append(byInstance[p.Instance], p)
	}
	for _, e := range active {
		e.Ports, e.PortsErr = byInstance[e.Server.ID], err
	}
}

func listAttachments(ctx context.Context, cloud API, active []*Evidence) {
	var ids []string
	for _, e := range active {
		ids = append(ids, e.Server.Volumes...)
	}
	if len(ids) == 0 {
		return
	}
	slices.Sort(ids)
	attachments, err := timed(ctx, cloud.VolumeAttachments, slices.Compact(ids)) // instances may share a volume
	byVolume := map[string][]nova.VolumeAttachment{}
	for _, a := range attachments {
		byVolume[a.Volume] = append(byVolume[a.Volume], a)
	}
	for _, e := range active {
		for _, id := range e.Server.Volumes {
			e.AttachmentsErr = err
			for _, a := range byVolume[id] {
				if a.Instance == e.Server.ID || a == (nova.VolumeAttachment{Volume: id}) {
					e.Attachments = append(e.Attachments, a)
				}
			}
		}
	}
}

// timed calls request with requestTimeout.
func timed[In, Out any](ctx context.Context, request func(context.Context, In) (Out, error), in In) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return request(ctx, in)
}
