package conformance

import (
	"fmt"
	"net/http"
	"testing"
)

// RunPowerCut runs the one case that depends on the hypervisor alone, on a host that is in service. It needs
// only Boot, Kill, Start, Stop, Guests and the knob power_sync, so a cloud with real guests can run it.
func RunPowerCut(t *testing.T, cloud Cloud, host string) {
	s := &suite{T: t, Cloud: cloud}
	s.login()
	s.powerCut(host)
	s.must(s.Knob(host, "power_sync", ""))
}

// powerCut: a power cut leaves a domain defined and off. Nova takes the instance for active, until its first
// sync of power states stops it.
func (s *suite) powerCut(host string) {
	ids, err := s.Boot(s.Context(), 1, host)
	s.must(err)
	id := ids[0]
	guest := func() string {
		running, err := s.Guests(host)
		s.must(err)
		return fmt.Sprint("runs: ", running[id], ", diagnostics: ", s.ask("GET", "/servers/"+id+"/diagnostics", "2.90", "").code)
	}
	const on, off = "runs: true, diagnostics: 200", "runs: false, diagnostics: 409"
	s.is("before the power cut", guest(), on)

	s.must(s.Knob(host, "power_sync", "never"))
	s.must(s.Kill(host))
	s.must(s.Start(host))
	s.up(host)
	s.is("before the sync", s.looks(id), "ACTIVE active - "+host)
	s.is("its guest", guest(), off)
	s.is("start", s.action(id, `{"os-start":null}`).code, http.StatusConflict)

	s.must(s.Knob(host, "power_sync", "now"))
	s.must(s.Stop(host))
	s.must(s.Start(host))
	s.up(host)
	s.until("after the sync", "SHUTOFF stopped - "+host, func() string { return s.looks(id) })
	s.is("the last action", s.lastAction(id), "stop without a user")
	s.is("start", s.action(id, `{"os-start":null}`).code, http.StatusAccepted)
	s.until("started", "ACTIVE active - "+host, func() string { return s.looks(id) })
	s.is("its guest", guest(), on)
	s.is("the last action", s.lastAction(id), "start by a user")
	s.must(s.Knob(host, "power_sync", "never"))
}

func (s *suite) lastAction(id string) string {
	s.Helper()
	var log struct {
		InstanceActions []struct {
			Action string
			User   *string `json:"user_id"`
		}
	}
	s.get("/servers/"+id+"/os-instance-actions", &log)
	switch {
	case len(log.InstanceActions) == 0:
		return "none"
	case log.InstanceActions[0].User == nil:
		return log.InstanceActions[0].Action + " without a user"
	}
	return log.InstanceActions[0].Action + " by a user"
}
