package conformance

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
)

// deliveredTwice: both rebuilds have an event in one action. Nova lists the newest first, and writes each result into
// the oldest event of that name.
func (s *suite) deliveredTwice() {
	const firstFailure = "the first rebuild fails"
	id := s.bootOnDead(1)[0]
	for host, failure := range map[string]string{dest: firstFailure, other: "the copy fails"} {
		s.must(s.Knob(host, "spawn_fail", failure))
		defer func() { s.must(s.Knob(host, "spawn_fail", "")) }()
	}
	hasFirstFailure := func() string { return fmt.Sprint(strings.Contains(s.traced(id).Failure, firstFailure)) }
	s.evacuate(id, dest)
	s.until("the first rebuild's failure", "true", hasFirstFailure)
	s.until("its end", "ERROR error - "+source, func() string { return s.looks(id) })

	s.must(s.Redeliver(id, other))
	s.until("the first rebuild's failure, after the copy's", "false", hasFirstFailure)
	s.is("the events", s.lastEvents(id), []string{
		"compute_rebuild_instance on " + other + ": unfinished", "rebuild_server: unfinished",
		"compute_rebuild_instance on " + dest + ": Error", "rebuild_server: Success"})
	course := s.traced(id)
	s.is("conductors, and hosts", fmt.Sprint(course.Conductors, course.Host, course.OtherHosts),
		fmt.Sprint(2, dest, []string{other}))
	s.is("delete", s.ask("DELETE", "/servers/"+id, "2.90", "").code, http.StatusNoContent)
}

// lastEvents returns the events of an instance's newest action, in Nova's order.
func (s *suite) lastEvents(id string) (events []string) {
	s.Helper()
	actions, err := s.client.Actions(s.Context(), id)
	s.must(err)
	var shown struct {
		InstanceAction struct {
			Events []struct{ Event, Host, Result string }
		}
	}
	s.get("/servers/"+id+"/os-instance-actions/"+actions[0].Request, &shown)
	for _, e := range shown.InstanceAction.Events {
		if strings.HasPrefix(e.Event, "compute_") {
			e.Event += " on " + e.Host
		}
		events = append(events, e.Event+": "+cmp.Or(e.Result, "unfinished"))
	}
	return events
}
