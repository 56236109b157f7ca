// Command fakemonitor is the instance monitor of a fake hypervisor: fakemonitor KEY_FILE STATE_PATH. It runs the
// product's server and remover, and reads the files of nova/py/labdrv.py in the place of libvirt and Ceph. It has to
// run in the network namespace of its node.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

func main() {
	log := logrus.NewEntry(logrus.StandardLogger())
	if len(os.Args) != 3 {
		log.Fatal("usage: fakemonitor KEY_FILE STATE_PATH")
	}
	listener, err := net.Listen("tcp", ":"+instancemonitor.Port)
	if err != nil {
		log.Fatal(err)
	}
	ctx, keyFile, statePath := context.Background(), os.Args[1], os.Args[2]
	host := filepath.Base(statePath)
	guests, disks := hypervisor{statePath, log}, newPool(statePath)
	remover := monitor.NewRemover(ctx, monitor.RemoverOptions{
		Hypervisor: guests, Host: func() string { return host }, Now: time.Now, Log: log})
	server := monitor.Server{KeyFile: keyFile, Domains: guests.Domains, Marks: disks.marks,
		Answer: disks.answer, Guests: remover.Answer, OnSilence: disks.onSilence, Log: log}
	server.PanicLog = func() instancemonitor.PanicLog { return instancemonitor.LogsPanics } // as kill-node.sh has it
	server.Machine = labNode(filepath.Join(filepath.Dir(keyFile), "nodes", host)).machine
	go func() { log.Fatal(disks.writeMarks()) }()
	log.Fatal(server.Serve(ctx, listener))
}

// readByInstance reads one of the driver's files. The driver creates it with the host's first instance.
func readByInstance[T any](file string) (all map[string]T, err error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &all)
	return all, err
}
