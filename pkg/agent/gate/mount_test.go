package gate

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

const (
	instances = "/var/lib/nova/instances"
	rootOnly  = "20 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw,errors=remount-ro\n"
	withNFS   = rootOnly + "30 20 0:50 / " + instances + " rw,relatime shared:7 - nfs4 nas:/nova rw,vers=4.2,hard\n"
	automount = rootOnly + "25 20 0:40 / " + instances + " rw - autofs systemd-1 rw,fd=52,direct\n"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func newMountWait(t *testing.T, wanted, table string) *MountWait {
	dir := t.TempDir()
	w := NewMountWait()
	w.file, w.table, w.hostTable = dir+"/gate-mounts", dir+"/mountinfo", dir+"/mountinfo-of-1"
	w.access, w.readLink = func(string) {}, func(string) (string, error) { return "", os.ErrInvalid }
	writeFile(t, w.file, wanted)
	writeFile(t, w.table, table)
	return w
}

func TestMountsThatAreMissing(t *testing.T) {
	for name, c := range map[string]struct{ wanted, table, missing string }{
		"mounted":                  {"# a comment\n\nnfs4 " + instances + "\n", withNFS, ""},
		"not mounted":              {"nfs4 " + instances, rootOnly, instances},
		"any kind":                 {" " + instances + "/\r\n", withNFS, ""},
		"another version of NFS":   {"nfs\t" + instances, withNFS, ""},
		"bound to a local one":     {"nfs4 " + instances, rootOnly + line(30, 20, "ext4", instances), instances},
		"only an automounter":      {instances, automount, instances},
		"an automounter has acted": {instances, automount + line(30, 25, "nfs4", instances), ""},
		"a space":                  {"ceph /srv/nova disks", line(30, 20, "ceph", `/srv/nova\040disks`), ""},
		"the second is missing":    {instances + "\n/srv", withNFS, "/srv"},
		"a malformed line":         {"instances", withNFS, "instances"},
		"an empty file":            {"", rootOnly, ""},
	} {
		if got := newMountWait(t, c.wanted, c.table).findMissing(); got.path != c.missing {
			t.Errorf("%s: got %+v, want %q", name, got, c.missing)
		}
	}
	unreadable := NewMountWait()
	unreadable.file = t.TempDir()
	if got := unreadable.findMissing(); !strings.Contains(got.reason, "is a directory") {
		t.Errorf("an unreadable file: got %+v", got)
	}
	live := NewMountWait()
	live.file = newMountWait(t, "proc /proc", "").file
	if got := live.findMissing(); got.path != "" {
		t.Errorf("this machine's table: got %+v", got)
	}
}

// mountless is a gate that waits for a mount, on which every access hangs.
type mountless struct {
	Gate
	records  *store.Memory
	accesses int
	done     chan error

	mu                sync.Mutex
	reported, message string
	attests           bool
}

func (m *mountless) locked(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func startMountless(ctx context.Context, t *testing.T, change func(*Gate)) *mountless {
	m := &mountless{records: &store.Memory{}, done: make(chan error, 1)}
	m.Gate = Gate{Host: "compute-1", Records: m.records, Members: joined, PollInterval: 2 * time.Second,
		Stamp: NewStamp(t.TempDir(), "compute-1"), Mounts: newMountWait(t, "nfs4 "+instances, rootOnly),
		Notify: func(text string) { m.locked(func() { m.message = text }) },
		Attest: func(_ context.Context, holds bool) error { m.locked(func() { m.attests = holds }); return nil }}
	m.Mounts.Report = func(_ context.Context, path string) error { m.locked(func() { m.reported = path }); return nil }
	m.Mounts.access = func(string) { m.accesses++; <-t.Context().Done() }
	change(&m.Gate)
	go func() { m.done <- m.Wait(ctx) }()
	pass(time.Minute)
	return m
}

func pass(d time.Duration) {
	synctest.Sleep(d)
}

func (m *mountless) expectWaiting(t *testing.T) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.done) > 0 || m.reported != instances || m.attests || !strings.Contains(m.message, "has no nfs4 mount") {
		t.Fatalf("has ended: %t; reports %q; attests: %t; says: %s", len(m.done) > 0, m.reported, m.attests, m.message)
	}
}

func TestGateWaitsForItsMountHoweverItOpens(t *testing.T) {
	unreachable := view{err: errors.New("no cluster")}
	for name, change := range map[string]func(*Gate){
		"without a record": func(*Gate) {},
		"by its stamp":     func(g *Gate) { g.Members, _ = unreachable, g.Stamp.write() },
		"by its timeout":   func(g *Gate) { g.Members, g.OpenIfUnknown = unreachable, time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := startMountless(t.Context(), t, change)
				m.expectWaiting(t)
				writeFile(t, m.Mounts.table, withNFS)
				if err := <-m.done; err != nil || m.reported != "" || m.accesses != 1 {
					t.Errorf("error: %v; still reported: %q; accesses: %d", err, m.reported, m.accesses)
				}
			})
		})
	}
}

func TestGateOpensWhenItsMountIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMountless(t.Context(), t, func(*Gate) {})
		m.expectWaiting(t)
		if err := errors.Join(os.Remove(m.Mounts.file), <-m.done); err != nil {
			t.Error(err)
		}
	})
}

func TestGateWithoutItsMountHasItsBootRecordedAndIsNoStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		hasReportedBoot := false
		m := startMountless(ctx, t, func(g *Gate) {
			g.Boot = &BootWait{Withdraw: func(context.Context) error { return nil },
				Report: func(context.Context, string, cluster.View) (cluster.BootProgress, error) {
					hasReportedBoot = true
					return cluster.BootSettled, nil
				}}
		})
		m.expectWaiting(t)
		cancel()
		err := <-m.done
		if !errors.Is(err, ErrNotMounted) || !hasReportedBoot || m.Stamp.guestsMayRun() || m.reported != "" {
			t.Errorf("error: %v; boot reported: %t; stamped: %t; mount reported: %q",
				err, hasReportedBoot, m.Stamp.guestsMayRun(), m.reported)
		}
	})
}

func TestGateHoldsForARecordThatComesBeforeItsMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMountless(t.Context(), t, func(*Gate) {})
		m.expectWaiting(t)
		if _, err := m.records.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})); err != nil {
			t.Fatal(err)
		}
		writeFile(t, m.Mounts.table, withNFS)
		pass(time.Minute)
		if len(m.done) > 0 || !m.attests || m.reported != "" {
			t.Errorf("has ended: %t; attests: %t; reports %q", len(m.done) > 0, m.attests, m.reported)
		}
	})
}
