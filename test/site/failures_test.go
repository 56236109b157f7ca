package site

import (
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func drill(s *site) {
	const host = "compute-1"
	s.follow(s.manual.drill)
	s.awaitInstances()
	s.awaitService(host)
	s.follow(s.manual.report)
	if h := s.host(host); len(h.Guests) > 0 {
		s.Errorf("the drill has left instances on the host: %+v", h)
	}
}

// powerCut cuts a host's power in a cluster that only `setup --apply` has configured, and follows status.
func powerCut(s *site) {
	const host = "compute-2"
	s.addSharedDisk(host)
	instances := len(s.host(host).Guests)
	defer s.LeaveHostsOff()()
	cut := time.Now()
	s.must(s.Power(s.Context(), "off", host))
	timeline := fmt.Sprintf("%4d s  %s loses its power, with %d instances", 0, host, instances)
	defer func() { s.Log("timeline:\n" + timeline) }()
	reached := func(what string) { timeline += fmt.Sprintf("\n%4.0f s  %s", time.Since(cut).Seconds(), what) }

	s.awaitRecord(host, "to be fenced", func(status.Host) bool { return true })
	reached("it is fenced and recorded")
	s.awaitInstances()
	reached("all instances run on other hosts")
	s.awaitRecord(host, "to be kept off", func(h status.Host) bool { return h.Reason == record.ReasonPowerOn })
	s.follow("nova-evac admit --yes " + host)
	reached("an operator has admitted it")
	s.awaitHost(host, "to be in service", inService)
	reached("it is back in service")

	s.awaitService(host)
	s.awaitInstances()
	s.expectNoBlankDisk()
	if h := s.host(host); instances == 0 || len(h.Guests) > 0 {
		s.Errorf("it had %d instances, and is now %+v", instances, h)
	}
}

// admit cuts the power of all hosts, and admits them with one command. An evacuation would lose a local disk.
func admit(arguments string) func(*site) {
	return func(s *site) {
		for _, host := range computes {
			s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Storage: host}))
			s.addInstances(novasim.Batch{Host: host, Count: 2, FromImage: true, ExtraSpecs: givesUpDisk})
		}
		before := s.evacuationRequests()
		s.switchPower("off", computes...)
		for _, host := range computes {
			s.awaitRecord(host, "to be held", func(h status.Host) bool { return h.Phase == "held" })
		}
		if out, err := s.try("ctl1", "nova-evac setup --yes --undo "+s.undoFiles()[0]); err == nil ||
			!strings.Contains(out, "still being evacuated") {
			s.Fatalf("setup --undo was not refused, although hosts have records: %v\n%s", err, out)
		}

		s.follow("nova-evac admit --yes " + arguments)
		s.awaitService(computes...)
		s.awaitInstances()
		if sent := s.evacuationRequests() - before; sent > 0 {
			s.Errorf("%d instances of admitted hosts were evacuated", sent)
		}
	}
}

func (s *site) evacuationRequests() int {
	s.Helper()
	requests, err := s.cloud.Requests(s.Context())
	s.must(err)
	return len(requests.Evacuations)
}
