package supervisor_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// guests returns the IDs of the instances on compute-1 that Nova has as active.
func (s *site) guests() (ids []string) {
	for _, i := range s.cloud.Servers("compute-1") {
		if i.VMState == "active" {
			ids = append(ids, i.ID)
		}
	}
	return ids
}

// expectGuests fails unless the guests of these instances all run, or are all off.
func (s *site) expectGuests(run bool, ids ...string) {
	s.Helper()
	for _, id := range ids {
		if i := s.instance(id); (len(i.GuestsOn) > 0) != run {
			headline, _ := s.headline("ctl1")
			s.Errorf("%s is %s, with guests on %v: %s", i.Name, i.VMState, i.GuestsOn, headline)
		}
	}
	for _, b := range s.cloud.Report().Breaches {
		s.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
	}
}

// expectNamed fails unless status lists an instance as down, with a text.
func (s *site) expectNamed(id, text string) {
	s.Helper()
	hosts := s.running["ctl1"].Handle(s.Context(), control.Request{Op: control.OpStatus, Instances: true}).Hosts
	named := func(i status.Instance) bool { return i.ID == id && strings.Contains(i.Why, text) }
	if len(hosts) == 0 || !slices.ContainsFunc(hosts[0].Instances, named) {
		s.Errorf("%s is not listed with %q: %+v", id, text, hosts)
	}
}

func (w *world) endSupervisors() {
	for _, p := range w.running {
		p.stop()
		<-p.ended
	}
}

// informedOperator returns the commands with the rebooted hosts that status shows, as the command line has them.
func (s *site) informedOperator() operator.Commands {
	commands := s.operator()
	commands.Rebooted = map[string]operator.Reboot{}
	_, hosts := s.headline("ctl1")
	for _, h := range hosts {
		if h.Phase == status.Unfenced && h.Cause == status.Rebooted {
			commands.Rebooted[h.Host] = operator.Reboot{Outage: h.Outage, Off: h.Total}
		}
	}
	return commands
}

func resumingGuests(c *novasim.Config) { c.ResumeGuests = true }

func slowStarts(c *novasim.Config) { c.RebootTime, c.BootTime = 10*time.Second, 10*time.Second }

// keepRecord gives compute-1 an instance in a state that keeps the record of a boot.
func (s *recoveringSite) keepRecord(state string) string {
	s.Helper()
	id := s.addInstance(novasim.Batch{VMState: state})
	time.Sleep(time.Hour)
	s.supervise()
	s.reboot("compute-1", 3*time.Minute)
	s.awaitRecord("kept", func(r record.Record) bool { return r.Failed == 1 && r.Owner == "" })
	time.Sleep(5 * time.Minute)
	return id
}

// The scheduler can pick a host as soon as its nova-compute is up, before a supervisor has looked at its guests.
func TestNewGuestIsNoSignThatNovaResumesGuests(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		time.Sleep(time.Hour)
		s.supervise()
		s.reboot("compute-1", 3*time.Minute)
		s.addInstance(novasim.Batch{New: true})
		time.Sleep(3 * time.Minute)
		s.expectGuests(true, guests...)
	})
}

func TestKeptRecordHidesNoLaterBoot(t *testing.T) {
	boots := map[string]func(*recoveringSite){
		"a quick reboot": quickReboot,
		"a slow reboot":  func(s *recoveringSite) { s.reboot("compute-1", 8*time.Minute) },
		"a blackout": func(s *recoveringSite) {
			s.endSupervisors()
			s.reboot("compute-1", time.Hour)
			s.supervise()
		},
		"Nova sees the guests go first": func(s *recoveringSite) {
			s.setNode("compute-1", cluster.Node{Remote: true})
			time.Sleep(20 * time.Second)
			for _, id := range s.guests() {
				s.must(s.cloud.ShutDown(id))
			}
			s.reboot("compute-1", 5*time.Minute)
		},
	}
	for name, boot := range boots {
		for _, state := range []string{"paused", "error"} {
			t.Run(name+"/"+state, func(t *testing.T) {
				newRecoveringSite(t, func(s *recoveringSite) {
					guests := s.guests()
					kept := s.keepRecord(state)
					s.must(s.cloud.ShutDown(guests[0]))
					for range 2 {
						time.Sleep(20 * time.Minute)
						boot(s)
						time.Sleep(3 * time.Minute)
						s.expectGuests(true, guests[1:]...)
						s.expectGuests(false, guests[0], kept)
						s.expectNamed(kept, state)
					}
					if n := s.reboots(guests[1]); n != 3 {
						s.Errorf("%d starts for three boots", n)
					}
				})
			})
		}
	}
}

// The instance's evacuation has moved its port, so it must not be started, however often its host boots.
func TestBootOfAHostWithTheRecordOfAFencing(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		broken := s.addInstance(novasim.Batch{RebuildFault: "Image 6f0c could not be found."})
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.awaitDownInstanceText("openstack port set")
		arrived := s.addInstance(novasim.Batch{})
		s.must(s.cloud.Reboot(arrived, "req-user"))
		time.Sleep(2 * time.Hour)
		s.reboot("compute-1", 3*time.Minute)
		time.Sleep(10 * time.Minute)
		s.expectGuests(true, arrived)
		s.expectNamed(broken, "openstack port set")
		if n := s.reboots(broken); n > 0 {
			s.Errorf("it was started %d times without its port", n)
		}
	})
}

// The evacuation is a request since the fencing, but no guest has run that a second boot could have left off.
func TestFailedEvacuationIsNoSignOfAnotherBoot(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		broken := s.addInstance(novasim.Batch{RebuildFault: "Image 6f0c could not be found."})
		s.delay = time.Minute // so that the request certainly follows the fencing
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.awaitRecord("failing", func(r record.Record) bool { return r.Failed > 0 })
		s.must(s.operator().Hold(s.Context(), "compute-1", "repair"))
		time.Sleep(10 * time.Minute)
		s.must(s.operator().Admit(s.Context(), "compute-1"))
		s.awaitDownInstanceText("openstack port set")
		s.endSupervisors()
		s.supervise()
		time.Sleep(10 * time.Minute)
		s.expectNamed(broken, "openstack port set")
		if r := s.record(); r.IsReboot() {
			s.Error(r.Encode())
		}
	})
}

// Somebody else has requested an evacuation while the host was away, and its destination may yet start the guest.
func TestGuestsWaitAfterABootWhileAnEvacuationIsOpen(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		guests := s.guests()
		s.must(s.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "freeze"}))
		s.reboot("compute-1", time.Minute)
		time.Sleep(5 * time.Second)
		s.must(s.cloud.SetService("compute-1", nova.Down("")))
		s.must(s.cloud.Evacuate(guests[0], "", false, "req-1"))
		s.must(s.cloud.SetService("compute-1", nova.Up()))
		s.supervise()
		time.Sleep(10 * time.Minute)
		s.expectListed("compute-1 returning rebooted")
		s.expectGuests(false, guests[1:]...)
	})
}

func TestLaterBootWaitsForAdmitLikeTheFirst(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.keepRecord("paused")
		guests := s.guests()
		disarm(s)
		s.reboot("compute-1", time.Minute)
		time.Sleep(10 * time.Minute)
		s.expectListed("compute-1 returning rebooted")
		s.expectGuests(false, guests...)
		s.must(s.informedOperator().Admit(s.Context(), "compute-1"))
		s.expectGuests(true, guests...)
	})
}

func TestBootWhileGuestsAreBeingStarted(t *testing.T) {
	for _, after := range []time.Duration{time.Second, 5 * time.Second, 15 * time.Second, 25 * time.Second} {
		for _, takes := range []time.Duration{20 * time.Second, 3 * time.Minute} {
			t.Run(after.String()+"/"+takes.String(), func(t *testing.T) {
				newRecoveringSite(t, func(s *recoveringSite) {
					s.supervise()
					s.reboot("compute-1", 3*time.Minute)
					for s.cloud.Report().Running == 0 {
						time.Sleep(time.Second)
					}
					time.Sleep(after)
					s.reboot("compute-1", takes)
					time.Sleep(15 * time.Minute)
					s.expectAllRun()
				}, slowStarts)
			})
		}
	}
}

// The record of the first boot has started nothing yet, and one guest has been started by its user.
func TestLaterBootInheritsTheGuestsThatStillWait(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.healthyDelay = 20 * time.Minute
		guests := s.guests()
		s.supervise()
		s.reboot("compute-1", time.Minute)
		time.Sleep(5 * time.Minute)
		s.must(s.cloud.Reboot(guests[0], "req-user"))
		time.Sleep(5 * time.Minute)
		s.reboot("compute-1", time.Minute)
		time.Sleep(30 * time.Minute)
		s.expectAllRun()
	})
}

func TestKeptRecordStartsNoGuestThatShutsItselfDown(t *testing.T) {
	t.Run("it has arrived since the boot", func(t *testing.T) {
		newRecoveringSite(t, func(s *recoveringSite) {
			ids, err := s.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
			s.must(err)
			s.keepRecord("paused")
			s.must(s.cloud.LiveMigrate(ids[0], "compute-1", "req-1"))
			time.Sleep(time.Hour)
			s.must(s.cloud.ShutDown(ids[0]))
			time.Sleep(10 * time.Minute)
			s.expectGuests(false, ids[0])
		})
	})
	t.Run("it was started seconds after the boot", func(t *testing.T) {
		for wait := range 6 { // the supervisors' polls decide how many
			newRecoveringSite(t, func(s *recoveringSite) {
				if wait == 5 {
					s.skew.Max = 25 * time.Second
				}
				guests := s.guests()
				s.addInstance(novasim.Batch{VMState: "paused"})
				s.supervise()
				s.reboot("compute-1", time.Minute+time.Duration(wait)*time.Second)
				time.Sleep(time.Hour)
				for _, id := range guests {
					s.must(s.cloud.ShutDown(id))
				}
				time.Sleep(10 * time.Minute)
				s.expectGuests(false, guests...)
			})
		}
	})
	t.Run("Nova has resumed it", func(t *testing.T) {
		newRecoveringSite(t, func(s *recoveringSite) {
			s.addInstance(novasim.Batch{VMState: "paused"})
			s.rules.LocalDisks = rules.Leave
			local := novasim.Batch{FromImage: true}
			resumed := []string{s.addInstance(local), s.addInstance(local)}
			time.Sleep(time.Hour)
			s.supervise()
			s.must(s.fakePower.fenceHost("compute-1"))
			s.awaitDownInstanceText("was paused")
			time.Sleep(time.Hour)
			s.must(s.cloud.ShutDown(resumed[0]))
			time.Sleep(10 * time.Minute)
			s.expectGuests(false, resumed[0])
		}, resumingGuests)
	})
}

const noStorage = "Connection to the storage timed out"

// withoutStorage has every start fail, until mendStorage.
func withoutStorage(c *novasim.Config) {
	for n := range c.Instances {
		c.Instances[n].RebootFault = noStorage
	}
}

func (s *site) mendStorage() {
	for _, i := range s.cloud.Servers("compute-1") {
		s.must(s.cloud.MendInstance(i.ID))
	}
}

func (s *site) inError() int {
	healthy := func(i novasim.Server) bool { return i.VMState != "error" }
	return len(slices.DeleteFunc(s.cloud.Servers("compute-1"), healthy))
}

func TestGuestsAreStartedWhenLateStorageIsBack(t *testing.T) {
	for name, outage := range map[string]func(*recoveringSite){
		"a boot":       func(s *recoveringSite) { s.reboot("compute-1", time.Minute); s.supervise() },
		"a cold start": func(s *recoveringSite) { s.blackout(); s.supervise(); s.fenceAll() },
	} {
		for _, late := range []time.Duration{20 * time.Second, 4 * time.Minute, 40 * time.Minute} {
			t.Run(name+"/"+late.String(), func(t *testing.T) {
				newRecoveringSite(t, func(s *recoveringSite) {
					outage(s)
					s.awaitDownInstanceText(noStorage)
					for end := time.Now().Add(late); time.Now().Before(end); time.Sleep(5 * time.Second) {
						starting := slices.DeleteFunc(s.cloud.Servers("compute-1"),
							func(i novasim.Server) bool { return !i.Starting() })
						r := s.record()
						if len(starting) > 1 || r.Status.Urgency != record.ActionRequired || r.Status.IsZero() {
							s.Fatalf("%d guests are starting: %s", len(starting), r.Encode())
						}
					}
					s.mendStorage()
					time.Sleep(3*time.Minute + late/4)
					s.expectAllRun()
				}, slowStarts, withoutStorage)
			})
		}
	}
}

func TestFailedStartsLeaveTheOtherGuestsForLater(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.reboot("compute-1", time.Minute)
		s.awaitDownInstanceText(noStorage)
		time.Sleep(50 * time.Second)
		if n := s.inError(); n != 3 {
			s.Errorf("%d instances are in error", n)
		}
	}, withoutStorage)
}

func TestGuestsThatCannotStartHoldUpNoOthers(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		options := s.options
		s.options = func(o *fakes) {
			options(o)
			tiers, err := rules.ParseTiers("1 tag:database")
			s.must(err)
			o.Policy.Rules.Tiers = tiers
		}
		guests := s.guests()
		var broken string
		for range 4 {
			broken = s.addInstance(novasim.Batch{RebootFault: "Key manager error", Tags: []string{"database"}})
		}
		s.supervise()
		s.reboot("compute-1", time.Minute)
		time.Sleep(5 * time.Minute)
		s.expectGuests(true, guests...)
		time.Sleep(time.Hour)
		attempts := s.reboots(broken)
		time.Sleep(time.Hour)
		if s.reboots(broken) != attempts || attempts < 5 || attempts > 11 {
			s.Errorf("%d attempts in the first hour, and %d after two", attempts, s.reboots(broken))
		}
		s.expectNamed(broken, "is in error (Key manager error). nova-evac does not start it.")
	}, slowStarts)
}

func TestFailedStartIsNotRepeatedOnceSomebodyHasActed(t *testing.T) {
	for name, act := range map[string]func(s *recoveringSite, id string){
		"its user stops it": func(s *recoveringSite, id string) { s.must(s.cloud.Stop(id, "req-user")) },
		"it runs, and is reset to error": func(s *recoveringSite, id string) {
			s.must(s.cloud.Reboot(id, "req-user"))
			time.Sleep(time.Second)
			s.must(s.cloud.ResetState(id, "error", ""))
		},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				id := s.addInstance(novasim.Batch{RebootFault: noStorage})
				s.supervise()
				s.reboot("compute-1", time.Minute)
				s.awaitDownInstanceText(noStorage)
				s.mendStorage()
				act(s, id)
				attempts := s.reboots(id)
				time.Sleep(20 * time.Minute)
				if n := s.reboots(id) - attempts; n > 0 {
					s.Errorf("it was rebooted %d more times", n)
				}
				s.expectHeadline(allProtected)
			})
		})
	}
}

func TestGuestsThatNovaFailsToResume(t *testing.T) {
	for name, fail := range map[string]func(*novasim.Config){
		"all": withoutStorage,
		"those after a survivor": func(c *novasim.Config) {
			c.Instances[2].RebootFault, c.Instances[5].RebootFault = noStorage, noStorage
		},
	} {
		boot := func(s *recoveringSite) {
			time.Sleep(time.Hour)
			s.reboot("compute-1", time.Minute)
			time.Sleep(time.Minute)
		}
		t.Run(name+" are started", func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.supervise()
				boot(s)
				s.mendStorage()
				time.Sleep(5 * time.Minute)
				s.expectAllRun()
			}, resumingGuests, fail)
		})
		t.Run(name+" are named", func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.manualReturn = true
				boot(s)
				failed := s.inError()
				s.mendStorage()
				s.supervise()
				time.Sleep(10 * time.Minute)
				if _, hosts := s.headline("ctl1"); len(hosts) != 1 || hosts[0].Total != failed || failed == 0 {
					s.Fatalf("%d are in error: %+v", failed, hosts)
				}
				s.must(s.informedOperator().Admit(s.Context(), "compute-1"))
				s.expectStarts(failed)
				s.expectGuests(true, s.guests()...)
			}, resumingGuests, fail)
		})
	}
}

func TestOtherErrorsAreNoFailureToResume(t *testing.T) {
	for name, fail := range map[string]func(s *recoveringSite, id string){
		"it was in error before": func(s *recoveringSite, id string) {
			s.must(s.cloud.ResetState(id, "error", ""))
			time.Sleep(48 * time.Hour)
			s.reboot("compute-1", time.Minute)
		},
		"its guest runs": func(s *recoveringSite, id string) {
			s.reboot("compute-1", time.Minute)
			s.must(s.cloud.ResetState(id, "error", ""))
		},
		"its user had stopped it": func(s *recoveringSite, id string) {
			s.must(s.cloud.Stop(id, "req-user"))
			time.Sleep(time.Hour)
			s.reboot("compute-1", time.Minute)
			s.must(s.cloud.ResetState(id, "error", "")) // as after a failure to plug its interface
		},
	} {
		for _, recorded := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", recorded), func(t *testing.T) {
				newRecoveringSite(t, func(s *recoveringSite) {
					id := s.guests()[0]
					if recorded { // for another guest's sake
						s.addInstance(novasim.Batch{RebootFault: noStorage})
					}
					time.Sleep(time.Hour)
					fail(s, id)
					s.supervise()
					time.Sleep(10 * time.Minute)
					if r := s.record(); s.reboots(id) > 0 || r.IsReboot() != recorded {
						s.Errorf("%d starts: %s", s.reboots(id), r.Encode())
					}
				}, resumingGuests)
			})
		}
	}
}

func TestAdmitRetriesFailedStarts(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.reboot("compute-1", time.Minute)
		time.Sleep(2 * time.Hour)
		s.mendStorage()
		time.Sleep(time.Hour)
		s.awaitDownInstanceText("nova-evac admit compute-1")
		s.must(s.operator().Admit(s.Context(), "compute-1"))
		time.Sleep(time.Minute)
		s.expectAllRun()
	}, slowStarts, withoutStorage)
}

func TestForgetDismissesGuestsThatAreOff(t *testing.T) {
	boot := func(s *recoveringSite) { s.reboot("compute-1", 2*time.Minute); time.Sleep(3 * time.Minute) }
	for name, c := range map[string]struct {
		outage    func(*recoveringSite)
		configure []func(*novasim.Config)
	}{
		"the host has no record": {func(s *recoveringSite) { s.supervise(); disarm(s); boot(s) }, nil},
		"it has the record of an earlier boot": {
			func(s *recoveringSite) { s.keepRecord("paused"); disarm(s); boot(s) }, nil},
		"Nova has failed to resume them": {func(s *recoveringSite) { s.supervise(); disarm(s); boot(s) },
			[]func(*novasim.Config){resumingGuests, withoutStorage}},
		"their starts are failing": {func(s *recoveringSite) {
			s.supervise()
			s.reboot("compute-1", 2*time.Minute)
			for s.inError() == 0 {
				time.Sleep(time.Second)
			}
		}, []func(*novasim.Config){slowStarts, withoutStorage}},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				guests := s.guests()
				time.Sleep(time.Hour)
				c.outage(s)
				wanted := guests[5]
				s.must(s.cloud.MendInstance(wanted))
				s.must(s.cloud.Reboot(wanted, "req-user"))
				s.must(s.informedOperator().Forget(s.Context(), "compute-1"))
				s.must(s.records.Arm(s.Context(), record.Disarmed{Host: "compute-1"}))
				time.Sleep(time.Minute) // a start may be under way
				s.mendStorage()
				for range 2 {
					time.Sleep(5 * time.Minute)
					s.expectHeadline(allProtected)
					s.expectGuests(false, guests[:5]...)
					s.expectGuests(true, wanted)
					s.endSupervisors()
					s.supervise()
				}
			}, c.configure...)
		})
	}
}

// The controller that dates the connection is ten minutes behind, and no supervisor sees the host leave.
func TestUnseenRebootWhileRabbitMQIsDown(t *testing.T) {
	for name, blackout := range map[string]bool{"the supervisors keep running": false, "they start afterwards": true} {
		t.Run(name, func(t *testing.T) {
			newSite(t, func(s *site) {
				s.supervise()
				time.Sleep(time.Hour)
				if blackout {
					s.endSupervisors()
				}
				s.changeHost("compute-1", novasim.HostChange{Power: "off"})
				s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
				s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Began = time.Now().Add(-10 * time.Minute) })
				if blackout {
					time.Sleep(2 * time.Minute)
					s.supervise()
				}
				time.Sleep(3 * time.Minute)
				s.expectListed("compute-1 unfenced compute_down")
			})
		})
	}
}
