package gate

import (
	"path/filepath"
	"slices"
	"strings"
)

// This file reads the kernel's table of mounts, and finds the mount that a path reaches.

// maxLinks is how many symbolic links the kernel follows in one path: see path_resolution(7).
const maxLinks = 40

// tableEntry is a line of proc_pid_mountinfo(5).
type tableEntry struct {
	id, parent, device, path, kind string
	// isReadOnly is true if the mount or its file system is. The kernel turns the latter read-only after an error.
	isReadOnly bool
}

type mountTable []tableEntry

// tableEscapes undoes those of getmntent(3).
var tableEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func parseTable(text string) (table mountTable) {
	isReadOnly := func(options string) bool { return slices.Contains(strings.Split(options, ","), "ro") }
	for line := range strings.Lines(text) {
		before, after, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		ofMount, ofFileSystem := strings.Split(before, " "), strings.Split(after, " ")
		if len(ofMount) < 6 || len(ofFileSystem) < 3 {
			continue
		}
		table = append(table, tableEntry{id: ofMount[0], parent: ofMount[1], device: ofMount[2],
			path: tableEscapes.Replace(ofMount[4]), kind: ofFileSystem[0],
			isReadOnly: isReadOnly(ofMount[5]) || isReadOnly(ofFileSystem[2])})
	}
	return table
}

// at returns the mount whose root is at a path without symbolic links, unless a later mount hides it. It descends the
// tree of mounts as the kernel does. The order of the lines tells nothing, because a mount can be moved.
func (t mountTable) at(path string) (visible tableEntry, isMounted bool) {
	leadsToPath := func(e tableEntry) bool { return e.path == "/" || strings.HasPrefix(path+"/", e.path+"/") }
	onTheWay := slices.DeleteFunc(slices.Clone(t), func(e tableEntry) bool { return !leadsToPath(e) })
	// The table lacks the mounts outside the process's root directory.
	next := slices.DeleteFunc(slices.Clone(onTheWay), onTheWay.hasParentOf)
	for range onTheWay {
		if len(next) == 0 {
			break
		}
		visible = slices.MinFunc(next, func(a, b tableEntry) int { return len(a.path) - len(b.path) })
		// A lookup begins beneath any mount on top of the root directory.
		next = slices.DeleteFunc(slices.Clone(onTheWay), func(e tableEntry) bool {
			return e.parent != visible.id || e.path == "/"
		})
	}
	return visible, visible.path == path
}

func (t mountTable) hasParentOf(child tableEntry) bool {
	return slices.ContainsFunc(t, func(e tableEntry) bool { return e.id == child.parent && e.id != child.id })
}

// followLinks resolves the symbolic links in an absolute path. Unlike filepath.EvalSymlinks, it does not touch a mount
// point, whose server may hang.
func (t mountTable) followLinks(path string, readLink func(string) (string, error)) string {
	resolved, names, links := "/", strings.Split(path, "/"), 0
	for len(names) > 0 && links <= maxLinks {
		dir := resolved
		resolved, names = filepath.Join(dir, names[0]), names[1:]
		if _, isMounted := t.at(resolved); isMounted {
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
