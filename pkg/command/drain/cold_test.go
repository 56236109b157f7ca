package drain

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

// simulateCold gives the hosts a, b and c the storages of a text such as "nfs nfs own". All but those two are pools in
// Ceph.
func simulateCold(t *testing.T, storages string, test func(s *site)) {
	simulate(t, func(s *site) {
		for n, name := range strings.Fields(storages) {
			s.setStorage(string(rune('a'+n)), name)
		}
		s.withMonitors()
		s.options.MovesStopped, s.options.Timeout = true, 0
		test(s)
	})
}

func (s *site) setStorage(host, name string) {
	switch name {
	case "own":
	case "nfs":
		s.share(host)
	default:
		s.must(s.ChangeHost(host, novasim.HostChange{Storage: name, StorageKind: instancemonitor.Ceph}))
	}
}

var stoppedWithDisk = batch{VMState: "stopped", FromImage: true}

// requireIntact checks that an instance is at rest on a host, with its user's data.
func (s *site) requireIntact(id, host string) {
	s.Helper()
	if i := s.Instance(id); i.Host != host || i.VMState != "stopped" || i.TaskState != "" || i.Blank || i.Stale {
		s.Errorf("got %+v, want it stopped on %s, with its data", i, host)
	}
}

// leaveResized is a run that was interrupted, or another user's cold migration.
func (s *site) leaveResized(id, dest, request string) {
	s.must(s.Migrate(id, dest, request))
	time.Sleep(48 * time.Hour)
}

// onAnswer calls change with each answer of a monitor about disks.
func (s *site) onAnswer(change func(host string, answer *instancemonitor.DiskAnswer) error) {
	monitors := s.options.Witnesses.Monitors.(*novasim.Monitors)
	ask := monitors.OnDisks
	monitors.OnDisks = func(ctx context.Context, host string, q instancemonitor.DiskQuestion) (instancemonitor.DiskAnswer, error) {
		answer, err := ask(ctx, host, q)
		err = errors.Join(err, change(host, &answer))
		return answer, err
	}
}

func TestColdMigrationGoesOnlyWhereTheDiskArrives(t *testing.T) {
	const noHost, local = "blocks:no_shared_host", "blocks:local_disk"
	for name, c := range map[string]struct {
		storages   string
		copies     bool
		want, host string
	}{
		"beside another pool":                 {"vms other vms", false, "moved", "c"},
		"beside a host without the mount":     {"nfs own nfs", true, "moved", "c"},
		"a pool that nobody shares":           {"vms other own", true, noHost, "a"},
		"a local disk":                        {"own own own", false, local, "a"},
		"a local disk, on request":            {"own vms own", true, "moved", "c"},
		"a local disk, and all others on RBD": {"own vms vms", true, noHost, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateCold(t, c.storages, func(s *site) {
				s.add(batch{Host: "c", Count: 3}) // b is the emptiest
				id := s.add(stoppedWithDisk)
				s.options.CopiesLocalDisks = c.copies
				if c.want == "moved" {
					s.drain(nil, c.want)
					s.is("migrations", s.routes(), "[c:confirmed]")
				} else {
					s.drain(ErrNotEmpty, c.want)
				}
				s.requireIntact(id, c.host)
			})
		})
	}
}

func TestColdMigrationCopiesNoDiskOffASharedStorage(t *testing.T) {
	for name, show := range map[string]func(s *site){
		"its only peer is disabled": func(s *site) { s.share("b"); s.must(s.SetService("b", nova.Disabled("repair"))) },
		"it is declared":            func(s *site) { s.declare("a", "b") },
		"it is known":               func(s *site) { s.options.Witnesses.Known = disks.KnownOf([]string{"a", "b"}) },
	} {
		t.Run(name, func(t *testing.T) {
			simulateCold(t, "nfs own own", func(s *site) {
				show(s)
				s.options.CopiesLocalDisks = true
				s.add(stoppedWithDisk)
				s.drain(ErrNotEmpty, "blocks:no_shared_host")
			})
		})
	}
}

func TestColdMigrationTrustsNoDeclaration(t *testing.T) {
	simulateCold(t, "vms other other", func(s *site) {
		s.declare("a", "b", "c")
		s.options.Witnesses = disks.Witnesses{}
		id := s.add(stoppedWithDisk)
		s.add(batch{VMState: "stopped"})
		s.drain(ErrNotEmpty, "blocks:no_shared_host moved")
		s.requireIntact(id, "a")
	})
}

// One host answers for its group, whose members' reports may be a minute old.
func TestColdMigrationAsksItsDestinationFirst(t *testing.T) {
	simulateCold(t, "nfs nfs nfs", func(s *site) {
		s.add(batch{Host: "b", Count: 3})
		id := s.add(stoppedWithDisk)
		s.must(s.ChangeHost("c", novasim.HostChange{Mounted: new(false)}))
		s.drain(nil, "moved")
		s.is("migrations", s.routes(), "[b:confirmed]")
		s.requireIntact(id, "b")
	})
}

func TestColdMigrationIsRevertedWithoutProof(t *testing.T) {
	for name, c := range map[string]struct {
		storages string
		spoil    func(answer *instancemonitor.DiskAnswer) error
		takes    time.Duration
	}{
		"the disk is missing": {"vms vms", func(a *instancemonitor.DiskAnswer) error { a.Found = nil; return nil }, 0},
		"the copy is missing": {"own own", func(a *instancemonitor.DiskAnswer) error { a.Found = nil; return nil }, 0},
		"the mark is missing": {"nfs nfs", func(a *instancemonitor.DiskAnswer) error { a.Mark = time.Time{}; return nil }, 0},
		"the mark is old": {"nfs nfs",
			func(a *instancemonitor.DiskAnswer) error { a.Mark = a.Mark.Add(-2 * disks.MarkLifetime); return nil }, 0},
		"the monitor is silent": {"vms vms",
			func(*instancemonitor.DiskAnswer) error { return instancemonitor.ErrSilent }, proofPatience},
	} {
		t.Run(name, func(t *testing.T) {
			simulateCold(t, c.storages+" other", func(s *site) {
				s.options.CopiesLocalDisks = true
				id, began := s.add(stoppedWithDisk), time.Now()
				s.onAnswer(func(host string, answer *instancemonitor.DiskAnswer) error {
					if s.Instance(id).Host == host {
						return c.spoil(answer)
					}
					return nil
				})
				s.drainFor(2*proofPatience, ErrNotEmpty, "blocks:reverted")
				s.is("migrations", s.routes(), "[b:reverted]")
				s.is("the wait", time.Since(began).Truncate(time.Minute), c.takes)
				s.requireIntact(id, "a")
			})
		})
	}
}

func TestColdMigrationIsFinishedByARepetition(t *testing.T) {
	for _, interruptedAt := range []time.Duration{time.Second, moveTime + time.Second, moveTime + landTime} {
		simulateCold(t, "vms vms other", func(s *site) {
			id := s.add(stoppedWithDisk)
			s.drainFor(interruptedAt, context.DeadlineExceeded, "migrating")
			s.drain(nil, "moved")
			s.is("migrations", s.routes(), "[b:confirmed]")
			s.requireIntact(id, "b")
		})
	}
}

func TestRepetitionEndsOnlyOurOwnColdMigrations(t *testing.T) {
	simulateCold(t, "vms vms own", func(s *site) {
		ours, blank := s.add(stoppedWithDisk), s.add(stoppedWithDisk)
		foreign, resized, running := s.add(stoppedWithDisk), s.add(stoppedWithDisk), s.add(batch{FromImage: true})
		s.must(s.Resize(resized, "b", "req-resize"))
		s.leaveResized(foreign, "b", novasim.ByOtherUser+"1")
		s.leaveResized(running, "b", "req-running")
		s.leaveResized(ours, "b", "req-ours")
		s.leaveResized(blank, "c", "req-blank")
		s.is("the disk on c is blank", s.Instance(blank).Blank, true)

		s.options.MovesStopped = false
		s.drain(nil, "")
		s.options.MovesStopped = true
		s.drain(ErrNotEmpty, "moved blocks:reverted")
		s.requireIntact(ours, "b")
		s.requireIntact(blank, "a")

		s.options.Hosts = []string{"b"}
		s.drain(ErrNotEmpty, "blocks:no_shared_host stays stays blocks:state")
		for _, id := range []string{foreign, resized, running} {
			s.is("the state of another's resize", s.Instance(id).VMState, nova.VMResized)
		}
	})
}

// atAction calls do before Nova gets the first action on an instance.
func (s *site) atAction(do func()) {
	s.onRequest = func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/action") {
			s.onRequest = func(*http.Request) {}
			do()
		}
	}
}

func TestColdMigrationLeavesAStartedGuestAlone(t *testing.T) {
	t.Run("before the request, it is live-migrated", func(t *testing.T) {
		simulateCold(t, "vms vms vms", func(s *site) {
			id := s.add(stoppedWithDisk)
			s.onRequest = func(r *http.Request) {
				if r.URL.Query().Get("instance_uuid") == id && s.Instance(id).VMState == "stopped" {
					s.is("the start", s.Start(id, ""), nil)
					time.Sleep(5 * time.Second)
				}
			}
			s.drain(nil, "moved")
			s.is("its migrations", s.records(), "[completed]")
		})
	})
	t.Run("with the request, it is not reverted", func(t *testing.T) {
		simulateCold(t, "vms vms other", func(s *site) {
			id := s.add(stoppedWithDisk)
			s.atAction(func() {
				s.is("the start", s.Start(id, ""), nil)
				time.Sleep(5 * time.Second)
				s.is("the monitor's end", s.ChangeHost("b", novasim.HostChange{Monitor: novasim.MonitorStopped}), nil)
			})
			s.allowDown("all")
			s.drain(ErrNotEmpty, "blocks:unconfirmed")
			s.is("its migrations", s.records(), "[finished]")
		})
	})
}

func TestConfirmationMissesAResizeThatAUserHasJustBegun(t *testing.T) {
	simulateCold(t, "vms vms vms", func(s *site) {
		id := s.add(stoppedWithDisk)
		s.leaveResized(id, "b", "req-ours")
		s.plan()
		isDone := false
		s.onAnswer(func(host string, _ *instancemonitor.DiskAnswer) error {
			if isDone || s.last.known[id].cold.sight != disks.Unknown { // only while it asks for the confirmation
				return nil
			}
			isDone = true
			err := s.ConfirmResize(id, novasim.ByOtherUser+"1")
			time.Sleep(time.Second)
			err = errors.Join(err, s.Resize(id, "c", novasim.ByOtherUser+"2"))
			time.Sleep(time.Minute)
			s.is("the user's requests", err, nil)
			return nil
		})
		s.must(s.last.Run(s.Context(), func(Report) {}))
		s.is("migrations", s.routes(), "[b:confirmed c:finished]")
	})
}

func TestColdMigrationsStopAtTheFirstError(t *testing.T) {
	simulateCold(t, "vms vms vms", func(s *site) {
		s.add(batch{Host: "c", Count: 3})
		s.add(stoppedWithDisk)
		s.add(stoppedWithDisk)
		s.atAction(func() { s.setStorage("b", "third") })
		s.allowDown("all")
		s.drain(ErrHarm, "blocks:cold_error blocks:not_tried")
		golden.Compare(t, "testdata/cold_error.golden", s.last.Report().ResultText(screen.Terminal{Width: 100}))
		s.drain(ErrHarm, "blocks:cold_error blocks:not_tried") // the source may still have the only disk
	})
}

func TestColdMigrationTriesEachHostOnce(t *testing.T) {
	simulateCold(t, "vms vms vms", func(s *site) {
		for _, host := range []string{"b", "c"} {
			s.add(batch{Host: host, Group: "apart"})
		}
		id := s.add(batch{VMState: "stopped", FromImage: true, Group: "apart"})
		s.drain(ErrNotEmpty, "blocks:failed")
		s.is("migrations", s.records(), "[error error]")
		why := s.last.Report().Instances[0].Why
		s.is("the cause is in "+why, strings.Contains(why, "No valid host"), true)
		s.requireIntact(id, "a")
	})
}

func TestStoppedInstancesMoveLastAndOneAtATime(t *testing.T) {
	simulateCold(t, "", func(s *site) {
		s.add(batch{Name: "a", VMState: "stopped", Count: 2})
		s.add(batch{Name: "suspended", VMState: "suspended"})
		s.add(batch{Name: "z"})
		began := time.Now()
		s.drain(nil, "moved moved stays moved")
		s.is("migrations", s.records(), "[completed confirmed confirmed]")
		s.is("they have followed each other", time.Since(began) > 3*(moveTime+landTime), true)
		s.end()
		s.options.MovesStopped = false
		s.drain(nil, "moved")
	})
}

func TestStoppedInstanceWithAGuestElsewhereIsNotMoved(t *testing.T) {
	simulateCold(t, "vms vms vms", func(s *site) {
		id := s.add(stoppedWithDisk)
		s.StartBehindNova(id, "b")
		s.drain(ErrNotEmpty, "blocks:second_guest")
		s.is("it was migrated", slices.Contains(s.actions(id), "migrate"), false)
	})
}
