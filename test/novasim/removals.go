package novasim

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file runs the instance monitor's real Remover on the hosts' hypervisors, and notes what that does to guests.

const (
	// IgnoresPowerButton is the shutdown time of a guest that never obeys.
	IgnoresPowerButton = time.Duration(math.MaxInt64)
	// defaultShutdownTime is that of the other guests.
	defaultShutdownTime = 5 * time.Second
)

// SetShutdownTime sets how long an instance's guests take to obey their power button. The default is five seconds.
func (c *Cloud) SetShutdownTime(id string, d time.Duration) error {
	defer c.lock()()
	i, err := c.instance(id)
	if err == nil {
		i.shutdownTime = d
	}
	return err
}

// Removal is a monitor's attempt to end one guest.
type Removal struct {
	Instance, Host string
	// Created is the guest's creation time, and StartedBy the event that had started it.
	Created   time.Time
	StartedBy Cause
	// Began is when a monitor first touched the guest. Ended is when its domain was gone, and is zero until then.
	Began, Ended time.Time
}

// Removals returns all removals so far, oldest first.
func (c *Cloud) Removals() []Removal {
	defer c.look()()
	all := each(c.removals, func(r *Removal) Removal { return *r })
	slices.SortFunc(all, func(a, b Removal) int { // those of one request begin in any order
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// Leftover is a domain of an instance on a host that Nova does not name.
type Leftover struct {
	Host      string
	Created   time.Time
	StartedBy Cause
	// DiskHidden is since when the host does not find the disk with the user's data that this guest has open, or zero.
	DiskHidden time.Time
}

// Leftovers returns those of an instance on the hosts that have power, in the order of the hosts.
func (c *Cloud) Leftovers(id string) (all []Leftover) {
	defer c.look()()
	i := c.byID[id]
	for _, h := range c.hosts {
		if !h.power || !h.disks[id] || h.name == i.host {
			continue
		}
		l := Leftover{Host: h.name, Created: h.defined[id], StartedBy: h.startedBy[id]}
		if d := h.storage.used[id]; d != nil && d == i.data && h.storage.visible().disks[id] != d {
			l.DiskHidden = h.storage.changed
		}
		all = append(all, l)
	}
	return all
}

// AskGuests returns at once what the instance monitor of the request's host answers. A removal has a goroutine, which
// waits by package time. It ends with the host's power, with its monitor, or with Config.Context.
func (c *Cloud) AskGuests(r instancemonitor.GuestRequest) (map[string]instancemonitor.Guest, error) {
	remover, err := c.removerOf(r.Host)
	if err != nil {
		return nil, err
	}
	return remover.Answer(context.Background(), r)
}

func (c *Cloud) removerOf(name string) (*monitor.Remover, error) {
	defer c.look()()
	h := c.host(name)
	switch {
	case h == nil || !h.monitorAnswers():
		return nil, instancemonitor.ErrSilent
	case h.remover != nil:
		return h.remover, nil
	}
	var ctx context.Context
	ctx, h.stopRemover = context.WithCancel(c.cfg.Context)
	logger := logrus.New()
	logger.SetOutput(io.Discard)
	h.remover = monitor.NewRemover(ctx, monitor.RemoverOptions{
		Hypervisor: hypervisor{h}, Host: func() string { return name }, Now: c.cfg.Now, Log: logrus.NewEntry(logger),
		KeepsGuests: h.refusal == instancemonitor.KeepsGuests,
	})
	return h.remover, nil
}

// endMonitor ends the process of a host's monitor, which abandons its removals.
func (h *host) endMonitor() {
	if h.remover != nil {
		h.stopRemover()
		h.remover = nil
	}
}

// hypervisor is a host's libvirt, as its monitor reaches it.
type hypervisor struct{ h *host }

var (
	errNoLibvirt = errors.New("dial unix /run/libvirt/libvirt-sock-ro: connect: connection refused")
	errNoAccess  = errors.New("dial unix /run/libvirt/libvirt-sock: connect: permission denied")
	errLocked    = errors.New("cannot acquire state change lock")
)

func (v hypervisor) Domains(context.Context) ([]instancemonitor.Domain, error) {
	defer v.h.cloud.look()()
	if v.h.noLibvirt {
		return nil, errNoLibvirt
	}
	return v.h.cloud.domains(v.h), nil
}

func (v hypervisor) CheckAccess(context.Context) error {
	defer v.h.cloud.look()()
	if v.h.refusal == instancemonitor.NoAccess {
		return errNoAccess
	}
	return nil
}

// find returns the instance of a domain. The caller has locked the cloud.
func (v hypervisor) find(ctx context.Context, id string) (*instance, error) {
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case v.h.noLibvirt:
		return nil, errNoLibvirt
	case !v.h.disks[id] && !v.h.guests[id]:
		return nil, monitor.ErrNoDomain
	}
	return v.h.cloud.byID[id], nil
}

func (v hypervisor) Inspect(ctx context.Context, id string) (monitor.Inspection, error) {
	defer v.h.cloud.look()()
	i, err := v.find(ctx, id)
	if err != nil {
		return monitor.Inspection{}, err
	}
	return monitor.Inspection{
		Created: v.h.defined[id], State: v.h.cloud.domain(i, v.h).State, HasBlockDevice: v.h.hasBlockDeviceOf(i),
	}, nil
}

func (h *host) hasBlockDeviceOf(i *instance) bool {
	return h.refusal == instancemonitor.BlockDevice && len(i.volumes()) > 0
}

// change makes a change to a domain, as a part of its guest's Removal.
func (v hypervisor) change(ctx context.Context, id string, do func(*Cloud, *instance, *Removal)) error {
	h, c := v.h, v.h.cloud
	defer c.lock()()
	i, err := v.find(ctx, id)
	if err != nil {
		return err
	}
	if h.refusal == instancemonitor.RemovalFailed {
		return errLocked
	}
	defer c.because(Cause{Action: MonitorRemoval, Instance: id, Accepted: c.now})()
	n := slices.IndexFunc(c.removals, func(r *Removal) bool {
		return r.Instance == id && r.Host == h.name && r.Created.Equal(h.defined[id]) && r.Ended.IsZero()
	})
	if n < 0 {
		n = len(c.removals)
		c.removals = append(c.removals,
			&Removal{Instance: id, Host: h.name, Created: h.defined[id], StartedBy: h.startedBy[id], Began: c.now})
		c.checkAdoption(i, h)
	}
	do(c, i, c.removals[n])
	return nil
}

func (v hypervisor) PressPowerButton(ctx context.Context, id string) error {
	return v.change(ctx, id, func(c *Cloud, i *instance, r *Removal) {
		if i.shutdownTime == IgnoresPowerButton || v.h.stuck[id] {
			return
		}
		c.after(cmp.Or(i.shutdownTime, defaultShutdownTime), func() {
			if v.h.defined[id].Equal(r.Created) {
				c.endGuest(i, v.h)
			}
		})
	})
}

func (v hypervisor) Destroy(ctx context.Context, id string) error {
	return v.change(ctx, id, func(c *Cloud, i *instance, _ *Removal) { c.endGuest(i, v.h) })
}

func (v hypervisor) Undefine(ctx context.Context, id string) error {
	return v.change(ctx, id, func(c *Cloud, i *instance, r *Removal) {
		r.Ended = c.now
		c.deleteCopy(i, v.h)
		if v.h.hasBlockDeviceOf(i) {
			c.breach(StaleDevice, i, "", "the monitor of %s leaves the devices of its volumes", v.h.name)
		}
	})
}

func (c *Cloud) endGuest(i *instance, h *host) {
	if h.guests[i.id] {
		delete(h.guests, i.id)
		i.down = c.now
	}
}

// checkAdoption records harm if Nova has an instance on a host, and a monitor has touched the last guest there. Either
// may have come first.
func (c *Cloud) checkAdoption(i *instance, h *host) {
	isOfGuest := func(r *Removal) bool {
		return r.Instance == i.id && r.Host == h.name && r.Created.Equal(h.defined[i.id])
	}
	if i.host == h.name && !i.deleted && slices.ContainsFunc(c.removals, isOfGuest) {
		c.breach(AdoptedGuestEnded, i, "", "the monitor of %s ends its guest, which Nova has adopted", h.name)
	}
}

// define has Nova write the definition of an instance's domain on a host, as it does at each start of a guest.
func (h *host) define(i *instance) {
	h.disks[i.id], h.defined[i.id] = true, seconds(h.cloud.now).UTC()
}
