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

	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// ErrNotMounted is what Wait returns if its context ends while only a mount is missing.
var ErrNotMounted = errors.New("the instances' storage is not mounted")

// MountWait keeps nova-compute from starting without the shared directory of its instances. Nova would use the empty
// directory beneath it, where a new instance's disk is local, and an evacuated instance gets a blank one.
//
// It reads only the kernel's table of mounts, which answers even while an NFS server hangs.
type MountWait struct {
	// Report is cluster.ReportMount, or nil if there is no cluster.
	Report func(ctx context.Context, path string) error

	file, table string
	// access makes an automounter mount a path. It may never return.
	access      func(path string)
	isAccessing atomic.Bool
	hasReported bool
}

// NewMountWait returns a wait for the mounts in cluster.MountsFile. It reads that file at each poll, so deleting the
// file releases a gate that waits.
func NewMountWait() *MountWait {
	return &MountWait{file: cluster.MountsFile, table: "/proc/self/mounts", access: func(path string) {
		_, _ = os.Stat(path + "/.") // autofs ignores a look at the mount point itself
	}}
}

// mount is a file system at a path. An empty kind stands for any.
type mount struct{ kind, path string }

// isSatisfiedBy compares the kinds too, because a bind mount succeeds even if its source is not mounted.
func (m mount) isSatisfiedBy(present mount) bool {
	isSameKind := m.kind == "" || strings.Replace(m.kind, "nfs4", "nfs", 1) == strings.Replace(present.kind, "nfs4", "nfs", 1)
	return m.path == present.path && isSameKind && present.kind != "autofs"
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

// tableEscapes undoes those of getmntent(3).
var tableEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func parseTable(text string) (present []mount) {
	for line := range strings.Lines(text) {
		if fields := strings.Split(line, " "); len(fields) > 2 {
			present = append(present, mount{kind: fields[2], path: tableEscapes.Replace(fields[1])})
		}
	}
	return present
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
		if !slices.ContainsFunc(present, m.isSatisfiedBy) {
			return missingMount{m.path, fmt.Sprintf("%s has no %s", m.path, strings.TrimSpace(m.kind+" mount"))}
		}
	}
	return missingMount{}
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
