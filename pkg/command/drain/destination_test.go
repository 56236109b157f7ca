package drain

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// The scheduler and the forecast both prefer b, which lacks the storage. With monitors, no request goes there.
func TestASharedDiskIsNeverCopied(t *testing.T) {
	for name, c := range map[string]struct {
		declared, mounted string
		err               error
		want, routes      string
		hasMonitors       bool
	}{
		"b is not declared":               {"a c", "a c", ErrNotEmpty, "blocks:no_shared_host", "[]", false},
		"the scheduler chooses b":         {"a b c", "a c", nil, "moved", "[:error c:completed]", false},
		"all share, as declared":          {"a b c", "a b c", nil, "moved", "[b:completed]", false},
		"nothing is declared":             {"", "a c", nil, "moved", "[:error c:completed]", false},
		"the monitors find c":             {"", "a c", nil, "moved", "[c:completed]", true},
		"they contradict b's declaration": {"a b c", "a c", nil, "moved", "[c:completed]", true},
		"they contradict all":             {"a b c", "a", ErrNotEmpty, "blocks:no_shared_host", "[]", true},
		"they find a local disk":          {"", "a", ErrNotEmpty, "blocks:local_disk", "[]", true},
		"its peer is disabled":            {"a d", "a d", ErrNotEmpty, "blocks:no_shared_host", "[]", true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.must(s.AddHost("d"))
				s.must(s.SetService("d", nova.Disabled("a fan")))
				s.must(s.ChangeHost("c", novasim.HostChange{Capacity: new(4)}))
				s.share(strings.Fields(c.mounted)...)
				s.declare(strings.Fields(c.declared)...)
				if c.hasMonitors {
					s.withMonitors()
				}
				s.add(batch{FromImage: true})
				s.add(batch{Host: "c", Count: 2})
				s.drain(c.err, c.want)
				s.is("migrations", s.routes(), c.routes)
				wrongDeclarations := strings.Count(c.routes, "error")
				if c.declared == "" {
					wrongDeclarations = 0
				}
				s.is("warnings of mounts", len(s.last.Report().Notes), wrongDeclarations)
			})
		})
	}
}

func TestADiskThatOnlyADrainedHostSharesMayBeCopied(t *testing.T) {
	simulate(t, func(s *site) {
		s.share("a", "b")
		s.withMonitors()
		s.add(batch{FromImage: true})
		s.options.Hosts = []string{"a", "b"}
		s.drain(ErrNotEmpty, "blocks:no_shared_host")
		s.options.CopiesLocalDisks = true
		s.drain(nil, "moved")
	})
}

func TestNoMigrationBeginsWithoutTheDeclarations(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.CopiesLocalDisks = true
		s.add(batch{Count: 2, FromImage: true})
		s.after(3*time.Second, func() error {
			return s.addFault(api.Fault{Match: api.Match{Kind: "aggregates"}, Status: http.StatusInternalServerError})
		})
		s.drain(nova.ErrAnswered, "moved waiting")
		_, err := Plan(s.Context(), s.options)
		s.is("another drain is refused", err != nil, true)
	})
}

func TestOtherHostsArePreferredAfterAFailedCopy(t *testing.T) {
	simulate(t, func(s *site) {
		s.SetArrivalFault("b", novasim.ArrivalFails)
		s.add(batch{Count: 2})
		s.drain(nil, "moved moved")
		s.is("migrations", s.routes(), "[b:failed c:completed c:completed]")
		s.is("failing hosts", s.last.Report().FailingHosts, "[b]")
	})
}

func TestTheBlameForFailedCopies(t *testing.T) {
	const fails = "blocks:failed"
	for name, c := range map[string]struct {
		sound, failing int
		disabled       []string
		states, blamed string
	}{
		"the last guest fails on both hosts": {2, 1, nil, "moved moved " + fails, "[]"},
		"it fails on the only host":          {2, 1, []string{"c"}, "moved moved " + fails, "[]"},
		"two guests fail, and one moves":     {1, 2, nil, "moved " + fails + " " + fails, "[]"},
		"the only guest fails":               {0, 1, nil, fails, "[]"},
		"all guests fail":                    {0, 2, nil, fails + " " + fails, "[a]"},
		"all fail on the only host":          {0, 2, []string{"c"}, fails + " " + fails, "[b]"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				for _, host := range c.disabled {
					s.must(s.SetService(host, nova.Disabled("a fan")))
				}
				for range c.sound {
					s.add(batch{})
				}
				s.add(batch{Count: c.failing, MigrationFault: novasim.MigrationFails})
				s.drain(ErrNotEmpty, c.states)
				s.is("failing hosts", s.last.Report().FailingHosts, c.blamed)
			})
		})
	}
}

func TestACopyIsRepeatedOnce(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{Count: 2, MigrationFault: novasim.MigrationFails})
		s.drain(ErrNotEmpty, "blocks:failed blocks:failed")
		s.is("migrations", s.routes(), "[b:failed c:failed b:failed c:failed]")
	})
}

func TestTheCopyOfAGuestThatHasEndedIsNotRepeated(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.CopiesLocalDisks = true
		id := s.add(batch{FromImage: true, MigrationFault: novasim.MigrationFails})
		s.after(moveTime, func() error { return s.Crash(id) })
		s.drain(ErrHarm, "blocks:guest_down")
		s.is("migrations", s.routes(), "[b:failed]")
	})
}

func TestAnUnhealthyHostComesLast(t *testing.T) {
	simulate(t, func(s *site) {
		s.options.Unhealthy = []string{"b"}
		s.must(s.ChangeHost("c", novasim.HostChange{Capacity: new(1)}))
		s.add(batch{Count: 2})
		s.drain(nil, "moved moved")
		s.is("migrations", s.routes(), "[c:completed :error b:completed]")
	})
}
