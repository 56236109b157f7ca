package conformance

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// liveMigrations has what package drain assumes. The source is spare, and the scheduler can choose only other.
func (s *suite) liveMigrations() {
	ctx := s.Context()
	disable := func(host string) { s.must(s.client.Disable(ctx, s.service(host), nova.DrainReason)) }
	ids, err := s.Boot(ctx, 1, spare) // one at a time, so that none has a volume
	s.must(err)
	second, err := s.Boot(ctx, 1, spare)
	s.must(err)
	stays, moves := ids[0], second[0]
	for _, host := range []string{source, dest, spare} {
		disable(host)
	}
	const atRest = "ACTIVE active - " + spare

	s.must(s.Knob(spare, "migrate_fault", "stall"))
	s.must(s.client.LiveMigrate(ctx, stays, nova.Route{}))
	s.is("at once", s.looks(stays), "MIGRATING active migrating "+spare)
	s.is("a second request is a conflict", nova.IsConflict(s.client.LiveMigrate(ctx, stays, nova.Route{})), true)
	s.is("so is a user's stop", nova.IsConflict(s.client.Stop(ctx, stays)), true)
	running := s.awaitMigration(stays, "running "+other)
	s.must(s.client.LiveMigrate(ctx, moves, nova.Route{}))
	queued := s.awaitMigration(moves, "queued "+other)
	allocated, err := s.client.AllocationsOn(ctx, other)
	s.must(err)
	s.is("placement shows an arrival", slices.Contains(allocated, moves), true)

	isListed := func(m nova.Migration) bool {
		progress, err := s.client.MigrationProgress(ctx, m)
		s.must(err)
		return progress.IsRunning
	}
	s.is("its instance lists the running migration", isListed(running), true)
	s.is("a queued one cannot be forced", nova.IsRefusal(s.client.ForceMigration(ctx, queued)), true)

	s.must(s.client.AbortMigration(ctx, running))
	s.until("its instance lists the aborted migration", "false", func() string { return fmt.Sprint(isListed(running)) })
	s.awaitMigration(stays, "cancelled "+other)
	s.is("after the abort", s.looks(stays), atRest)
	s.is("a late abort is refused", nova.IsRefusal(s.client.AbortMigration(ctx, running)), true)
	s.awaitMigration(moves, "running "+other)
	s.must(s.Knob(spare, "migrate_fault", ""))
	completed := s.awaitMigration(moves, "completed "+other)
	isOurs, err := s.client.IsOwnLiveMigration(ctx, completed)
	s.must(err)
	s.is("its action has our user", isOurs, true)
	own, err := s.client.MigrationsOf(ctx, moves)
	s.must(err)
	s.is("its instance lists its record", len(own) == 1 && own[0].ID == completed.ID, true)
	s.is("after its migration", s.looks(moves), "ACTIVE active - "+other)
	s.is("its guest", s.on(moves), other)

	s.must(s.Knob(spare, "migrate_fault", "fail"))
	s.must(s.client.LiveMigrate(ctx, stays, nova.Route{}))
	s.awaitMigration(stays, "failed "+other)
	s.is("after the rollback", s.looks(stays), atRest)

	s.must(s.Knob(spare, "migrate_fault", "error"))
	s.must(s.client.LiveMigrate(ctx, stays, nova.Route{}))
	s.awaitMigration(stays, "error ")
	s.must(s.Knob(spare, "migrate_fault", ""))
	server, err := s.client.Server(ctx, stays)
	s.must(err)
	s.is("after an unexpected exception", s.looks(stays), "ERROR error - "+spare)
	s.is("its power state", server.PowerState, nova.PowerRunning)
	s.is("its guest", s.on(stays), spare)
	s.is("an instance in error is refused", nova.IsConflict(s.client.LiveMigrate(ctx, stays, nova.Route{})), true)
	doubts, err := s.client.LiveMigrations(ctx, spare, []nova.Server{server}, time.Now())
	s.must(err)
	s.is("migrations that may have left a second guest", len(doubts), 0)

	s.must(s.client.LiveMigrate(ctx, moves, nova.Route{})) // all other hosts are disabled
	refused := s.awaitMigration(moves, "error ")
	s.is("without a valid host", s.looks(moves), "ACTIVE active - "+other)
	s.until("the conductor's event has the cause", "true", func() string {
		failure, err := s.client.MigrationFailure(ctx, refused)
		s.must(err)
		return fmt.Sprint(strings.Contains(failure.Message, "No valid host"))
	})
	for _, host := range []string{source, dest, spare} {
		s.must(s.client.Enable(ctx, s.service(host)))
	}
}

// awaitMigration waits until a server's newest migration from spare or other has a status and a destination.
func (s *suite) awaitMigration(id, want string) (newest nova.Migration) {
	s.Helper()
	s.until("its newest migration", want, func() string {
		for _, host := range []string{spare, other} {
			records, err := s.client.Migrations(s.Context(), host, time.Time{})
			s.must(err)
			if m := nova.NewestFrom(host, records)[id]; m.ID >= newest.ID {
				newest = m
			}
		}
		return string(newest.Status) + " " + newest.Dest
	})
	return newest
}
