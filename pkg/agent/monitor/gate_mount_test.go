package monitor

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/mounts"
)

const (
	instancesPath = "/var/lib/nova/instances"
	volumePath    = "/var/lib/docker/volumes/nova/_data"
	rootMount     = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
)

// nfs returns the line of a mount. Exports of one file system have one device, and differ only in their source.
func nfs(id, parent int, export, path string) string {
	return fmt.Sprintf("%d %d 0:50 / %s rw - nfs4 nas:%s rw\n", id, parent, path, export)
}

// gateHost is a host whose nova-compute has started at the time 0.
type gateHost struct {
	mountNoter
	t *testing.T
}

func newGateHost(t *testing.T, table string) *gateHost {
	logger, _ := test.NewNullLogger()
	root := t.TempDir()
	write(t, root+"/proc/1/mountinfo", rootMount+table)
	return &gateHost{mountNoter{root: root, file: root + "/etc/nova-evac/gate-mounts", log: logrus.NewEntry(logger)}, t}
}

// see has the monitor write its mark, and find that of compute-2 with the time peer.
func (h *gateHost) see(table string, peer, started int64) {
	own := h.lastMarks["compute-1"].Add(time.Minute)
	marks := map[string]time.Time{"compute-1": own, "compute-2": time.Unix(peer, 0)}
	must(h.t, h.observe(view{Storage: protocol.Storage{Host: "compute-1", Kind: protocol.Files, Name: instancesPath},
		directory: instancesPath,
		marks:     marks, mounts: mounts.ParseTable(rootMount + table), started: time.Unix(started, 0)}))
}

func (h *gateHost) expect(when, want string) {
	h.t.Helper()
	text, _ := os.ReadFile(h.file)
	if got := fmt.Sprint(mounts.ParseWanted(string(text))); got != "["+want+"]" {
		h.t.Errorf("%s: the gate waits for %s, want [%s]", when, got, want)
	}
}

func TestOnlyTheHostsOwnMountIsNoted(t *testing.T) {
	inside, above := nfs(2, 1, "/nova", instancesPath), nfs(2, 1, "/nova", "/var/lib/nova")
	volume := nfs(2, 1, "/nova", volumePath)
	for name, c := range map[string]struct{ inside, host, file, text, want string }{
		"no container":         {inside, inside, "", "", "nfs4 " + instancesPath},
		"a mount above it":     {above, above, "", "", "nfs4 /var/lib/nova"},
		"a sandbox's bind":     {nfs(2, 1, "/nova/instances", instancesPath), above, "", "", "nfs4 /var/lib/nova"},
		"the root file system": {"", "", "", "", ""},
		"an engine's volume":   {inside, volume, "etc/fstab", "#nas:/nova " + volumePath + " x", ""},
		"a volume in fstab":    {inside, volume, "etc/fstab", "x " + volumePath + "/", "nfs4 " + volumePath},
		"a mount unit": {inside, nfs(2, 1, "/nova", "/srv"), "etc/systemd/system/srv.mount", "[Mount]\nWhere=/srv\n",
			"nfs4 /srv"},
		"an automounter": {inside, "2 1 0:40 / /net rw - autofs auto.net rw\n" + nfs(3, 2, "/nova", "/net/nova"),
			"", "", "nfs4 /net/nova"},
		"several exports": {inside, nfs(2, 1, "/glance", "/a") + nfs(3, 1, "/", "/b") + nfs(4, 1, "/nova", "/c"),
			"etc/fstab", "x /a\nx /b\nx /c\n", "nfs4 /c"},
		"only another export": {inside, nfs(2, 1, "/glance", "/a"), "etc/fstab", "x /a\n", ""},
	} {
		h := newGateHost(t, c.host)
		if c.file != "" {
			write(t, h.root+"/"+c.file, c.text)
		}
		h.see(c.inside, 60, 0)
		h.see(c.inside, 120, 0)
		h.expect(name, c.want)
	}
}

func TestAMountIsNotedWhileSharedAndOnlyAnOperatorTakesItBack(t *testing.T) {
	const noted = "/srv nfs4 " + instancesPath
	mounted, remounted := nfs(2, 1, "/nova", instancesPath), nfs(3, 1, "/copy", instancesPath)
	h := newGateHost(t, mounted)
	write(t, h.file, "/srv")
	h.see(remounted, 30, 0)
	h.see(mounted, 60, 0)
	h.see(mounted, 60, 0)
	h.expect("with a mark that nobody renews, as in a copy", "/srv")
	h.see(mounted, 120, 0)
	h.see(mounted, 180, 0)
	h.expect("shared", noted)
	h.see("", 0, 0)
	h.see("", 0, 0)
	h.expect("after the mount has vanished", noted)

	forgotten, err := mounts.Forget(h.file, time.Unix(200, 0))
	if err != nil || len(forgotten) != 2 {
		t.Errorf("Forget() = %v, %v", forgotten, err)
	}
	h.see(mounted, 240, 0)
	h.see(mounted, 300, 0)
	h.expect("taken back while it is still shared", "")
	h.see(mounted, 360, 330)
	h.expect("still shared after nova-compute's restart", "nfs4 "+instancesPath)
}

func TestAPathThatWouldAddALineIsNotNoted(t *testing.T) {
	_, err := mounts.Note(t.TempDir()+"/gate-mounts", mounts.Entry{Kind: "nfs4", Path: "/srv\n/other"}, time.Time{})
	expectError(t, err, "cannot hold")
}
