package daemon

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
)

// withWarnings is a supervisor's state together with what a warnings.Watcher has found.
type withWarnings struct {
	*supervisor.Supervisor
	watcher *warnings.Watcher
}

func (d Daemon) withWarnings(s *supervisor.Supervisor) withWarnings {
	return withWarnings{s, warnings.New(warnings.Options{
		Settings: s.Settings, Nova: d.Nova, Site: s.Site, Windows: s.Records.Disarmed, StateDir: d.StateDir, Log: s.Log,
	})}
}

// Status returns the supervisor's entries, and then those of the unstable hosts.
func (s withWarnings) Status() []status.Host {
	return append(s.Supervisor.Status(), s.watcher.Findings().Unstable...)
}

func (s withWarnings) Unread() status.Unread {
	return slices.Concat(s.Supervisor.Unread(), s.watcher.Findings().Unread)
}

func (s withWarnings) Warnings() status.Warnings { return s.watcher.Findings().Warnings }

// Handle answers a request on the control socket.
func (s withWarnings) Handle(ctx context.Context, r control.Request) control.Response {
	if r.Op != control.OpStatus {
		return s.Supervisor.Handle(ctx, r)
	}
	unread := s.Unread()
	response := s.Supervisor.Handle(ctx, r)
	found := s.watcher.Findings()
	response.Hosts = append(response.Hosts, found.Unstable...)
	response.Unread, response.Warnings = unread, found.Warnings
	return response
}
