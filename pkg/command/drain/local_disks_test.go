package drain

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

func TestALocalDiskIsCopiedOnlyOnRequest(t *testing.T) {
	const local = "blocks:local_disk"
	for name, c := range map[string]struct {
		instance batch
		want     string
	}{
		"a root disk":                       {batch{FromImage: true}, local},
		"a root disk beside a volume":       {batch{FromImage: true, DataVolume: true}, local},
		"an ephemeral disk beside a volume": {batch{Ephemeral: true}, local},
		"a volume":                          {batch{}, "moved"},
		"a volume that names its image":     {batch{FromImage: true, BootVolume: true}, "moved"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *site) {
				s.add(c.instance)
				if c.want == local {
					s.drain(ErrNotEmpty, local)
					s.is("migrations", s.routes(), "[:error :error]")
					s.is("failing hosts and warnings", fmt.Sprint(s.last.Report().FailingHosts, s.last.Report().Notes), "[] []")
					s.options.CopiesLocalDisks = true
				}
				s.drain(nil, "moved")
			})
		})
	}
}

// Nova would refuse it with a config drive or a swap disk otherwise.
func TestAnInstanceOnVolumesLeavesTheCopyToNova(t *testing.T) {
	simulate(t, func(s *site) {
		var sent []byte
		s.onRequest = func(r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/action") {
				sent, _ = io.ReadAll(r.Body)
				r.Body = io.NopCloser(bytes.NewReader(sent))
			}
		}
		s.add(batch{})
		s.drain(nil, "moved")
		s.is("block_migration is auto", bytes.Contains(sent, []byte(`"block_migration":"auto"`)), true)
	})
}

func TestAHostThatLacksTheDisksIsAskedOnce(t *testing.T) {
	simulate(t, func(s *site) {
		s.add(batch{Count: 20, FromImage: true})
		s.allowDown("all")
		s.drain(nil, strings.TrimSpace(strings.Repeat("goes_down:local_disk ", 20)))
		s.is("migrations", s.routes(), "[:error :error]")
	})
}

func TestUndeclaredSharedDisksMoveInALargeCloud(t *testing.T) {
	simulate(t, func(s *site) {
		for n := range 3 * evacuate.MaxRejections {
			s.must(s.AddHost(fmt.Sprint("other-", n)))
		}
		s.share("a", "b")
		s.add(batch{Count: 3, FromImage: true})
		s.drain(nil, "moved moved moved")
		s.is("migrations", s.routes(), "[b:completed :error b:completed :error b:completed]")
	})
}

func TestTheSearchForAHostWithTheDiskEnds(t *testing.T) {
	simulate(t, func(s *site) {
		for n := range 2 * evacuate.MaxRejections {
			s.must(s.AddHost(fmt.Sprint("other-", n)))
		}
		s.add(batch{FromImage: true})
		s.drain(ErrNotEmpty, "blocks:local_disk")
		s.is("requests", len(s.routes()), evacuate.MaxRejections)
	})
}

func TestAFailedMigrationOfASharedDiskIsNotBlamedOnTheDisk(t *testing.T) {
	simulate(t, func(s *site) {
		s.share("a", "c")
		s.add(batch{FromImage: true, MigrationFault: novasim.MigrationFails})
		s.drain(ErrNotEmpty, "blocks:failed")
	})
}

func TestOnlyACopiedDiskMayBeIncomplete(t *testing.T) {
	for _, copies := range []bool{false, true} {
		simulate(t, func(s *site) {
			s.options.CopiesLocalDisks = copies
			s.share("a", "b", "c")
			s.add(batch{FromImage: true})
			s.drain(nil, "moved")
			i := s.last.instances()[0]
			i.ranElsewhere = false
			s.is("the disk may be incomplete", i.mayHaveLostDisk(), copies)
		})
	}
}

func TestThePlanReportsLocalDisksBeforeAnyMigration(t *testing.T) {
	simulate(t, func(s *site) {
		terminal := screen.Terminal{Width: 100}
		s.add(batch{Name: "local", FromImage: true})
		s.add(batch{Name: "on-volume"})
		s.plan()
		text := s.last.Report().PlanText(terminal)
		s.is("migrations", s.routes(), "[]")
		s.drain(ErrNotEmpty, "blocks:local_disk moved")
		text += "\n" + s.last.Report().ResultText(terminal)
		s.options.CopiesLocalDisks = true
		s.plan()
		golden.Compare(s.T, "testdata/local_disks.golden", text+"\n"+s.last.Report().PlanText(terminal))
	})
}

func TestAPlanGivesAMonitorsErrorInsteadOfAdviceAboutLocalDisks(t *testing.T) {
	simulate(t, func(s *site) {
		s.withMonitors()
		s.replaceReport("b", func() (instancemonitor.Report, error) {
			return instancemonitor.Report{Marks: &instancemonitor.Marks{Error: "a stale file handle"}}, nil
		})
		s.add(batch{FromImage: true})
		s.plan()
		notes := fmt.Sprint(s.last.Report().Notes)
		if !strings.Contains(notes, "cannot look (a stale file handle)") || strings.Contains(notes, "--copy-local-disks") {
			t.Errorf("the notes are %s", notes)
		}
	})
}
