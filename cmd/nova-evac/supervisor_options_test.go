package main

import (
	"path/filepath"
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/supervisor"
)

// instance_monitor=yes with a records file is only a warning.
func TestSupervisorOnAFileLeavesTheMonitorsOut(t *testing.T) {
	b, err := openBackend(filepath.Join(t.TempDir(), "records"))
	if err != nil {
		t.Fatal(err)
	}
	conn := connections{backend: b}
	conn.cfg.Supervisor.InstanceMonitor = true
	s := supervisor.New(conn.supervisorOptions("ctl1", logrus.NewEntry(logrus.New())))
	if s.Without&supervisor.AskingMonitors == 0 {
		t.Error("it asks the instance monitors")
	}
}
