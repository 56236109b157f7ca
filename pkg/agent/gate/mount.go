package gate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/mounts"
)

// ErrNotMounted is what Wait returns if its context ends while only a mount is missing.
var ErrNotMounted = errors.New("the instances' storage is not mounted")

// linkTimeout is how long a poll waits for the symbolic links in a path.
const linkTimeout = time.Second

// MountWait keeps nova-compute from starting without the shared directory of its instances. Nova would use the empty
// directory beneath it, where a new instance's disk is local, and an evacuated instance gets a blank one.
//
// A mount counts if it is writable, and no later one hides it. The kernel's table of mounts tells that even while an NFS
// server hangs. Only a path that is no mount point is looked up, for symbolic links, and in the background.
type MountWait struct {
	// Report is cluster.ReportMount, or nil if there is no cluster.
	Report func(ctx context.Context, path string) error

	// hostTable is the table of process 1, which no unit's sandbox changes.
	file, table, hostTable string
	// readLink is os.Readlink, and may never return. lookups are those in progress, by their path.
	readLink func(path string) (string, error)
	lookups  map[string]chan string
	// access makes an automounter mount a path. It may never return.
	access      func(path string)
	isAccessing atomic.Bool
	hasReported bool
}

// NewMountWait returns a wait for the mounts in cluster.MountsFile. It reads that file at each poll, so deleting the
// file releases a gate that waits.
func NewMountWait() *MountWait {
	return &MountWait{file: cluster.MountsFile, table: "/proc/self/mountinfo", hostTable: "/proc/1/mountinfo",
		readLink: os.Readlink, lookups: map[string]chan string{},
		access: func(path string) {
			_, _ = os.Stat(path + "/.") // autofs ignores a look at the mount point itself
		}}
}

// missingMount is why a MountWait lasts. The zero value means that nothing is missing.
type missingMount struct{ path, reason string }

// findMissing returns the first mount that is missing. w may be nil.
func (w *MountWait) findMissing() missingMount {
	if w == nil {
		return missingMount{}
	}
	wanted, err := os.ReadFile(w.file)
	if errors.Is(err, fs.ErrNotExist) {
		return missingMount{}
	}
	table, tableErr := os.ReadFile(w.table)
	if err != nil || tableErr != nil {
		return missingMount{w.file, errors.Join(err, tableErr).Error()}
	}
	present := mounts.ParseTable(string(table))
	for _, m := range mounts.ParseWanted(string(wanted)) {
		if reason := w.whyUnusable(m, present); reason != "" {
			return missingMount{m.Path, reason}
		}
	}
	return missingMount{}
}

// whyUnusable returns why nova-compute could not keep disks on a mount, or "" if it could.
func (w *MountWait) whyUnusable(m mounts.Wanted, table mounts.Table) string {
	path, hasAnswer := w.resolve(m.Path, table)
	if !hasAnswer {
		return fmt.Sprintf("a file system on the way to %s does not answer", m.Path)
	}
	name := m.Path
	if path != m.Path {
		name += ", which leads to " + path + ","
	}
	visible, isMounted := table.At(path)
	isWanted := isMounted && m.HasKindOf(visible)
	isListed := slices.ContainsFunc(table, func(e mounts.Entry) bool { return e.Path == path && m.HasKindOf(e) })
	switch {
	case isWanted && visible.IsReadOnly && !w.isWritableOnHost(visible):
		return name + " is read-only"
	case isWanted:
		return ""
	case isListed:
		return name + " is hidden by a later mount"
	}
	return fmt.Sprintf("%s has no %s", name, strings.TrimSpace(m.Kind+" mount"))
}

// isWritableOnHost reports whether only the gate's own sandbox makes a mount read-only, as ProtectSystem=strict does.
// That says nothing of nova-compute.
func (w *MountWait) isWritableOnHost(own mounts.Entry) bool {
	table, _ := os.ReadFile(w.hostTable) // without it, the gate's own view stands
	onHost, isMounted := mounts.ParseTable(string(table)).At(own.Path)
	return isMounted && onHost.Device == own.Device && !onHost.IsReadOnly
}

// resolve is mounts.Table.FollowLinks, which it awaits for at most linkTimeout. A lookup that hangs goes on, and the
// next call awaits the same one.
func (w *MountWait) resolve(path string, table mounts.Table) (resolved string, hasAnswer bool) {
	if _, isMounted := table.At(path); isMounted || !filepath.IsAbs(path) {
		return path, true
	}
	lookup := w.lookups[path]
	if lookup == nil {
		lookup = make(chan string, 1)
		w.lookups[path] = lookup
		go func() { lookup <- table.FollowLinks(path, w.readLink) }()
	}
	select {
	case resolved = <-lookup:
		delete(w.lookups, path)
		return resolved, true
	case <-time.After(linkTimeout):
		return "", false
	}
}

// await tells the cluster which mount is missing, and prompts an automounter. The report is repeated at each poll,
// because Pacemaker forgets it when the node reconnects. The wait does not depend on it.
func (w *MountWait) await(ctx context.Context, path string) {
	if w.isAccessing.CompareAndSwap(false, true) {
		go func() {
			defer w.isAccessing.Store(false)
			w.access(path)
		}()
	}
	if w.Report != nil {
		w.hasReported = true
		_ = w.Report(ctx, path)
	}
}

// withdraw deletes the report, also if ctx has ended. w may be nil.
func (w *MountWait) withdraw(ctx context.Context) {
	if w == nil || !w.hasReported {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	w.hasReported = w.Report(ctx, "") != nil
}
