package evacuate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file asks Cinder why a rebuild is slow or has failed. The answers choose the messages, and tell an outage
// from an overload. Nothing is asked before an instance's first request, and nothing is written to Cinder.

// Cinder is the part of its API that explains a rebuild. *nova.Client implements it.
type Cinder interface {
	HalfAttached(ctx context.Context, servers []nova.Server) (map[string]string, error)
	DownBackends(ctx context.Context, volumes []string) (map[string]string, error)
}

// slowRebuild is the age from which a rebuild with volumes may be waiting for cinder-volume. Cinder lists a dead
// service as up for longer, so an earlier query would show nothing.
const slowRebuild = 30 * time.Second

// explainByCinder adds to the obstacles that a check has found what Cinder shows of the rebuilds. It reports whether it
// has sent a query.
func (r *reader) explainByCinder(ctx context.Context, h history.History, found map[string]Obstacle) (hasAsked bool) {
	var mayBeHalfAttached, mayLackBackend []nova.Server
	for _, inst := range h.Instances {
		id := inst.Server.ID
		o, before := found[id], r.obstacles[id]
		isOver := inst.RebuildStarted() && !inst.InProgress
		isSlow := inst.InProgress && !inst.Began.IsZero() && h.Age(inst.Began) >= slowRebuild
		switch {
		case len(inst.Server.Volumes) == 0:
		case isOver && o.Status == nova.Attaching && before.HalfAttached && before.Volume == o.Volume:
			found[id] = before
		case isOver && o.Status == nova.Attaching:
			mayBeHalfAttached = append(mayBeHalfAttached, inst.Server)
		case o.isFound(): // that explains it
		case isSlow, isOver && inst.Failed:
			mayLackBackend = append(mayLackBackend, inst.Server)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, obstacleQueryTimeout)
	defer cancel()
	if len(mayBeHalfAttached) > 0 {
		volumes, _ := r.nova.HalfAttached(ctx, mayBeHalfAttached) // the next check asks again
		for id, volume := range volumes {
			found[id] = Obstacle{Volume: volume, Status: nova.Attaching, HalfAttached: true, Since: found[id].Since}
		}
	}
	if len(mayLackBackend) > 0 {
		r.addDownBackends(ctx, mayLackBackend, found)
	}
	return len(mayBeHalfAttached)+len(mayLackBackend) > 0
}

// addDownBackends adds the instances that need a cinder-volume which is down. If Cinder does not answer, the last
// answer stands.
func (r *reader) addDownBackends(ctx context.Context, servers []nova.Server, found map[string]Obstacle) {
	var volumes []string
	for _, s := range servers {
		volumes = append(volumes, s.Volumes...)
	}
	down, err := r.nova.DownBackends(ctx, volumes)
	for _, s := range servers {
		if before := r.obstacles[s.ID]; err != nil && before.DownBackend != "" {
			found[s.ID] = before
		}
		for _, volume := range s.Volumes {
			if down[volume] != "" {
				found[s.ID] = Obstacle{DownBackend: down[volume]}
			}
		}
	}
}

// downBackendMessage reports the cinder-volume services that are down, and that slow or failed rebuilds need.
func downBackendMessage(plan Plan, s Situation) record.Message {
	backends, names := map[string]bool{}, []string(nil)
	for _, i := range plan.Instances {
		if backend := s.Obstacles[i.ID].DownBackend; backend != "" && states[i.State].mustMove {
			backends[backend], names = true, append(names, displayName(i))
		}
	}
	if len(names) == 0 {
		return record.Message{}
	}
	return record.Message{
		Reason: record.ReasonNovaUnavailable,
		Problem: fmt.Sprintf("Cinder lists cinder-volume as down (%s), and %s it: %s.",
			record.Foreign(hostname.Few(slices.Sorted(maps.Keys(backends)))),
			screen.Plural(len(names), "instance needs", "instances need"), s.few(names)),
		Next:   "A rebuild waits for it, and nova-evac retries one that fails.",
		Action: "Start cinder-volume, and check it: openstack volume service list",
	}.Transient()
}
