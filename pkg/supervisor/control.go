package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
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
		census := s.findings.Census(ctx)
		hosts := s.status(ctx, request)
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
func (s *Supervisor) Status() []status.Host { return s.status(context.Background(), control.Request{}) }

// status is like Status, but also lists the instances that the request asks for.
func (s *Supervisor) status(ctx context.Context, request control.Request) []status.Host {
	hosts, records := []status.Host{}, map[string]record.Record{}
	for _, r := range s.facts.CachedRecords() {
		current, c := r.Record, s.claims.of(r.Host)
		if c != nil && c.current().NovaMarker().SameFencing(r.NovaMarker()) {
			current = c.current()
		}
		h := status.OfRecord(current, r.Err)
		if s.backend.hasPower() {
			h = h.WithMembership(s.facts.Views.Last())
		}
		if r.Err == nil {
			records[h.Host] = current
		}
		hosts = append(hosts, h)
	}
	if request.Instances {
		s.lister.AddInstances(ctx, hosts, records, request.Names)
	}
	hosts = s.findings.Account().AddTo(hosts, request.Instances)
	if s.does(Verifying) {
		hosts = s.networks.AddTo(hosts)
	}
	verifications, _ := s.findings.Verifications()
	hosts = s.findings.OfGuests().AddTo(status.WithVerifications(hosts, verifications))
	hosts = append(hosts, s.findings.OfBMCs().Entries...) // they stay apart: see status.Build
	if !request.Instances {
		for n := range hosts {
			hosts[n].Guests = nil
		}
	}
	return hosts
}
