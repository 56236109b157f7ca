package supervisor

import (
	"context"
	"errors"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/shareddisks"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// This file passes on the marks that the instance monitors report, and deletes those of hosts that are gone.

// reportedMarks is the value of hostmonitor.Options.Marks.
func (s *Supervisor) reportedMarks(
	ctx context.Context, hosts []hostmonitor.HostState, isSurvey bool,
) shareddisks.Reports {
	if !isSurvey {
		s.awaitMonitors(ctx)
		return s.guestFindings().Marks
	}
	monitors := shareddisks.Monitors{ByHost: map[string]shareddisks.Monitor{}}
	for _, h := range hosts {
		if h.Connected && h.Service.Host != "" {
			monitors.ByHost[h.Service.Host] = func(ctx context.Context) (instancemonitor.Report, error) {
				return s.AskMonitor(ctx, h)
			}
		}
	}
	return monitors.Reports(ctx)
}

// deleteRetired is the value of guests.Options.DeleteMarks. Each supervisor may delete, since a repetition is harmless.
func (s *Supervisor) deleteRetired(ctx context.Context, abandoned map[string][]string) error {
	ask := s.diskAsker()
	if ask == nil {
		return nil
	}
	services, servicesErr := s.facts.Services(ctx)
	records, recordsErr := s.Records.Query(ctx)
	if err := errors.Join(servicesErr, recordsErr, s.facts.EnsureQuorum(ctx)); err != nil {
		return err
	}
	var errs []error
	for host, writers := range abandoned {
		retired := shareddisks.Retired(writers, services, records)
		if len(retired) == 0 {
			continue
		}
		if _, err := ask(ctx, host, instancemonitor.DiskQuestion{Retired: retired}); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", host, err))
			continue
		}
		s.Log.WithField("host", host).Infof("its monitor deletes the marks of %v, which Nova no longer lists", retired)
	}
	return errors.Join(errs...)
}
