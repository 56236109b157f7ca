package warnings

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// evacuationsMaxAge matters only for the evacuations that had no record, or one that came and went unseen.
const evacuationsMaxAge = time.Hour

// evacuations is the last list of Nova's evacuation records.
type evacuations struct {
	nova         Nova
	flappingTime time.Duration
	now          func() time.Time

	list     []nova.Migration
	failures status.Failures
	// listedFor is the result of evacuationsAmong at listedAt. askedAt is the last attempt, and err its error.
	listedFor         []string
	listedAt, askedAt time.Time
	err               error
}

// renew lists the evacuations at first, and then whenever those among the records change.
func (e *evacuations) renew(ctx context.Context, records []record.Stored) {
	current := evacuationsAmong(records)
	isCurrent := e.err == nil && slices.Equal(current, e.listedFor) && e.now().Sub(e.listedAt) < evacuationsMaxAge
	if isCurrent || e.now().Sub(e.askedAt) < queryInterval {
		return
	}
	e.askedAt = e.now()
	list, err := e.nova.RecentEvacuations(ctx, period(e.flappingTime))
	e.err = err
	if err == nil {
		e.list, e.failures = list, lifecycle.FailureTimes(list)
		e.listedFor, e.listedAt = current, e.now()
	}
}

// evacuationsAmong identifies the recorded fencings of which Nova has an evacuation, and whether it has all of them.
func evacuationsAmong(records []record.Stored) (keys []string) {
	for _, r := range records {
		if r.Err == nil && r.Done > 0 {
			keys = append(keys, fmt.Sprint(r.Host, r.Gen, r.Since.Unix(), r.Unfinished()))
		}
	}
	return keys
}

// findings returns the failures of the hosts of a census, which may be nil, together with those that past has seen.
func (e *evacuations) findings(census *status.Census, past status.Past) Findings {
	now := e.now().Add(e.nova.Skew().Min)
	past.Evacuations, past.Failures = e.list, e.failures.Among(census)
	isUnread := e.err != nil || e.listedAt.IsZero() || census != nil && census.Starting
	return Findings{
		Unstable: past.Failures.Except(past.Acknowledged).UnstableHosts(now, e.flappingTime),
		Warnings: past.Warnings(now, e.flappingTime),
		Unread:   status.Unread{}.With(status.SourceFailures, isUnread),
	}
}
