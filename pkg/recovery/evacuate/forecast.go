package evacuate

import (
	"context"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
)

// A request that names a host turns the scheduler's weighers off. This file gets a forecast that stands in for them.

// Forecast returns a new Outlook on the cloud, as it was when the forecast was made.
type Forecast func() Outlook

// Outlook predicts how Nova's scheduler would judge the hosts, as instances arrive on them.
type Outlook interface {
	// Add counts an instance on a host, unless the forecast has it there already.
	Add(instance, host string)
	// Request is Add for a request that the scheduler has yet to accept. If the host is in another zone, and Nova does
	// not show whether the instance is pinned, the request is a probe: it counts only in Fit.Probed.
	Request(instance, host string)
	// Fit returns how well a host suits an instance. It is zero if the forecast does not know both.
	Fit(instance, host string) Fit
	// HasRoom reports whether the hosts can take all of the instances, in any order. An instance does not count if it
	// is on a host already, or if none of the hosts would accept it even now.
	HasRoom(hosts, instances []string) bool
}

// Fit is how well a host suits an instance.
type Fit struct {
	// Refused is true if the host lacks room, or a filter is expected to refuse it.
	Refused bool
	// Crowding is the number of members of the instance's server group on the host, with soft anti-affinity. With soft
	// affinity it is their negative number.
	Crowding int
	// Free is how many such instances the host's free resources would hold. The scheduler, too, weighs amounts, and not
	// shares (nova/scheduler/weights/ram.py).
	Free float64
	// Probed is how much of Free the probes take if they are all accepted.
	Probed float64
}

const (
	// forecastWait is how long requests wait for the first forecast. It costs three requests to placement for each host,
	// and only improves the order of the destinations.
	forecastWait = 3 * time.Second
	// forecastInterval is the least time from one query to the next. An Outlook counts the arrivals meanwhile.
	forecastInterval = 5 * time.Minute
)

// forecastQuery is a call of Owner.Forecast.
type forecastQuery struct {
	// done is closed when the other fields are set.
	done     chan struct{}
	forecast Forecast
	ended    time.Time
}

// forecaster keeps the latest forecast of an evacuation.
type forecaster struct {
	latest Forecast
	query  *forecastQuery // the latest; nil before the first
}

// latestFor returns the latest forecast. It has predict make a new one in the background if a request may name a host.
func (f *forecaster) latestFor(
	ctx context.Context, s Situation, predict func(context.Context) (Forecast, error), now func() time.Time,
	log *logrus.Entry,
) Forecast {
	isFirst := f.query == nil
	isDue := isFirst || f.takeResult() && now().Sub(f.query.ended) >= forecastInterval
	if !isDue || !s.mayNameHosts() {
		return f.latest
	}
	q := &forecastQuery{done: make(chan struct{})}
	f.query = q
	go func() {
		defer close(q.done)
		var err error
		if q.forecast, err = predict(ctx); err != nil && ctx.Err() == nil {
			log.Warnf("destinations are chosen without regard to their room and to server groups: %v", err)
		}
		q.ended = now()
	}()
	if isFirst {
		select {
		case <-q.done:
			f.takeResult()
		case <-time.After(forecastWait):
		}
	}
	return f.latest
}

// takeResult takes the result of the last query, and reports whether that has ended.
func (f *forecaster) takeResult() (hasEnded bool) {
	select {
	case <-f.query.done:
	default:
		return false
	}
	if f.query.forecast != nil {
		f.latest = f.query.forecast
	}
	return true
}

// mayNameHosts reports whether the next request for some instance may have to choose among hosts.
func (s Situation) mayNameHosts() bool {
	return s.hasRefusal() || slices.ContainsFunc(s.History.Instances, func(inst history.Instance) bool {
		isShared, _ := s.Facts.SharesDiskOf(inst.Server)
		needsPeer := isShared && !s.AwaitsLooks && s.needsPeer(inst)
		return !inst.InProgress && (len(s.Unhealthy) > 0 || inst.RebuildFailed()) || needsPeer
	})
}
