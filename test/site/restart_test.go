package site

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// loseSourceAndDestination cuts the power of a host, and then that of a destination in mid-rebuild. The first host then needs a
// second start of its nova-compute, and no operator.
func (s *site) loseSourceAndDestination() (source string) {
	source = "compute-3"
	hangRebuilds := func(hang bool) {
		for _, host := range computes[:2] {
			s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Hang: &hang}))
		}
	}
	s.addInstances(novasim.Batch{Host: source, Count: 1})
	hangRebuilds(true)
	s.must(s.Power(s.Context(), "off", source))
	dest := ""
	s.awaitWithin(5*time.Minute, "a rebuild to begin", func() error {
		for _, dest = range computes[:2] {
			if s.host(dest).Rebuilding > 0 {
				return nil
			}
		}
		return errors.New("none has")
	})
	s.must(s.Power(s.Context(), "off", dest))
	hangRebuilds(false)

	s.awaitWithin(10*time.Minute, source+" to be in service", func() error {
		records, err := s.records()
		if h := records[source]; h.Reason == record.ReasonEvacuationsOpen && h.NeedsOperator(time.Now()) || h.Gen > 1 {
			return fmt.Errorf("%w: it pages, or was fenced again: %+v", lab.ErrNever, h)
		}
		if !inService(s.host(source)) {
			return errors.Join(err, fmt.Errorf("%+v", records))
		}
		return nil
	})
	s.awaitInstances()
	s.awaitWithin(10*time.Minute, dest+" to be in service", func() error {
		if h := s.host(dest); !inService(h) {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
	s.awaitService(computes...)
	return source
}

func deadDestination(s *site) {
	const watch = "nova-evac-restart@nova-compute"
	source := s.loseSourceAndDestination()
	journal := s.run(source, "journalctl --boot --output cat --unit nova-compute --unit "+watch)
	s.Log(journal)
	if strings.Count(journal, "Started nova-compute.service") != 2 {
		s.Error("nova-compute has not started exactly twice")
	}
	for _, host := range computes {
		s.awaitScript("the watch of "+host+" to end", host, `test "$(systemctl is-active `+watch+`)" = inactive`)
	}
}
