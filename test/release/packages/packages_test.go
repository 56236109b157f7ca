// Package packages tests what `make packages` makes: Debian and RPM packages.
package packages

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/suite"
)

const repository = "../../.."

// run runs a command and returns its standard output. The command ends with this process, even if that is killed.
func run(t *testing.T, dir string, env []string, command ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	var out, errs bytes.Buffer
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), env...), &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(command, " "), err, out.String(), errs.String())
	}
	return out.String()
}

// built makes the packages of the working tree, and returns their directory. A Debian root sees it as part of the tree.
func built(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join(repository, "bin/packages"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	run(t, repository, nil, "make", "packages", "DIST="+dir)
	return dir
}

func TestPackages(t *testing.T) {
	suite.Invasive(t)
	for _, tool := range []string{"make", "dpkg-deb", "rpm", "man"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("there is no %s", tool)
		}
	}
	dir := built(t)
	t.Run("each file has the place, the mode and the owner that it should have", func(t *testing.T) { contents(t, dir) })
	t.Run("unpacked from RPMs, each name is its role", func(t *testing.T) { unpacked(t, dir) })
	t.Run("the RPMs' payloads have relative paths", func(t *testing.T) { relativePayloads(t, dir) })
	t.Run("SHA256SUMS lists each package with its checksum", func(t *testing.T) { checksums(t, dir) })
	t.Run("no link in an installed page is dead", func(t *testing.T) { links(t, dir) })
	t.Run("each module in the program has its license", func(t *testing.T) { licenses(t, dir) })
	t.Run("the pages render without a warning", func(t *testing.T) { pages(t, dir) })
	for _, release := range []string{"bookworm", "trixie"} {
		t.Run("installed into a clean root of "+release+" they work, and can be removed", func(t *testing.T) {
			lab.RequireRoot(t)
			t.Parallel()
			root := strings.TrimSpace(run(t, repository, nil, "test/lab/lanes/root.sh", "--bare", release))
			t.Log(run(t, repository, nil, "test/lab/lanes/in.sh", "--scratch", root, "test/release/packages/installed.sh", "/src/bin/packages"))
		})
	}
	t.Run("another build, elsewhere and without git, has the same bytes", func(t *testing.T) { again(t, dir) })
}

func TestLaterBuildsHaveLaterVersions(t *testing.T) {
	for _, tool := range []string{"dpkg", "rpm"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("there is no %s", tool)
		}
	}
	before := ""
	for _, tt := range []struct{ described, seconds, want string }{
		{"0123abc", "1772334000", "0~20260301030000.0123abc"},
		{"00ff00f-dirty", "1772334001", "0~20260301030001.00ff00f.dirty"},
		{"0.1.0", "1", "0.1.0"},
		{"0.1.0+0.unknown", "1", "0.1.0+0.unknown"},
		{"0.1.0+20260301030001.ff23abcd4567", "1", "0.1.0+20260301030001.ff23abcd4567"},
		{"0.1.0+20260301030002.0123abcd4567.dirty", "1", "0.1.0+20260301030002.0123abcd4567.dirty"},
		{"0.1.1", "1", "0.1.1"},
		{"0.1.1+0.unknown", "1", "0.1.1+0.unknown"},
		{"0.1.1+20260301030003.0123abcd4567", "1", "0.1.1+20260301030003.0123abcd4567"},
		{"v1.2.3-rc1", "1", "1.2.3~rc1"},
		{"v1.2.3-rc1-2-g0123abc", "1", "1.2.3~rc1+2.g0123abc"},
		{"v1.2.3-rc2", "1", "1.2.3~rc2"},
		{"v1.2.3", "1", "1.2.3"},
		{"v1.2.3-5-g0123abc", "1", "1.2.3+5.g0123abc"},
		{"v1.2.3-12-gf00-dirty", "1", "1.2.3+12.gf00.dirty"},
		{"v1.2.4", "1", "1.2.4"},
	} {
		got := strings.TrimSpace(run(t, repository, nil, "cmd/nova-evac/packaging/version.sh", tt.described, tt.seconds))
		if got != tt.want {
			t.Errorf("%s is %s, expected %s", tt.described, got, tt.want)
		}
		if before != "" {
			run(t, "", nil, "dpkg", "--compare-versions", before, "lt", got)
			if order := run(t, "", nil, "rpm", "--eval", fmt.Sprintf(`%%{lua:print(rpm.vercmp("%s", "%s"))}`, before, got)); strings.TrimSpace(order) != "-1" {
				t.Errorf("rpm does not take %s for older than %s: %s", before, got, order)
			}
		}
		before = got
	}
}

// sums gives the sums of the files in a directory.
func sums(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	paths, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		found[filepath.Base(path)] = fmt.Sprintf("%x", sha256.Sum256(content))
	}
	return found
}

// checksums verifies SHA256SUMS as a user does, and checks that it omits no package.
func checksums(t *testing.T, dir string) {
	var want string
	collection, _ := filepath.Glob(filepath.Join(dir, "nova_evac-ha-*.tar.gz"))
	for _, path := range slices.Concat(only(t, dir, ".deb"), only(t, dir, ".rpm"), collection) {
		want += filepath.Base(path) + ": OK\n"
	}
	if diff := cmp.Diff(want, run(t, dir, []string{"LC_ALL=C"}, "sha256sum", "--check", "--strict", "SHA256SUMS")); diff != "" {
		t.Error(diff)
	}
}

// licenses compares the third-party licenses with the modules that the packaged program says it contains.
func licenses(t *testing.T, dir string) {
	root := t.TempDir()
	run(t, "", nil, "dpkg-deb", "--extract", packageFile(t, dir, "nova-evac-common", "deb"), root)
	info, err := buildinfo.ReadFile(filepath.Join(root, "usr/sbin/nova-evac"))
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("%v, %v", info, err)
	}
	text, err := os.ReadFile(filepath.Join(root, "usr/share/doc/nova-evac-common/third-party-licenses"))
	if err != nil {
		t.Fatal(err)
	}
	for _, module := range info.Deps {
		if !bytes.Contains(text, []byte(module.Path+" "+module.Version+": LICENSE")) {
			t.Errorf("no license of %s %s", module.Path, module.Version)
		}
	}
}

// tarball unpacks the working tree elsewhere, without git, with other modes and times.
func tarball(t *testing.T) string {
	t.Helper()
	copied := t.TempDir()
	run(t, repository, nil, "sh", "-c", `umask 077; tar -c --exclude=./.git --exclude=./bin --exclude=./dist . | tar -x -m -C "$0"`, copied)
	return copied
}

// TestADistributionBuildsOffline builds as packagers do: with the modules vendored, no network,
// no cache of modules, and linker flags of their own.
func TestADistributionBuildsOffline(t *testing.T) {
	suite.Slow(t)
	dir := tarball(t)
	run(t, dir, nil, "go", "mod", "vendor")
	run(t, dir, []string{"GOPROXY=off", "GOMODCACHE=" + t.TempDir()}, "make", "build", "GOFLAGS=-mod=vendor",
		"LDFLAGS=-compressdwarf=false", "VERSION=v1.2.3")
	if got := run(t, dir, nil, "bin/nova-evac", "version"); !strings.HasPrefix(got, "nova-evac v1.2.3 (") {
		t.Errorf("its version is %s", got)
	}
	binary, err := elf.Open(filepath.Join(dir, "bin/nova-evac"))
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	if binary.Section(".debug_info") == nil {
		t.Error("it was stripped although LDFLAGS say nothing of that")
	}
}

// again builds the packages in a copy of the tree, which have to be the same, byte for byte.
func again(t *testing.T, dir string) {
	copied := tarball(t)
	variables := []string{"DIST=" + filepath.Join(copied, "dist")}
	for _, name := range []string{"VERSION", "COMMIT", "SOURCE_DATE_EPOCH"} {
		value := run(t, repository, nil, "make", "--no-print-directory", "--eval", "print: ; @echo $("+name+")", "print")
		variables = append(variables, name+"="+strings.TrimSpace(value))
	}
	run(t, copied, []string{"TZ=Asia/Tokyo", "LC_ALL=C"}, append([]string{"sh", "-c", `umask 077; exec make packages "$@"`, "sh"}, variables...)...)
	if first, second := sums(t, dir), sums(t, filepath.Join(copied, "dist")); len(first) != 10 || !cmp.Equal(first, second) {
		t.Errorf("not the same ten files:\n%s", cmp.Diff(first, second))
	}
}

// relativePayloads reads the paths in the RPMs' cpio archives, and unpacks nothing. With an absolute path,
// `rpm2cpio FILE | cpio -id` would write to / instead of the current directory.
func relativePayloads(t *testing.T, dir string) {
	const headerSize, fileSizeAt, nameSizeAt = 110, 54, 94 // cpio(5), "New ASCII Format"
	padded := func(n int) int { return (n + 3) &^ 3 }
	for _, rpm := range only(t, dir, ".rpm") {
		archive := run(t, "", nil, "rpm2cpio", rpm)
		field := func(at int) (n int) {
			if _, err := fmt.Sscanf(archive[at:at+8], "%x", &n); err != nil {
				t.Fatal(err)
			}
			return n
		}
		for {
			nameEnd := headerSize + field(nameSizeAt)
			name := archive[headerSize : nameEnd-1]
			if name == "TRAILER!!!" {
				break
			}
			if !strings.HasPrefix(name, "./") {
				t.Errorf("%s has the path %s", filepath.Base(rpm), name)
			}
			archive = archive[padded(nameEnd)+padded(field(fileSizeAt)):]
		}
	}
}

// unpacked runs the programs of the RPM packages, with all four unpacked into one directory.
func unpacked(t *testing.T, dir string) {
	root := t.TempDir()
	for _, rpm := range only(t, dir, ".rpm") {
		run(t, root, nil, "sh", "-c", `rpm2archive --nocompression - <"$0" | tar -x --no-same-owner`, rpm)
	}
	for _, tt := range []struct{ command, says string }{
		{"usr/sbin/nova-evac version", run(t, repository, nil, "bin/nova-evac", "version")},
		{"usr/sbin/fence_nova_evac -o metadata", `name="fence_nova_evac"`},
		{"usr/sbin/fence_nova_patience -o metadata", `name="fence_nova_patience"`},
		{"usr/sbin/fence_nova_rejoin -o metadata", `name="fence_nova_rejoin"`},
		{"usr/lib/ocf/resource.d/openstack/nova-evacuate meta-data", `name="nova-evacuate"`},
		{"usr/lib/ocf/resource.d/openstack/nova-evac-gate meta-data", `name="nova-evac-gate"`},
		{"usr/sbin/fence_compute -o metadata", `name="fence_compute"`},
		{"usr/sbin/fence_evacuate -o metadata", `name="fence_evacuate"`},
		{"usr/lib/ocf/resource.d/openstack/NovaEvacuate meta-data", `name="NovaEvacuate"`},
		{"usr/lib/supportconfig/plugins/nova-evac", "# nova-evac version\n"},
	} {
		command := strings.Fields(tt.command)
		command[0] = filepath.Join(root, command[0])
		if got := run(t, root, []string{"PATH=" + filepath.Join(root, "usr/sbin") + ":" + os.Getenv("PATH")}, command...); !strings.Contains(got, tt.says) {
			t.Errorf("%s: no %q in: %s", tt.command, tt.says, got)
		}
	}
}

var link = regexp.MustCompile(`\]\(([^)#]+)[^)]*\)`)

// links checks the links of the installed manual. A link leads to a file of the same package, or to
// the project's home; then the repository has to have the file.
func links(t *testing.T, dir string) {
	const home = "https://github.com/nova-evac/nova-evac/blob/HEAD/"
	followed := 0
	for _, deb := range only(t, dir, ".deb") {
		root := t.TempDir()
		run(t, "", nil, "dpkg-deb", "--extract", deb, root)
		pages, err := filepath.Glob(filepath.Join(root, "usr/share/doc/*/*.md"))
		if err != nil {
			t.Fatal(err)
		}
		runbooks, err := filepath.Glob(filepath.Join(root, "usr/share/doc/*/runbooks/*.md"))
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range append(pages, runbooks...) {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range link.FindAllStringSubmatch(string(text), -1) {
				path := filepath.Join(filepath.Dir(page), match[1])
				if there, ours := strings.CutPrefix(match[1], home); ours {
					path = filepath.Join(repository, there)
				} else if strings.Contains(match[1], "://") {
					continue
				}
				followed++
				if _, err := os.Stat(path); err != nil {
					t.Errorf("%s: %s: %v", filepath.Base(page), match[1], err)
				}
			}
		}
	}
	if followed < 50 {
		t.Errorf("only %d links were followed", followed)
	}
}

// pages renders the manual pages as man does.
func pages(t *testing.T, dir string) {
	found := 0
	for _, deb := range only(t, dir, ".deb") {
		archive := tar.NewReader(strings.NewReader(run(t, "", nil, "dpkg-deb", "--fsys-tarfile", deb)))
		for {
			header, err := archive.Next()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(header.Name, "/man/") || header.Typeflag != tar.TypeReg {
				continue
			}
			found++
			unpacked, err := gzip.NewReader(archive)
			if err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(t.TempDir(), strings.TrimSuffix(filepath.Base(header.Name), ".gz"))
			text, err := io.ReadAll(unpacked)
			if err == nil {
				err = os.WriteFile(path, text, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), "man", "--warnings", "-l", path)
			cmd.Env = append(os.Environ(), "LC_ALL=C.UTF-8", "MANWIDTH=80")
			var warnings bytes.Buffer
			cmd.Stderr = &warnings
			page, err := cmd.Output()
			if err != nil || warnings.Len() > 0 || !strings.Contains(string(page), "SEE ALSO") {
				t.Errorf("%s: %v\n%s%s", path, err, warnings.String(), page)
			}
		}
	}
	if found != 6 {
		t.Errorf("%d pages, expected 6", found)
	}
}

// only returns the four packages of a format.
func only(t *testing.T, dir, suffix string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*"+suffix))
	if err != nil || len(paths) != 4 {
		t.Fatalf("%v, %v: expected four packages", paths, err)
	}
	return paths
}

// The files that the packages of both formats have, as `ls -l` shows them, and the one directory that only we use.
var (
	common = []string{
		"-rwxr-xr-x root root /usr/sbin/nova-evac",
		"-rw-r--r-- root root /usr/share/bash-completion/completions/nova-evac",
		"-rw-r--r-- root root /usr/share/doc/nova-evac-common/README.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac-common/changelog.gz",
		"-rw-r--r-- root root /usr/share/fish/vendor_completions.d/nova-evac.fish",
		"-rw-r--r-- root root /usr/share/man/man8/nova-evac.8.gz",
	}
	controller = []string{
		"drwx------ root root /etc/nova-evac",
		"-rw-r--r-- root root /etc/logrotate.d/nova-evac",
		"-rw-r--r-- root root /etc/needrestart/conf.d/nova-evac.conf",
		"lrwxrwxrwx root root /usr/lib/ocf/resource.d/openstack/nova-evacuate -> ../../../../sbin/nova-evac",
		"lrwxrwxrwx root root /usr/sbin/fence_nova_evac -> nova-evac",
		"lrwxrwxrwx root root /usr/sbin/fence_nova_patience -> nova-evac",
		"lrwxrwxrwx root root /usr/sbin/fence_nova_rejoin -> nova-evac",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-check.service",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-check.timer",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-keep-parked.service",
		"lrwxrwxrwx root root /usr/lib/systemd/system/pacemaker.service.wants/nova-evac-keep-parked.service -> " +
			"../nova-evac-keep-parked.service",
		"lrwxrwxrwx root root /usr/lib/systemd/system/timers.target.wants/nova-evac-check.timer -> " +
			"../nova-evac-check.timer",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/ansible.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/automatic-actions.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/changing-the-key.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/check.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/configuring.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/deployments.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/detection.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/draining.md",
		"-rwxr-xr-x root root /usr/share/doc/nova-evac/examples/ceph-locks.sh",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/computes-outside.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/instance-rules.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/moving-over.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/needrestart-pacemaker-remote.conf",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/nova-compute-gate.conf",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/nova-compute-gate.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/nova-evac.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/nova-evac.pcs.sh",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/pacemaker-remote-depart.conf",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/patience.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/patience.pcs.sh",
		"-rwxr-xr-x root root /usr/share/doc/nova-evac/examples/purge-queue.sh",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/second-level.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/storage-network.crm",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/examples/storage-network.pcs.sh",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/glossary.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/health.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/history.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/how-it-works.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/installing.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/instance-monitor.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/limits.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/monitoring.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/monitoring/nova-evac-dashboard.json",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/monitoring/nova-evac.rules.yml",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/moving-over.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/network.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/operating.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/outages.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/patching.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/patience.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/ports.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/questions.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/recovery.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/api-access.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/benchmarks.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/broker.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/checks.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/cloud-settings.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/cluster.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/commands.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/credentials.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/exit-codes.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/gate.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/hosts.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/instances.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/known-problems.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/metrics.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/older-agents.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/packages.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/parameters.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/predictions.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/reasons.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/storage.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/reference/waits.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacCannotFence.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacFencingOff.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacGuestsMayHang.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacHealthCheckFails.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacHostLost.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacHostNotFenced.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacHostsCutOff.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacHostsSilent.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacLoginRefused.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacNeedsOperator.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacNoQuorum.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacNoSupervisor.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacTest.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacUnhealthy.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacWouldFail.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/runbooks/NovaEvacWrongBMC.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/security.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/tutorial.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/upgrading.md",
		"-rw-r--r-- root root /usr/share/doc/nova-evac/verification.md",
		"-rw-r--r-- root root /usr/share/man/man7/ocf_openstack_nova-evacuate.7.gz",
		"-rw-r--r-- root root /usr/share/man/man8/fence_nova_evac.8.gz",
		"-rw-r--r-- root root /usr/share/man/man8/fence_nova_patience.8.gz",
		"-rw-r--r-- root root /usr/share/man/man8/fence_nova_rejoin.8.gz",
	}
	compute = []string{
		"drwx------ root root /etc/nova-evac",
		"lrwxrwxrwx root root /usr/lib/ocf/resource.d/openstack/nova-evac-gate -> ../../../../sbin/nova-evac",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-announce-gate.service",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-announce-gate.timer",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-instance-monitor.service",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-log-panics.service",
		"lrwxrwxrwx root root /usr/lib/systemd/system/multi-user.target.wants/nova-evac-log-panics.service -> " +
			"../nova-evac-log-panics.service",
		"-rw-r--r-- root root /usr/lib/systemd/system/pacemaker_remote.service.d/nova-evac-depart.conf",
		"lrwxrwxrwx root root /usr/lib/systemd/system/timers.target.wants/nova-evac-announce-gate.timer -> " +
			"../nova-evac-announce-gate.timer",
		"-rw-r--r-- root root /usr/lib/systemd/system/nova-evac-restart@.service",
		"-rw-r--r-- root root /usr/share/doc/nova-evac-compute/examples/nova-compute-gate.crm",
		"-rw-r--r-- root root /usr/share/man/man7/ocf_openstack_nova-evac-gate.7.gz",
	}
	compat = []string{
		"lrwxrwxrwx root root /usr/lib/ocf/resource.d/openstack/NovaEvacuate -> ../../../../sbin/nova-evac",
		"lrwxrwxrwx root root /usr/sbin/fence_compute -> nova-evac",
		"lrwxrwxrwx root root /usr/sbin/fence_evacuate -> nova-evac",
	}
)

// contents compares the packages' files with those that they should have.
func contents(t *testing.T, dir string) {
	for _, format := range []struct {
		name string
		list func(t *testing.T, file string) []string
		more [4][]string // of this format only: of common, controller, compute, compat
		says [4][]string // what the package's header says
	}{
		{"deb", debFiles, [4][]string{{
			"-rw-r--r-- root root /usr/lib/python3/dist-packages/sos/report/plugins/nova_evac.py",
			"-rw-r--r-- root root /usr/share/doc/nova-evac-common/copyright",
			"-rw-r--r-- root root /usr/share/doc/nova-evac-common/third-party-licenses",
			"-rw-r--r-- root root /usr/share/zsh/vendor-completions/_nova-evac",
		}, {
			"-rw-r--r-- root root /usr/share/doc/nova-evac/copyright",
		}, {
			"-rw-r--r-- root root /usr/lib/systemd/system/nova-compute.service.d/50-pacemaker.conf",
			"-rw-r--r-- root root /usr/lib/systemd/system/nova-compute.service.d/nova-evac-gate.conf",
			"lrwxrwxrwx root root /usr/lib/systemd/system/nova-compute.service.wants/" +
				"nova-evac-restart@nova-compute.service -> ../nova-evac-restart@.service",
			"-rw-r--r-- root root /usr/share/doc/nova-evac-compute/copyright",
		}, {
			"-rw-r--r-- root root /usr/share/doc/nova-evac-compat/copyright",
		}}, [4][]string{
			{"Package: nova-evac-common\n", "Recommends: pacemaker-cli-utils\n"},
			{"Package: nova-evac\n", "Depends: nova-evac-common (= ", ", pacemaker, pacemaker-cli-utils\n"},
			{"Package: nova-evac-compute\n", "Depends: nova-evac-common (= "},
			{"Package: nova-evac-compat\n", "Depends: nova-evac (= "},
		}},
		{"rpm", rpmFiles, [4][]string{{
			"-rwxr-xr-x root root /usr/lib/supportconfig/plugins/nova-evac",
			"-rw-r--r-- root root /usr/share/licenses/nova-evac-common/LICENSE",
			"-rw-r--r-- root root /usr/share/licenses/nova-evac-common/third-party-licenses",
			"-rw-r--r-- root root /usr/share/nova-evac/sos/nova_evac.py",
			"-rw-r--r-- root root /usr/share/zsh/site-functions/_nova-evac",
		}, {
			"-rw-r--r-- root root /usr/share/licenses/nova-evac/LICENSE",
		}, {
			"-rw-r--r-- root root /usr/lib/systemd/system/openstack-nova-compute.service.d/50-pacemaker.conf",
			"-rw-r--r-- root root /usr/lib/systemd/system/openstack-nova-compute.service.d/nova-evac-gate.conf",
			"lrwxrwxrwx root root /usr/lib/systemd/system/openstack-nova-compute.service.wants/" +
				"nova-evac-restart@openstack-nova-compute.service -> ../nova-evac-restart@.service",
			"-rw-r--r-- root root /usr/share/licenses/nova-evac-compute/LICENSE",
		}, {
			"-rw-r--r-- root root /usr/share/licenses/nova-evac-compat/LICENSE",
		}}, [4][]string{
			{"Name        : nova-evac-common\n", "preuninstall scriptlet"},
			{"Name        : nova-evac\n", "nova-evac-common = ", "\npacemaker\n", "\npacemaker-cli\n", "config: /etc/logrotate.d/nova-evac\n",
				"preuninstall scriptlet"},
			{"Name        : nova-evac-compute\n", "nova-evac-common = "},
			{"Name        : nova-evac-compat\n", "nova-evac = ", "preuninstall scriptlet", "\npackage=nova-evac-compat\n"},
		}},
	} {
		for n, mine := range [][]string{common, controller, compute, compat} {
			file := [4]string{"nova-evac-common", "nova-evac", "nova-evac-compute", "nova-evac-compat"}[n]
			t.Run(file+"."+format.name, func(t *testing.T) {
				path := packageFile(t, dir, file, format.name)
				want := slices.Sorted(slices.Values(slices.Concat(mine, format.more[n])))
				if diff := cmp.Diff(want, format.list(t, path)); diff != "" {
					t.Error(diff)
				}
				header := header(t, path)
				for _, text := range format.says[n] {
					if !strings.Contains(header, text) {
						t.Errorf("no %q in its header:\n%s", text, header)
					}
				}
			})
		}
	}
}

// packageFile finds the file of a package: its name ends where its version begins.
func packageFile(t *testing.T, dir, name, format string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, name+`[_\-][0-9]*.`+format))
	if err != nil || len(paths) != 1 {
		t.Fatalf("%s: %v, %v", name, paths, err)
	}
	return paths[0]
}

func header(t *testing.T, path string) string {
	if strings.HasSuffix(path, ".deb") {
		return run(t, "", nil, "dpkg-deb", "--field", path)
	}
	return run(t, "", nil, "rpm", "--query", "--package", "--info", "--scripts", "--requires", path) +
		"config: " + run(t, "", nil, "rpm", "--query", "--package", "--configfiles", path)
}

// debFiles lists a package's files. The directories that only lead to them are left out.
func debFiles(t *testing.T, path string) []string {
	var files []string
	archive := tar.NewReader(strings.NewReader(run(t, "", nil, "dpkg-deb", "--fsys-tarfile", path)))
	for {
		h, err := archive.Next()
		if err == io.EOF {
			return slices.Sorted(slices.Values(files))
		}
		if err != nil {
			t.Fatal(err)
		}
		mode, target := h.FileInfo().Mode(), ""
		switch h.Typeflag {
		case tar.TypeDir:
			if !strings.HasSuffix(h.Name, "/nova-evac/") || !strings.HasPrefix(h.Name, "./etc") {
				if mode.Perm() != 0o755 || h.Uname != "root" || h.Gname != "root" {
					t.Errorf("%s: %v %s:%s", h.Name, mode, h.Uname, h.Gname)
				}
				continue
			}
		case tar.TypeSymlink:
			target = " -> " + h.Linkname
		}
		kind := map[byte]string{tar.TypeDir: "d", tar.TypeSymlink: "l"}[h.Typeflag]
		if kind == "" {
			kind = "-"
		}
		files = append(files, fmt.Sprintf("%s%s %s %s %s%s", kind, mode.Perm().String()[1:], h.Uname, h.Gname,
			strings.TrimSuffix(strings.TrimPrefix(h.Name, "."), "/"), target))
	}
}

func rpmFiles(t *testing.T, path string) []string {
	list := run(t, "", nil, "rpm", "--query", "--package", "--queryformat",
		`[%{FILEMODES:perms} %{FILEUSERNAME} %{FILEGROUPNAME} %{FILENAMES}>%{FILELINKTOS}\n]`, path)
	var files []string
	for line := range strings.Lines(list) {
		file, target, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ">")
		if target != "" {
			// nfpm writes no mode of a link. Linux has none, and rpm does not verify it.
			file = strings.Replace(file, "l---------", "lrwxrwxrwx", 1) + " -> " + target
		}
		files = append(files, file)
	}
	slices.Sort(files)
	return files
}
