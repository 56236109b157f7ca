// Package windows keeps the maintenance of a failed host through a loss of the CIB's writes, as when a tool loads a
// configuration that was saved earlier. Without its window, the host would be powered on under a technician's hands.
//
// The host's record has a note of each beginning and end, and so has its marker in Nova. A record whose note is behind
// the marker's, or behind one that this supervisor has seen, has lost writes together with the window:
//
//	the record is behind, and the maintenance is in force -> restore the window
//	the record is behind, and that very window has ended  -> remove the window
//	the record is not behind                              -> the window is right; the note follows it
package windows

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Options are the dependencies of a Keeper.
type Options struct {
	Records    store.Records
	Disarmings store.Disarmings
	// Directory resolves names against Nova's services.
	Directory func(services []nova.Service) hostname.Directory
	// EnsureQuorum returns an error unless this node has quorum.
	EnsureQuorum func(ctx context.Context) error
	Log          *logrus.Entry
}

// Keeper repairs the windows and the notes. Every supervisor has one. It is safe for concurrent use.
type Keeper struct {
	Options

	mu sync.Mutex
	// latest has the latest note that was seen, by the ID of its record and a name of its host. An ID alone would not
	// do: hosts that are recorded at one instant have the same.
	latest map[string]map[string]record.MaintenanceNote
	// services is the last list of Nova's services, if a marker in it has a note.
	services []nova.Service
}

// NewKeeper returns a Keeper that has seen no note.
func NewKeeper(o Options) *Keeper {
	return &Keeper{Options: o, latest: map[string]map[string]record.MaintenanceNote{}}
}

// OnRecords remembers the notes of records that were just read. It does not block.
func (k *Keeper) OnRecords(records []record.Stored) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range records {
		k.remember(r.ID, r.Host, r.Maintenance)
	}
}

// OnServices remembers the notes in a list of Nova's services. It does not block.
func (k *Keeper) OnServices(services []nova.Service) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.services = nil
	for _, service := range services {
		if marker, isFenced := service.FencingMarker(); isFenced && marker.Maintenance.Serial > 0 {
			k.remember(marker.ID, service.Host, marker.Maintenance)
			k.services = services
		}
	}
}

func (k *Keeper) remember(id, host string, note record.MaintenanceNote) {
	if id == "" || note.Serial == 0 {
		return
	}
	if k.latest[id] == nil {
		k.latest[id] = map[string]record.MaintenanceNote{}
	}
	k.latest[id][host] = note.Later(k.latest[id][host])
}

// recall returns the latest note that was seen with an ID, under any spelling of a host's name.
func (k *Keeper) recall(id, host string) (latest record.MaintenanceNote) {
	for _, name := range slices.Sorted(maps.Keys(k.latest[id])) {
		if hostname.Matches(name, host) {
			latest = latest.Later(k.latest[id][name])
		}
	}
	return latest
}

// known returns the latest note that was seen of r's outage. If the cluster has fenced the host again before its lost
// record was restored, r has a new ID, and only the marker leads to the old one.
func (k *Keeper) known(r record.Record) record.MaintenanceNote {
	k.mu.Lock()
	defer k.mu.Unlock()
	own := k.recall(r.ID, r.Host)
	if k.services == nil {
		return own
	}
	service := k.Directory(k.services).Of(r).Service
	marker, _ := service.FencingMarker()
	return own.Later(k.recall(marker.ID, service.Host))
}

func copiesOf(r record.Record, known record.MaintenanceNote, windows []record.Disarmed) copies {
	c := copies{stored: r.Maintenance, known: known}
	c.window, c.hasWindow = hostname.Maintenance(windows, r, "")
	return c
}

// IsDue reports whether recent records and windows suggest that Reconcile has work. It sends no query.
func (k *Keeper) IsDue(records []record.Stored, windows []record.Disarmed) bool {
	return slices.ContainsFunc(records, func(r record.Stored) bool {
		step, note := copiesOf(r.Record, k.known(r.Record), windows).decide()
		return r.Err == nil && (step != nothing || note != r.Maintenance)
	})
}

// Reconcile reads the records and the windows, and repairs both.
func (k *Keeper) Reconcile(ctx context.Context) error {
	if err := k.EnsureQuorum(ctx); err != nil {
		return err
	}
	// Every writer stores a window before its note. So in this order, a window that is missing was removed.
	records, err := k.Records.Query(ctx)
	if err != nil {
		return err
	}
	windows, err := k.Disarmings.Disarmed(ctx)
	if err != nil {
		return err
	}
	var failures []error
	for _, r := range records {
		if r.Err != nil {
			continue
		}
		next := r.Record
		next.Maintenance, err = k.repair(ctx, r.Record, copiesOf(r.Record, k.known(r.Record), windows))
		if err == nil && next != r.Record {
			_, err = k.Records.Replace(ctx, r, next)
		}
		if !errors.Is(err, store.ErrConflict) { // otherwise another supervisor was faster, or the next call retries
			failures = append(failures, err)
		}
	}
	return errors.Join(failures...)
}

// RepairWindow repairs the window of r's host if r's note is behind, and returns the note that r is to have. Call it
// before the host is switched, and before a lost record is written again: that counts as one without a note.
func (k *Keeper) RepairWindow(ctx context.Context, r record.Record) (record.MaintenanceNote, error) {
	known := k.known(r)
	if known.Serial <= r.Maintenance.Serial {
		return r.Maintenance, nil
	}
	if err := k.EnsureQuorum(ctx); err != nil {
		return r.Maintenance, err
	}
	windows, err := k.Disarmings.Disarmed(ctx)
	if err != nil {
		return r.Maintenance, err
	}
	return k.repair(ctx, r, copiesOf(r, known, windows))
}

func (k *Keeper) repair(ctx context.Context, r record.Record, c copies) (record.MaintenanceNote, error) {
	step, note := c.decide()
	log := k.Log.WithField("host", r.Host)
	switch step {
	case restore:
		log.Warn("the cluster's configuration has lost the host's maintenance: restoring it")
		return note, k.Disarmings.Disarm(ctx, note.Window(r.NodeName()))
	case remove:
		log.Warn("the cluster's configuration has a maintenance of the host that an operator has ended: removing it")
		return note, k.Disarmings.Arm(ctx, c.window)
	}
	return note, nil
}
