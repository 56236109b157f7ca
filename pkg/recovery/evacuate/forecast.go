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
	// Fit returns how well a host suits an instance. It is zero if the forecast does not know both.
	Fit(instance, host string) Fit
}

// Fit is how well a host suits an instance.
type Fit struct {
	// Refused is true if the host lacks room, or a filter is expected to refuse it.
	Refused bool
	// Crowding is the number of members of the instance's server group on the host, with soft anti-affinity. With soft
	// affinity it is their negative number.
	Crowding int
	// Free is the host's free share of the scarcest resource that the instance needs, from 0 to 1.
	Free float64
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
