package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestTheVersionSaysWhichCommitWasBuilt(t *testing.T) {
	for _, tt := range []struct{ name, version, commit, date, want string }{
		{"a build from git", "v1.2.3", "0123abcd", "1772334000", "nova-evac v1.2.3 (commit 0123abcd, 2026-03-01T03:00:00Z, " + runtime.Version() + ")"},
		{"a build from a tarball", "v1.2.3", "", "", "nova-evac v1.2.3 (" + runtime.Version() + ")"},
		{"a build with a date that is none", "1.2.3", "", "yesterday", "nova-evac 1.2.3 (" + runtime.Version() + ")"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := versionLine(tt.version, tt.commit, tt.date); got != tt.want {
				t.Errorf("%s, expected %s", got, tt.want)
			}
		})
	}
}

func TestGoInstallKnowsItsVersion(t *testing.T) {
	const untagged = "v0.0.0-20260301030000-0123abcd4567"
	for _, tt := range []struct{ set, tree, module, want string }{
		{"", "1.2.3", "v1.2.3", "1.2.3"},
		{"", "1.2.3", untagged, "1.2.3"},
		{"", "1.2.3", "(devel)", "1.2.3"},
		{"", "1.2.3", "", "1.2.3"},
		{"", "1.2.3", untagged + "+dirty", "1.2.3+20260301030000.0123abcd4567.dirty"},
		{"", "1.2.3", "v1.2.3+dirty", "1.2.3+0.unknown"},
		{"", "1.2.3+dev", untagged, "1.2.3+20260301030000.0123abcd4567"},
		{"", "1.2.3+dev", "v1.2.4-0.20260301030000-0123abcd4567", "1.2.3+20260301030000.0123abcd4567"},
		{"", "1.2.3+dev", "v1.2.4-0.20260301030000-0123abcd4567+dirty", "1.2.3+20260301030000.0123abcd4567.dirty"},
		{"", "1.2.3+dev", "v1.2.3", "1.2.3+0.unknown"},
		{"", "1.2.3+dev", "(devel)", "1.2.3+0.unknown"},
		{"1.2.4", "1.2.3+dev", untagged, "1.2.4"},
	} {
		if got := versionOf(tt.set, tt.tree, tt.module); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// TestTheChangesSinceAReleaseAreMarked fails if a commit after a release has changed the product, and has left VERSION
// as it was.
func TestTheChangesSinceAReleaseAreMarked(t *testing.T) {
	isArchive := exec.Command("git", "cat-file", "-e", "HEAD:cmd/nova-evac/VERSION").Run() != nil
	if isArchive || strings.Contains(versionFile, devSuffix) {
		return
	}
	if changed := changedSinceRelease(t, repository); changed != "" {
		t.Errorf("append %s to cmd/nova-evac/VERSION, because these files have changed since the release:\n%s", devSuffix, changed)
	}
}

// changedSinceRelease lists the product's files that were changed after the release that HEAD claims to be, if any.
func changedSinceRelease(t *testing.T, dir string) string {
	t.Helper()
	const file = "cmd/nova-evac/VERSION"
	if strings.HasSuffix(runShell(t, dir, "git show HEAD:"+file), devSuffix) {
		return ""
	}
	return runShell(t, dir, `git diff --name-only "$(git log -1 --format=%H -- `+file+`)" HEAD -- `+
		`cmd pkg ocf crm-examples go.mod ':!*_test.go' ':!*/testdata/*'`)
}

func runShell(t *testing.T, dir, command string) string {
	t.Helper()
	c := exec.Command("sh", "-ec", command)
	c.Dir = dir
	c.Env = append(os.Environ(), "TZ=Asia/Tokyo", "GIT_COMMITTER_DATE=1772334000 +0100")
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

// TestMakeAndGoInstallAgree makes a repository with a release and a commit after it.
func TestMakeAndGoInstallAgree(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("there is no git")
	}
	dir := t.TempDir()
	t.Setenv("GIT_CONFIG_GLOBAL", "/dev/null")
	sh := func(command string) string { t.Helper(); return runShell(t, dir, command) }
	const tell = "cmd/nova-evac/packaging/version.sh"
	script, err := os.ReadFile("packaging/version.sh")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "cmd/nova-evac/packaging"), 0o755); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{tell: string(script), "cmd/nova-evac/VERSION": "1.2.3\n"} {
		if err := os.WriteFile(filepath.Join(dir, path), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	agree := func(what, module, want string) {
		t.Helper()
		byMake, byGo := sh(tell), versionOf("", sh("cat cmd/nova-evac/VERSION"), module)
		if byMake != want || byGo != want {
			t.Errorf("%s is %s by make, %s by 'go install', expected %s", what, byMake, byGo, want)
		}
	}
	commit := func() (module, build string) {
		sh("git add . && git -c user.name=a -c user.email=a@b commit -q -m Change")
		hash := sh("git rev-parse HEAD")[:12]
		return "v0.0.0-20260301030000-" + hash, "1.2.3+20260301030000." + hash
	}
	agree("a release's archive", "(devel)", "1.2.3")
	sh("git init -q .")
	module, build := commit()
	agree("a release's clone without tags", module, "1.2.3")
	if changed := changedSinceRelease(t, dir); changed != "" {
		t.Errorf("changed in the release itself: %s", changed)
	}
	sh("echo >>" + tell)
	agree("a modified release", module+"+dirty", build+".dirty")
	commit()
	if changed := changedSinceRelease(t, dir); changed != tell {
		t.Errorf("changed since the release: %q", changed)
	}
	sh("echo 1.2.3+dev >cmd/nova-evac/VERSION")
	module, build = commit()
	agree("a later commit", module, build)
	sh("rm -rf .git")
	agree("a later commit's archive", "(devel)", "1.2.3+0.unknown")
}
