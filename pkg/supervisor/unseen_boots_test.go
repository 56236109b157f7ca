package supervisor_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// setNovaDown cuts all supervisors off from Nova, or ends that.
func (s *site) setNovaDown(down bool) {
	for _, p := range s.running {
		p.isolate(down)
	}
}

// Nova stops the guests after the first boot, and the uptime then shows only the second.
func TestBootDuringAnOutageOfNovaIsNotHiddenByTheNext(t *testing.T) {
	for name, begin := range map[string]func(*recoveringSite){
		"the supervisors have seen the host": func(s *recoveringSite) {
			s.supervise()
			time.Sleep(10 * time.Minute)
			s.setNovaDown(true)
		},
		"they have just started": func(s *recoveringSite) {
			for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
				s.start(node).isolate(true)
			}
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.noPowerStatus = true // so that it is not fenced
				guests := s.guests()
				s.must(s.cloud.ShutDown(guests[0]))
				time.Sleep(10 * time.Minute)
				begin(s)
				s.reboot("compute-1", time.Minute)
				time.Sleep(5 * time.Minute)
				s.shutDown("compute-1")
				time.Sleep(time.Minute)
				s.setNovaDown(false)
				time.Sleep(30 * time.Minute)
				s.expectListed("compute-1 unfenced shut_down")
				s.reboot("compute-1", time.Minute)
				time.Sleep(5 * time.Minute)
				s.expectGuests(true, guests[1:]...)
				s.expectGuests(false, guests[0])
			})
		})
	}
}

// Without the uptime, nothing would lead to a second inspection.
func TestGuestThatRunsAgainHidesNoneThatAreOff(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.noUptime.Store(true)
		time.Sleep(2 * time.Hour)
		s.reboot("compute-1", time.Minute)
		s.must(s.cloud.Reboot(s.guests()[0], "req-user"))
		time.Sleep(5 * time.Second)
		s.supervise()
		s.expectListed("compute-1 unfenced rebooted")
	}, func(c *novasim.Config) { c.SyncDelay = time.Minute })
}

// nova-compute repeats the reboot by itself, so that guest runs without a new action.
func TestInterruptedRebootIsNoSignThatNovaResumesGuests(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		s.must(s.cloud.Reboot(guests[0], "req-user"))
		time.Sleep(5 * time.Second)
		s.reboot("compute-1", 20*time.Minute)
		time.Sleep(2 * time.Minute)
		s.supervise()
		time.Sleep(5 * time.Minute)
		s.expectAllRun()
	}, slowStarts)
}

func TestNewSupervisorPagesForAHostThatIsOffWithGuestsDown(t *testing.T) {
	for name, configure := range map[string][]func(*novasim.Config){
		"Nova has stopped them":          nil,
		"Nova has failed to resume them": {resumingGuests, withoutStorage},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				time.Sleep(2 * time.Hour)
				s.reboot("compute-1", time.Minute)
				time.Sleep(5 * time.Minute)
				s.shutDown("compute-1")
				time.Sleep(5 * time.Minute)
				s.supervise()
				s.expectListed("compute-1 unfenced shut_down")
			}, configure...)
		})
	}
}

func TestSecondOutageDoesNotRenewTheGracePeriod(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setNovaDown(true)
		s.reboot("compute-1", 40*time.Second)
		time.Sleep(3 * time.Minute)
		synctest.Wait() // a poll is due now, which could see the host before its shutdown, and Nova after its outage
		s.shutDown("compute-1")
		s.setNovaDown(false)
		time.Sleep(75 * time.Second) // Nova has the host down by now
		if headline, _ := s.headline("ctl1"); !strings.HasPrefix(headline, "YOU HAVE TO ACT for compute-1") {
			s.Errorf("its guests have been down for five minutes: %s", headline)
		}
	})
}
