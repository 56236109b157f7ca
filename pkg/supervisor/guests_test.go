package supervisor_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// withMonitors gives the supervisors instance monitors, and restarts all instances. On frozen hosts, libvirt hangs.
func (s *site) withMonitors(frozen ...string) {
	options := s.options
	s.options = func(o *fakes) {
		options(o)
		o.monitors, o.Nova = s.cloud.Monitors(), novasim.Direct{Cloud: s.cloud, By: o.Owner}
		o.Policy.Rules.Restarts = rules.Restarts{{Action: rules.Restart, What: rules.All}}
		o.monitors.OnReport = func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
			if slices.Contains(frozen, node.Name) {
				return instancemonitor.Report{LibvirtError: "no answer"}, nil
			}
			return s.cloud.Monitor(node.Name)
		}
	}
}

// starters returns the controllers that have started an instance, in order.
func (s *site) starters(id string) (nodes []string) {
	actions, err := s.cloud.Actions(id, false)
	s.must(err)
	for _, a := range slices.Backward(actions) {
		if a.Name == "start" {
			nodes = append(nodes, strings.TrimSuffix(strings.TrimPrefix(a.Request, "req-"), id))
		}
	}
	return nodes
}

func TestOnlyTheFirstSupervisorWithQuorumRestartsAGuest(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.withMonitors()
		s.supervise()
		id := s.cloud.Servers("compute-1")[0].ID
		s.running["ctl1"].kill() // Pacemaker has not noticed
		s.must(s.cloud.Crash(id))
		time.Sleep(time.Minute)
		s.members.set(func(v *cluster.View) { v.Quorum = false; delete(v.Supervisors, "ctl1") })
		time.Sleep(time.Minute)
		if got := s.starters(id); len(got) > 0 {
			t.Fatalf("it is started by %v", got)
		}
		s.members.set(func(v *cluster.View) { v.Quorum = true })
		time.Sleep(2 * time.Minute)
		if got := s.starters(id); !slices.Equal(got, []string{"ctl2"}) {
			t.Errorf("it is started by %v", got)
		}
	})
}

// No notification has told the supervisors of the veto.
func TestARestartReadsTheVetoesAfresh(t *testing.T) {
	for name, veto := range map[string]func(s *recoveringSite){
		permit.Disarmed.String():           func(s *recoveringSite) { disarm(s) },
		permit.ClusterMaintenance.String(): func(s *recoveringSite) { s.members.set(func(v *cluster.View) { v.MaintenanceMode = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.noNotifications = true
				s.withMonitors()
				s.supervise()
				id := s.cloud.Servers("compute-1")[0].ID
				s.must(s.cloud.Crash(id))
				time.Sleep(14 * time.Second)
				veto(s)
				time.Sleep(6 * time.Minute)
				headline, hosts := s.headline("ctl1")
				if got := s.starters(id); len(got) > 0 || len(hosts) != 1 || !strings.Contains(hosts[0].WaitingFor, name) ||
					!strings.HasPrefix(headline, "YOU HAVE TO ACT for compute-1. Down: 1 instance") {
					t.Errorf("it is started by %v; %s %+v", got, headline, hosts)
				}
			})
		})
	}
}

func TestAFencedHostDoesNotHoldUpARestart(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.keepOff = true
		s.withMonitors()
		s.supervise()
		id := s.cloud.Servers("compute-1")[0].ID
		s.must(s.fakePower.fenceHost("compute-1"))
		s.awaitAllArrived(6)
		time.Sleep(time.Minute)
		s.must(s.cloud.Crash(id))
		time.Sleep(30 * time.Second)
		if got := s.starters(id); len(got) != 1 {
			t.Errorf("it is started by %v", got)
		}
	})
}

func TestEvacuationsAvoidAHostWhoseLibvirtHangs(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.withMonitors("compute-2")
		s.supervise()
		time.Sleep(2 * time.Minute)
		if _, hosts := s.headline("ctl1"); len(hosts) != 1 || hosts[0].Cause != status.NoLibvirt || hosts[0].Urgency != record.Deferred {
			t.Errorf("status has %+v", hosts)
		}
		s.must(s.fakePower.fenceHost("compute-1"))
		s.awaitAllArrived(6)
		if n := len(s.cloud.Servers("compute-3")); n != 6 {
			t.Errorf("compute-3 has %d instances", n)
		}
	})
}

func TestAHostThatNeverBootsHoldsUpNoRestart(t *testing.T) {
	const dead = "compute-1"
	for name, c := range map[string]struct {
		isMember, hasNoGate bool
		happen              func(s *recoveringSite)
		starts              int
	}{
		"a remote node":  {starts: 1},
		"a full member":  {isMember: true, starts: 1},
		"it has no gate": {hasNoGate: true},
		"it is disarmed": {starts: 1, happen: func(s *recoveringSite) {
			s.must(s.records.Disarm(context.Background(), record.Disarmed{Host: dead, Reason: "repair", Parks: true}))
		}},
		"it has answered a probe": {happen: func(s *recoveringSite) {
			s.setProbeResult(dead, cluster.Reachable)
			time.Sleep(10 * time.Second)
			s.setProbeResult(dead, cluster.Unreachable)
		}},
		"it cannot be probed": {happen: func(s *recoveringSite) { s.setProbeResult(dead, cluster.NotProbed) }},
		"Nova has heard from it": {happen: func(s *recoveringSite) {
			s.must(s.cloud.ChangeHost(dead, novasim.HostChange{Compute: "start"}))
			time.Sleep(time.Minute)
			s.must(s.cloud.ChangeHost(dead, novasim.HostChange{Compute: "kill"}))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.withMonitors()
				var hasFailed atomic.Bool
				options := s.options
				s.options = func(o *fakes) {
					options(o)
					o.GateVersions = func(context.Context) (map[string]string, error) {
						if c.hasNoGate || hasFailed.Load() {
							return nil, nil
						}
						return map[string]string{dead: "0.5.0"}, nil
					}
					o.monitors.OnReport = func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
						if node.Name == dead && hasFailed.Load() {
							return instancemonitor.Report{}, instancemonitor.ErrSilent
						}
						return s.cloud.Monitor(node.Name)
					}
				}
				s.fakePower.computeAtPowerOn = "held"
				s.configure(dead, func(cover *cluster.Cover) { cover.Member = c.isMember })
				s.setNode(dead, cluster.Node{Online: true, Remote: !c.isMember})
				s.supervise()
				id := s.cloud.Servers(dead)[0].ID
				hasFailed.Store(true)
				s.setProbeResult(dead, cluster.Unreachable)
				time.Sleep(3 * time.Second)
				s.must(s.fakePower.fenceHost(dead))
				s.setNode(dead, cluster.Node{Remote: !c.isMember})
				s.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
				time.Sleep(time.Minute)
				if c.happen != nil {
					c.happen(s)
				}
				time.Sleep(6 * time.Minute)
				s.must(s.cloud.Crash(id))
				time.Sleep(3 * time.Minute)
				_, hosts := s.headline("ctl1")
				pages := slices.ContainsFunc(hosts, func(h status.Host) bool { return h.Cause == status.Crashed })
				if got := s.starters(id); len(got) != c.starts || pages != (c.starts == 0) {
					t.Errorf("it is started by %v; status has %+v", got, hosts)
				}
			})
		})
	}
}
