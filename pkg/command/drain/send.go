package drain

import (
	"context"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// send sends the requests of a decision. The next poll shows their effects.
func (d *Drain) send(ctx context.Context, next decision) {
	routes := d.routes(next.migrate)
	var requests sync.WaitGroup
	for _, decided := range next.abort {
		requests.Go(func() { d.abort(ctx, d.known[decided.ID], decided.isOverdue()) })
	}
	for _, decided := range next.force {
		i := d.known[decided.ID]
		requests.Go(func() { i.force = i.force.after(d.Nova.ForceMigration(ctx, i.migration)) })
	}
	for _, decided := range next.reset {
		requests.Go(func() { d.reset(ctx, d.known[decided.ID]) })
	}
	for _, decided := range next.confirm {
		requests.Go(func() { d.endColdMove(ctx, d.known[decided.ID], d.Nova.ConfirmResize) })
	}
	for _, decided := range next.revert {
		requests.Go(func() { d.endColdMove(ctx, d.known[decided.ID], d.Nova.RevertResize) })
	}
	for _, decided := range next.migrate {
		i, route := d.known[decided.ID], routes[decided.ID]
		if decided.needsColdMove() {
			requests.Go(func() { d.migrateCold(ctx, i, route.Host) })
		} else {
			requests.Go(func() { d.migrate(ctx, i, route) })
		}
	}
	requests.Wait()
	if len(next.migrate) > 0 {
		d.requestedAt, d.isForecastStale = d.Now(), true
	}
}

// abort aborts a migration, unless somebody has asked Nova to force its completion, or that is unknown. An earlier run
// may have, and the record does not show it.
func (d *Drain) abort(ctx context.Context, i *instance, isOverdue bool) {
	wasForced, err := d.Nova.WasForced(ctx, i.migration)
	if wasForced {
		i.hasForceAction, i.changedAt = true, d.Now()
		return
	}
	if !i.abort.wasSent() { // after an outage of Nova, the rollback still gets all its time
		i.changedAt = d.Now().Add(-d.Timeout)
		if !isOverdue {
			i.abortedFor = i.stall()
		}
	}
	if err == nil {
		err = d.Nova.AbortMigration(ctx, i.migration)
		i.isOwnAbort = i.isOwnAbort || !nova.IsRefusal(err)
	}
	i.abort = i.abort.after(err)
}

// migrate requests a migration, unless the instance has changed since it was listed: Nova would migrate one that its
// user has just paused.
func (d *Drain) migrate(ctx context.Context, i *instance, route nova.Route) {
	_ = d.Nova.Ready(ctx) // Nova uses the token after the switch-over. The next request has the same error
	current, err := d.Nova.Server(ctx, i.ID)
	if err == nil && !hasSameState(current, i.Server) {
		return
	}
	// A copy also fails if its guest ends, which Nova notices late. It would take the migration of such a guest for
	// completed, and delete the disk.
	wasCopied := len(i.failedCopies()) > 0 || i.isPostponed()
	if err == nil && wasCopied && !d.isConfirmedRunning(ctx, i.ID) {
		i.mayBeOff = true
		return
	}
	if i.hasMigration() {
		i.migration, i.requests = nova.Migration{}, 0
	}
	if err == nil {
		i.named, i.ranBefore = route.Host, current.PowerState == nova.PowerRunning
		err = d.Nova.LiveMigrate(ctx, i.ID, route)
	}
	if route.Host != "" && nova.IsRefusedDestination(err) {
		i.setbacks = append(i.setbacks,
			setback{named: route.Host, Message: nova.MessageOf(err)})
		return
	}
	i.requests++
	i.requestErr, i.hasForbiddenCopy = err, route.KeepsDisks && err == nil
	if err == nil {
		i.TaskState, i.changedAt, i.wasAsked = "migrating", d.Now(), false
	}
}

func (d *Drain) isConfirmedRunning(ctx context.Context, id string) bool {
	runs, _ := d.Nova.IsGuestRunning(ctx, id) // an error confirms nothing
	return runs
}
