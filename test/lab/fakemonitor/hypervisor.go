package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// shutdownTime is how long a guest takes to obey its power button.
const shutdownTime = 2 * time.Second

// hypervisor implements monitor.Hypervisor. Only a nova-compute that runs can change a domain.
type hypervisor struct {
	statePath string
	log       *logrus.Entry
}

// domain is an entry of the driver's guests.json.
type domain struct {
	Started float64
	// State is Nova's power state.
	State int
	Cut   bool
}

func (d domain) state() instancemonitor.State {
	const running, paused = 1, 3 // in nova/compute/power_state.py
	switch {
	case d.Cut:
	case d.State == running:
		return instancemonitor.Running
	case d.State == paused:
		return instancemonitor.Paused
	}
	return instancemonitor.ShutOff
}

func (h hypervisor) read() (map[string]domain, error) {
	return readByInstance[domain](filepath.Join(h.statePath, "guests.json"))
}

func (h hypervisor) Domains(context.Context) (domains []instancemonitor.Domain, err error) {
	all, err := h.read()
	for id, d := range all {
		domains = append(domains, instancemonitor.Domain{ID: id, State: d.state()})
	}
	return domains, err
}

func (h hypervisor) Inspect(_ context.Context, id string) (monitor.Inspection, error) {
	all, err := h.read()
	if err != nil {
		return monitor.Inspection{}, err
	}
	d, exists := all[id]
	if !exists {
		return monitor.Inspection{}, monitor.ErrNoDomain
	}
	return monitor.Inspection{Created: time.Unix(int64(d.Started), 0).UTC(), State: d.state()}, nil
}

func (hypervisor) CheckAccess(context.Context) error { return nil }

// PressPowerButton is ignored by one guest in sixteen.
func (h hypervisor) PressPowerButton(ctx context.Context, id string) error {
	pressed, err := h.Inspect(ctx, id)
	if err != nil || strings.HasSuffix(id, "0") {
		return err
	}
	time.AfterFunc(shutdownTime, func() {
		ctx := context.WithoutCancel(ctx)
		if current, err := h.Inspect(ctx, id); err != nil || current != pressed {
			return
		}
		if err := h.Destroy(ctx, id); err != nil {
			h.log.Errorf("shut the guest of %s down: %v", id, err)
		}
	})
	return nil
}

func (h hypervisor) Destroy(ctx context.Context, id string) error { return h.order(ctx, id, "destroy") }

func (h hypervisor) Undefine(ctx context.Context, id string) error {
	return h.order(ctx, id, "undefine")
}

// order has the driver carry out a command, and waits for that.
func (h hypervisor) order(ctx context.Context, id, command string) error {
	file := filepath.Join(h.statePath, "virsh", id+"."+command)
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		return err
	}
	for loop.Sleep(ctx, 100*time.Millisecond) {
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	return errors.Join(context.Cause(ctx), os.Remove(file)) // a late command could meet the next guest
}
