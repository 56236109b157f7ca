package rehearsal

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// client implements the Nova interfaces of supervisors and reports on the simulated cloud.
type client struct {
	*cloud
	from    *process
	latency time.Duration // of each request
	// GuestNova is nil: a rehearsal has none of the duties that use it.
	supervisor.GuestNova
}

func (client) LoginRefused() error { return nil }

// call runs a request after the client's latency. It fails if the calling controller is dead.
func call[T any](c client, request func() (T, error)) (T, error) {
	time.Sleep(c.latency)
	c.mu.Lock()
	defer c.mu.Unlock()
	return ifAlive(c.from, request)
}

// hostRequest runs a request about a host.
func hostRequest[T any](c client, name string, request func(*host) T) (T, error) {
	return call(c, func() (T, error) { return request(c.host(name)), nil })
}

// instanceRequest runs a request about an instance. The error is nova.ErrNotFound if there is none.
func instanceRequest[T any](c client, id string, request func(*instance) T) (T, error) {
	return call(c, func() (answer T, err error) {
		i, found := c.instances[id]
		if !found {
			return answer, fmt.Errorf("instance %s: %w", id, nova.ErrNotFound)
		}
		return request(i), nil
	})
}

// filterMap converts each item, and keeps the results for which convert returns true.
func filterMap[A, B any](items []A, convert func(A) (B, bool)) (picked []B) {
	picked = slices.Grow(picked, len(items))
	for _, item := range items {
		if seen, ok := convert(item); ok {
			picked = append(picked, seen)
		}
	}
	return picked
}

func (c client) Services(context.Context) ([]nova.Service, error) {
	return call(c, func() ([]nova.Service, error) {
		return filterMap(c.hosts, func(h *host) (nova.Service, bool) { return c.service(h), true }), nil
	})
}

func (c client) set(s nova.Service, to nova.ServiceChange) error {
	_, err := hostRequest(c, s.Host, func(h *host) any { c.change(h, to); return nil })
	return err
}

func (c client) ForceDown(_ context.Context, s nova.Service, reason string) error {
	return c.set(s, nova.Down(reason))
}

func (c client) Disable(_ context.Context, s nova.Service, reason string) error {
	return c.set(s, nova.Disabled(reason))
}

func (c client) ForceUp(_ context.Context, s nova.Service) error { return c.set(s, nova.Up()) }

func (c client) Enable(_ context.Context, s nova.Service) error { return c.set(s, nova.Enabled()) }

func (c client) Disown(_ context.Context, s nova.Service) error { return c.set(s, s.Disowned()) }

func (c client) Unmark(_ context.Context, s nova.Service) error { return c.set(s, s.Unmarked()) }

func (c client) HoldInReserve(_ context.Context, s nova.Service) error {
	return c.set(s, nova.Disabled(nova.ReserveReason))
}

func (c client) Servers(_ context.Context, name string) ([]nova.Server, error) {
	return hostRequest(c, name, func(h *host) []nova.Server {
		return filterMap(h.instances, func(i *instance) (nova.Server, bool) { return i.Server, true })
	})
}

func (c client) Rebuilding(_ context.Context, name string) ([]string, error) {
	return hostRequest(c, name, func(h *host) []string {
		return filterMap(h.instances, func(i *instance) (string, bool) { return i.ID, i.TaskState != "" })
	})
}

func (c client) AllocationsOn(_ context.Context, name string) ([]string, error) {
	return hostRequest(c, name, func(h *host) []string { return slices.Clone(h.allocated) })
}

func (c client) Evacuations(_ context.Context, name string, since time.Time) ([]nova.Migration, error) {
	return hostRequest(c, name, func(h *host) []nova.Migration { return records(h.evacuations, since) })
}

func (c client) EvacuationsOf(_ context.Context, id string) ([]nova.Migration, error) {
	return instanceRequest(c, id, func(i *instance) []nova.Migration { return records(i.evacuations, time.Time{}) })
}

// records returns the records of the evacuations that began at since or later, the newest first.
func records(all []*evacuation, since time.Time) []nova.Migration {
	since = since.Truncate(time.Second)
	found := filterMap(all, func(e *evacuation) (nova.Migration, bool) { return e.record, !e.record.Created.Before(since) })
	slices.Reverse(found)
	return found
}

func (c client) Server(_ context.Context, id string) (nova.Server, error) {
	return instanceRequest(c, id, func(i *instance) nova.Server { return i.Server })
}

func (c client) CheckPlacement(context.Context) error { return nil }

func (c client) CheckNeutron(context.Context) error { return nil }

func (c client) VolumeStatuses(context.Context, []string) (map[string]nova.VolumeStatus, error) {
	return nil, nil // the effect of a volume's status is among Facts.Faults
}

func (c client) HalfAttached(context.Context, []nova.Server) (map[string]string, error) {
	return nil, nil
}

func (c client) DownBackends(context.Context, []string) (map[string]string, error) { return nil, nil }

func (c client) AllocatedHosts(_ context.Context, id string) ([]string, error) {
	return instanceRequest(c, id, func(*instance) []string {
		return filterMap(c.hosts, func(h *host) (string, bool) { return h.Host, slices.Contains(h.allocated, id) })
	})
}

func (c client) Actions(_ context.Context, id string) ([]nova.Action, error) {
	return instanceRequest(c, id, func(i *instance) []nova.Action {
		actions := slices.Repeat([]nova.Action{{Name: "evacuate"}}, len(i.evacuations))
		if i.stopped {
			actions = append(actions, nova.Action{Name: "stop"})
		}
		return actions
	})
}

// EvacuateActions returns all evacuations of an instance: the cloud has none from before the rehearsal.
func (c client) EvacuateActions(_ context.Context, id string, _ time.Time) ([]nova.EvacuateAction, error) {
	return instanceRequest(c, id, func(i *instance) []nova.EvacuateAction {
		return filterMap(i.evacuations, func(e *evacuation) (nova.EvacuateAction, bool) { return e.action, true })
	})
}

func (c client) do(id string, change func(*instance)) error {
	_, err := instanceRequest(c, id, func(i *instance) any { change(i); return nil })
	return err
}

func (c client) Evacuate(_ context.Context, id, dest string) error {
	return c.requestEvacuation(id, dest, false)
}

// EvacuateWithDisk is never refused: the rehearsal trusts the monitors and the declarations.
func (c client) EvacuateWithDisk(_ context.Context, id string) error {
	return c.requestEvacuation(id, "", false)
}

func (c client) EvacuateStopped(_ context.Context, id, dest string) error {
	return c.requestEvacuation(id, dest, true)
}

func (c client) requestEvacuation(id, dest string, stop bool) error {
	refusal := c.facts.Refusals[id]
	err := c.do(id, func(i *instance) {
		if refusal == "" {
			c.evacuate(i, dest, stop)
		}
	})
	if err == nil && refusal != "" {
		return &nova.Error{
			Op: "evacuate instance " + id, Kind: nova.ErrRefused, Code: http.StatusBadRequest, Message: refusal,
		}
	}
	return err
}

func (c client) Reset(_ context.Context, id, vmState string) error {
	return c.do(id, func(i *instance) { i.VMState = vmState })
}

func (c client) Stop(ctx context.Context, id string) error { return c.Reset(ctx, id, "stopped") }

func (c client) Reboot(ctx context.Context, id string) error { return c.Reset(ctx, id, "active") }

// LastResize assumes that a resized instance has come from another host that is up.
func (c client) LastResize(_ context.Context, id string) (nova.Resize, error) {
	return instanceRequest(c, id, func(i *instance) (resize nova.Resize) {
		resize.Status = nova.StatusFinished
		for _, h := range c.hosts {
			if h.Host != i.Host && c.service(h).Up {
				resize.Source = h.Host
			}
		}
		return resize
	})
}

func (c client) ConfirmResize(ctx context.Context, id string) error {
	return c.Reset(ctx, id, "active")
}

// These methods return facts of the real cloud.

func (c client) CanEvacuateStopped(context.Context) (bool, error) { return c.facts.StopsEvacuated, nil }

func (c client) Aggregates(context.Context) ([]nova.Aggregate, error) { return c.facts.Aggregates, nil }

func (c client) Image(_ context.Context, id string) (nova.Image, error) {
	return c.facts.Images[id], nil
}

func (c client) RootOnVolume(_ context.Context, s nova.Server) (bool, error) {
	return c.facts.RootOnVolume[s.ID], nil
}

// These methods detect faults that a rehearsal does not simulate.

func (client) Ready(context.Context) error                          { return nil }
func (client) Skew() nova.Skew                                      { return nova.Skew{} }
func (client) Conductors(context.Context) ([]nova.Service, error)   { return nil, nil }
func (client) MissingServices(context.Context) ([]string, error)    { return nil, nil }
func (client) IsGuestRunning(context.Context, string) (bool, error) { return true, nil }
func (client) PendingActions(context.Context, string, string) ([]nova.PendingAction, error) {
	return nil, nil
}
func (client) RebuildEvents(context.Context, string, time.Time) (nova.RebuildEvents, error) {
	return nova.RebuildEvents{}, nil
}

func (client) AwaitsCompute(context.Context, string, string) (bool, error)      { return false, nil }
func (client) DecidedResizes(context.Context, string) ([]nova.Migration, error) { return nil, nil }

func (client) Operations(context.Context, string) ([]nova.Operation, error) { return nil, nil }

// Migrations is empty: no failure of a rehearsal leaves anything for the sweep.
func (client) Migrations(context.Context, string, time.Time) ([]nova.Migration, error) {
	return nil, nil
}

func (client) StaleBindings(context.Context, nova.Server) (nova.StaleBindings, error) {
	return nova.StaleBindings{}, nil
}

func (client) Hypervisor(context.Context, string) (nova.Hypervisor, error) {
	return nova.Hypervisor{}, nil
}

func (client) LiveMigrations(context.Context, string, []nova.Server, time.Time) (map[string]nova.Migration, error) {
	return nil, nil
}
