package supervisor

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmcproof"
	"github.com/nova-evac/nova-evac/pkg/supervisor/detection"
	"github.com/nova-evac/nova-evac/pkg/supervisor/earshot"
	"github.com/nova-evac/nova-evac/pkg/supervisor/guests"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostnetwork"
	"github.com/nova-evac/nova-evac/pkg/supervisor/parking"
	"github.com/nova-evac/nova-evac/pkg/supervisor/verifier"
)

// This file creates the loops. Only wire calls these constructors.

func (s *Supervisor) newMonitor() *hostmonitor.Monitor {
	o := hostmonitor.Options{
		State: s.facts, Records: s.Records, Nova: s.Nova, Cluster: s.Cluster, Health: s.Health,
		WhyNotMovable: s.WhyNotMovable, AbsenceTimeout: s.AbsenceTimeout, Observer: s.Observer,
		FindDisks: s.newDiskFinder(), WatchesDisks: s.does(FindingDisks), LastWrites: s.findings.LastWrites,
		Marks: s.reportedMarks,
		Unparked: func() []string {
			if !s.does(Parking) {
				return nil
			}
			return s.keeper.Unparked()
		},
		Fence: func(ctx context.Context, node string) error {
			_, err := Fence(ctx, s.Cluster, s.facts.ViewNow, node)
			return err
		},
		Ban: s.Cluster.BanRemote, GuardHolds: s.guard.Holds, GuardWouldHold: s.guard.WouldHold,
		Machine: s.Machine, Now: s.Now, Log: s.Log,
	}
	if s.does(Recovering) {
		o.Recovery = s.Cluster
	}
	return hostmonitor.New(o)
}

// newDiskFinder returns the value of hostmonitor.Options.FindDisks.
func (s *Supervisor) newDiskFinder() func(context.Context, finder.Request) (finder.Findings, error) {
	troubles := &finder.Finder{Nova: s.Nova, Policy: s.Policy, Now: s.Now}
	return func(ctx context.Context, r finder.Request) (finder.Findings, error) {
		known, readErr := s.sharing.Known(ctx)
		r.Known = known
		found, err := troubles.Find(ctx, r)
		found.IsComplete = found.IsComplete && readErr == nil
		return found, errors.Join(readErr, err)
	}
}

// reportedMarks is the value of hostmonitor.Options.Marks.
func (s *Supervisor) reportedMarks(
	ctx context.Context, hosts []hostmonitor.HostState, isSurvey bool,
) disks.Reports {
	if !s.does(AskingMonitors) {
		return nil
	}
	if !isSurvey {
		s.findings.AwaitMonitors(ctx)
		return s.findings.OfGuests().Marks
	}
	// A survey has no account yet, in which the supervisor's own client would look the hosts up.
	var witnesses disks.Witnesses
	var nodes []instancemonitor.Node
	for _, h := range hosts {
		if h.Connected && h.Service.Host != "" {
			witnesses.Hosts, nodes = append(witnesses.Hosts, h.Service.Host), append(nodes, h.MonitorNode())
		}
	}
	witnesses.Monitors = s.ConnectMonitors(instancemonitor.Among(nodes))
	return witnesses.Reports(ctx)
}

func (s *Supervisor) newKeeper() *parking.Keeper {
	return parking.NewKeeper(parking.Options{
		State: s.facts, Cluster: s.Cluster, Disarmings: s.Records, Notes: s.Records, Coverage: s.Cluster.Coverage,
		Fencings: s.Cluster.Fencings, Lists: s.Cluster, AnnouncesDepartures: s.gates.Has,
		Now: s.Now, Log: s.Log,
	})
}

func (s *Supervisor) newDisabler() *parking.Disabler {
	return parking.NewDisabler(parking.DisablerOptions{
		Nova: s.Nova, LastRoster: s.findings.Roster, ReadRoster: s.readRoster, Directory: s.facts.Directory,
		LastRecords: s.facts.CachedRecords, EnsureQuorum: s.facts.EnsureQuorum, Now: s.Now, Log: s.Log,
	})
}

func (s *Supervisor) newGuestWatcher() *guests.Watcher {
	marks := guests.MarkDeleter{
		Services: s.facts.Services, Records: s.Records, EnsureQuorum: s.facts.EnsureQuorum, Monitors: s.monitors, Log: s.Log,
	}
	return guests.New(guests.Options{
		State:    guestHosts{s.facts, s.findings.Account, s.gates.Has, s.vetoes.Read},
		Monitors: s.monitors, Nova: s.Nova, Rules: s.Policy.Rules.Restarts, MayLackMonitors: !s.ExpectsMonitors(),
		HangRules: s.Policy.Rules.Hangs, BetterSupervisor: s.findings.BetterSupervisor,
		OnStart: s.verifyStart, DeleteMarks: marks.Delete, Observer: s.Observer, Now: s.Now, Log: s.Log,
	})
}

func (s *Supervisor) newVerifier() *verifier.Verifier {
	return verifier.New(verifier.Options{
		State: s.facts, Store: s.Records, Services: s.Nova.Services, Nova: s.Nova,
		Timeout: s.VerifyTimeout, Rules: s.Policy.Rules,
		Prover: s.prover, StorageOf: s.proofs.StorageToProve, Reset: s.inspector.ResetArrival,
		OnResults: func(all []verify.Verification) {
			s.findings.OnVerifications(all)
			s.Observer.OnVerifications(all)
		},
		OnRestartWorks: s.Observer.OnRestartWorks,
		Now:            s.Now, Log: s.Log,
	})
}

func (s *Supervisor) newComparer() *earshot.Comparer {
	return &earshot.Comparer{
		Node: s.Owner, Lists: s.Cluster, Reports: func() disks.Reports { return s.findings.OfGuests().Marks },
		View: s.facts.Views.Last, Now: s.Now, Log: s.Log,
	}
}

func (s *Supervisor) newBMCProver() *bmcproof.Prover {
	return &bmcproof.Prover{
		Node: s.Owner, Site: func() bmcproof.Site { return s.findings.ForBMCs(s.Changes()) }, Cluster: s.BMCs,
		Monitors: s.monitors, EnsureQuorum: s.facts.EnsureQuorum, Now: s.Now, Log: s.Log,
	}
}

func (s *Supervisor) newDetector() *detection.Detector {
	return detection.New(detection.Options{
		Controller: s.Owner, Nodes: s.findings.MonitorNodes, Connect: s.monitors.Keepalive, Cluster: s.Connections,
		HasSaidOn: func(node string) bool { return s.findings.BMCStanding(node).HasSaidOn }, Log: s.Log,
	})
}

func (s *Supervisor) newNetworkWatcher() *hostnetwork.Watcher {
	enabler := hostnetwork.Enabler{
		Nova: s.Nova, EnsureQuorum: s.facts.EnsureQuorum, ReadMaintenance: s.readMaintenance, Log: s.Log,
	}
	return hostnetwork.New(hostnetwork.Options{
		Nova: s.Nova, Records: s.facts.CachedRecords, IsOurs: s.findings.IsOurs, Enable: enabler.Enable,
		Now: s.Now, Log: s.Log,
	})
}
