package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/control"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// stuckAfter is the age of the main loop's last heartbeat at which monitor fails. A round is limited by the timeouts of
// cibadmin and crm_mon, 10 seconds each.
const stuckAfter = 30 * time.Second

// Handle answers one request on the control socket.
func (s *Supervisor) Handle(ctx context.Context, request control.Request) control.Response {
	switch request.Op {
	case control.OpMonitor:
		if err := s.Healthy(); err != nil {
			return control.Response{Error: err.Error()}
		}
		return control.Response{OK: true, Node: s.Owner, Degraded: s.Degraded()}
	case control.OpStatus:
		census := s.currentCensus(ctx)
		hosts := s.status(ctx, request.Instances)
		return control.Response{OK: true, Node: s.Owner, Hosts: hosts, Census: census, Degraded: s.Degraded()}
	}
	return control.Response{Error: fmt.Sprintf("unknown request %q", request.Op)}
}

// Healthy returns an error if the supervisor's loop is stuck.
func (s *Supervisor) Healthy() error {
	if age := s.Now().Sub(time.Unix(0, s.lastBeat.Load())); age > stuckAfter {
		return fmt.Errorf("the supervisor is stuck: its main loop last ran %v ago", age.Round(time.Second))
	}
	return nil
}

// Degraded returns why the supervisor cannot evacuate although its loop runs, or "" if it can. The only such cause is
// that Keystone refuses the login; an older token may still work for a while. A restart would not help.
func (s *Supervisor) Degraded() string {
	if err := s.Nova.LoginRefused(); err != nil {
		return err.Error()
	}
	return ""
}

// Status returns the state of all hosts according to their records. Hosts that this supervisor has claimed show their
// latest progress.
func (s *Supervisor) Status() []status.Host { return s.status(context.Background(), false) }

// status is like Status, but also lists the hosts' instances if instances is true.
func (s *Supervisor) status(ctx context.Context, instances bool) []status.Host {
	hosts := []status.Host{}
	for _, r := range s.cache.all() {
		current, c := r.Record, s.claims.of(r.Host)
		if c != nil && c.current().NovaMarker().SameFencing(r.NovaMarker()) {
			current = c.current()
		}
		h := status.OfRecord(current, r.Err)
		if s.backend.hasPower() {
			h = h.WithMembership(s.cluster.last())
		}
		if instances && r.Err == nil {
			var err error
			if h.Instances, err = s.instancesOn(ctx, current); err != nil {
				s.Log.WithField("host", r.Host).Warnf("list the instances that are still on the host: %v", err)
			}
			if err != nil && c != nil { // the owner's last poll is better than nothing
				h.Instances = c.listed()
			}
		}
		hosts = append(hosts, h)
	}
	hosts = s.account().AddTo(hosts, instances)
	return s.withGuestFindings(status.WithVerifications(hosts, *s.verifications.Load()))
}

// instancesOn lists a host's instances from Nova: those that are down if the host is in service, otherwise all that
// have not moved. The owner queries Nova like any other supervisor, so that all report the same.
func (s *Supervisor) instancesOn(ctx context.Context, r record.Record) ([]status.Instance, error) {
	if !r.Unfinished() && r.Total > 0 && r.Failed+r.Skipped == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return nil, err
	}
	m := s.cloud(services).Of(r)
	if m.State != hostname.Unique {
		return nil, nil
	}
	if r.Unfinished() || !m.Service.Up {
		instances, why, err := s.observation(r, m.Service.Host).Run(ctx, s.Nova, s.policyFor(r), s.Now)
		return listed(instances, why), err
	}
	down, err := s.stillDown(ctx, r, m.Service, map[string]bool{})
	var instances []status.Instance
	for _, i := range down {
		state := evacuate.Skipped
		if i.Remedy.Manual() {
			state = evacuate.Failed
		}
		instances = append(instances, status.Instance{ID: i.ID, Name: i.Name, State: state, Why: i.Why.String()})
	}
	return instances, err
}

// observation returns the means to judge a recorded host's instances as its owner does. host is its name in Nova.
func (s *Supervisor) observation(r record.Record, host string) evacuate.Observation {
	return evacuate.Observation{
		Host: host, Record: r, CanReturn: s.canReturn(r), Gap: s.gap,
		Fenced: func(c history.Clock, marker record.NovaMarker) history.FencingTime {
			return s.fencingTime(r, c, marker)
		},
		FencedHosts: func(services []nova.Service) evacuate.FencedHosts { return s.fencedHosts(s.cloud(services)) },
	}
}

// observeTimeout is the timeout for querying Nova about a host's instances.
const observeTimeout = 8 * time.Second
