package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// configuration is the watch's copy of the cluster configuration, apart from the records. It is reloaded after each
// read of the records, and after the watch has changed it.
type configuration struct {
	// reads is the record cache's read count when this copy was loaded; -1 forces a reload.
	reads int
	// banned are the remote nodes to which the cluster may not connect.
	banned []string
	// unrecorded maps each node that has had no record since it was banned to when this process first saw the ban.
	unrecorded map[string]time.Time
	// disarmed are the maintenance windows. appeared is when this process saw each appear, keyed by host and encoded
	// value; zero if the window existed at the first poll.
	disarmed []record.Disarmed
	appeared map[[2]string]time.Time
}

func (w *watch) readConfiguration(ctx context.Context) error {
	c := configuration{unrecorded: map[string]time.Time{}, appeared: map[[2]string]time.Time{}}
	if _, c.reads = w.s.facts.Cache.LastRead(); c.reads == w.configuration.reads {
		return nil
	}
	var err error
	if c.banned, err = w.s.role.bannedRemotes(ctx); err != nil {
		return err
	}
	for _, node := range c.banned {
		if !slices.Contains(w.configuration.banned, node) {
			c.unrecorded[node] = w.s.Now()
		} else if since, still := w.configuration.unrecorded[node]; still {
			c.unrecorded[node] = since
		}
	}
	if c.disarmed, err = w.s.role.disarmed(ctx); err != nil {
		return err
	}
	for _, d := range c.disarmed {
		key := [2]string{d.Host, d.Encode()}
		at, known := w.configuration.appeared[key]
		if !known && w.configuration.appeared != nil {
			at = w.s.Now()
		}
		c.appeared[key] = at
	}
	w.configuration = c
	return nil
}

// endMaintenance re-arms the hosts whose maintenance window has expired. Every supervisor does so as soon as its own
// clock proves the expiry; see record.Disarmed.Expired.
func (w *watch) endExpiredWindows(ctx context.Context) error {
	for _, d := range w.configuration.disarmed {
		appeared := w.configuration.appeared[[2]string{d.Host, d.Encode()}]
		if !d.Expired(w.s.Now(), w.s.Machine, appeared) {
			continue
		}
		if view, err := w.s.facts.ViewNow(ctx); err != nil || !view.Quorum {
			return err
		}
		w.s.Log.Infof("maintenance has ended: %s (%s)", d.Host, d.Reason)
		w.configuration.reads = -1
		if err := w.s.Records.Arm(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// repairWindows keeps the maintenances of the recorded hosts and their notes in agreement.
func (w *watch) repairWindows(ctx context.Context, recorded []record.Stored) error {
	if !w.s.windows.IsDue(recorded, w.configuration.disarmed) {
		return nil
	}
	err := w.s.windows.Reconcile(ctx)
	w.windowErrors.Observe(err, w.s.Log, "compare the maintenances with the records")
	w.s.changed()
	w.s.facts.Reread()
	w.configuration.reads = -1
	return w.readConfiguration(ctx)
}
