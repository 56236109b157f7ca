package remedy

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Boot tells what an Inspection would find after a boot of a host, with fewer requests and before there is a record. It
// caches its findings, so a call that has timed out can be continued by the next one.
type Boot struct {
	in       Inspection
	findings map[instanceVersion]finding
}

type instanceVersion struct {
	id      string
	updated time.Time
}

// finding is what a boot has done to a guest.
type finding int

const (
	// unaffected: the instance's user has stopped it, it came after the boot, or Nova is working on it.
	unaffected finding = iota
	// leftOff: the guest has been off since the boot, and no user has stopped it.
	leftOff
	// started: the guest runs, and was started or has arrived since the boot.
	started
	// survived: the guest runs although nothing has started it. There was no boot, or Nova resumes guests after one.
	survived
)

// NewBoot returns the boot that has ended an outage. now returns the time by Nova's clock.
func NewBoot(n Nova, host string, outage history.FencingTime, now func() history.Time) *Boot {
	return &Boot{findings: map[instanceVersion]finding{}, in: Inspection{
		Nova: n, Host: host, Fencing: outage, recorded: outage, Now: now, AllGuests: true, RetryNow: true,
		startsNothing: true,
		resumed:       func() (bool, error) { return false, nil }, // LeftOff sees that by itself
	}}
}

// LeftOff returns those of the host's servers that the boot has left off. known is the previous result. The host's
// nova-compute must be running.
//
// A boot spares no guest, so LeftOff asks the hypervisor only until one runs. Nova's power sync shows the others later.
// If Nova resumes guests, only those in error have been left off.
func (b *Boot) LeftOff(ctx context.Context, servers, known []nova.Server) (off []nova.Server, err error) {
	isKnown := func(i nova.Server) bool {
		return slices.ContainsFunc(known, func(k nova.Server) bool { return k.ID == i.ID })
	}
	hasNotFailed := func(i nova.Server) bool { return i.VMState != "error" }
	// An operator may since have started one with virsh.
	noneWasResumed := slices.ContainsFunc(servers, func(i nova.Server) bool { return isKnown(i) && hasNotFailed(i) })
	oneRuns, resumes := false, false
	// A guest that was started or has arrived since the boot must not end the search before an untouched one was asked.
	byLastChange := func(a, b nova.Server) int { return a.Updated.Compare(b.Updated) }
	for _, i := range slices.SortedStableFunc(slices.Values(servers), byLastChange) {
		switch {
		case isKnown(i):
			delete(b.findings, instanceVersion{i.ID, i.Updated})
		case oneRuns && i.Running() && !i.Partial, resumes && hasNotFailed(i):
			continue
		}
		found, err := b.examine(ctx, i)
		switch {
		case err != nil:
			return nil, err
		case found == survived && !noneWasResumed:
			resumes = true
		case found == survived, found == started:
			oneRuns = true
		case found == leftOff, isKnown(i) && i.TaskState == "powering-off": // Nova's power sync is stopping it
			off = append(off, i)
		}
	}
	if resumes {
		off = slices.DeleteFunc(off, hasNotFailed)
	}
	return off, nil
}

// Stopped returns those of servers that Nova has stopped because of the boot. It does not need nova-compute.
func (b *Boot) Stopped(ctx context.Context, servers []nova.Server) (stopped []nova.Server, err error) {
	for _, i := range servers {
		if i.VMState != "stopped" {
			continue
		}
		switch off, err := b.HasLeftOff(ctx, i); {
		case err != nil:
			return nil, err
		case off:
			stopped = append(stopped, i)
		}
	}
	return stopped, nil
}

// FirstStop returns when Nova stopped the first of the host's instances that are still to be started, or the zero time.
func (b *Boot) FirstStop(ctx context.Context) (first history.Time, err error) {
	servers, err := b.in.Nova.Servers(ctx, b.in.Host)
	if err != nil {
		return first, err
	}
	stopped, err := b.Stopped(ctx, servers)
	if err != nil {
		return first, err
	}
	for _, i := range stopped {
		actions, err := b.in.Nova.Actions(ctx, i.ID)
		if err != nil {
			return first, err
		}
		at := history.LastStopByNova(actions)
		if b.in.power(actions).Wanted == history.Running && !at.IsZero() && (first.IsZero() || at.Before(first)) {
			first = at
		}
	}
	return first, nil
}

// HasLeftOff reports whether the guest of one instance has been off since the boot, although no user has stopped it.
func (b *Boot) HasLeftOff(ctx context.Context, i nova.Server) (bool, error) {
	found, err := b.examine(ctx, i)
	return found == leftOff, err
}

func (b *Boot) examine(ctx context.Context, i nova.Server) (finding, error) {
	version := instanceVersion{i.ID, i.Updated}
	found, cached := b.findings[version]
	switch {
	case i.TaskState != "", i.NeverRan, i.VMState == "error" && !b.in.mayFollowAnOutage(i.Updated):
		return unaffected, nil
	case cached:
		return found, nil
	}
	found, err := b.query(ctx, i)
	if nova.IsDenied(err) || errors.Is(err, nova.ErrNotFound) {
		found, err = unaffected, nil
	}
	if err == nil {
		b.findings[version] = found
	}
	return found, err
}

func (b *Boot) query(ctx context.Context, i nova.Server) (finding, error) {
	one, err := b.in.instance(ctx, i)
	switch {
	case err != nil, one.FailedStarts > 0: // somebody has tried to start it since
		return unaffected, err
	case one.Remedy == ByReboot, one.Remedy == ByUser:
		return leftOff, nil
	case !one.runs:
		return unaffected, nil
	}
	actions, err := b.in.Nova.Actions(ctx, i.ID)
	if err == nil && history.Survived(i, actions, b.in.Fencing) {
		return survived, nil
	}
	return started, err
}
