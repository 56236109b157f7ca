package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// followInterval is the interval at which follow polls the records.
	followInterval = time.Second
	// stallTimeout, plus APITimeout, is how long a command waits while none of its hosts makes progress. The supervisors
	// continue after the command has given up.
	stallTimeout = 2 * time.Minute
)

const supervisorsContinue = "supervisors continue: 'nova-evac status' shows the progress"

// pending is a stored request that has not been carried out yet.
type pending struct {
	host string
	// stored is the record as the command wrote it, and last as it was at the last poll.
	stored, last record.Stored
}

// awaitsPurge reports whether a host waits for RabbitMQ, which shows no progress for minutes.
func awaitsPurge(p pending) bool { return p.last.Status.Reason == record.ReasonPurgePending }

// results collects what became of the requests of one command.
type results struct {
	Commands
	failures []error
}

func (r *results) finish(host string, err error) {
	if err != nil {
		r.failures = append(r.failures, err)
	}
	if r.Finished != nil {
		r.Finished(host, err)
	}
}

func (r *results) notice(host string, status record.Status) {
	if r.Notice != nil {
		r.Notice(host, status.String())
	}
}

// follow waits until the requests are carried out. It returns the errors of all hosts for which one was not.
func (r *results) follow(ctx context.Context, waiting []pending) error {
	changed := r.Now()
	tick := time.NewTicker(followInterval)
	defer tick.Stop()
	for len(waiting) > 0 {
		select {
		case <-ctx.Done():
			var hosts []string
			for _, p := range waiting {
				hosts = append(hosts, p.host)
			}
			interrupted := fmt.Errorf("host %s: %w; the %s",
				strings.Join(hosts, ", "), context.Cause(ctx), supervisorsContinue)
			return errors.Join(append(r.failures, interrupted)...)
		case <-tick.C:
		}
		all, err := r.Records.Query(ctx)
		if err == nil {
			var progress bool
			if waiting, progress = r.observe(waiting, all); progress {
				changed = r.Now()
			}
		}
		limit := stallTimeout + r.APITimeout
		if slices.ContainsFunc(waiting, awaitsPurge) {
			limit += timing.BrokerDisconnect
		}
		if r.Now().Sub(changed) <= limit {
			continue
		}
		if err != nil {
			return errors.Join(append(r.failures, err)...)
		}
		for _, p := range waiting {
			why := cmp.Or(p.last.Status.String(), "The request is stored, but was not carried out in time.")
			r.finish(p.host, fmt.Errorf("host %s: %s The %s", p.host, why, supervisorsContinue))
		}
		break
	}
	return errors.Join(r.failures...)
}

// observe compares the records with the requests, and reports what has changed. It returns the requests that are still
// pending, and whether any has made progress.
func (r *results) observe(waiting []pending, all []record.Stored) (still []pending, progress bool) {
	for _, p := range waiting {
		switch now, found := store.Find(all, p.stored.Host); {
		case !found:
			r.finish(p.host, nil)
		case now.Request == p.stored.Request:
			if now.Status != p.last.Status && now.Status.Reason != record.ReasonAwaitingOwner && !now.Status.IsZero() {
				r.notice(p.host, now.Status)
			}
			progress = progress || now.Phase != p.last.Phase || now.Done != p.last.Done || now.Power != p.last.Power ||
				now.Unreleased != p.last.Unreleased
			still = append(still, pending{p.host, p.stored, now})
		case now.ReportsGuestsDown():
			r.notice(p.host, now.Status)
			r.finish(p.host, nil)
		case now.Gen != p.stored.Gen:
			r.finish(p.host, fmt.Errorf("host %s: it was fenced again", p.host))
		default:
			r.finish(p.host, fmt.Errorf("host %s: %s", p.host, now.Status))
		}
	}
	return still, progress || len(still) < len(waiting)
}
