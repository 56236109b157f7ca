package conformance

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// resizeConfirmed confirms a cold migration whose destination is dead, and then evacuates its server.
func (s *suite) resizeConfirmed() {
	booted, err := s.Boot(s.Context(), 1, spare)
	s.must(err)
	id := booted[0]
	looks := func() string { return s.looks(id) }
	bystanders := s.bootOnDead(1, func([]string) {
		s.is("migrate", s.action(id, `{"migrate":{"host":"`+source+`"}}`).code, http.StatusAccepted)
		s.until("resized", "VERIFY_RESIZE resized - "+source, looks)
	})
	lastResize := func() string {
		r, err := s.client.LastResize(s.Context(), id)
		s.must(err)
		return fmt.Sprint(r.Status, " ", r.Source, " ", r.Dest, " ", r.IsCrossCell)
	}
	undecided := "finished " + spare + " " + source + " false"
	s.until("its record", undecided, lastResize)
	s.is("an evacuation", nova.IsRefusedAsResized(s.client.Evacuate(s.Context(), id, "")), true)
	s.is("one that checks the disk", nova.IsRefusedAsResized(s.client.EvacuateWithDisk(s.Context(), id)), true)
	s.is("one to no host", nova.IsRefusedAsResized(s.client.Evacuate(s.Context(), id, "nosuch")), false)

	s.is("force its old host down", s.set(spare, `{"forced_down":true}`).code, http.StatusOK)
	s.is("a confirmation without that host", nova.IsConflict(s.client.ConfirmResize(s.Context(), id)), true)
	s.is("its record then", lastResize(), undecided)
	s.is("force it up", s.set(spare, `{"forced_down":false}`).code, http.StatusOK)
	s.up(spare)

	s.must(s.client.ConfirmResize(s.Context(), id))
	s.until("confirmed", "ACTIVE active - "+source, looks)
	s.is("its record in the end", lastResize(), "confirmed "+spare+" "+source+" false")
	s.is("a second confirmation", nova.IsConflict(s.client.ConfirmResize(s.Context(), id)), true)
	s.evacuate(id, spare)
	s.until("evacuated to its old host", "ACTIVE active - "+spare, looks)
	s.until("its evacuation", "done "+spare, func() string { return s.records(id) })
	s.is("its guest", s.on(id), spare)
	for _, id := range append(bystanders, id) {
		s.is("delete", s.ask("DELETE", "/servers/"+id, "2.90", "").code, http.StatusNoContent)
	}
}

// coldMigrations has what package drain assumes of a stopped server's cold migration.
func (s *suite) coldMigrations() {
	ctx := s.Context()
	booted, err := s.Boot(ctx, 1, spare)
	s.must(err)
	id := booted[0]
	looks := func() string { return s.looks(id) }
	last := func() string {
		r, err := s.client.LastResize(ctx, id)
		s.must(err)
		open, err := s.client.OpenColdMigrations(ctx, spare)
		s.must(err)
		isOpen := slices.ContainsFunc(open, func(m nova.Migration) bool { return m.Instance == id })
		return fmt.Sprint(r.Status, " to ", r.Dest, ", ours ", r.IsOwnMigration, ", open ", isOpen)
	}
	const atRest, resized = "SHUTOFF stopped - " + spare, "VERIFY_RESIZE resized - " + other
	s.must(s.client.Stop(ctx, id))
	s.until("stopped", atRest, looks)
	s.is("an unknown host", nova.IsRefusedDestination(s.client.ColdMigrate(ctx, id, "nosuch")), true)

	s.must(s.client.Disable(ctx, s.service(other), nova.DrainReason))
	s.must(s.client.ColdMigrate(ctx, id, other))
	s.until("a disabled host", "error to , ours true, open false", last)
	s.until("after that refusal", atRest, looks)
	s.must(s.client.Enable(ctx, s.service(other)))

	s.must(s.client.ColdMigrate(ctx, id, other))
	s.until("resized", resized, looks)
	s.is("its record", last(), "finished to "+other+", ours true, open true")
	server, err := s.client.Server(ctx, id)
	s.must(err)
	s.is("its power state", server.PowerState, nova.PowerShutDown)
	s.must(s.client.RevertResize(ctx, id))
	s.until("reverted", atRest, looks)
	s.is("its record then", last(), "reverted to "+other+", ours true, open false")

	s.must(s.client.ColdMigrate(ctx, id, other))
	s.until("resized again", resized, looks)
	s.must(s.client.ConfirmResize(ctx, id))
	s.until("confirmed", "SHUTOFF stopped - "+other, looks)
	s.is("its record in the end", last(), "confirmed to "+other+", ours true, open false")
	s.is("delete", s.ask("DELETE", "/servers/"+id, "2.90", "").code, http.StatusNoContent)
}
