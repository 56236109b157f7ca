package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// ---- the CIB, as a supervisor reaches it

// records is the CIB, as a process reaches it.
type records struct{ p *process }

// store returns the CIB of the process's node: a copy of its own while the node is isolated.
func (r records) store() *store.Memory {
	r.p.w.mu.Lock()
	defer r.p.w.mu.Unlock()
	if r.p.node.isolatedCIB != nil {
		return r.p.node.isolatedCIB
	}
	return r.p.w.records
}

func (r records) access(kind, host string, do func(*store.Memory) error) error {
	return r.accessWith(kind, host, "", do)
}

// accessWith is access for a write of value. The values decide the order of writes that begin at one moment.
func (r records) accessWith(kind, host, value string, do func(*store.Memory) error) error {
	p := r.p
	number := p.w.nth
	if kind == "query" || value != "" { // goroutines that have shared a request go on at one moment
		number = p.w.nthMoment
	}
	id := number(p.id + " cib " + kind + " " + host)
	if err := p.awaitRunnable(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	if kind != "query" {
		p.w.awaitMembership()
	}
	p.w.pause(id, time.Millisecond, 30*time.Millisecond)
	if value != "" && p.w.isShared(id) {
		p.w.pause(id+" "+value, time.Millisecond, 30*time.Millisecond)
	}
	if err := p.awaitRunnable(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	mode := p.w.currentFault("cib", id)
	if mode == "fail" {
		return fmt.Errorf("%w: cibadmin timed out", store.ErrUnavailable)
	}
	err := do(r.store())
	if kind == "query" && p.w.hasLateAnswers() {
		p.w.pause("answer "+id, time.Millisecond, 400*time.Millisecond)
	}
	if mode == "unacknowledged" {
		return fmt.Errorf("%w: cibadmin timed out", store.ErrUnavailable)
	}
	return err
}

// hasLateAnswers reports whether the records may have changed by the time that a query returns them. cibadmin has to
// print a large CIB, and exit.
func (w *world) hasLateAnswers() bool { return w.chance("late answers") < 0.1 }

// awaitMembership waits while Corosync has lost its token and has not formed a new membership. Corosync delivers no
// write meanwhile; afterwards each part of the cluster has the write.
func (w *world) awaitMembership() {
	for {
		w.mu.Lock()
		left := time.Duration(0)
		for _, n := range w.nodes {
			for _, since := range []time.Time{n.isolatedSince, n.poweredOffAt} {
				if !since.IsZero() {
					left = max(left, tokenTime-time.Since(since))
				}
			}
		}
		w.mu.Unlock()
		if left <= 0 {
			return
		}
		time.Sleep(left)
	}
}

// logWrite puts a write into the trace, unless the process died before it could write.
func (r records) logWrite(err error, format string, args ...any) {
	if !errors.Is(err, errDead) {
		r.p.w.log(r.p.id+" "+format, args...)
	}
}

func (r records) Query(ctx context.Context) (all []record.Stored, err error) {
	err = r.access("query", "", func(m *store.Memory) (err error) { all, err = m.Query(ctx); return err })
	for n := range all {
		all[n] = r.read(all[n])
		if r.p.w.guards.noTakeover && all[n].Owner != r.p.node.name {
			all[n].Owner = ""
		}
	}
	for n := range all {
		if r.p.w.guards.noIDs {
			all[n].ID = ""
		}
	}
	if r.p.w.guards.noNames {
		others := slices.Clone(all)
		all = slices.DeleteFunc(all, func(s record.Stored) bool {
			return s.Owner != "" && s.Owner != r.p.node.name && slices.ContainsFunc(others, func(o record.Stored) bool {
				return o.Host != s.Host && r.p.w.novaName(o.Host) == r.p.w.novaName(s.Host)
			})
		})
	}
	return all, err
}

func (r records) Create(ctx context.Context, rec record.Record) (s record.Stored, err error) {
	err = r.access("create", rec.Host, func(m *store.Memory) (err error) {
		s, err = r.write(m, rec, func(rec record.Record) (record.Stored, error) { return m.Create(ctx, rec) })
		return err
	})
	r.logWrite(err, "creates %s %s: %v", rec.Host, rec.Encode(), err)
	return s, err
}

func (r records) Replace(ctx context.Context, old record.Stored, rec record.Record) (s record.Stored, err error) {
	err = r.accessWith("replace", rec.Host, rec.Encode(), func(m *store.Memory) (err error) {
		s, err = r.write(m, rec, func(rec record.Record) (record.Stored, error) { return m.Replace(ctx, old, rec) })
		return err
	})
	if err == nil {
		r.p.checkBlame(old.Record, rec)
	}
	if err == nil && rec.Owner == r.p.node.name {
		if rec.Claim != r.p.claimed {
			r.p.loseFirstLists(rec.Host)
		}
		r.p.w.mu.Lock()
		r.p.noteClaim(rec)
		r.p.claimed = rec.Claim
		r.p.w.mu.Unlock()
	}
	r.logWrite(err, "writes %s %s: %v", rec.Host, rec.Encode(), err)
	return s, err
}

func (r records) Delete(ctx context.Context, old record.Stored) error {
	err := r.access("delete", old.Host, func(m *store.Memory) error { return m.Delete(ctx, old) })
	if _, kept := r.p.w.recordOf(r.p.w.novaName(old.Host)); !kept { // the answer may be lost
		r.p.w.noteLateForget(old.Record)
	}
	r.logWrite(err, "deletes %s %s: %v", old.Host, old.Encode(), err)
	return err
}

// Subscribe notifies a supervisor that the CIB has changed: soon, late, twice or not at all. A poll of the CIB's
// file, every ten seconds, finds the changes that were not notified. On some controllers the disk is full:
// Pacemaker does not write the file any more, and the poll finds nothing.
func (r records) Subscribe(ctx context.Context, told func(changed bool)) {
	p, w := r.p, r.p.w
	if w.chance("disk full "+p.id) < 0.05 {
		w.count("the CIB's file is not written")
		w.poll(ctx, p, func() { told(false) })
		return
	}
	seen := -1
	look := func() {
		if p.awaitRunnable() != nil {
			return
		}
		w.mu.Lock()
		changed := seen != w.records.Changes()
		seen = w.records.Changes()
		w.mu.Unlock()
		told(changed)
	}
	w.boots.Go(func() {
		last := time.Time{} // several writes at one moment are notified once or more often, and count as one
		w.records.Subscribe(ctx, func(changed bool) {
			if now := time.Now(); changed && !now.Equal(last) {
				last = now
				w.boots.Go(func() { w.notifyUnreliably(p.id+" change", look) })
			}
		})
	})
	w.poll(ctx, p, look)
}

// poll has a process call look every ten seconds.
func (w *world) poll(ctx context.Context, p *process, look func()) {
	for p.awaitRunnable() == nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(10*time.Second + time.Duration(w.chance(w.nth(p.id+" stands"))*1e6)):
			look()
		}
	}
}

// rollBackSeconds has the CIB lose its last writes, or all.
func (w *world) rollBackSeconds(about string) {
	w.rollBack(about, int(w.chance("back "+about)*20), false)
}

// rollBack has the CIB lose the writes of some seconds, or all. It loses no record of whose fencing
// Nova has no witness: nobody could bring that back. With restored, an operator restores an older
// CIB, which may have records of hosts that have returned since.
func (w *world) rollBack(about string, back int, restored bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.history) == 0 {
		return
	}
	then := max(len(w.history)-1-back, 0)
	was, verified := w.history[then], w.verified[then]
	if w.chance("all "+about) < 0.3 {
		was, verified = nil, nil
	}
	known := map[string]record.NovaMarker{}
	for _, h := range w.cloud.State().Hosts {
		if found, ours := record.ParseMarker(h.DisabledReason); ours && h.ForcedDown {
			known[h.Name] = found
		}
	}
	all, _ := w.records.Query(context.Background())
	for host := range was {
		// The host has returned, and Nova has no trace of its fencing. So nobody could
		// tell the record that comes back from a true one.
		if _, there := store.Find(all, host); !restored && !there && known[w.novaName(host)].Gen == 0 {
			return
		}
	}
	for _, r := range all {
		if was[r.Host] != "" {
			if old, err := record.Parse(r.Host, was[r.Host]); err == nil && old.ID == r.ID && old.Gen == r.Gen && old.Node == r.Node {
				continue
			}
		}
		if of := known[w.novaName(r.Host)]; of.Gen == 0 || r.NovaMarker().LaterThan(of) || r.Node != of.Node {
			return
		}
	}
	for _, r := range all {
		if old, err := record.Parse(r.Host, was[r.Host]); err == nil && r.NovaMarker().OtherRecord(old.NovaMarker()) {
			w.splitRecord[w.novaName(r.Host)] = true // the record of an earlier outage lacks this one's fencing
		}
	}
	w.records.Restore(was)
	w.records.RestoreVerifications(verified)
	w.rolledBackAt, w.rolledBackTo = time.Now(), was
	e := event{time.Since(w.began), fmt.Sprintf("the CIB goes back %d s, or loses all: %v", back, was)}
	if w.trace = append(w.trace, e); w.verbose {
		fmt.Println(e)
	}
}

// snapshotCIB adds the present CIB to its history.
func (w *world) snapshotCIB() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.history, w.verified = append(w.history, w.records.Copy()), append(w.verified, w.records.CopyVerifications())
}
