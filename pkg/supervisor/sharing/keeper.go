// Package sharing keeps the cluster's note of the hosts that share their disks. After a failure the peers may be unable
// to answer, and the owner may never have heard a monitor. The note then keeps local_disks=evacuate from those disks.
//
//	the monitors' marks -> Keeper -> the note in the CIB -> evacuations, status, plan, check
//
// Each supervisor has a Keeper, because the first one may reach no monitor. A host enters the note with the first mark
// that connects it with another one. It leaves only on evidence that has lasted:
//
//	it is gone        neither Nova nor the cluster has it, and it has no record
//	it has moved      no mark connects it with its group any more, and it shares its disks with other hosts
//	it is on its own  its storage has no other host's mark, and the disks of all its instances
package sharing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// roundInterval is how often the marks are compared with the note. A round without news sends no query.
	roundInterval = 15 * time.Second
	// leaveTime is how long the evidence lasts before a host leaves. Each monitor looks twice meanwhile.
	leaveTime = 2 * instancemonitor.MarkInterval
)

// Nova is what a Keeper reads. *nova.Client implements it.
type Nova interface {
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	RootOnVolume(ctx context.Context, server nova.Server) (bool, error)
}

// Site is what a supervisor has last heard.
type Site struct {
	Reports  disks.Reports
	Services []nova.Service
	Records  []record.Stored
}

// Keeper reads the note, and keeps it while Run runs. Read and Known are safe for concurrent use.
type Keeper struct {
	Store store.Sharings
	// Changes returns a number that grows whenever the store may have changed.
	Changes func() uint64
	// Site sends no query.
	Site         func() Site
	Nova         Nova
	Monitors     instancemonitor.Monitors
	EnsureQuorum func(context.Context) error
	Now          func() time.Time
	Log          *logrus.Entry

	mu   sync.Mutex
	last *reading
	// unsaved is what the marks have shown since the note last had it all.
	unsaved disks.Known

	// leavingSince has, by host, since when the evidence says that it leaves. Only Round uses it.
	leavingSince map[string]time.Time
}

// reading is the note at one read.
type reading struct {
	value string
	// known is that of an earlier reading while the note is missing, as after the configuration was replaced.
	known   disks.Known
	changes uint64
}

// Read reads the note afresh, and adds what this supervisor has yet to store. Call it before a disk is given up.
func (k *Keeper) Read(ctx context.Context) (disks.Known, error) {
	now, err := k.read(ctx)
	return k.withUnsaved(now.known), err
}

// Known is Read, but sends no query unless the store may have changed. With an error it returns the last result.
func (k *Keeper) Known(ctx context.Context) (disks.Known, error) {
	now, err := k.current(ctx)
	return k.withUnsaved(now.known), err
}

// GroupOf implements KnownGroup of evacuate.Cluster.
func (k *Keeper) GroupOf(ctx context.Context, host string) ([]string, error) {
	known, err := k.Read(ctx)
	return known.Of(host), err
}

func (k *Keeper) withUnsaved(stored disks.Known) disks.Known {
	k.mu.Lock()
	defer k.mu.Unlock()
	return stored.With(k.unsaved)
}

func (k *Keeper) setUnsaved(unsaved disks.Known) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.unsaved = unsaved
}

func (k *Keeper) current(ctx context.Context) (reading, error) {
	k.mu.Lock()
	last := k.last
	k.mu.Unlock()
	if last != nil && last.changes == k.Changes() {
		return *last, nil
	}
	return k.read(ctx)
}

// read returns the last reading with an error.
func (k *Keeper) read(ctx context.Context) (reading, error) {
	changes := k.Changes()
	value, err := k.Store.SharingValue(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	var now reading
	if k.last != nil {
		now = *k.last
	}
	if err != nil {
		return now, fmt.Errorf("read which hosts share their disks: %w", err)
	}
	if value != "" && value != now.value {
		now.known = disks.ParseKnown(value)
	}
	now.value, now.changes = value, changes
	k.last = &now
	return now, nil
}

// Run keeps the note until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var failures loop.FailureLog
	for range loop.Every(ctx, roundInterval, loop.Immediately) {
		if err := k.Round(ctx); ctx.Err() == nil {
			failures.Observe(err, k.Log, "note which hosts share their disks")
		}
	}
}

// Round compares the marks with the note, and writes it if that changes it. It must not run beside Run.
func (k *Keeper) Round(ctx context.Context) error {
	site := k.Site()
	shown := site.Reports.Shown(site.Services)
	unsaved := k.withUnsaved(shown)
	k.setUnsaved(unsaved)
	stored, err := k.current(ctx)
	if err != nil {
		return err
	}
	known := stored.known.With(unsaved)
	leaving, leaveErr := k.leaving(ctx, site, known, shown)
	if err := k.save(ctx, stored, known.Without(leaving).With(shown)); err != nil {
		return errors.Join(leaveErr, err)
	}
	return leaveErr
}

// save replaces the stored note by next, unless that says the same.
func (k *Keeper) save(ctx context.Context, stored reading, next disks.Known) error {
	before, value := disks.ParseKnown(stored.value), next.Encode()
	if value == before.Encode() {
		k.setUnsaved(disks.Known{})
		return nil
	}
	if err := k.EnsureQuorum(ctx); err != nil {
		return err
	}
	err := k.Store.ReplaceSharing(ctx, stored.value, value)
	_, readErr := k.read(ctx) // the next round must not depend on a notification
	switch {
	case errors.Is(err, store.ErrConflict): // another supervisor has mostly written the same
		return readErr
	case err != nil || readErr != nil:
		return errors.Join(err, readErr)
	}
	k.setUnsaved(disks.Known{})
	if added := next.Without(before.Hosts()).Hosts(); len(added) > 0 {
		k.Log.Infof("noted that the disks of %s are shared", hostname.Few(added))
	}
	if removed := before.Without(next.Hosts()).Hosts(); len(removed) > 0 {
		k.Log.Infof("noted that the disks of %s are no longer shared", hostname.Few(removed))
	}
	return nil
}

// leaving returns the hosts that leave their groups now. They are valid with an error too.
func (k *Keeper) leaving(ctx context.Context, site Site, known, shown disks.Known) (leaving []string, err error) {
	unasked := slices.DeleteFunc(known.Hosts(), func(host string) bool {
		_, isAsked := site.Reports[host]
		return isAsked
	})
	gone := disks.Retired(unasked, site.Services, site.Records)
	before, now := k.leavingSince, k.Now()
	k.leavingSince = map[string]time.Time{}
	for _, host := range slices.Concat(gone, site.Reports.Apart(known, shown)) {
		since, wasLeaving := before[host]
		if !wasLeaving {
			since = now
		}
		k.leavingSince[host] = since
		if now.Sub(since) < leaveTime {
			continue
		}
		k.leavingSince[host] = now // if it stays, it is examined again after as long
		if isAlone := site.Reports.IsCurrent(host) && shown.Of(host) == nil; isAlone {
			isLocal, askErr := k.hasLocalDisks(ctx, host, site.Reports[host].Marks)
			err = errors.Join(err, askErr)
			if !isLocal {
				continue
			}
		}
		leaving = append(leaving, host)
	}
	return leaving, err
}

// hasLocalDisks reports whether a host is alone in its present storage, and finds the disks of all its instances there.
// Otherwise they may be in the storage that it has shared.
func (k *Keeper) hasLocalDisks(ctx context.Context, host string, marks instancemonitor.Marks) (bool, error) {
	if marks.Kind == instancemonitor.LVM { // its monitor finds no disk, and Nova uses none from before
		return true, nil
	}
	if hasOtherMarks := len(marks.Seen) > 1; hasOtherMarks { // its last peer is gone, perhaps only to be replaced
		return false, nil
	}
	servers, err := k.Nova.Servers(ctx, host)
	if err != nil || slices.ContainsFunc(servers, func(s nova.Server) bool { return s.Partial }) {
		return false, err
	}
	source := disks.SourceOf(nova.Service{Host: host}, rules.HostFacts{}, servers)
	question := instancemonitor.DiskQuestion{Source: host, Instances: source.Instances}
	answer, err := k.Monitors.Disks(ctx, host, question)
	if err != nil {
		return false, fmt.Errorf("ask %s for its own disks: %w", host, err)
	}
	for _, s := range servers {
		mayHaveDisk, missing := rules.HostFacts{}.HasDiskOf(s)
		switch {
		case !mayHaveDisk, slices.Contains(answer.Found, s.ID):
		case missing != rules.RootDisk:
			return false, nil
		default:
			if isOnVolume, err := k.Nova.RootOnVolume(ctx, s); err != nil || !isOnVolume {
				return false, err
			}
		}
	}
	return true, nil
}
