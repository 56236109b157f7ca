package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file is what an operator's command does in Nova. Nova may be down, so no error of its ends the command.

const (
	// NovaTimeout limits each step of the command in Nova.
	NovaTimeout = 30 * time.Second
	// novaConcurrency is the number of hosts that a step handles concurrently.
	novaConcurrency = 8
)

// Nova is the part of the Nova API that a Command uses.
type Nova interface {
	Services(ctx context.Context) ([]nova.Service, error)
	Disable(ctx context.Context, service nova.Service, reason string) error
	Enable(ctx context.Context, service nova.Service) error
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	AllocationsOn(ctx context.Context, host string) ([]string, error)
}

// InNova is what a command has achieved and found in Nova for one host.
type InNova struct {
	// Service is the host's service before the command's last change to it. It is valid if Err is nil.
	Service nova.Service
	// Err is why the host could not be disabled or enabled.
	Err error
	// Running are the instances that have a guest on the host, and Arriving those that Nova is moving to it or building
	// there. GuestsErr is why they may be incomplete.
	Running, Arriving []nova.Server
	GuestsErr         error

	name string // of the host's window
}

// eachService calls do concurrently with the service of each host, which is named as its window is.
func (m Command) eachService(
	ctx context.Context, hosts []string, do func(ctx context.Context, host *InNova),
) map[string]InNova {
	ctx, cancel := context.WithTimeout(ctx, NovaTimeout)
	defer cancel()
	results := make([]InNova, len(hosts))
	coverage, err := m.Coverage(ctx)
	var directory hostname.Directory
	if err == nil {
		directory, err = m.listServices(ctx)
	}
	group := parallel.Limited(novaConcurrency)
	for n, host := range hosts {
		match := directory.RanAt(coverage.PlugOf(host), m.Now())
		results[n].Service, results[n].name = match.Service, host
		switch {
		case err != nil:
			results[n].Err = err
		case match.State != hostname.Unique:
			results[n].Err = match.Err()
		case match.Service.Partial:
			results[n].Err = fmt.Errorf("the cell of %s is down", match.Service.Host)
		default:
			group.Go(func() { do(ctx, &results[n]) })
		}
	}
	group.Wait()
	byHost := map[string]InNova{}
	for n, host := range hosts {
		byHost[host] = results[n]
	}
	return byHost
}

func (m Command) listServices(ctx context.Context) (hostname.Directory, error) {
	if m.NovaErr != nil {
		return hostname.Directory{}, m.NovaErr
	}
	services, err := m.Nova.Services(ctx)
	return m.Directory(services), err
}

func (m Command) disable(ctx context.Context, host *InNova) {
	if host.Service.MayReplace(nova.BeginMaintenance) && !m.awaitsForcedDown(ctx, host) {
		host.Err = m.Nova.Disable(ctx, host.Service, nova.MaintenanceReason)
	}
}

func (m Command) enable(ctx context.Context, host *InNova) {
	if host.Service.MayEnable(nova.EndMaintenance|nova.EndDrain) && !m.awaitsForcedDown(ctx, host) {
		host.Err = m.Nova.Enable(ctx, host.Service)
	}
}

// findGuests sets Running and Arriving. A host that is forced down was fenced, and has no guests.
func (m Command) findGuests(ctx context.Context, host *InNova) {
	if host.Service.ForcedDown {
		return
	}
	// Allocations come first: an instance that arrives between the two queries is then in both, and not in neither.
	allocated, allocationsErr := m.Nova.AllocationsOn(ctx, host.Service.Host)
	servers, serversErr := m.Nova.Servers(ctx, host.Service.Host)
	if serversErr != nil {
		host.GuestsErr = serversErr
		return
	}
	listed := map[string]bool{}
	for _, i := range servers {
		listed[i.ID] = true
		if i.HasGuest() {
			host.Running = append(host.Running, i)
		} else if i.TaskState == "spawning" || i.VMState == "building" || i.Starting() {
			host.Arriving = append(host.Arriving, i)
		}
	}
	host.GuestsErr = allocationsErr
	// The scheduler sets room aside on the destination of every kind of move, before any record names that host.
	for _, id := range slices.DeleteFunc(allocated, func(id string) bool { return listed[id] }) {
		switch i, err := m.Nova.Server(ctx, id); {
		case errors.Is(err, nova.ErrNotFound): // the ID is a migration's, or the instance was deleted
		case err != nil:
			host.GuestsErr = err
		case i.Busy():
			host.Arriving = append(host.Arriving, i)
		}
	}
}
