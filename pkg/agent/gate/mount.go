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

// mount is a file system at a path. An empty kind stands for any.
type mount struct{ kind, path string }

// hasKindOf tells the storage from a bind mount of it, which succeeds even if its source is not mounted.
func (m mount) hasKindOf(present tableEntry) bool {
	isSameKind := m.kind == "" || strings.Replace(m.kind, "nfs4", "nfs", 1) == strings.Replace(present.kind, "nfs4", "nfs", 1)
	return isSameKind && present.kind != "autofs"
}

// parseWanted parses lines of the form "[KIND] PATH". A malformed line names a mount that never exists.
func parseWanted(text string) (wanted []mount) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		var m mount
		if len(words) > 1 && !filepath.IsAbs(words[0]) {
			m.kind = words[0]
		}
		m.path = filepath.Clean(strings.TrimSpace(strings.Replace(line, m.kind, "", 1)))
		wanted = append(wanted, m)
	}
	return wanted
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
	present := parseTable(string(table))
	for _, m := range parseWanted(string(wanted)) {
		if reason := w.whyUnusable(m, present); reason != "" {
			return missingMount{m.path, reason}
		}
	}
	return missingMount{}
}

// whyUnusable returns why nova-compute could not keep disks on a mount, or "" if it could.
func (w *MountWait) whyUnusable(m mount, table mountTable) string {
	path, hasAnswer := w.resolve(m.path, table)
	if !hasAnswer {
		return fmt.Sprintf("a file system on the way to %s does not answer", m.path)
	}
	name := m.path
	if path != m.path {
		name += ", which leads to " + path + ","
	}
	visible, isMounted := table.at(path)
	isWanted := isMounted && m.hasKindOf(visible)
	isListed := slices.ContainsFunc(table, func(e tableEntry) bool { return e.path == path && m.hasKindOf(e) })
	switch {
	case isWanted && visible.isReadOnly && !w.isWritableOnHost(visible):
		return name + " is read-only"
	case isWanted:
		return ""
	case isListed:
		return name + " is hidden by a later mount"
	}
	return fmt.Sprintf("%s has no %s", name, strings.TrimSpace(m.kind+" mount"))
}

// isWritableOnHost reports whether only the gate's own sandbox makes a mount read-only, as ProtectSystem=strict does.
// That says nothing of nova-compute.
func (w *MountWait) isWritableOnHost(own tableEntry) bool {
	table, _ := os.ReadFile(w.hostTable) // without it, the gate's own view stands
	onHost, isMounted := parseTable(string(table)).at(own.path)
	return isMounted && onHost.device == own.device && !onHost.isReadOnly
}

// resolve is mountTable.followLinks, which it awaits for at most linkTimeout. A lookup that hangs goes on, and the next
// call awaits the same one.
func (w *MountWait) resolve(path string, table mountTable) (resolved string, hasAnswer bool) {
	if _, isMounted := table.at(path); isMounted || !filepath.IsAbs(path) {
		return path, true
	}
	lookup := w.lookups[path]
	if lookup == nil {
		lookup = make(chan string, 1)
		w.lookups[path] = lookup
		go func() { lookup <- table.followLinks(path, w.readLink) }()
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
