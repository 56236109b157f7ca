package guests

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// reportMarks has a host's monitor report marks.
func (s *site) reportMarks(host string, marks instancemonitor.Marks) {
	s.reports[host] = func(r instancemonitor.Report) (instancemonitor.Report, error) {
		r.Marks = &marks
		return r, nil
	}
}

func TestTheLastWrittenMarkIsKept(t *testing.T) {
	storageOf := func(host string) instancemonitor.Storage { return instancemonitor.Storage{Host: host} }
	for name, happen := range map[string]func(*site){
		"the host is silent":    func(s *site) { s.silence("a") },
		"the host is off":       func(s *site) { s.silence("a"); s.hosts["a"].Off = true },
		"its monitor restarted": func(s *site) { s.reportMarks("a", instancemonitor.Marks{Storage: storageOf("a")}) },
		"another host answers": func(s *site) {
			s.reportMarks("a", instancemonitor.Marks{Storage: storageOf("b"), Written: time.Now()})
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, novasim.Batch{}, func(s *site) {
				written := time.Now()
				s.reportMarks("a", instancemonitor.Marks{Storage: storageOf("a"), Written: written})
				s.watch(time.Minute)
				happen(s)
				s.watch(time.Minute)
				if got := s.watcher.Findings().LastMarks["a"].Written; !got.Equal(written) {
					s.Errorf("last mark: got %v, want %v", got, written)
				}
			})
		})
	}
}
