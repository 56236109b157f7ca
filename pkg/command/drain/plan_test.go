package drain

import (
	"net/http"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestAnEvacuationComesFirst(t *testing.T) {
	left := record.Record{Phase: record.Evacuated, Skipped: 1}
	for name, c := range map[string]struct {
		record                           record.Record
		isDisarmed, lacksRoom, isRefused bool
		warnings                         int
	}{
		"about to begin":     {record: record.Record{Phase: record.Fenced}, isRefused: true, warnings: 1},
		"under way":          {record: record.Record{Phase: record.Evacuating}, isRefused: true, warnings: 1},
		"waits for capacity": {record: left, lacksRoom: true, isRefused: true, warnings: 1},
		"held":               {record: record.Record{Phase: record.Fenced, Hold: record.HeldByOperator}, warnings: 1},
		"disarmed":           {record: record.Record{Phase: record.Fenced}, isDisarmed: true, warnings: 1},
		"over":               {record: left},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.add(batch{Group: "g"})
				id := s.add(batch{Host: "c", Group: "g"})
				s.must(s.SetService("c", nova.Down("nova-evac gen=1")))
				c.record.Host = "c"
				s.fenced = []record.Stored{{Record: c.record}}
				if c.isDisarmed {
					s.windows = []record.Disarmed{{Host: "c"}}
				}
				if c.lacksRoom {
					s.must(s.options.Nova.Evacuate(s.Context(), id, "a"))
					time.Sleep(time.Minute)
				}
				if c.isRefused {
					s.drain(ErrEvacuating, "waiting")
					s.is("the host", s.Host("a").Status, "enabled")
				} else {
					s.drain(nil, "moved")
				}
				s.is("warnings", len(s.last.Report().Notes), c.warnings)
			})
		})
	}
}

func TestAHostThatStoresVolumesIsNotReady(t *testing.T) {
	for name, c := range map[string]struct {
		host, driver, allowed string
		err                   error
		want                  string
		warnings              int
	}{
		"LVM":            {"a.example.org", "lvm", "name:off-*", ErrNotEmpty, "blocks:volume_on_host", 0},
		"allowed":        {"a", "lvm", "name:web-*", nil, "goes_down:volume_on_host", 0},
		"LVM elsewhere":  {"c", "lvm", "name:off-*", nil, "", 0},
		"Ceph":           {"a", "rbd", "name:off-*", nil, "", 0},
		"another driver": {"a", "nfs", "name:off-*", nil, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.SetVolumePool(novasim.VolumePool{Host: c.host, Driver: c.driver})
				s.add(batch{Host: "b", Name: "web"})
				s.add(batch{Host: "b", Name: "off", VMState: "stopped"})
				s.allowDown(c.allowed)
				s.drain(c.err, c.want)
				s.is("warnings", len(s.last.Report().Notes), c.warnings)
			})
		})
	}
}

func TestAVolumeThatComesIntoUseIsNoticed(t *testing.T) {
	simulate(t, func(s *site) {
		s.SetVolumePool(novasim.VolumePool{Host: "a", Driver: "lvm"})
		s.drain(nil, "")
		s.add(batch{Host: "b"})
		s.is("the confirmation", s.last.Confirm(s.Context()), ErrNotEmpty)
	})
}

// The room runs out during the drain.
func TestThePlanAndTheResultSayWhatIsAtStake(t *testing.T) {
	simulate(t, func(s *site) {
		s.SetVolumePool(novasim.VolumePool{Host: "a", Driver: "lvm"})
		s.must(s.ChangeHost("c", novasim.HostChange{Capacity: new(1)}))
		s.add(batch{Name: "db"})
		s.add(batch{Name: "local", VMState: "stopped", FromImage: true})
		s.add(batch{Name: "on-volume", VMState: "stopped", BootVolume: true})
		s.add(batch{Name: "paused", VMState: "paused", FromImage: true})
		s.allowDown("name:paused-*, name: db-*, tag:none")
		s.plan()
		terminal := screen.Terminal{Width: 100}
		text := s.last.Report().PlanText(terminal)
		s.after(time.Second, func() error { s.add(batch{Host: "c", FromImage: true}); return nil })
		s.drain(ErrNotEmpty, "moved stays stays goes_down:paused blocks:volume_on_host")
		golden.Compare(s.T, "testdata/stakes.golden", text+"\n"+s.last.Report().ResultText(terminal))
	})
}

func TestNoSpareCapacityIsPromisedWithoutAllInstances(t *testing.T) {
	simulate(t, func(s *site) {
		s.onRequest = func(r *http.Request) {
			if r.URL.Query().Get("host") == "b" {
				panic(http.ErrAbortHandler)
			}
		}
		s.plan()
		s.is("spare", s.last.Report().Spare, nil)
		s.is("warnings", len(s.last.Report().Notes), 1)
	})
}
