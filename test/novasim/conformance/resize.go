package conformance

import (
	"fmt"
	"net/http"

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
