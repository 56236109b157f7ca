package supervisor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostnetwork"
)

// This file keeps instances off a host that has returned from a fencing without its network agent.

func (s *Supervisor) newNetworkWatcher() *hostnetwork.Watcher {
	return hostnetwork.New(hostnetwork.Options{
		Nova: s.Nova, Records: s.facts.CachedRecords, IsOurs: s.isOurHost, Enable: s.enableWithNetwork,
		Now: s.Now, Log: s.Log,
	})
}

// isOurHost reports whether a host, by its name in Nova, is a node of the cluster. Without a cluster, all hosts count.
// The census may have the node under the short name of a service that a renaming has left.
func (s *Supervisor) isOurHost(host string) bool {
	isHost := func(name string) bool { return hostname.Matches(name, host) }
	return s.monitor == nil || slices.ContainsFunc(s.account().Census.Names, isHost)
}

// enableWithNetwork enables a host that awaits its network.
func (s *Supervisor) enableWithNetwork(ctx context.Context, host string) error {
	if err := s.facts.EnsureQuorum(ctx); err != nil {
		return err
	}
	services, err := s.Nova.Services(ctx)
	isDue := func(one nova.Service) bool { return one.Host == host && one.MayEnable(nova.NetworkIsBack) }
	n := slices.IndexFunc(services, isDue)
	if err != nil || n < 0 {
		return err
	}
	inMaintenance, err := s.readMaintenance(ctx, services[n:n+1])
	if err != nil || len(inMaintenance) > 0 { // the disabler replaces the reason
		return err
	}
	s.Log.WithField("host", host).Info("Neutron no longer has the host's network agent as dead: enabling the host in Nova")
	if err := s.Nova.Enable(ctx, services[n]); err != nil {
		return err
	}
	_, err = s.Nova.Services(ctx) // for status
	return err
}

// mustAwaitNetwork reports whether the claimed host stays disabled for its network agent. That takes evidence, and a
// supervisor that will enable the host later, which none does for a host outside of the cluster.
func (c *claim) mustAwaitNetwork(host string) bool {
	if c.s.networks == nil || c.stored().Request == record.RequestAdmit {
		return false
	}
	ctx, cancel := context.WithTimeout(c.ctx, hostnetwork.ListTimeout)
	defer cancel()
	if c.s.monitor != nil && c.s.monitor.AwaitFirstPoll(ctx) == nil && !c.s.isOurHost(host) {
		return false
	}
	agents, err := c.s.Nova.NetworkAgents(ctx)
	if err != nil && !nova.IsDenied(err) {
		c.log.Warnf("%v; the host is enabled without that check", err)
	}
	return err == nil && agents.LacksNetwork(host)
}

// withNetworkFindings adds the hosts without a network to the entries of status. One that has kept its record, because
// guests are down, has both texts.
func (s *Supervisor) withNetworkFindings(hosts []status.Host) []status.Host {
	if s.networks == nil {
		return hosts
	}
	entries := s.networks.Entries()
	for n, h := range hosts {
		if h.Phase != record.Returning || h.WaitingFor == "" {
			continue
		}
		for _, e := range status.Named(entries, h.Host) {
			hosts[n].WaitingFor = record.Steps(h.WaitingFor, e.WaitingFor)
		}
	}
	return status.WithUnprotected(hosts, entries)
}
