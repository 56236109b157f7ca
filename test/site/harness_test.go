package site

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

var (
	keep   = flag.Bool("keep", false, "leave the site up, and continue on one that is up; test/lab/down.sh ends it")
	commit = flag.String("commit", "", "install the packages of this commit, to see a test fail")
)

var (
	controllers = lab.Controllers
	computes    = []string{"compute-1", "compute-2", "compute-3"}
)

// newHost is the machine that is added to the cloud later, and removed again.
const newHost = "compute-4"

// site is a lab of machines with systemd, as one step of the test uses it.
type site struct {
	*testing.T
	*lab.Lab
	manual manual
	cloud  api.Client
	// cutsBefore is what powerCuts returned when the step began.
	cutsBefore map[string]int
	// novaHosts are the compute hosts with which the cloud begins.
	novaHosts []string
	// hasRealNova is true if the cloud is not novasim, and so has its own broker.
	hasRealNova bool
	// dead is the controller that this step has destroyed.
	dead string
	// packagesOf is the source tree whose packages this step builds, if not the working tree.
	packagesOf string
}

// boot starts the machines, which have no cluster software yet. suite is their Debian release, or "" for Debian 13.
func boot(t *testing.T, suite string) *site {
	t.Helper()
	return bootImage(t, lab.Options{Suite: suite})
}

// bootImage is boot for the image that Suite and Deploy choose. Controllers and Remotes may ask for fewer machines,
// and Cloud for the real Nova.
func bootImage(t *testing.T, image lab.Options) *site {
	t.Helper()
	lab.RequireRoot(t)
	s := &site{T: t, manual: readManual(t), novaHosts: computes, hasRealNova: image.Cloud == lab.Nova}
	if image.Suite == "bookworm" { // as the manual says
		s.manual.installCluster = strings.Replace(s.manual.installCluster, "fence-agents-ipmilan", "fence-agents", 1)
	}
	s.runLocally("make build")
	var err error
	s.Lab, err = lab.Up(t.Context(), lab.Options{
		Cloud: image.Cloud, Systemd: true, Suite: image.Suite, Deploy: image.Deploy, IPMI: true, Keep: *keep,
		Controllers: image.Controllers, Remotes: cmp.Or(image.Remotes, len(computes)+1),
	})
	s.must(err)
	s.cloud = api.Client{URL: s.CloudURL(), HTTP: s.HTTP()}
	t.Cleanup(func() {
		if t.Failed() {
			dir := filepath.Join(cmp.Or(os.Getenv("NOVA_EVAC_FAILED_LOGS"), os.TempDir()), "nova-evac-site-logs", t.Name())
			if err := s.Logs(dir); err != nil {
				t.Log(err)
			}
			t.Logf("the machines' logs are in %s", dir)
		}
		if !*keep {
			s.must(s.Down())
		}
	})
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// runLocally runs a script in the repository, outside the site.
func (s *site) runLocally(script string, env ...string) {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), "bash", "-ec", script)
	cmd.Dir, cmd.Env = repository, append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// try runs a script as root on a machine, in the directory with nova-evac's packages. It returns all output.
func (s *site) try(node, script string) (string, error) {
	return s.Exec(s.Context(), node, "bash", "-ec", "exec 2>&1; cd /mnt; export DEBIAN_FRONTEND=noninteractive\n"+script)
}

// run is try for a script that has to succeed.
func (s *site) run(node, script string) string {
	s.Helper()
	out, err := s.try(node, script)
	s.must(err)
	return out
}

// applySetup runs `setup --apply`. Like the playbooks, it retries after exit code 5, because a supervisor may write to
// the CIB at the same moment.
func (s *site) applySetup(options string) {
	s.Helper()
	s.awaitWithin(time.Minute, "setup to find the CIB unchanged", func() error {
		_, err := s.try("ctl1", "nova-evac setup --apply --yes "+options)
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 5 {
			s.must(err)
		}
		return err
	})
}

// runOnAll runs a script on several machines concurrently.
func (s *site) runOnAll(nodes []string, script string) {
	s.Helper()
	s.concurrently(nodes, func(node string) error {
		_, err := s.try(node, script)
		return err
	})
}

func (s *site) concurrently(nodes []string, do func(node string) error) {
	s.Helper()
	var all errgroup.Group
	for _, node := range nodes {
		all.Go(func() error { return do(node) })
	}
	s.must(all.Wait())
}

// follow runs commands of the manual on the first controller, confirms their prompts, and logs their output.
func (s *site) follow(commands string) string {
	s.Helper()
	out := s.run("ctl1", withInput("y", s.adapt(commands)))
	s.Logf("# %s\n%s", commands, out)
	if strings.Contains(out, "untested") || strings.Contains(out, "ERROR") {
		s.Errorf("the commands succeeded, but reported a problem")
	}
	return out
}

// withInput gives a script one line of input.
func withInput(line, script string) string { return "{\n" + script + "\n} <<<" + line }

var keystoneURL = regexp.MustCompile(`https://keystone[a-z.]*:5000`)

// adapt replaces the manual's addresses and password with the site's, and ends a watch, as Ctrl-C would.
func (s *site) adapt(commands string) string {
	const watch = "nova-evac status --watch"
	return strings.NewReplacer("192.0.2.", s.Network()+".", "BMC-PASSWORD", "secret",
		watch, "timeout --preserve-status --signal INT 5 "+watch).Replace(keystoneURL.ReplaceAllString(commands, s.CloudURL()))
}

// forNode rewrites commands that the manual prints for compute-1.
func forNode(node, commands string) string {
	number, _ := strconv.Atoi(node[len(node)-1:])
	address := 100 + number
	if slices.Contains(controllers, node) {
		address = 10 + number
	}
	return strings.NewReplacer("ip=ipmi-compute-1.example.org", fmt.Sprintf("ip=bmc ipport=%d", 7000+address),
		"192.0.2.101", fmt.Sprintf("192.0.2.%d", address), "compute-1", node).Replace(commands)
}

// await waits until check succeeds. The limit is for an idle machine: see [lab.Wait].
func (s *site) await(what string, check func() error) {
	s.Helper()
	s.awaitWithin(2*time.Minute, what, check)
}

func (s *site) awaitWithin(limit time.Duration, what string, check func() error) {
	s.Helper()
	s.must(lab.Wait(s.Context(), limit, what, func(context.Context) error { return check() }))
}

// awaitScript waits until a script succeeds on a machine.
func (s *site) awaitScript(what, node, script string) {
	s.Helper()
	s.await(what, func() error {
		_, err := s.try(node, script)
		return err
	})
}

// awaitIdle waits until these hosts are online, and Pacemaker has nothing left to do.
func (s *site) awaitIdle(hosts ...string) {
	s.Helper()
	nodes := slices.DeleteFunc(slices.Concat(controllers, hosts), func(node string) bool { return node == s.dead })
	s.must(s.WaitOnline(s.Context(), nodes...))
	s.run("ctl1", "crm_resource --wait --timeout 5min")
}

// records returns what `nova-evac status` lists, by host.
func (s *site) records() (map[string]status.Host, error) {
	out, err := s.Exec(s.Context(), "ctl1", "nova-evac", "status", "--output", "json")
	if err != nil {
		return nil, err
	}
	var hosts []status.Host
	if err := json.Unmarshal([]byte(out), &hosts); err != nil {
		return nil, fmt.Errorf("status printed %q: %w", out, err)
	}
	records := map[string]status.Host{}
	for _, h := range slices.DeleteFunc(hosts, status.Host.IsOnlyUnstable) { // a test may fail one host many times
		records[h.Host] = h
	}
	return records, nil
}

// awaitRecord waits until a host has a record for which is returns true.
func (s *site) awaitRecord(host, what string, is func(status.Host) bool) {
	s.Helper()
	s.await(host+" "+what, func() error {
		records, err := s.records()
		if h, found := records[host]; err == nil && (!found || !is(h)) {
			err = fmt.Errorf("status lists %+v", records)
		}
		return err
	})
}

// awaitService waits until hosts are in service: in Nova, in the cluster, and without a record.
func (s *site) awaitService(hosts ...string) {
	s.Helper()
	for _, host := range hosts {
		s.awaitHost(host, "to be in service", inService)
		s.await("the record of "+host+" to be deleted", func() error {
			records, err := s.records()
			if h, found := records[host]; found && h.Phase != status.Verifying {
				err = fmt.Errorf("%+v", h)
			}
			return err
		})
	}
	s.awaitIdle(hosts...)
}

func inService(h novasim.HostState) bool {
	return h.Compute == "running" && h.Up && !h.ForcedDown && h.Status == "enabled"
}

// host returns the simulated cloud's state of a host, which is empty for an unknown one.
func (s *site) host(name string) novasim.HostState {
	s.Helper()
	state, err := s.cloud.State(s.Context())
	s.must(err)
	for _, h := range state.Hosts {
		if h.Name == name {
			return h
		}
	}
	return novasim.HostState{}
}

func (s *site) awaitHost(name, what string, is func(novasim.HostState) bool) {
	s.Helper()
	s.await(name+" "+what, func() error {
		if h := s.host(name); !is(h) {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
}

// newCloud replaces the simulated cloud with one that has four instances on each of the three hosts.
func (s *site) newCloud() {
	s.Helper()
	args := []string{"--hosts", strings.Join(s.novaHosts, ","), "--user", "nova-evac", "--project", "service", "--rebuild-time", "5s",
		"--reboot-time", "10s"}
	for _, host := range s.novaHosts {
		args = append(args, "--instances", host+"=4")
	}
	s.must(s.RestartNovasim(s.Context(), args...))
}

func (s *site) addInstances(batch novasim.Batch) {
	s.Helper()
	_, err := s.cloud.AddInstances(s.Context(), batch)
	s.must(err)
}

// awaitInstances waits until every instance runs, and fails if the simulated cloud has seen any harm.
func (s *site) awaitInstances() {
	s.Helper()
	s.await("all instances to run", s.allRun)
}

func (s *site) allRun() error {
	r, err := s.cloud.Check(s.Context())
	switch {
	case err != nil:
		return err
	case len(r.Breaches) > 0:
		return fmt.Errorf("%w: %+v", lab.ErrNever, r.Breaches)
	case r.Running != r.Instances:
		return fmt.Errorf("%+v", r)
	}
	return nil
}

// powerCuts returns how often the cluster has switched each machine off. Fencing one that is off does not count.
func (s *site) powerCuts() map[string]int {
	s.Helper()
	nodes, err := s.Nodes()
	s.must(err)
	all := map[string]int{}
	for _, node := range nodes {
		all[node], err = s.PowerCuts(node)
		s.must(err)
	}
	return all
}
