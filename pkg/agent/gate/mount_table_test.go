package gate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// line returns the line of a writable mount in the kernel's table.
func line(id, parent int, kind, path string) string {
	return fmt.Sprintf("%d %d 0:%[1]d / %[3]s rw,relatime - %[4]s source rw\n", id, parent, path, kind)
}

func TestOnlyAWritableMountInPlainSightCounts(t *testing.T) {
	const readOnly, hidden = instances + " is read-only", instances + " is hidden by a later mount"
	boundReadOnly := strings.Replace(withNFS, "rw,relatime shared:7", "ro,relatime", 1)
	for name, c := range map[string]struct{ table, hostTable, want string }{
		"a read-only mount":                {boundReadOnly, boundReadOnly, readOnly},
		"a read-only file system":          {strings.Replace(withNFS, "rw,vers", "ro,vers", 1), "", readOnly},
		"read-only only in the sandbox":    {boundReadOnly, withNFS, ""},
		"the host has another mount":       {boundReadOnly, rootOnly + line(31, 20, "nfs4", instances), readOnly},
		"the host's table is unknown":      {boundReadOnly, "", readOnly},
		"another on top":                   {withNFS + line(31, 30, "tmpfs", instances), "", hidden},
		"a read-only one on top":           {withNFS + "31 30 0:50 / " + instances + " ro - nfs4 nas:/nova rw\n", "", readOnly},
		"on top of another":                {rootOnly + line(29, 20, "tmpfs", instances) + line(30, 29, "nfs4", instances), "", ""},
		"a later one above it":             {withNFS + line(31, 20, "xfs", "/var/lib/nova"), "", hidden},
		"an older one is moved above it":   {line(21, 20, "xfs", "/var/lib") + withNFS, "", hidden},
		"it is on the one above it":        {rootOnly + line(30, 31, "nfs4", instances) + line(31, 20, "xfs", "/var"), "", ""},
		"its parent is hidden":             {line(21, 20, "xfs", "/var") + line(30, 21, "nfs4", instances) + line(31, 21, "xfs", "/var"), "", hidden},
		"one below it":                     {withNFS + line(31, 30, "tmpfs", instances+"/locks"), "", ""},
		"one with a similar name":          {withNFS + line(31, 20, "xfs", "/var/lib/no"), "", ""},
		"one on top of the root":           {withNFS + line(31, 20, "tmpfs", "/"), "", ""},
		"a root that is its own parent":    {line(1, 1, "rootfs", "/") + line(30, 1, "nfs4", instances), "", ""},
		"a chroot, whose root is no mount": {line(29, 20, "proc", "/proc") + line(30, 20, "nfs4", instances), "", ""},
	} {
		w := newMountWait(t, "nfs4 "+instances, c.table)
		writeFile(t, w.hostTable, c.hostTable)
		if got := w.findMissing().reason; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAMountBehindASymbolicLinkCounts(t *testing.T) {
	dir := t.TempDir()
	must(t, os.MkdirAll(dir+"/srv/nfs", 0o700))
	for link, target := range map[string]string{
		"absolute": dir + "/srv/nfs", "srv/relative": "../srv/nfs/", "chain": "srv/relative", "parent": "srv",
		"local": "srv", "loop": "loop", "dangling": "nowhere",
	} {
		must(t, os.Symlink(target, dir+"/"+link))
	}
	for path, want := range map[string]string{
		"absolute": "", "srv/relative": "", "chain": "", "parent/nfs": "",
		"local":    "/local, which leads to /srv, has no nfs4 mount",
		"dangling": "/dangling, which leads to /nowhere, has no nfs4 mount",
		"loop":     "/loop has no nfs4 mount",
	} {
		w := newMountWait(t, "nfs4 "+dir+"/"+path, rootOnly+line(30, 20, "nfs4", dir+"/srv/nfs"))
		w.readLink = func(name string) (string, error) {
			if name == dir+"/srv/nfs" {
				t.Errorf("%s: the mount is touched", path)
			}
			return os.Readlink(name)
		}
		if got := strings.ReplaceAll(w.findMissing().reason, dir, ""); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestALookupThatHangsDoesNotHangTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups atomic.Int32
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		hang := func(g *Gate) {
			g.Mounts.readLink = func(string) (string, error) { lookups.Add(1); <-t.Context().Done(); return "", os.ErrInvalid }
		}
		m := startMountless(ctx, t, hang)
		err := <-m.done
		if !errors.Is(err, ErrNotMounted) || !strings.Contains(err.Error(), "does not answer") || lookups.Load() != 1 {
			t.Errorf("Wait() = %v after %d lookups", err, lookups.Load())
		}

		m = startMountless(t.Context(), t, hang)
		writeFile(t, m.Mounts.table, withNFS)
		must(t, <-m.done)
	})
}
