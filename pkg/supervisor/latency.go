package supervisor

import (
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
)

// latency measures the steps of an evacuation up to its first request, and logs them once. Only the evacuation's
// goroutine may use it.
type latency struct {
	began, last time.Time
	took        logrus.Fields
	logged      bool
}

// newLatency starts a measurement at a claim. read is when the records that showed the host without an owner were
// queried, free is when the supervisor saw that, and claimed is when the claim was written.
func newLatency(read, free, claimed time.Time) *latency {
	if free.Before(read) { // it was seen in an earlier round
		read = free
	}
	s := &latency{began: read, last: read, took: logrus.Fields{}}
	s.mark("read", free)
	s.mark("claim", claimed)
	return s
}

func (s *latency) mark(step string, now time.Time) {
	s.took[step] = now.Sub(s.last).Round(time.Millisecond).String()
	s.last = now
}

// onProgress logs the steps' durations when the first evacuation is in flight.
func (s *latency) onProgress(p evacuate.Progress, log *logrus.Entry, now time.Time) {
	if s.logged || p.InFlight == 0 {
		return
	}
	s.logged = true
	s.mark("nova", now)
	log.WithFields(s.took).Infof("the first instance is sent %v after the host was seen to need an owner",
		now.Sub(s.began).Round(time.Millisecond))
}
