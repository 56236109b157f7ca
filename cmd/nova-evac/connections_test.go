package main

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config"
)

func TestSupervisorHasABrokerOnlyWithFiles(t *testing.T) {
	for _, files := range [][]string{nil, {"/etc/nova/nova.conf"}} {
		options := connections{cfg: config.Config{TransportURLFiles: files}}.supervisorOptions("ctl1", nil)
		if (options.Broker != nil) != (files != nil) {
			t.Errorf("with the files %q, the broker is %v", files, options.Broker)
		}
	}
}
