package supervisor

import (
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
)

// latency are the times that the steps of an evacuation take until its first instance is sent. They are logged once. Only
// the goroutine of the evacuation uses them.
type latency struct {
	began, last time.Time
	took        logrus.Fields
	logged      bool
}

// newLatency begins with a claim. read is when the records were asked for that showed a host without an owner, free is
// when the supervisor saw that, and claimed is when the claim was written.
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

// onProgress notes the progress of the evacuation, and logs the steps when the first instance is under way.
func (s *latency) onProgress(p evacuate.Progress, log *logrus.Entry, now time.Time) {
	if s.logged || p.InFlight == 0 {
		return
	}
	s.logged = true
	s.mark("nova", now)
	log.WithFields(s.took).Infof("the first instance is sent %v after the host was seen to need an owner",
		now.Sub(s.began).Round(time.Millisecond))
}
