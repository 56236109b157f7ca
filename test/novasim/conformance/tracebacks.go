package conformance

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// tracebacks lets the rebuilds of one server fail at different places, on a host that translates its messages. The
// first server of a boot has its root disk on its host.
func (s *suite) tracebacks() {
	ids := s.bootOnDead(2)
	id := ids[0]
	if server, err := s.client.Server(s.Context(), id); err != nil || !server.FromImage {
		id = ids[1]
	}
	s.must(s.Knob(dest, "translate", "yes"))
	defer func() { s.must(s.Knob(dest, "translate", "")) }()
	mayHaveStarted := nova.Exception{Guest: nova.MayHaveStartedGuest}
	refusal := nova.Exception{Kind: nova.DiskMissing, Guest: nova.FoundNoGuest}
	hiddenRefusal := nova.Exception{Kind: nova.DiskMissing, Guest: nova.MayHaveStartedGuest}
	noGuest, guest := nova.Exception{Guest: nova.FoundNoGuest}, nova.Exception{Guest: nova.FoundGuest}
	var records []string
	for _, step := range []struct {
		name         string
		knobs        []string
		withDisk     bool
		event, fault nova.Exception
		guestOn      string
	}{
		{"a refusal", nil, true, refusal, refusal, ""},
		{"a refusal that the cleanup hides", []string{"cleanup_fail"}, true, mayHaveStarted, hiddenRefusal, ""},
		{"an error of the driver", []string{"spawn_fail"}, false, noGuest, noGuest, ""},
		{"a guest that the cleanup hides", []string{"cut_off", "cleanup_fail"}, false, mayHaveStarted, mayHaveStarted, dest},
		{"an error of the claim", []string{"claim_fail"}, false, nova.Exception{}, nova.Exception{}, dest},
		{"a guest that exists", nil, false, guest, guest, dest},
	} {
		for _, knob := range step.knobs {
			s.must(s.Knob(dest, knob, "yes"))
		}
		if step.withDisk {
			s.forceWithDisk(id, dest)
		} else {
			s.evacuate(id, dest)
		}
		records = append(records, "failed "+dest)
		s.until(step.name, "true ERROR error - "+source+", "+strings.Join(records, ", "), func() string {
			return fmt.Sprint(s.traced(id).Failed, " ", s.looks(id), ", ", s.records(id))
		})
		s.is(step.name+": the guests", s.on(id), step.guestOn)
		s.hasException(step.name, id, step.event, step.fault)
		for _, knob := range step.knobs {
			s.must(s.Knob(dest, knob, ""))
		}
	}
	if message := s.fault(id); strings.Contains(message, "exists") {
		s.Errorf("the fault is in English: %s", message)
	}
	s.must(s.Knob(dest, "undefine", id))
	s.evacuate(id, dest)
	s.until("without the guest", "ACTIVE active - "+dest, func() string { return s.looks(id) })
	for _, id := range ids {
		s.is("delete", s.ask("DELETE", "/servers/"+id, "2.90", "").code, http.StatusNoContent)
	}
}

// hasException checks what the client reads of a server's fault, and of the event of its last evacuation. Below 2.84 an
// event has only its traceback.
func (s *suite) hasException(what, id string, event, fault nova.Exception) {
	s.Helper()
	for _, client := range []*nova.Client{s.client, s.connect("2.53")} {
		version, err := client.Microversion(s.Context())
		s.must(err)
		evacuations, err := client.EvacuateActions(s.Context(), id, time.Time{})
		s.must(err)
		s.is(what+": the event at "+version, evacuations[len(evacuations)-1].Exception, event)
		server, err := client.Server(s.Context(), id)
		s.must(err)
		s.is(what+": the fault at "+version, server.Exception, fault)
	}
}
