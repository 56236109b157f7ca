package supervisor

import (
	"context"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// This file keeps record.Storage. The claim stores what its supervisor knows, the watch adds what another one knows
// better, and the owner adds what the destinations answer.

// lastListing is what this supervisor keeps of the lists of Nova's services.
type lastListing struct {
	mu         sync.Mutex
	services   []nova.Service
	heartbeats disks.Heartbeats
}

func (l *lastListing) observe(services []nova.Service, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.services, l.heartbeats = services, l.heartbeats.After(services, now)
}

// get returns the last list and the heartbeats. The caller must modify neither.
func (l *lastListing) get() ([]nova.Service, disks.Heartbeats) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.services, l.heartbeats
}

// listedName returns the name of r's host in the last list of Nova's services, or "". It sends no query.
func (s *Supervisor) listedName(r record.Record) string {
	services, _ := s.listing.get()
	if m := s.facts.Directory(services).Of(r); m.State == hostname.Unique {
		return m.Service.Host
	}
	return ""
}

// storageOf returns what a record and this supervisor know of a host's storage. It sends no query.
func (s *Supervisor) storageOf(r record.Record) record.Storage {
	if s.monitors == nil {
		return r.Storage
	}
	_, heartbeats := s.listing.get()
	host := s.listedName(r)
	unheard := heartbeats.StorageOf(host, r.Since, s.facts.FencedAt(r))
	return r.Storage.With(unheard).With(disks.ReportedStorage(s.guestFindings().LastMarks, host))
}

// muteHosts is the value of evacuate.Disks.Mute.
func (s *Supervisor) muteHosts(source string, asked []string) map[string]bool {
	reports, mute := s.guestFindings().Marks, map[string]bool{}
	for _, host := range asked {
		_, isNode := reports[host]
		mute[host] = reports.HasNeverMarked(host, source) || !isNode && s.isOutside(host)
	}
	return mute
}

func (s *Supervisor) isFullMember(r record.Record) bool {
	node, isKnown := s.facts.Views.Last().Nodes[r.NodeName()]
	return isKnown && !node.Remote
}

// completeStorages adds to the records what their owners do not know: those may have just started, or run in a shell.
// A hold may also outlast this supervisor's memory.
func (s *Supervisor) completeStorages(ctx context.Context, records []record.Stored) error {
	for _, r := range records {
		if r.Err != nil || !r.Unfinished() || r.IsKnownToRun() {
			continue
		}
		next := r.Record
		next.Storage = s.storageOf(r.Record)
		// Supervisors ask a monitor at different moments, so their times may differ by one mark.
		isOtherTime := next.Storage.LastMark.Sub(r.Storage.LastMark).Abs() > 2*instancemonitor.MarkInterval
		isNews := isOtherTime || next.Storage.Kind != r.Storage.Kind
		awaitsClaim := r.Owner == "" && !r.OnHold() // which stores it, and must not fail for this write
		if !isNews || awaitsClaim || s.Now().Sub(s.facts.FencedBy(r.Record)) < facts.WatchInterval {
			continue
		}
		if err := s.facts.Change(ctx, r, next); err != nil {
			return err
		}
	}
	return nil
}

// monitors returns the engine's client of the instance monitors, or nil if they are not asked.
func (e *evacuator) monitors() instancemonitor.Monitors {
	if e.s.monitors == nil {
		return nil
	}
	return notingMonitors{e.s.monitors, e.noteSharing}
}

// notingMonitors has each answer about disks noted before the engine acts on it.
type notingMonitors struct {
	instancemonitor.Monitors
	note func(source string, answer instancemonitor.DiskAnswer) error
}

func (m notingMonitors) Disks(
	ctx context.Context, host string, q instancemonitor.DiskQuestion,
) (instancemonitor.DiskAnswer, error) {
	answer, err := m.Monitors.Disks(ctx, host, q)
	if err != nil {
		return answer, err
	}
	return answer, m.note(q.Source, answer)
}

// noteSharing notes an answer that shows a disk beside a fresh mark. Only that tells a later owner that a blank disk
// was not given up. Files are lost if it errs, so for them the answer counts only once the record has it.
// The mark may also show that the host lives.
func (e *evacuator) noteSharing(source string, answer instancemonitor.DiskAnswer) error {
	r := e.stored().Record
	if !disks.ShowsSharing(answer, e.s.storageOf(r).LastMark) {
		return nil
	}
	if e.s.marks != nil {
		e.s.marks.Note(source, answer)
	}
	if r.Storage.IsShared {
		return nil
	}
	e.mu.Lock()
	e.isShared = true
	e.mu.Unlock()
	if answer.Kind != instancemonitor.Files {
		return nil
	}
	return e.storeStorage(record.Storage{Kind: string(answer.Kind), IsShared: true})
}

// storeStorage adds to the record's Storage. Many destinations answer at once, and only the first of them writes.
func (e *evacuator) storeStorage(learned record.Storage) error {
	e.storing <- struct{}{} // a simulation's clock would stand still under a mutex
	defer func() { <-e.storing }()
	if known := e.stored().Storage; known.With(learned) == known {
		return nil
	}
	if err := e.update(sameGeneration, func(r *record.Record) { r.Storage = r.Storage.With(learned) }); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.record.Storage = e.record.Storage.With(learned) // until the main loop reads the record again
	return nil
}
