package evacuate

import (
	"cmp"
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/prefetch"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Obstacle is something that shows that an instance's next evacuation would fail. Such an attempt is not harmless: it
// moves the instance's ports, and may leak a volume attachment.
type Obstacle struct {
	// Volume is one of the instance's volumes whose Status keeps another host from attaching it. If it is empty, Service
	// has failed a query with Err.
	Volume  string
	Status  nova.VolumeStatus
	Service nova.Dependency
	Err     error
	// HalfAttached is true if a rebuild of the instance has failed, and Volume is still attaching for it.
	HalfAttached bool
	// DownBackend is a cinder-volume that the instance needs, and that Cinder lists as down. No other field is set then.
	// It delays nothing, because that list lags by a minute, and a rebuild outlasts the service's failover.
	DownBackend string
	// Since is when the instance first had an obstacle, in an unbroken series of checks.
	Since time.Time
}

// isFound reports whether a check has found a volume or a service that refuses.
func (o Obstacle) isFound() bool { return o.Volume != "" || o.Service != "" }

// certain reports whether the obstacle is Nova's too. A service that this controller cannot reach may only be
// firewalled.
func (o Obstacle) certain() bool { return o.Volume != "" || nova.IsServerError(o.Err) }

const (
	// obstacleCheckInterval is the least time between two checks. It equals the shortest default backoff, so that a check
	// precedes every retry.
	obstacleCheckInterval = 5 * time.Second
	// obstacleQueryTimeout limits each query of a check, which delays all instances of the host. After a slow check, the
	// interval is obstacleBackoffFactor times its duration.
	obstacleQueryTimeout  = 3 * time.Second
	obstacleBackoffFactor = 5
	// maxObstacleWait is how long an obstacle delays an attempt. It may be an illusion, such as a broken endpoint that
	// only nova-evac uses. It exceeds giveUpAfter, so that an instance that can start on its own host keeps its ports
	// there.
	maxObstacleWait = 15 * time.Minute
)

// obstacleCheck is the result of one round of queries to the services that Nova depends on.
type obstacleCheck struct {
	volumes map[string]nova.VolumeStatus
	errs    map[nova.Dependency]error
}

// obstacleOf returns the obstacle that a check has found for an instance, if any. A failing service counts only for an
// instance whose last failure it can explain, so that it never delays a first attempt.
func (c obstacleCheck) obstacleOf(inst history.Instance) (Obstacle, bool) {
	for _, id := range inst.Server.Volumes {
		if status := c.volumes[id]; !status.Attachable() {
			return Obstacle{Volume: id, Status: status}, true
		}
	}
	for _, service := range suspects(inst) {
		if err := c.errs[service]; err != nil && !nova.IsDenied(err) {
			return Obstacle{Service: service, Err: err}, true
		}
	}
	return Obstacle{}, false
}

// suspects returns the services whose outage could explain the failure of an instance's last evacuation.
func suspects(inst history.Instance) []nova.Dependency {
	switch {
	case !inst.Failed:
		return nil
	case inst.NoValidHost(), inst.DestinationRejected():
		return []nova.Dependency{nova.Placement}
	case len(inst.Server.Volumes) == 0:
		return []nova.Dependency{nova.Placement, nova.Neutron}
	}
	return []nova.Dependency{nova.Placement, nova.Neutron, nova.Cinder}
}

// volumeQuery returns the statuses of volumes, by their IDs.
type volumeQuery func() (map[string]nova.VolumeStatus, error)

// obstacleFacts is what a reader keeps of its checks.
type obstacleFacts struct {
	obstacles         map[string]Obstacle // by instance; nil before the first check
	nextObstacleCheck time.Time
	placementFailedAt time.Time
}

// queryVolumes returns the statuses of volumes, within the time that a check has for that.
func (r *reader) queryVolumes(ctx context.Context, volumes []string) (map[string]nova.VolumeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, obstacleQueryTimeout)
	defer cancel()
	return r.nova.VolumeStatuses(ctx, volumes)
}

// prefetchVolumes begins the query of the first check, which covers all instances. result is nil if there is none to
// make. stop is as in prefetch.Start.
func (r *reader) prefetchVolumes(ctx context.Context, servers []nova.Server) (result volumeQuery, stop func()) {
	var volumes []string
	if r.obstacles == nil {
		for _, s := range servers {
			volumes = append(volumes, s.Volumes...)
		}
	}
	if len(volumes) == 0 {
		return nil, func() {}
	}
	return prefetch.Start(ctx, func(ctx context.Context) (map[string]nova.VolumeStatus, error) {
		return r.queryVolumes(ctx, volumes)
	})
}

// addObstacles checks for obstacles if that is due, and adds them to s. An instance whose obstacle is gone is retried
// without waiting for its backoff. prefetched is the result of prefetchVolumes, or nil.
func (r *reader) addObstacles(ctx context.Context, s *Situation, prefetched volumeQuery) {
	defer func() { s.Obstacles, s.PlacementFailedAt = r.obstacles, r.placementFailedAt }()
	began, first := r.now(), r.obstacles == nil
	if began.Before(r.nextObstacleCheck) {
		return
	}
	var instances []history.Instance
	for _, inst := range s.History.Instances {
		obstructed := r.obstacles[inst.Server.ID].isFound()
		// A rebuild that an earlier owner has requested makes its own volumes busy.
		if obstructed || inst.Failed || first && !inst.InProgress {
			instances = append(instances, inst)
		}
	}
	check := r.checkObstacles(ctx, instances, prefetched)
	if check.errs[nova.Placement] != nil {
		r.placementFailedAt = r.now()
	}
	found := map[string]Obstacle{}
	for _, inst := range instances {
		id := inst.Server.ID
		before := r.obstacles[id]
		had := before.isFound()
		o, has := check.obstacleOf(inst)
		switch a, tried := s.Attempts[id]; {
		case has:
			o.Since = cmp.Or(before.Since, began)
			found[id] = o
		case had && (inst.InProgress || before.Volume != "" && check.errs[nova.Cinder] != nil): // nothing new is known
			found[id] = before
		case had && tried && a.Finished:
			a.NotBefore, a.Cleared = time.Time{}, began
			s.Attempts[id] = a
		}
	}
	hasAsked := r.explainByCinder(ctx, s.History, found) || len(check.errs) > 0
	r.obstacles = found
	if hasAsked && !first {
		r.nextObstacleCheck = r.now().Add(max(obstacleCheckInterval, obstacleBackoffFactor*r.now().Sub(began)))
	}
}

// checkObstacles queries the statuses of the instances' volumes, and each service that is a suspect for one of them.
// prefetched is as in addObstacles.
func (r *reader) checkObstacles(
	ctx context.Context, instances []history.Instance, prefetched volumeQuery,
) obstacleCheck {
	check := obstacleCheck{errs: map[nova.Dependency]error{}}
	var volumes []string
	suspected := map[nova.Dependency]bool{}
	for _, inst := range instances {
		volumes = append(volumes, inst.Server.Volumes...)
		for _, service := range suspects(inst) {
			suspected[service] = true
		}
	}
	ask := func(service nova.Dependency, query func(context.Context) error) {
		if suspected[service] {
			ctx, cancel := context.WithTimeout(ctx, obstacleQueryTimeout)
			defer cancel()
			check.errs[service] = query(ctx)
		}
	}
	ask(nova.Placement, r.nova.CheckPlacement)
	// A Neutron that binds no port, or a Cinder without cinder-volume, still responds. Only a retry shows their recovery.
	ask(nova.Neutron, r.nova.CheckNeutron)
	if prefetched != nil {
		check.volumes, check.errs[nova.Cinder] = prefetched()
	} else if len(volumes) > 0 {
		check.volumes, check.errs[nova.Cinder] = r.queryVolumes(ctx, volumes)
	}
	return check
}

// obstructed reports whether an instance waits for an obstacle to end.
func (s Situation) obstructed(id string) bool {
	o, found := s.Obstacles[id]
	return found && o.certain() && s.Now.Sub(timing.Later(o.Since, s.Attempts[id].Answered)) < maxObstacleWait
}
