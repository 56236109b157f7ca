package main

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"uuid"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// labNode is the directory of a node in the lab.
type labNode string

// machine has the UUID in the file machine-uuid, or else that of the node's BMC. A boot is one run of the node's init.
func (n labNode) machine() instancemonitor.Machine {
	m := monitor.ReadMachine(filepath.Join(string(n), "machine-uuid"), "")
	if m.UUID == "" {
		m = monitor.ReadMachine(filepath.Join(string(n), "bmc-uuid"), "")
	}
	if init, err := os.ReadFile(filepath.Join(string(n), "pid")); err == nil {
		sum := sha256.Sum256(init)
		m.BootID = uuid.UUID(sum[:]).String()
	}
	return m
}
