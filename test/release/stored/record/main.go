// Command record builds nova-evac as of one commit, plays some failures to it, and saves what it stores in a new
// directory of test/release/stored/testdata. Run it in the repository's root:
//
//	go run ./test/release/stored/record COMMIT
//
// It needs Pacemaker's tools, unshare and ip. It plays in namespaces of its own, where it can reach no cluster. It
// selects among the values that the program writes, and never edits one. It reports each step that the program did not
// take, which is usual only for old commits.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/test/support/older"
)

const (
	testdata = "test/release/stored/testdata"
	// targetVariable is set only inside the namespaces, to the directory to write.
	targetVariable = "NOVA_EVAC_RECORD_INTO"
	systemPath     = "/usr/sbin:/usr/bin:/sbin:/bin"
)

func main() {
	program := flag.String("program", "", "the absolute `PATH` of the commit's nova-evac, if it is built already")
	withBroker := flag.Bool("broker", false, "also start rabbitmq-server, which only 0.3.0 uses without a cluster")
	flag.Parse()
	log.SetFlags(0)
	if flag.NArg() != 1 {
		log.Fatal("usage: go run ./test/release/stored/record [-program PATH] [-broker] COMMIT")
	}
	var err error
	if target := os.Getenv(targetVariable); target != "" {
		err = record(*program, target, *withBroker)
	} else {
		err = isolate(context.Background(), flag.Arg(0), *program, *withBroker)
	}
	if err != nil {
		log.Fatalf("record %s: %v", flag.Arg(0), err)
	}
}

// machine prepares the namespaces, and runs its arguments. It installs the program $0 as Pacemaker's agents, in
// overlays that only these namespaces see.
const machine = `set -e
hostname ctl1
ip link set lo up
mount -t tmpfs run /run
mkdir -p /run/sbin /run/ocf/openstack
for agent in evac patience rejoin; do ln -s "$0" /run/sbin/fence_nova_$agent; done
ln -s "$0" /run/ocf/openstack/nova-evacuate
mount -t overlay sbin -o lowerdir=/run/sbin:/usr/sbin /usr/sbin
mount -t overlay ocf -o lowerdir=/run/ocf:/usr/lib/ocf/resource.d /usr/lib/ocf/resource.d
exec "$@"`

// isolate runs this command again, on a machine ctl1 with an empty /run and no network but loopback. An empty program
// is built first.
func isolate(ctx context.Context, commit, program string, withBroker bool) error {
	name, err := directoryName(commit)
	if err != nil {
		return err
	}
	target := filepath.Join(testdata, name)
	if _, err := os.Stat(target); err == nil {
		return fmt.Errorf("%s exists, and what a release has stored never changes", target)
	}
	if program == "" {
		dir, err := os.MkdirTemp("", "stored-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if program, err = build(ctx, commit, dir); err != nil {
			return err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "unshare", "--map-root-user", "--uts", "--net", "--mount", "--pid", "--mount-proc",
		"--kill-child", "sh", "-c", machine, program,
		self, "-program", program, fmt.Sprint("-broker=", withBroker), commit)
	cmd.Env, cmd.Stderr = append(os.Environ(), targetVariable+"="+target, "PATH="+systemPath), os.Stderr
	return cmd.Run()
}

// record plays all stories to a program, and saves what it has stored in the directory target.
func record(program, target string, withBroker bool) error {
	var all []*site
	var group errgroup.Group
	for _, story := range stories {
		if story.name == "broker" && !withBroker {
			continue
		}
		s := &site{name: story.name, program: program, dir: filepath.Join("/run", story.name)}
		all = append(all, s)
		group.Go(func() error { return s.play(story.play) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	files := collect(all)
	for file, text := range files {
		if strings.Contains(text, password) {
			return fmt.Errorf("%s would have the password:\n%s", file, text)
		}
	}
	return save(target, files)
}

var plainVersion = regexp.MustCompile(`^\d+\.\d+\.\d+$`)

// directoryName returns VERSION-COMMIT for a release, and dev-COMMIT for any other commit.
func directoryName(commit string) (string, error) {
	id, err := exec.Command("git", "rev-parse", "--verify", "--short=8", commit+"^{commit}").Output()
	if err != nil {
		return "", errors.New("the repository has no such commit")
	}
	text, _ := exec.Command("git", "show", commit+":cmd/nova-evac/VERSION").Output() // the first commits have none
	version := strings.TrimSpace(string(text))
	if !plainVersion.MatchString(version) {
		version = "dev"
	}
	return version + "-" + strings.TrimSpace(string(id)), nil
}

// build builds the program of a commit in dir, and returns its path.
func build(ctx context.Context, commit, dir string) (string, error) {
	source, program := filepath.Join(dir, "source"), filepath.Join(dir, "nova-evac")
	if err := os.Mkdir(source, 0o700); err != nil {
		return "", err
	}
	if err := older.Unpack(ctx, commit, source); err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-o", program, "./cmd/nova-evac")
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the program: %w\n%s", err, out)
	}
	return program, nil
}

// save writes the files that are not empty.
func save(dir string, files map[string]string) error {
	for name, text := range files {
		if text == "" {
			continue
		}
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
