package supervisor_test

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// verifyingSite has supervisors that verify, and six instances that wait for compute-1 if it fails.
type verifyingSite struct {
	*recoveringSite
	// noAgentList is true while Neutron fails to list its agents.
	noAgentList atomic.Bool
}

type failingAgentList struct {
	supervisor.Nova
	s *verifyingSite
}

func (n failingAgentList) NetworkAgents(ctx context.Context) (nova.NetworkAgents, error) {
	if n.s.noAgentList.Load() {
		return nil, nova.Refusal("list the network agents", http.StatusServiceUnavailable, nil)
	}
	return n.Nova.NetworkAgents(ctx)
}

func newVerifyingSite(t *testing.T, test func(s *verifyingSite), configure ...func(*novasim.Config)) {
	t.Helper()
	newMaintainedSite(t, func(plain *recoveringSite) {
		s, options := &verifyingSite{recoveringSite: plain}, plain.options
		s.options = func(o *fakes) {
			options(o)
			o.Nova = failingAgentList{o.Nova, s}
			o.VerifyTimeout = 3 * time.Minute
			o.Policy.Rules.Instances = []rules.Rule{{Action: rules.Leave, What: rules.All}}
		}
		test(s)
	}, configure...)
}

func (s *site) setNetworkAgent(runs bool) {
	s.changeHost("compute-1", novasim.HostChange{NetworkAgent: &runs})
}

// returnWithoutNetwork has compute-1 fenced, and waits until it is back without its network agent.
func (s *site) returnWithoutNetwork() {
	s.Helper()
	s.setNetworkAgent(false)
	time.Sleep(2 * time.Minute)
	s.must(s.fakePower.fenceHost("compute-1"))
	s.expectReason(15*time.Minute, "compute-1", nova.NoNetworkReason)
}

// expectFindings fails unless every controller has so many findings about the guests that were started on compute-1.
func (s *site) expectFindings(want int, cause verify.Cause) {
	s.Helper()
	for node := range s.running {
		headline, hosts := s.headline(node)
		got := 0
		for _, h := range hosts {
			for _, f := range h.Arrivals.Findings {
				if h.Host == "compute-1" && f.Cause == cause {
					got++
				}
			}
		}
		if got != want || strings.HasPrefix(headline, "Nothing to do") != (want == 0) {
			s.Errorf("%s: got %d findings, want %d: %s", node, got, want, headline)
		}
	}
}

func TestAFencedHostWithoutItsNetworkStaysDisabled(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.supervise()
		s.returnWithoutNetwork()
		s.expectGuests(true, s.guests()...)
		s.expectListed("compute-1 unprotected no_network")
		s.expectFindings(6, verify.NoPackets)

		s.endSupervisors()
		s.supervise()
		s.expectListed("compute-1 unprotected no_network")
		s.expectFindings(6, verify.NoPackets)

		s.setNetworkAgent(true)
		s.expectReason(40*time.Second, "compute-1", "")
		time.Sleep(3 * time.Minute)
		s.expectListed()
		if stored, _ := verify.Load(s.Context(), s.records); len(stored) > 0 {
			s.Errorf("got the stored verifications %+v, want none", stored)
		}
	})
}

func TestAHostWithoutItsNetworkIsEnabledOnlyOnEvidenceOrAdmit(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.supervise()
		s.returnWithoutNetwork()
		s.noAgentList.Store(true)
		s.expectReason(2*time.Minute, "compute-1", nova.NoNetworkReason)
		s.noAgentList.Store(false)
		s.must(s.fakePower.fenceHost("compute-1"))
		s.expectReason(15*time.Minute, "compute-1", nova.NoNetworkReason)

		s.must(s.operator().Admit(s.Context(), "compute-1"))
		s.expectReason(3*time.Minute, "compute-1", "")
		s.expectListed("compute-1 unprotected no_network")
	})
}

func TestAHostWhoseGuestsAreDownAlsoShowsThatItLacksItsNetwork(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.supervise()
		s.changeHost("compute-1", novasim.HostChange{StartFault: new("no storage")})
		s.returnWithoutNetwork()
		_, hosts := s.headline("ctl1")
		if len(hosts) != 1 || hosts[0].Failed == 0 || !strings.Contains(hosts[0].WaitingFor, "network agent") {
			s.Errorf("got %+v, want guests that are down, and the network agent", hosts)
		}
	})
}

func TestAHostReturnsToServiceIfNeutronDoesNotAnswer(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.supervise()
		s.setNetworkAgent(false)
		time.Sleep(2 * time.Minute)
		s.noAgentList.Store(true)
		s.must(s.fakePower.fenceHost("compute-1"))
		s.expectReason(15*time.Minute, "compute-1", "")
	})
}

// Nobody watches such a host afterwards, so it would stay disabled for good.
func TestAHostOutsideOfTheClusterDoesNotAwaitItsNetwork(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		delete(s.config.Nodes, "compute-1")
		s.supervise()
		s.setNetworkAgent(false)
		time.Sleep(2 * time.Minute)
		s.must(s.fakePower.fenceHost("compute-1"))
		s.expectReason(15*time.Minute, "compute-1", "")
	})
}

// compute-1 was renamed, and Nova still lists its old service. rack-1 belongs to another cluster.
func TestAllHostsOfTheClusterAreEnabledWhoseNetworkIsBack(t *testing.T) {
	reasons := map[string]string{"compute-1.x.org": "", "compute-2": "", "compute-3": "", "rack-1": nova.NoNetworkReason}
	newVerifyingSite(t, func(s *verifyingSite) {
		for host := range reasons {
			s.must(s.cloud.SetService(host, nova.ServiceChange{Status: new("disabled"), DisabledReason: new(nova.NoNetworkReason)}))
		}
		s.supervise()
		time.Sleep(time.Minute)
		for host, want := range reasons {
			s.expectReason(0, host, want)
		}
	}, func(c *novasim.Config) { c.Hosts = append(c.Hosts, "compute-1.x.org", "rack-1") })
}

func TestAMaintenanceKeepsAHostDisabledWhoseNetworkReturns(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.supervise()
		s.returnWithoutNetwork()
		s.setMaintenance("compute-1", true)
		s.setNetworkAgent(true)
		s.expectReason(2*time.Minute, "compute-1", nova.MaintenanceReason)
	})
}

func TestARebootedHostIsReportedOnlyWithoutItsNetwork(t *testing.T) {
	for _, hasAgent := range []bool{true, false} {
		newVerifyingSite(t, func(s *verifyingSite) {
			s.supervise()
			s.setNetworkAgent(hasAgent)
			s.reboot("compute-1", 30*time.Second) // Neutron notices later
			s.expectReason(9*time.Minute, "compute-1", "")
			s.expectGuests(true, s.guests()...)
			if hasAgent {
				s.expectListed()
				return
			}
			s.expectListed("compute-1 unprotected no_network")
			s.expectFindings(6, verify.NoPackets)
		})
	}
}

func TestARestartedGuestIsVerified(t *testing.T) {
	newVerifyingSite(t, func(s *verifyingSite) {
		s.withMonitors()
		s.supervise()
		s.changeHost("compute-1", novasim.HostChange{Uplink: new(false)})
		for _, id := range s.guests() {
			s.must(s.cloud.Crash(id))
			time.Sleep(time.Second)
		}
		time.Sleep(10 * time.Minute)
		s.expectFindings(6, verify.NoPackets)
		if n, err := s.operator().Dismiss(s.Context(), s.records, "compute-1"); n != 6 || err != nil {
			s.Errorf("dismissed: got %d, %v, want 6", n, err)
		}
		time.Sleep(3 * time.Minute)
		s.expectListed()
	})
}
