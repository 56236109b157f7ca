package novasim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has the guests that the hosts' instance monitors remove.

const (
	// IgnoresPowerButton is the time in which a guest shuts down that never does.
	IgnoresPowerButton = time.Duration(math.MaxInt64)
	// defaultShutdownTime is that of the other guests.
	defaultShutdownTime = 5 * time.Second
)

// SetShutdownTime sets how long the guests of an instance take to obey their power button. The default is five seconds.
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
	// Began is when the monitor first touched the guest. Ended is when its domain was gone, and is zero until then.
	Began, Ended time.Time
}

// Removals returns all removals so far, oldest first.
func (c *Cloud) Removals() []Removal {
	defer c.look()()
	return each(c.removals, func(r *Removal) Removal { return *r })
}

// AskGuests returns at once what the instance monitor of the request's host answers, and begins its removals.
func (c *Cloud) AskGuests(r instancemonitor.GuestRequest) (map[string]instancemonitor.Guest, error) {
	defer c.lock()()
	h := c.host(r.Host)
	switch {
	case h == nil || !h.monitorAnswers():
		return nil, instancemonitor.ErrSilent
	case h.monitor == MonitorOld:
		return nil, instancemonitor.ErrTooOld
	case h.noLibvirt:
		return nil, fmt.Errorf("its libvirt does not answer")
	}
	guests := map[string]instancemonitor.Guest{}
	for _, id := range r.Instances {
		if !h.disks[id] {
			continue
		}
		i := c.byID[id]
		g := instancemonitor.Guest{Created: h.defined[id], State: c.domain(i, h).State, Refusal: h.refusal}
		if g.Refusal == "" && c.now.Sub(g.Created) > instancemonitor.MaxGuestAge {
			g.Refusal = instancemonitor.TooOld
		}
		g.IsBeingRemoved = c.removalOf(i, h) != nil
		if !g.IsBeingRemoved && g.Refusal == "" && r.Remove[id].Equal(g.Created) {
			c.remove(i, h)
			g.IsBeingRemoved = true
		}
		guests[id] = g
	}
	return guests, nil
}

// removalOf returns the unfinished removal of an instance's present guest on a host, or nil.
func (c *Cloud) removalOf(i *instance, h *host) *Removal {
	n := slices.IndexFunc(c.removals, func(r *Removal) bool {
		return r.Instance == i.id && r.Host == h.name && r.Created.Equal(h.defined[i.id]) && r.Ended.IsZero()
	})
	if n < 0 {
		return nil
	}
	return c.removals[n]
}

// remove presses a guest's power button, and undefines its domain when it is off or has had its time.
func (c *Cloud) remove(i *instance, h *host) {
	r := &Removal{Instance: i.id, Host: h.name, Created: h.defined[i.id], StartedBy: h.startedBy[i.id], Began: c.now}
	c.removals = append(c.removals, r)
	c.after(min(cmp.Or(i.shutdownTime, defaultShutdownTime), instancemonitor.ShutdownTimeout), func() {
		if !h.power || !h.defined[i.id].Equal(r.Created) {
			return
		}
		if i.host == h.name && !i.deleted {
			c.breach(AdoptedGuestEnded, i, "", "its guest on %s is ended by the monitor", h.name)
		}
		r.Ended, i.down = c.now, c.now
		c.deleteCopy(i, h)
	})
}

// define has Nova write the definition of an instance's domain on a host, as it does at each start of a guest.
func (h *host) define(i *instance) {
	h.disks[i.id], h.defined[i.id] = true, seconds(h.cloud.now).UTC()
}
