package monitor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/mounts"
)

// mountNoter notes the mount of a shared directory for the gate. It never takes one back: a directory that is no longer
// shared may have lost that very mount.
type mountNoter struct {
	// root has the host's /proc, /etc and /run. file is the gate's list.
	root, file string
	log        *logrus.Entry

	// lastMount and lastMarks are those of the previous look.
	lastMount mounts.Entry
	lastMarks map[string]time.Time
}

// observe takes the result of each successful attempt to write the mark.
func (n *mountNoter) observe(v view) error {
	if v.Kind != protocol.Files {
		return nil
	}
	mount, isKnown := v.mounts.Holding(v.directory)
	isShared := isKnown && mount == n.lastMount && hasOtherWriter(v, n.lastMarks)
	n.lastMount, n.lastMarks = mount, v.marks
	if !isShared {
		return nil
	}
	table, err := os.ReadFile(filepath.Join(n.root, "proc/1/mountinfo")) // no unit's sandbox changes that one
	if err != nil {
		return fmt.Errorf("find the mount of %s for the gate: %w", v.Name, err)
	}
	own, hasOwn := hostsOwnMount(mount, v.directory, mounts.ParseTable(string(table)), n.configuredPaths())
	if !hasOwn || own.Path == "/" {
		return nil
	}
	isNew, err := mounts.Note(n.file, own, v.started)
	if isNew {
		n.log.Infof("%s is shared, so the gate will let nova-compute start only with the mount %s", v.Name, own.Path)
	}
	return err
}

// hasOtherWriter reports whether another host has written its mark since an earlier look. A mark that is merely recent
// may be in a copy of the storage, and its age depends on two clocks.
func hasOtherWriter(v view, earlier map[string]time.Time) bool {
	for host, written := range v.marks {
		if host != v.Host && written.After(earlier[host]) {
			return true
		}
	}
	return false
}

// hostsOwnMount returns the mount through which the host has a directory that nova-compute has on its mount inside.
//
// A container has the directory at another path. The host's mount may then be one that the container engine makes at
// the container's start, for which the gate would wait in vain. So it counts only if the host is configured to make it.
func hostsOwnMount(inside mounts.Entry, directory string, host mounts.Table,
	configured []string) (own mounts.Entry, isFound bool) {
	if samePath, _ := host.Holding(directory); samePath.Reaches(inside, directory) {
		return samePath, true
	}
	for _, m := range host {
		visible, _ := host.At(m.Path)
		isConfigured := slices.Contains(configured, m.Path) || host.IsAutomounted(m)
		isCloser := !isFound || len(m.Origin) > len(own.Origin)
		if m == visible && isConfigured && m.Reaches(inside, directory) && isCloser {
			own, isFound = m, true
		}
	}
	return own, isFound
}

// configuredPaths returns the mount points of /etc/fstab and of systemd's mount units. systemd also turns fstab into
// units, whose paths have no symbolic links.
func (n *mountNoter) configuredPaths() (paths []string) {
	fstab, _ := os.ReadFile(filepath.Join(n.root, "etc/fstab")) // a host may have none
	for line := range strings.Lines(string(fstab)) {
		if words := strings.Fields(line); len(words) > 1 && !strings.HasPrefix(words[0], "#") {
			paths = append(paths, filepath.Clean(mounts.Unescape(words[1])))
		}
	}
	for _, dir := range []string{"etc/systemd/system", "run/systemd/generator"} {
		units, _ := filepath.Glob(filepath.Join(n.root, dir, "*.mount"))
		for _, unit := range units {
			text, _ := os.ReadFile(unit)
			for line := range strings.Lines(string(text)) {
				if key, path, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "Where" {
					paths = append(paths, filepath.Clean(strings.TrimSpace(path)))
				}
			}
		}
	}
	return paths
}
