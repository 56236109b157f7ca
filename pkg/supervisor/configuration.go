package supervisor

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// configuration is what the watch knows of the cluster's configuration besides the records. The watch reads it again
// each time after the records were read, and after its own changes.
type configuration struct {
	// reads is how often the records had been read when the configuration was read; -1: it has to be read again.
	reads int
	// banned are the nodes that are kept apart from the cluster.
	banned []string
	// unrecorded has those of them that have had no record since, and when this process first saw each kept apart.
	unrecorded map[string]time.Time
	// disarmed are the maintenance windows, and appeared is when this process saw each of them appear, by host and
	// value; zero: before its first look.
	disarmed []record.Disarmed
	appeared map[[2]string]time.Time
}

func (w *watch) readConfiguration(ctx context.Context) error {
	c := configuration{unrecorded: map[string]time.Time{}, appeared: map[[2]string]time.Time{}}
	if _, c.reads = w.s.cache.lastRead(); c.reads == w.configuration.reads {
		return nil
	}
	var err error
	if w.s.Power != nil && w.s.Only == nil {
		if c.banned, err = w.s.Power.BannedRemotes(ctx); err != nil {
			return err
		}
	}
	for _, node := range c.banned {
		if !slices.Contains(w.configuration.banned, node) {
			c.unrecorded[node] = w.s.Now()
		} else if since, still := w.configuration.unrecorded[node]; still {
			c.unrecorded[node] = since
		}
	}
	if w.s.Disarmings != nil {
		if c.disarmed, err = w.s.Disarmings.Disarmed(ctx); err != nil {
			return err
		}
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

// endMaintenance arms hosts again when their maintenance is over. Every supervisor does so as soon as it can tell by
// its clock: see record.Disarmed.Expired.
func (w *watch) endMaintenance(ctx context.Context) error {
	for _, d := range w.configuration.disarmed {
		appeared := w.configuration.appeared[[2]string{d.Host, d.Encode()}]
		if w.s.Only != nil || !d.Expired(w.s.Now(), w.s.Machine, appeared) {
			continue
		}
		if view, err := w.s.viewNow(ctx); err != nil || !view.Quorum {
			return err
		}
		w.s.Log.Infof("maintenance is over: %s (%s)", d.Host, d.Reason)
		w.configuration.reads = -1
		if err := w.s.Disarmings.Arm(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// maintenance returns the maintenance window, if any, that keeps the evacuation of a record's host from beginning. host
// is Nova's name of the host, empty if that is not known.
func maintenance(disarmed []record.Disarmed, r record.Record, host string) blocker {
	for _, d := range disarmed {
		// A short name may fit two hosts. Then neither is evacuated.
		if d.Host == record.AllHosts || hostname.Of(r).Matches(d.Host) || hostname.Matches(d.Host, host) {
			return duringMaintenance(d)
		}
	}
	return blocker{}
}
