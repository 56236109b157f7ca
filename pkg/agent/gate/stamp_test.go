package gate

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// fakeNova has fixed services, and one active instance on every host.
type fakeNova struct {
	nova.StartReader
	services                []nova.Service
	servicesErr, serversErr error
}

func (n fakeNova) Services(context.Context) ([]nova.Service, error) { return n.services, n.servicesErr }

func (n fakeNova) Servers(context.Context, string) ([]nova.Server, error) {
	return []nova.Server{{Partial: true}}, n.serversErr
}

// stampInFakeBoot returns an unwritten stamp whose boot the test can change with reboot.
func stampInFakeBoot(t *testing.T) *Stamp {
	t.Helper()
	s := NewStamp(filepath.Join(t.TempDir(), "state"), "compute-1")
	s.proc = t.TempDir()
	reboot(t, s, "first", "7")
	return s
}

func reboot(t *testing.T, s *Stamp, bootID, initStart string) {
	t.Helper()
	laterFields := strings.Repeat(" 9", 30) + "\n"
	for name, content := range map[string]string{
		"sys/kernel/random/boot_id": bootID + "\n",
		"1/stat":                    "1 (an (odd) init) S 0 1 1 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 " + initStart + laterFields,
	} {
		path := filepath.Join(s.proc, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(content), 0o600))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestStampIsCurrent(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*testing.T, *Stamp)
		want   bool
	}{
		{"in the same boot", func(*testing.T, *Stamp) {}, true},
		{"after a reboot", func(t *testing.T, s *Stamp) { reboot(t, s, "second", "7") }, false},
		{"after a container's restart", func(t *testing.T, s *Stamp) { reboot(t, s, "first", "8") }, false},
		{"rewritten after a reboot", func(t *testing.T, s *Stamp) { reboot(t, s, "second", "7"); must(t, s.write()) }, true},
		{"removed", func(t *testing.T, s *Stamp) { must(t, s.remove()) }, false},
		{"writable by others", func(t *testing.T, s *Stamp) { must(t, os.Chmod(s.path, 0o666)) }, false},
		{"empty, and without procfs", func(t *testing.T, s *Stamp) {
			must(t, errors.Join(os.Truncate(s.path, 0), os.RemoveAll(s.proc)))
		}, false},
		{"with a masked boot ID", func(t *testing.T, s *Stamp) { reboot(t, s, "", "7"); _ = s.write() }, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := stampInFakeBoot(t)
			must(t, s.write())
			c.change(t, s)
			if got := s.isCurrent(); got != c.want {
				t.Errorf("isCurrent() = %v", got)
			}
		})
	}
}

func TestGateWithStamp(t *testing.T) {
	now := time.Now()
	fencing := record.NewlyFenced("compute-1", "", record.Stamp{At: now})
	ours := map[string]string{"compute-1": fencing.Encode()}
	ambiguous := map[string]string{"compute-9": fencing.Encode()}
	forcedDown := func(host string) []nova.Service {
		return []nova.Service{{Host: host, ForcedDown: true,
			DisabledReason: fencing.NovaMarker().DisabledReason()}}
	}
	unreachable, down := view{err: cluster.ErrUnavailable}, errors.New("HTTP 503")
	const override, admit, suspect = "run 'OVERRIDE' here", "'nova-evac admit compute-1'", "this host may be fenced"
	for _, c := range []struct {
		name        string
		stamped     bool
		members     view
		records     map[string]string
		nova        *fakeNova
		openUnknown time.Duration
		want        error
		wantStamp   bool
		says        string
	}{
		{name: "opening writes it", members: joined, wantStamp: true},
		{name: "unknown state waits without it", members: unreachable, want: ErrUnknown, says: override},
		{name: "open-if-unknown writes it", members: unreachable, openUnknown: time.Second, wantStamp: true},
		{name: "open-if-unknown does not write it despite a sign of a fencing", members: joined, records: ambiguous,
			openUnknown: time.Second},

		{name: "unreachable cluster opens", stamped: true, members: unreachable, wantStamp: true, says: "already opened"},
		{name: "unreachable cluster and Nova open", stamped: true, members: unreachable,
			nova: &fakeNova{servicesErr: down}, wantStamp: true},
		{name: "finished record without quorum opens", stamped: true,
			records: map[string]string{"compute-1": released(fencing, now).Encode()}, wantStamp: true},
		{name: "another node's record without quorum opens", stamped: true, members: view{nodes: "compute-1 compute-9"},
			records: ambiguous, wantStamp: true},

		{name: "unfinished record blocks", stamped: true, members: joined, records: ours, want: ErrHeld, says: admit},
		{name: "unfinished record without quorum blocks", stamped: true, records: ours, want: ErrUnknown, says: suspect},
		{name: "ambiguous record blocks", stamped: true, members: joined, records: ambiguous, want: ErrUnknown, says: suspect},
		{name: "ambiguous record without quorum blocks", stamped: true, records: ambiguous, want: ErrUnknown},
		{name: "ambiguous record blocks while Nova is down", stamped: true, members: joined, records: ambiguous,
			nova: &fakeNova{servicesErr: down}, want: ErrUnknown},
		{name: "fenced in Nova blocks", stamped: true, members: unreachable,
			nova: &fakeNova{services: forcedDown("compute-1")}, want: ErrHeld, says: admit},
		{name: "fenced in Nova blocks if listing fails", stamped: true, members: unreachable,
			nova: &fakeNova{services: forcedDown("compute-1"), serversErr: down}, want: ErrUnknown, says: suspect},
		{name: "ambiguous fenced host in Nova blocks", stamped: true, members: unreachable,
			nova: &fakeNova{services: forcedDown("compute-9")}, want: ErrUnknown, says: suspect},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				records, said := &store.Memory{}, ""
				records.Restore(c.records)
				g := Gate{Host: "compute-1", Records: records, Members: c.members, PollInterval: time.Second,
					Stamp: stampInFakeBoot(t), OverrideCommand: "OVERRIDE", OpenIfUnknown: c.openUnknown,
					Notify: func(text string) { said += text + "\n" }}
				if c.nova != nil {
					g.Nova = c.nova
				}
				if c.stamped {
					must(t, g.Stamp.write())
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
				defer cancel()
				err := g.Wait(ctx)
				if !errors.Is(err, c.want) || g.Stamp.isCurrent() != c.wantStamp || !strings.Contains(said, c.says) {
					t.Errorf("Wait() = %v, stamped: %v, said:\n%s", err, g.Stamp.isCurrent(), said)
				}
			})
		})
	}
}

// stampedAndHeld returns a gate that has opened in this boot, and whose host is now being evacuated.
func stampedAndHeld(t *testing.T) *ticket {
	g := waiting()
	g.Stamp = stampInFakeBoot(t)
	must(t, g.Stamp.write())
	return g
}

// disconnect makes both the cluster and its records unavailable.
func (g *ticket) disconnect() {
	g.away = cluster.ErrUnavailable
	g.records.Restore(nil)
}

func TestGateStaysClosedWhenTheClusterDisappearsDuringTheEvacuation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := stampedAndHeld(t)
		if err := g.passes(t, g.disconnect); !errors.Is(err, ErrUnknown) {
			t.Errorf("Wait() = %v, said: %q", err, g.said)
		}
	})
}

func TestGateIgnoresAStampThatItCouldNotRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := stampedAndHeld(t)
		// Not even root can remove a file below a regular file.
		dir := filepath.Dir(g.Stamp.path)
		must(t, errors.Join(os.Rename(dir, dir+".saved"), os.WriteFile(dir, nil, 0o600)))
		err := g.passes(t, func() {
			must(t, errors.Join(os.Remove(dir), os.Rename(dir+".saved", dir)))
			g.disconnect()
		})
		if !errors.Is(err, ErrUnknown) || !strings.Contains(g.said[0], "warning: cannot record that the gate is closed") {
			t.Errorf("Wait() = %v, said: %q", err, g.said)
		}
	})
}

func TestGateDoesNotOpenOnAnInterruptedPoll(t *testing.T) {
	g := stampedAndHeld(t)
	g.disconnect()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := g.Wait(ctx); !errors.Is(err, ErrUnknown) {
		t.Errorf("Wait() = %v, said: %q", err, g.said)
	}
}

// A fence device has missed the host, and somebody restarts its nova-compute. An attestation would have its running
// guests evacuated.
func TestGateDoesNotAttestWithoutAReboot(t *testing.T) {
	for name, openedBefore := range map[string]func(t *testing.T, s *Stamp){
		"the gate has opened": func(t *testing.T, s *Stamp) {
			must(t, Gate{Host: "compute-1", Records: &store.Memory{}, Members: joined, PollInterval: time.Second, Stamp: s}.Wait(t.Context()))
		},
		"the package has stamped it": func(t *testing.T, s *Stamp) { must(t, s.write()) },
		"it was overridden despite a fencing": func(t *testing.T, s *Stamp) {
			Gate{Stamp: s}.open(t.Context(), false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := waiting()
				g.Stamp = stampInFakeBoot(t)
				openedBefore(t, g.Stamp)
				for range 2 { // the first wait removes the stamp
					if err := g.passes(t); !errors.Is(err, ErrHeld) || slices.Contains(g.attested, true) {
						t.Errorf("Wait() = %v, attested: %v", err, g.attested)
					}
				}
				g.Stamp = stampInFakeBoot(t) // a reboot has emptied /run
				if err := g.passes(t); !errors.Is(err, ErrHeld) || !slices.Contains(g.attested, true) {
					t.Errorf("after a reboot: Wait() = %v, attested: %v", err, g.attested)
				}
			})
		})
	}
}
