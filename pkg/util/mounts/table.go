// Package mounts reads the kernel's table of mounts, and the list of mounts for which a gate waits. It touches no
// mounted file system, whose server may hang.
package mounts

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// maxLinks is how many symbolic links the kernel follows in one path: see path_resolution(7).
const maxLinks = 40

// Entry is a line of proc_pid_mountinfo(5).
type Entry struct {
	id, parent         string
	Device, Path, Kind string
	// Origin is the file system's source, followed by the directory that is mounted. NFS has that in the source.
	Origin string
	// IsReadOnly is true if the mount or its file system is. The kernel turns the latter read-only after an error.
	IsReadOnly bool
}

// Table has the mounts of one process.
type Table []Entry

// Unescape undoes the escapes of getmntent(3), in a path of the kernel's table or of /etc/fstab.
func Unescape(path string) string { return tableEscapes.Replace(path) }

var tableEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// ParseTable parses a mountinfo file. It skips malformed lines.
func ParseTable(text string) (table Table) {
	isReadOnly := func(options string) bool { return slices.Contains(strings.Split(options, ","), "ro") }
	for line := range strings.Lines(text) {
		before, after, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		ofMount, ofFileSystem := strings.Split(before, " "), strings.Split(after, " ")
		if len(ofMount) < 6 || len(ofFileSystem) < 3 {
			continue
		}
		table = append(table, Entry{id: ofMount[0], parent: ofMount[1], Device: ofMount[2],
			Path: Unescape(ofMount[4]), Kind: ofFileSystem[0],
			Origin:     filepath.Join("/", Unescape(ofFileSystem[1]), Unescape(ofMount[3])),
			IsReadOnly: isReadOnly(ofMount[5]) || isReadOnly(ofFileSystem[2])})
	}
	return table
}

func isWithin(path, dir string) bool { return dir == "/" || strings.HasPrefix(path+"/", dir+"/") }

// Reaches reports whether a path on another mount, which may be of another table, is also somewhere on this mount.
func (e Entry) Reaches(other Entry, path string) bool {
	origin := filepath.Join(other.Origin, strings.TrimPrefix(path, other.Path))
	return e.Device == other.Device && isWithin(origin, e.Origin)
}

// IsAutomounted reports whether an automounter has made a mount.
func (t Table) IsAutomounted(mount Entry) bool {
	return slices.ContainsFunc(t, func(e Entry) bool { return e.id == mount.parent && e.Kind == "autofs" })
}

// At returns the mount whose root is at a path without symbolic links, unless a later mount hides it.
func (t Table) At(path string) (visible Entry, isMounted bool) {
	visible, _ = t.Holding(path)
	return visible, visible.Path == path
}

// Holding returns the mount that has a path without symbolic links. It descends the tree of mounts as the kernel does.
// The order of the lines tells nothing, because a mount can be moved.
func (t Table) Holding(path string) (visible Entry, isKnown bool) {
	onTheWay := lists.Filter(t, func(e Entry) bool { return isWithin(path, e.Path) })
	// The table lacks the mounts outside the process's root directory.
	next := lists.Without(onTheWay, onTheWay.hasParentOf)
	for range onTheWay {
		if len(next) == 0 {
			break
		}
		visible = slices.MinFunc(next, func(a, b Entry) int { return len(a.Path) - len(b.Path) })
		// A lookup begins beneath any mount on top of the root directory.
		next = lists.Without(onTheWay, func(e Entry) bool {
			return e.parent != visible.id || e.Path == "/"
		})
	}
	return visible, visible.Path != ""
}

func (t Table) hasParentOf(child Entry) bool {
	return slices.ContainsFunc(t, func(e Entry) bool { return e.id == child.parent && e.id != child.id })
}

// FollowLinks resolves the symbolic links in an absolute path. Unlike filepath.EvalSymlinks, it does not touch a mount
// point, whose server may hang.
func (t Table) FollowLinks(path string, readLink func(string) (string, error)) string {
	resolved, names, links := "/", strings.Split(path, "/"), 0
	for len(names) > 0 && links <= maxLinks {
		dir := resolved
		resolved, names = filepath.Join(dir, names[0]), names[1:]
		if _, isMounted := t.At(resolved); isMounted {
			continue
		}
		target, err := readLink(resolved)
		if err != nil { // it is no link, or does not exist
			continue
		}
		resolved, names, links = dir, append(strings.Split(target, "/"), names...), links+1
		if filepath.IsAbs(target) {
			resolved = "/"
		}
	}
	if links > maxLinks {
		return path
	}
	return resolved
}
