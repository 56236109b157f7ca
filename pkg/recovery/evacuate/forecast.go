package evacuate

import (
	"context"
	"slices"
	"time"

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

// forecastQuery is a call of Engine.Forecast.
type forecastQuery struct {
	// done is closed when the other fields are set.
	done     chan struct{}
	forecast Forecast
	ended    time.Time
}

// addForecast adds the latest forecast to s. It has a new one made in the background if a request may name a host.
func (e *Engine) addForecast(ctx context.Context, s *Situation) {
	isFirst := e.forecasting == nil
	if e.Forecast != nil && (isFirst || e.takeForecast()) && s.mayNameHosts() {
		q := &forecastQuery{done: make(chan struct{})}
		e.forecasting = q
		go func() {
			defer close(q.done)
			var err error
			if q.forecast, err = e.Forecast(ctx, e.Host); err != nil && ctx.Err() == nil {
				e.Log.Warnf("destinations are chosen without regard to their room and to server groups: %v", err)
			}
			q.ended = e.Now()
		}()
		if isFirst {
			select {
			case <-q.done:
				e.takeForecast()
			case <-time.After(forecastWait):
			}
		}
	}
	s.Forecast = e.forecast
}

// takeForecast takes the result of the last query, if it has one, and reports whether the next is due.
func (e *Engine) takeForecast() (isDue bool) {
	select {
	case <-e.forecasting.done:
	default:
		return false
	}
	if e.forecasting.forecast != nil {
		e.forecast = e.forecasting.forecast
	}
	return e.Now().Sub(e.forecasting.ended) >= forecastInterval
}

// mayNameHosts reports whether the next request for some instance may have to choose among hosts.
func (s Situation) mayNameHosts() bool {
	return s.hasRefusal() || slices.ContainsFunc(s.History.Instances, func(inst history.Instance) bool {
		isShared, _ := s.Facts.SharesDiskOf(inst.Server)
		needsPeer := isShared && !s.AwaitsLooks && s.needsPeer(inst)
		return !inst.InProgress && (len(s.Unhealthy) > 0 || inst.RebuildFailed()) || needsPeer
	})
}
