package daemon

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/bmclog"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
)

// withWarnings is a supervisor's state together with what the daemon's other loops have found.
type withWarnings struct {
	*supervisor.Supervisor
	watcher *warnings.Watcher
	bmcLogs *bmclog.Reader
	history History
}

func (d Daemon) withWarnings(s *supervisor.Supervisor, events *eventSinks) withWarnings {
	watcher := warnings.New(warnings.Options{
		Settings: s.Settings, Nova: d.Nova, Site: s.Site, Windows: s.Records.Disarmed, Notes: s.Records,
		StateDir: d.StateDir, Now: s.Now, Log: s.Log,
	})
	return withWarnings{s, watcher, &bmclog.Reader{
		Site: s.Site, ReadLog: readBMCLog, Emit: events.OnBMCLog, StateDir: d.StateDir, Log: s.Log,
	}, events.history}
}

func readBMCLog(ctx context.Context, node string) (bmc.Log, error) {
	config, err := cluster.ReadConfig(ctx)
	if err != nil {
		return bmc.Log{}, err
	}
	return bmc.ReadLog(ctx, config, node)
}

// Status returns the supervisor's entries, and then those of the unstable hosts.
func (s withWarnings) Status() []status.Host {
	return append(s.Supervisor.Status(), s.watcher.Findings().Unstable...)
}

func (s withWarnings) Unread() status.Unread {
	return slices.Concat(s.Supervisor.Unread(), s.watcher.Findings().Unread)
}

func (s withWarnings) Warnings() status.Warnings {
	w := s.watcher.Findings().Warnings
	w.BMCEntries = s.bmcLogs.Entries()
	if err := s.history.Trouble(); err != nil {
		w.History = status.HistoryTrouble{Controller: s.Owner, Error: err.Error()}
	}
	return w
}

// Handle answers a request on the control socket.
func (s withWarnings) Handle(ctx context.Context, r control.Request) control.Response {
	if r.Op != control.OpStatus {
		return s.Supervisor.Handle(ctx, r)
	}
	unread := s.Unread()
	response := s.Supervisor.Handle(ctx, r)
	response.Hosts = append(response.Hosts, s.watcher.Findings().Unstable...)
	response.Unread, response.Warnings = unread, s.Warnings()
	return response
}
