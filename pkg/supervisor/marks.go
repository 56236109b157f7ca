package supervisor

import (
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/sharing"
)

// This file passes on the marks that the instance monitors report, and deletes those of hosts that are gone.

func (s *Supervisor) newSharingKeeper() *sharing.Keeper {
	return &sharing.Keeper{
		Store: s.Records, Changes: s.Changes, Nova: s.Nova, Monitors: s.monitors, EnsureQuorum: s.facts.EnsureQuorum,
		Site: func() sharing.Site {
			services, _ := s.listing.get()
			return sharing.Site{Reports: s.guestFindings().Marks, Services: services, Records: s.facts.CachedRecords()}
		},
		Now: s.Now, Log: s.Log,
	}
}

// keepSharing runs the sharing.Keeper from the monitors' first reports on.
func (s *Supervisor) keepSharing(ctx context.Context) {
	s.awaitMonitors(ctx)
	s.sharing.Run(ctx)
}

// knownGroup is the value of evacuate.Disks.KnownGroup.
func (s *Supervisor) knownGroup(ctx context.Context, host string) ([]string, error) {
	known, err := s.sharing.Read(ctx)
	return known.Of(host), err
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
	if !isSurvey {
		s.awaitMonitors(ctx)
		return s.guestFindings().Marks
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

// deleteRetired is the value of guests.Options.DeleteMarks. Each supervisor may delete, since a repetition is harmless.
func (s *Supervisor) deleteRetired(ctx context.Context, abandoned map[string][]string) error {
	services, servicesErr := s.facts.Services(ctx)
	records, recordsErr := s.Records.Query(ctx)
	if err := errors.Join(servicesErr, recordsErr, s.facts.EnsureQuorum(ctx)); err != nil {
		return err
	}
	var errs []error
	for host, writers := range abandoned {
		retired := disks.Retired(writers, services, records)
		if len(retired) == 0 {
			continue
		}
		if _, err := s.monitors.Disks(ctx, host, instancemonitor.DiskQuestion{Retired: retired}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
			continue
		}
		s.Log.WithField("host", host).Infof("its monitor deletes the marks of %v, which Nova no longer lists", retired)
	}
	return errors.Join(errs...)
}
