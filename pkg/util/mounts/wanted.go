package mounts

import (
	"path/filepath"
	"strings"
)

// Wanted is a file system at a path. An empty Kind stands for any.
type Wanted struct{ Kind, Path string }

// String returns the mount's line in a list.
func (m Wanted) String() string { return strings.TrimPrefix(m.Kind+" "+m.Path, " ") }

// HasKindOf tells the storage from a bind mount of it, which succeeds even if its source is not mounted.
func (m Wanted) HasKindOf(present Entry) bool {
	family := func(kind string) string { return strings.Replace(kind, "nfs4", "nfs", 1) }
	isSameKind := m.Kind == "" || family(m.Kind) == family(present.Kind)
	return isSameKind && present.Kind != "autofs"
}

// ParseWanted parses lines of the form "[KIND] PATH". A malformed line names a mount that never exists.
func ParseWanted(text string) (wanted []Wanted) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		var m Wanted
		if len(words) > 1 && !filepath.IsAbs(words[0]) {
			m.Kind = words[0]
		}
		m.Path = filepath.Clean(strings.TrimSpace(strings.Replace(line, m.Kind, "", 1)))
		wanted = append(wanted, m)
	}
	return wanted
}
