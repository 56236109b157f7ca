package vetoes

import (
	"context"
	"errors"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
	"github.com/nova-evac/nova-evac/test/support/onecontroller"
)

// site has a Reader, and all that it asks about compute-1.
type site struct {
	*onecontroller.Site
	reader     *Reader
	record     record.Record
	account    hostmonitor.Account
	windows    []record.Disarmed
	connection cluster.Connection

	repairErr, windowsErr, coverageErr error
	hasMissedChange                    bool
}

func onSite(t *testing.T, name string, test func(s *site)) {
	onecontroller.Run(t, name, func(plain *onecontroller.Site) {
		s := &site{Site: plain, record: onecontroller.Fenced("compute-1")}
		s.reader = &Reader{
			Facts: s.Facts, Findings: s, Windows: s, Cluster: s, ChecksConnections: true,
			Disarmed:       func(context.Context) ([]record.Disarmed, error) { return s.windows, s.windowsErr },
			OnMissedChange: func() { s.hasMissedChange = true },
		}
		test(s)
	})
}

func (s *site) Account() hostmonitor.Account { return s.account }

func (s *site) RepairWindow(context.Context, record.Record) (record.MaintenanceNote, error) {
	return record.MaintenanceNote{}, s.repairErr
}

func (s *site) Coverage(context.Context) (cluster.Coverage, error) {
	return cluster.Coverage{Nodes: map[string]cluster.Cover{"compute-1": {Connection: s.connection}}}, s.coverageErr
}

func monitored(v permit.Vetoes) func(*site) {
	return func(s *site) { s.account.Vetoes = map[string]permit.Vetoes{"compute-1": v} }
}

func disarmed(host string) func(*site) {
	return func(s *site) { s.windows = []record.Disarmed{{Host: host}} }
}

func inStandby(node string) func(*site) {
	return func(s *site) { s.Cluster.Nodes[node] = cluster.Node{Remote: true, Standby: true} }
}

func TestReaderKnowsWhoPowersAHostOn(t *testing.T) {
	for name, c := range map[string]struct {
		change                   func(*site)
		want                     permit.Vetoes
		controlsPower, canReturn bool
	}{
		"nobody objects":             {func(*site) {}, permit.None, true, true},
		"it is disarmed":             {monitored(permit.Disarmed), permit.Disarmed, false, false},
		"its connection is stopped":  {monitored(permit.ConnectionStopped), permit.ConnectionStopped, false, false},
		"it is disabled in Nova":     {monitored(permit.Disabled), permit.Disabled, true, false},
		"it is in standby":           {inStandby("compute-1"), permit.Standby, false, false},
		"another host is in standby": {inStandby("compute-2"), permit.None, true, true},
		"its standby has just ended": {monitored(permit.Standby), permit.None, true, true},
		"power_on=never":             {func(s *site) { s.reader.Settings.KeepOff = true }, permit.KeepOff, false, false},
		"it is held":                 {func(s *site) { s.record.Hold = record.HeldByOperator }, permit.Held, false, false},
		"it is no node":              {func(s *site) { delete(s.Cluster.Nodes, "compute-1") }, permit.None, false, false},
		"it has not booted":          {func(s *site) { s.record.NoBoot, s.record.Gen = 1, 2 }, permit.None, true, false},
		"it is admitted in standby": {func(s *site) {
			inStandby("compute-1")(s)
			s.record.Request = record.RequestAdmit
		}, permit.None, true, true},
	} {
		onSite(t, name, func(s *site) {
			c.change(s)
			s.Look()
			got, controlsPower, canReturn := s.reader.Of(s.record), s.reader.ControlsPower(s.record), s.reader.CanReturn(s.record)
			if got != c.want || controlsPower != c.controlsPower || canReturn != c.canReturn {
				s.Errorf("got %q, ControlsPower %v and CanReturn %v; want %q, %v and %v",
					got, controlsPower, canReturn, c.want, c.controlsPower, c.canReturn)
			}
		})
	}
}

func TestReadFindsAVetoThatTheMonitorHasMissed(t *testing.T) {
	failure := errors.New("no answer")
	for name, c := range map[string]struct {
		change func(*site)
		want   permit.Vetoes
		err    error
	}{
		"nobody objects":              {change: func(*site) {}},
		"its window has ended":        {change: monitored(permit.Disarmed)},
		"it is disarmed":              {change: disarmed("compute-1"), want: permit.Disarmed},
		"another host is disarmed":    {change: disarmed("compute-2")},
		"its connection is stopped":   {change: func(s *site) { s.connection.Stopped = true }, want: permit.ConnectionStopped},
		"connections are not checked": {change: func(s *site) { s.connection.Stopped, s.reader.ChecksConnections = true, false }},
		"a lost window stays lost":    {change: func(s *site) { s.repairErr = failure }, err: failure},
		"the windows are unread":      {change: func(s *site) { s.windowsErr = failure }, err: failure},
		"the connection is unread":    {change: func(s *site) { s.coverageErr = failure }, err: failure},
	} {
		onSite(t, name, func(s *site) {
			c.change(s)
			got, err := s.reader.Read(s.Context(), s.record, "compute-1")
			if got != c.want || !errors.Is(err, c.err) || s.hasMissedChange != (c.want != permit.None) {
				s.Errorf("got %q and %v, want %q and %v; the monitor is told: %v", got, err, c.want, c.err, s.hasMissedChange)
			}
		})
	}
}

func TestReadOfHostFindsTheNodeOfAHostInNova(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		want   permit.Vetoes
	}{
		"under the same name": {inStandby("compute-1"), permit.Standby},
		"not another node":    {inStandby("compute-2"), permit.None},
		"through a host map": {func(s *site) {
			delete(s.Cluster.Nodes, "compute-1")
			inStandby("node-a")(s)
			s.account.Plugs = map[string]string{"node-a": "compute-1"}
		}, permit.Standby},
		"or its window outside the cluster": {func(s *site) {
			delete(s.Cluster.Nodes, "compute-1")
			disarmed("compute-1")(s)
		}, permit.Disarmed},
	} {
		onSite(t, name, func(s *site) {
			c.change(s) // the cached view lacks it
			if got, err := s.reader.ReadOfHost(s.Context(), "compute-1"); got != c.want || err != nil {
				s.Errorf("got %q and %v, want %q", got, err, c.want)
			}
		})
	}
}
