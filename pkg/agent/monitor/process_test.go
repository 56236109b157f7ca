package monitor

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// fakeProcess writes the directory of a nova-compute with the user nova. Each change replaces a file, or a link's
// target.
func fakeProcess(t *testing.T, proc, pid string, changes map[string]string) string {
	dir := proc + "/" + pid
	files := map[string]string{
		"cmdline": "/usr/bin/python3\x00-s\x00/usr/bin/nova-compute\x00", "environ": "", "mountinfo": "",
		"stat": pid + " (a) b) S" + strings.Repeat(" 1", 49), "status": status("42436 42436 42436 42436"),
		"../root-of-" + pid + "/etc/passwd": "root:x:0:0::/:\nnova:x:42436:42436::/:\n",
	}
	links := map[string]string{"exe": "/usr/bin/python3.11", "root": "../root-of-" + pid}
	for _, name := range []string{"ns/user", "ns/net", "ns/mnt", "ns/uts"} {
		links[name], _ = os.Readlink("/proc/self/" + name)
	}
	must(t, os.MkdirAll(dir+"/ns", 0o700))
	for name, text := range changes {
		if _, isLink := links[name]; isLink {
			links[name] = text
		} else {
			files[name] = text
		}
	}
	for name, text := range files {
		write(t, dir+"/"+name, text)
	}
	for name, target := range links {
		must(t, os.Symlink(target, dir+"/"+name))
	}
	return dir
}

func status(uids string) string {
	return fmt.Sprintf("Uid:\t%s\nGid:\t7 7 7 7\nGroups:\t8 9 \nCapPrm:\t00c0\n", uids)
}

func TestAProcessThatOnlyLooksLikeNovaComputeIsIgnored(t *testing.T) {
	for name, c := range map[string]struct{ file, text, want string }{
		"the real one":            {"environ", "A=b\x00", ""},
		"after Python's upgrade":  {"exe", "/usr/bin/python3.11 (deleted)", ""},
		"a forged command line":   {"exe", "/usr/bin/qemu-system-x86_64", "does not run"},
		"another script":          {"cmdline", "python3\x00/usr/bin/ansible\x00nova-compute\x00", "does not run"},
		"another user":            {"status", status("54321 54321 54321 54321"), "neither root, nor nova"},
		"a setuid program":        {"status", status("42436 0 0 0"), "more than one user"},
		"a user's own namespace":  {"ns/user", "user:[1]", "another user namespace"},
		"a container's own net":   {"ns/net", "net:[1]", "or network"},
		"a status without a user": {"status", "", "more than one user"},
	} {
		t.Run(name, func(t *testing.T) {
			proc := t.TempDir()
			fakeProcess(t, proc, "10", map[string]string{c.file: c.text})
			found, err := findProcesses(proc)
			expectError(t, err, c.want)
			for _, p := range found {
				got := fmt.Sprint(p.attributes().Credential)
				if got != "&{42436 7 [8 9] false}" || p.attributes().Chroot == "" {
					t.Errorf("the child's user is %s, and its root %q", got, p.attributes().Chroot)
				}
				p.close()
			}
		})
	}
}

func TestRootIsFollowedOnlyWithTheMonitorsCapabilities(t *testing.T) {
	r := &procReader{dir: fakeProcess(t, t.TempDir(), "10", map[string]string{"status": status("0 0 0 0")})}
	for ours, want := range map[string]string{"0040": "", "00c0": "", "0800c0": "fewer capabilities"} {
		expectError(t, r.checkRights(r.rights(), rights{capabilities: ours}), want)
	}
}

func TestAContainersHostNameIsInTheFileThatItsEngineMounts(t *testing.T) {
	const mounted = rootMount + "2 1 8:1 /containers/a/hostname /etc/hostname rw - ext4 /dev/sda1 rw\n"
	machines, err := os.Hostname()
	must(t, err)
	for name, c := range map[string]struct {
		changes map[string]string
		want    string
	}{
		"a name of its own":       {map[string]string{"ns/uts": "uts:[1]", "mountinfo": mounted}, "at-creation"},
		"the machine's namespace": {map[string]string{"mountinfo": mounted}, machines},
		"the file of its image":   {map[string]string{"ns/uts": "uts:[1]", "mountinfo": rootMount}, machines},
	} {
		c.changes["../root-of-10/etc/hostname"] = "at-creation\n"
		p, err := readProcess(fakeProcess(t, t.TempDir(), "10", c.changes))
		if err != nil || p.hostName != c.want {
			t.Errorf("%s: got %q and %v, want %q", name, p.hostName, err, c.want)
		}
		p.close()
	}
}

func TestNovaComputeIsNamedAsInItsOwnNamespace(t *testing.T) {
	if !ownRights().hasCapabilitiesOf(rights{capabilities: fmt.Sprintf("%x", 1<<unix.CAP_SYS_ADMIN)}) {
		t.Skip("a namespace needs CAP_SYS_ADMIN")
	}
	m := newMachine(t)
	write(t, m.dir+"/nova.conf", "[DEFAULT]\ncompute_driver = libvirt.LibvirtDriver\ninstances_path = "+m.dir)
	m.startAfter(fmt.Sprintf("import ctypes, socket\nassert ctypes.CDLL(None).unshare(%d) == 0\n"+
		"socket.sethostname('at-creation')", unix.CLONE_NEWUTS), computeProgram, "--config-file", m.dir+"/nova.conf")
	if got := m.mustLook(lookRequest{}).Host; got != "at-creation" {
		t.Errorf("the host: got %s, want at-creation", got)
	}
}
