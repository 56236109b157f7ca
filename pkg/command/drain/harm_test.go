package drain

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// firstArrival is a moment after the first migration of a drain has ended.
const firstArrival = moveTime + landTime + 2*time.Second

func TestAGuestThatGoesDownEndsTheDrain(t *testing.T) {
	const down, notTried = "blocks:guest_down", " blocks:not_tried"
	pause := func(s *site, id string) error { return s.SetIOError(id, true) }
	stop := func(s *site, id string) error { return s.Stop(id, "req-user") }
	restart := func(s *site, id string) error {
		s.after(12*time.Second, func() error { return s.Reboot(id, "req-supervisor") })
		return s.Crash(id)
	}
	for name, c := range map[string]struct {
		hasMonitors bool
		after       time.Duration
		event       func(s *site, id string) error
		want        string
	}{
		"Nova notices a crash late": {false, 0, (*site).Crash, down + " moved moved" + notTried},
		"a monitor sees it":         {true, 0, (*site).Crash, down + " moved" + notTried + notTried},
		"it is paused":              {true, 0, pause, down + " moved" + notTried + notTried},
		"it is restarted":           {true, 0, restart, down + " moved" + notTried + notTried},
		"it is the last one":        {false, 5 * time.Second, (*site).Crash, down},
		"the same with monitors":    {true, 5 * time.Second, (*site).Crash, down},
		"it takes its time":         {false, time.Minute, (*site).ShutDown, down + strings.Repeat(" moved", 5) + notTried},
		"its user stops it":         {true, 0, stop, "moved moved moved"},
		"its user deletes it":       {true, 0, (*site).Delete, "deleted moved moved"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				if c.hasMonitors {
					s.withMonitors()
				}
				s.allowDown("all")
				id := s.add(batch{Count: len(strings.Fields(c.want))})
				s.after(firstArrival+c.after, func() error { return c.event(s, id) })
				if !strings.HasPrefix(c.want, down) {
					s.drain(nil, c.want)
					return
				}
				s.drain(ErrHarm, c.want)
				s.is("failing hosts", s.last.Report().FailingHosts, "[b]")
			})
		})
	}
}

func TestTheSecondInstanceInErrorEndsTheDrain(t *testing.T) {
	simulate(t, func(s *site) {
		s.allowDown("all")
		s.add(batch{Count: 5})
		s.SetArrivalFault("b", novasim.ArrivalErrs)
		s.SetArrivalFault("c", novasim.ArrivalErrs)
		s.drain(ErrHarm, "blocks:failed blocks:failed"+strings.Repeat(" blocks:not_tried", 3))
		golden.Compare(s.T, "testdata/errors.golden", s.last.Report().ResultText(screen.Terminal{Width: 100}))

		s.SetArrivalFault("c", "")
		s.drain(ErrNotEmpty, "goes_down:state goes_down:state blocks:failed moved moved")
		s.is("failing hosts", s.last.Report().FailingHosts, "[b]")
	})
}

func TestTheAdviceAfterHarm(t *testing.T) {
	began := time.Unix(1000, 0)
	moved := func(i *instance) {
		i.Host, i.hasLocalDisk, i.latest = "b", true, nova.Migration{ID: 1, Dest: "b", Created: began}
	}
	ran := func(i *instance) { i.ranElsewhere = true }
	down := func(state nova.PowerState) func(*instance) {
		return func(i *instance) { i.wentDown, i.PowerState = true, state }
	}
	inError := func(fault string, at time.Time) func(*instance) {
		return func(i *instance) { i.VMState, i.wasPutInError, i.Fault, i.FaultAt = "error", true, fault, at }
	}
	var entries []Entry
	for _, i := range []instance{
		running(moved, ran, down(nova.PowerShutDown)),
		running(moved, ran, down(nova.PowerPaused)),
		running(moved, ran, inError("Unauthorized", began)),
		running(moved, inError("an older fault", began.Add(-time.Hour))),
		running(moved, down(nova.PowerUnknown), inError("", began)),
	} {
		entries = append(entries, i.judge().entry(began))
	}
	golden.Compare(t, "testdata/harm.golden", entriesText(entries, screen.Terminal{Width: 100}))
}
