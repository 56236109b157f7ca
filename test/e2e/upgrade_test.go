package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/older"
)

// ownFiles lets dpkg install into a node: it gives the node a copy of all directories to which dpkg writes.
const ownFiles = `set -e
for f in corosync pacemaker hosts hostname; do
    if [ -d /etc/$f ]; then mkdir -p /run/own/etc/$f; else mkdir -p /run/own/etc; touch /run/own/etc/$f; fi
    mount --bind /etc/$f /run/own/etc/$f
done
for d in /etc /usr/sbin /usr/lib/ocf/resource.d /usr/lib/systemd/system /usr/lib/python3 /usr/share /var/lib/dpkg; do
    mkdir -p /run/own/new$d /run/own/work$d
    mount -t overlay -o "lowerdir=$d,upperdir=/run/own/new$d,workdir=/run/own/work$d" overlay $d
done
for f in corosync pacemaker hosts hostname; do mount --bind /run/own/etc/$f /etc/$f; done`

// TestPackagesAreUpgradedWhileAHostIsEvacuated installs today's packages over those of older versions, as the
// manual says, and restarts the supervisors.
func TestPackagesAreUpgradedWhileAHostIsEvacuated(t *testing.T) {
	lab.Need(t)
	t.Parallel()
	const instances = 20
	// A node does not see this machine's /tmp.
	dir, err := filepath.Abs("../../bin/upgrade")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	// Other tests use what is in bin: the packages are made in a copy.
	today := t.TempDir()
	command(t, "../..", "sh", "-c", `tar -c --exclude=./.git --exclude=./bin --exclude=./dist . | tar -x -C "$0"`, today)
	packages(t, today, filepath.Join(dir, "today"))
	for _, version := range older.Commits {
		t.Run(version, func(t *testing.T) {
			source, old := older.Source(t, version), filepath.Join(dir, version)
			install := "dpkg --install --force-depends " + old + "/nova-evac_*.deb " + old + "/nova-evac-common_*.deb"
			if _, err := os.Stat(filepath.Join(source, "cmd/nova-evac/packaging")); err == nil {
				packages(t, source, old, "VERSION="+version, "SOURCE_DATE_EPOCH=1")
			} else {
				command(t, source, "go", "build", "-buildvcs=false", "-o", old+"/nova-evac", "./cmd/nova-evac")
				install = "cp " + old + "/nova-evac /usr/sbin/nova-evac"
			}
			c := upWith(t, lab.Options{Cloud: lab.Novasim, Config: exampleOf(t, source, lab.Novasim, 3)})
			for _, node := range lab.Controllers {
				c.shell(node, ownFiles+"\n"+install)
			}
			c.restartSupervisors()
			c.gated() // be46dcd's configuration has a host on again at once
			c.must(c.RestartNovasim(c.Context(), "--rebuild-time", "2s", "--instances", fmt.Sprintf("compute-1=%d", instances)))
			// Nova refuses half of the instances until the upgrade is done, however long that takes.
			refused, err := c.sim.AddFault(c.Context(), api.Fault{Match: api.Match{Kind: "evacuate", Path: "/servers/[89a-f]"}, Status: 503})
			c.must(err)
			c.must(c.Kill(c.Context(), "compute-1", "power"))
			c.until("compute-1", time.Minute, "to be evacuated in part", func(h status.Host) bool { return h.Done > 0 })
			for _, node := range lab.Controllers {
				c.shell(node, "dpkg --install --force-depends "+dir+"/today/nova-evac_*.deb "+dir+"/today/nova-evac-common_*.deb")
			}
			c.restartSupervisors()
			c.must(c.sim.RemoveFault(c.Context(), refused))
			c.evacuated("compute-1")
			c.check(instances, "compute-1")
			c.once(instances)
			c.letIn("compute-1")
			c.must(c.WaitOnline(c.Context(), "compute-1"))
		})
	}
}

// packages makes the packages of a source.
func packages(t *testing.T, source, dir string, variables ...string) {
	t.Helper()
	command(t, source, "make", append([]string{"packages", "DIST=" + dir}, variables...)...)
}

func command(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

// shell runs a script in a node.
func (c *cluster) shell(node, script string) {
	c.Helper()
	out, err := c.Exec(c.Context(), node, "bash", "-c", "{ "+script+"\n} 2>&1")
	if err != nil {
		c.Fatalf("%s: %v\n%s", node, err, out)
	}
}

func (c *cluster) restartSupervisors() {
	c.Helper()
	_, err := c.alive("crm", "--wait", "resource", "restart", "nova-evacuate-clone")
	c.must(err)
}
