package guests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// watchForHangs restarts the supervisor with hang_rules. The monitor of a reports a pulse of the first instance.
func (s *site) watchForHangs(pulse *instancemonitor.Pulse) {
	s.reports["a"] = func(r instancemonitor.Report) (instancemonitor.Report, error) {
		r.Pulses = map[string]instancemonitor.Pulse{s.ids[0]: *pulse}
		return r, nil
	}
	options := s.watcher.Options
	options.HangRules = rules.Hangs{{Action: rules.Watch, What: rules.All}}
	options.Monitors = &novasim.Monitors{OnReport: s.ask,
		OnSample: func(context.Context, string, instancemonitor.PulseRequest) error { return nil }}
	s.watcher = New(options)
	go s.watcher.hangs.Run(s.Context())
	time.Sleep(time.Second) // so its rounds and those of the site do not coincide
}

func TestHungGuestPagesOnceAndIsNotRestarted(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		var pulse instancemonitor.Pulse
		id := s.ids[0]
		s.watchForHangs(&pulse)
		s.watchQuietly(time.Minute)
		pulse = instancemonitor.Pulse{IsHung: true, Progress: "1/1/1"}
		s.watch(time.Hour)
		e := s.entry("a", status.GuestHung, "openstack console log show "+id+" | If it hangs")
		if !e.NeedsOperator(time.Now()) || e.GuestsDown != 1 || !strings.HasSuffix(e.WaitingFor, "reboot --hard "+id) {
			t.Errorf("the entry is %+v", e)
		}
		if len(s.hangs) != 1 || s.hangs[0].Preexisting || s.starts.Load() > 0 || len(s.watcher.Findings().Avoided) > 0 {
			t.Errorf("the events %+v, %d starts, and the findings %+v", s.hangs, s.starts.Load(), s.watcher.Findings())
		}
		s.StartBehindNova(id, "b")
		s.watch(roundInterval)
		s.entry("a", status.GuestHung, "Before you reboot it, make sure that it has no guest on b")
		s.Undefine(id, "b")
		pulse = instancemonitor.Pulse{Progress: "2/0/0"}
		s.watchQuietly(time.Minute)
	})
}

func TestNewSupervisorIsUnsettledUntilItHasFoundAnOldHang(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		s.watchForHangs(&instancemonitor.Pulse{IsHung: true, Progress: "1/1/1"})
		for !s.watcher.Findings().IsSettled {
			s.watch(roundInterval)
		}
		s.entry("a", status.GuestHung, s.ids[0])
		if len(s.hangs) != 1 || !s.hangs[0].Preexisting {
			t.Errorf("the events are %+v, want a preexisting one", s.hangs)
		}
	})
}

func TestBlockedQEMUWarnsAfterTheGracePeriod(t *testing.T) {
	onSite(t, novasim.Batch{}, func(s *site) {
		var pulse instancemonitor.Pulse
		s.watchForHangs(&pulse)
		for range 2 {
			pulse.IsBlocked = false
			s.watchQuietly(time.Minute)
			pulse.IsBlocked = true
			s.watchQuietly(grace)
		}
		s.watch(roundInterval)
		if e := s.entry("a", status.NoQEMU, "virsh domcontrol "+s.ids[0]); e.Urgency != record.Deferred {
			t.Errorf("the entry is %+v, want a warning", e)
		}
	})
}
