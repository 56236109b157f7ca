package supervisor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const agentError = "Failed: Unable to obtain correct plug status"

// breakDevices has the monitors of the nodes' devices fail, or succeed again. No supervisor gets an alert.
func (s *recoveringSite) breakDevices(broken bool, nodes ...string) {
	s.site.mu.Lock()
	defer s.site.mu.Unlock()
	for _, node := range nodes {
		var failure cluster.DeviceFailure
		if broken {
			failure = cluster.DeviceFailure{Device: "ipmi-" + node, On: "ctl1", Since: time.Now()}
		}
		if cover, isCompute := s.config.Nodes[node]; isCompute {
			cover.Unfenceable = failure
			s.config.Nodes[node] = cover
		} else {
			s.config.OtherMembers = map[string]cluster.Cover{node: {Plug: node, Member: true, Unfenceable: failure}}
		}
	}
}

func TestANodeThatCannotBeFencedIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		nodes          []string
		want, headline string
	}{
		"one host":     {computes[:1], "compute-1", "WARNING for compute-1. No instances are down."},
		"a controller": {[]string{"ctl3"}, "ctl3", "WARNING for ctl3. No instances are down."},
		"all hosts":    {computes, "*", "YOU HAVE TO ACT for all hosts. No instances are down."},
		"all machines": {append([]string{"ctl3"}, computes...), "*", "YOU HAVE TO ACT for all hosts. No instances are down."},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.supervise()
				for _, node := range c.nodes {
					s.breakDevices(true, node)
					time.Sleep(10 * time.Second)
				}
				time.Sleep(4 * time.Minute)
				s.expectHeadline(allProtected)
				time.Sleep(100 * time.Second)
				for node, p := range s.running {
					if hosts := p.Status(); len(hosts) != 1 || !strings.Contains(hosts[0].WaitingFor, agentError) {
						s.Errorf("before anybody has asked, %s names %+v", node, hosts)
					}
				}
				time.Sleep(time.Hour)
				s.expectListed(c.want + " unprotected unfenceable")
				s.expectHeadline(c.headline)
				s.set(func() {
					if s.agentRuns > 2*len(s.running) {
						s.Errorf("the agents were run %d times", s.agentRuns)
					}
				})

				s.breakDevices(false, c.nodes...)
				time.Sleep(time.Minute)
				if hosts := s.running["ctl1"].Status(); len(hosts) > 0 {
					s.Errorf("after the repair it names %+v", hosts)
				}
			})
		})
	}
}

func TestADeviceThatMissesAMonitorIsNoNews(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		for range 20 {
			s.breakDevices(true, computes...)
			time.Sleep(2 * time.Minute)
			s.breakDevices(false, computes...)
			time.Sleep(time.Minute)
		}
		if n := s.timesLogged("cannot fence"); n > 0 || s.agentRuns > 0 {
			s.Errorf("it was reported %d times, and the agents were run %d times", n, s.agentRuns)
		}
	})
}

func TestThePageForFailingDevices(t *testing.T) {
	const page = "* unprotected unfenceable"
	for name, c := range map[string]struct {
		event func(s *recoveringSite)
		want  []string
	}{
		"stands as soon as a supervisor has started": {func(*recoveringSite) {}, []string{page}},
		"does not wait for a host in maintenance": {func(s *recoveringSite) {
			s.breakDevices(false, "compute-2")
			s.must(s.records.Disarm(s.Context(), record.Disarmed{Host: "compute-2"}))
		}, []string{page}},
		"is left out while the cloud is disarmed": {func(s *recoveringSite) {
			s.must(s.records.Disarm(s.Context(), record.Disarmed{Host: record.AllHosts}))
		}, nil},
		"yields to that for disabled fencing": {
			func(s *recoveringSite) { s.config.FencingOff = true }, []string{"* unprotected fencing_off"}},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.breakDevices(true, computes...)
				c.event(s)
				time.Sleep(time.Hour)
				s.supervise()
				s.expectListed(c.want...)
			})
		})
	}
}
