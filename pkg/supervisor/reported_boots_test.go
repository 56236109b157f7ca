package supervisor_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// gateAttribute has the values of the gates' attributes.
func (s *recoveringSite) gateAttribute(_ context.Context, name string) (values map[string]string, _ error) {
	s.set(func() {
		switch cluster.Attribute(name) {
		case cluster.BootAttribute:
			values = maps.Clone(s.boots)
		case cluster.MountAttribute:
			values = maps.Clone(s.mounts)
		}
	})
	return values, nil
}

// reportBoot boots compute-1, whose gate holds nova-compute. It returns whether a supervisor has answered by now.
func (s *recoveringSite) reportBoot() (isAnswered func() bool) {
	boot := time.Now().Format(time.TimeOnly)
	s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
	s.connect("compute-1")
	time.Sleep(2 * time.Second) // after the poll that the connection has caused
	s.set(func() { s.boots = map[string]string{"compute-1": boot} })
	return func() bool {
		lists, _ := recovery{s: s}.Published(s.Context(), cluster.AnsweredBoots)
		return cluster.IsListed(lists, boot)
	}
}

// awaitAnswer fails unless the gate is answered within seconds.
func (s *recoveringSite) awaitAnswer(isAnswered func() bool, limit time.Duration) {
	s.Helper()
	for end := time.Now().Add(limit); !isAnswered(); time.Sleep(time.Second) {
		if time.Now().After(end) {
			s.Fatalf("the gate still waits after %v", limit)
		}
	}
	s.set(func() { s.boots = nil })
}

// bootThroughGate boots compute-1, and returns its record at the moment at which the gate opens.
func (s *recoveringSite) bootThroughGate() record.Record {
	s.Helper()
	s.awaitAnswer(s.reportBoot(), 10*time.Second)
	r := s.record()
	s.changeHost("compute-1", novasim.HostChange{Compute: "start"})
	return r
}

func (s *recoveringSite) rebootThroughGate(takes time.Duration) record.Record {
	s.Helper()
	s.shutDown("compute-1")
	time.Sleep(takes)
	return s.bootThroughGate()
}

func TestReportedBootNeedsNoUptime(t *testing.T) {
	for name, goDown := range map[string]func(*recoveringSite){
		"a quick reboot": func(s *recoveringSite) { s.shutDown("compute-1"); time.Sleep(15 * time.Second) },
		"a slow reboot":  func(s *recoveringSite) { s.shutDown("compute-1"); time.Sleep(8 * time.Minute) },
		"a blackout": func(s *recoveringSite) {
			s.endSupervisors()
			s.shutDown("compute-1")
			time.Sleep(30 * time.Hour)
			s.supervise()
		},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.noUptime.Store(true)
				guests := s.guests()
				s.supervise()
				s.must(s.cloud.ShutDown(guests[0]))
				time.Sleep(10 * time.Minute)
				s.must(s.cloud.Stop(guests[1], "req-user"))
				time.Sleep(10 * time.Second)
				goDown(s)
				if r := s.bootThroughGate(); !r.IsReboot() || s.records.Writes() > 2 {
					s.Errorf("%d writes, and the record is %q", s.records.Writes(), r.Encode())
				}
				time.Sleep(10 * time.Minute)
				s.expectGuests(false, guests[:2]...)
				s.expectStarts(len(guests) - 2)
				s.expectHeadline(allProtected)
			})
		})
	}
}

// At a reboot, libvirt-guests shuts the guests down one after another. The nova-compute of Nova 33 lingers for 160 seconds
// after SIGTERM, sends heartbeats, and records each guest's end as a stop without a user.
func TestGuestsStartAfterASlowShutdown(t *testing.T) {
	const lingers, perGuest = 160 * time.Second, 25 * time.Second
	for _, gated := range []bool{true, false} {
		for _, leavesAfter := range []time.Duration{0, 200 * time.Second} {
			t.Run(fmt.Sprintf("gate: %t, leaves %v after nova-compute", gated, leavesAfter), func(t *testing.T) {
				newRecoveringSite(t, func(s *recoveringSite) {
					guests := s.guests()
					s.supervise()
					time.Sleep(time.Hour)
					end := time.Now().Add(lingers)
					for _, id := range guests {
						s.must(s.cloud.ShutDown(id))
						time.Sleep(perGuest)
					}
					time.Sleep(time.Until(end))
					s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
					time.Sleep(leavesAfter)
					if gated {
						s.rebootThroughGate(3 * time.Minute)
					} else {
						s.reboot("compute-1", 3*time.Minute)
					}
					time.Sleep(3 * time.Minute)
					s.expectGuests(true, guests...)
				})
			})
		}
	}
}

func TestHostWithoutRunningGuestsIsRecordedForItsFailure(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		for _, id := range guests {
			s.must(s.cloud.Stop(id, "req-user"))
		}
		s.supervise()
		if r := s.rebootThroughGate(2 * time.Minute); r.BootCause != record.HostFailed {
			s.Errorf("got the record %q, want one of a failure", r.Encode())
		}
		time.Sleep(3 * time.Minute)
		s.expectGuests(false, guests...)
	})
}

func TestReportedBootsThatNeedNoRecord(t *testing.T) {
	for name, prepare := range map[string]func(*recoveringSite){
		"an operator has forced it down": func(s *recoveringSite) { s.must(s.cloud.SetService("compute-1", nova.Down(""))) },
		"Nova has another name for it": func(s *recoveringSite) {
			s.configure("compute-1", func(c *cluster.Cover) { c.Plug = "new-host" })
		},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				prepare(s)
				s.supervise()
				if s.rebootThroughGate(2 * time.Minute); s.records.Writes() > 0 {
					s.Errorf("%d writes", s.records.Writes())
				}
			})
		})
	}
}

func TestGateWaitsForNova(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setNovaDown(true)
		s.shutDown("compute-1")
		time.Sleep(time.Minute)
		isAnswered := s.reportBoot()
		time.Sleep(3 * time.Minute)
		if isAnswered() {
			s.Error("the gate opens without a record")
		}
		s.expectListed("compute-1 unfenced compute_down", "* unprotected nova_unavailable")
		s.setNovaDown(false)
		s.awaitAnswer(isAnswered, 10*time.Second)
		s.changeHost("compute-1", novasim.HostChange{Compute: "start"})
		time.Sleep(time.Minute)
		s.expectAllRun()
	})
}

// The start of nova-compute would destroy the disks of the instances that are being evacuated.
func TestGateWaitsForALostRecordOfAFencing(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		s.supervise()
		s.markInNova("compute-1", record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}))
		isAnswered := s.reportBoot()
		s.awaitRecord("restored", func(r record.Record) bool {
			if r.Gen == 0 && isAnswered() {
				s.Fatal("the gate opens")
			}
			return r.HoldsGate()
		})
	})
}

func TestReportedBootUnderAKeptRecord(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		kept := s.keepRecord("error")
		s.noUptime.Store(true)
		for range 2 {
			s.rebootThroughGate(20 * time.Second)
			time.Sleep(time.Minute)
			s.expectGuests(true, guests...)
			s.expectNamed(kept, "error")
		}
	})
}

func TestFailureToResumeStaysNamedAfterAnotherBoot(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		s.supervise()
		for range 2 {
			time.Sleep(2 * time.Hour)
			s.rebootThroughGate(time.Minute)
		}
		time.Sleep(5 * time.Minute)
		s.expectNamed(guests[0], "is in error")
	}, resumingGuests, withoutStorage)
}

func TestGuestsOfAReportedBootWaitForAnOperator(t *testing.T) {
	for name, object := range map[string]func(*recoveringSite){
		"manual_return": func(s *recoveringSite) { s.manualReturn = true },
		"disarm":        disarm,
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				object(s)
				s.supervise()
				for range 2 {
					s.rebootThroughGate(time.Minute)
					time.Sleep(10 * time.Minute)
					s.expectStarts(0)
					s.expectListed("compute-1 returning rebooted")
				}
				s.must(s.operator().Admit(s.Context(), "compute-1"))
				s.expectStarts(6)
			})
		})
	}
}

func TestSuspendedInstanceKeepsNoRecord(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		id := s.addInstance(novasim.Batch{VMState: "suspended"})
		s.supervise()
		s.rebootThroughGate(time.Minute)
		time.Sleep(time.Minute)
		s.expectHeadline(allProtected)
		if i := s.instance(id); i.VMState != "suspended" {
			s.Errorf("it is %s", i.VMState)
		}
	})
}
