// Package e2e runs the main job on the lab: a real Pacemaker cluster, with the
// simulated cloud, which can be hurt on demand and knows the truth, and with the
// real Nova.
package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// exampleForLab writes the example that we ship into a file, so that a lab with a cloud can load it.
func exampleForLab(t *testing.T, cloud string, remotes int) string {
	t.Helper()
	return exampleOf(t, "../..", cloud, remotes)
}

// exampleOf does so with the example of a source, which may be an older version's.
func exampleOf(t *testing.T, source, cloud string, remotes int) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(source, "crm-examples/nova-evac.crm"))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "example.crm")
	if err := os.WriteFile(path, []byte(lab.Example(string(data), cloud, remotes)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// labs lets one test at a time use the lab of a kind: it has a mutex for each.
var labs sync.Map

// startLab brings a lab up with the example's configuration, for the time of the test. Tests of
// one cloud run beside those of the other: most of their time is waiting.
func startLab(t *testing.T, cloud string, remotes int) *cluster {
	t.Helper()
	return startLabWith(t, lab.Options{Cloud: cloud, Remotes: remotes, Config: exampleForLab(t, cloud, remotes)})
}

// startLabWith is startLab with options of the test's own. Real guests get the supervisors' defaults.
func startLabWith(t *testing.T, o lab.Options) *cluster {
	t.Helper()
	lab.RequireRoot(t)
	t.Parallel()
	if o.Guests != "" {
		config, err := os.ReadFile(o.Config)
		if err != nil {
			t.Fatal(err)
		}
		o.Config = (&cluster{T: t}).writeConfig(lab.ForGuests(string(config)))
	}
	turn, _ := labs.LoadOrStore(o.Kind(), new(sync.Mutex))
	turn.(*sync.Mutex).Lock()
	t.Cleanup(turn.(*sync.Mutex).Unlock)
	l, err := lab.Up(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{T: t, Lab: l, sim: api.Client{URL: l.CloudURL(), HTTP: l.HTTP()}}
	t.Cleanup(func() {
		if t.Failed() {
			dir := filepath.Join(cmp.Or(os.Getenv("NOVA_EVAC_FAILED_LOGS"), os.TempDir()), "nova-evac-e2e-logs", t.Name())
			if err := l.Logs(dir); err == nil {
				t.Logf("the nodes' logs are in %s", dir)
			}
		}
		if err := l.Down(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// cluster is a lab with what the tests ask of it.
type cluster struct {
	*testing.T
	*lab.Lab
	sim api.Client
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// execOnAnyController runs a command on the first controller that answers.
func (c *cluster) execOnAnyController(args ...string) (string, error) {
	var errs []error
	for _, node := range lab.Controllers {
		ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
		out, err := c.Exec(ctx, node, args...)
		cancel()
		if err == nil {
			return out, nil
		}
		errs = append(errs, err)
	}
	return "", errors.Join(errs...)
}

// record is a host's record, as `nova-evac status` shows it.
func (c *cluster) record(host string) (status.Host, error) {
	h, err := c.hostStatus(host)
	if h.Phase == status.Verifying {
		return status.Host{}, fmt.Errorf("there is no record of host %s, only a verification", host)
	}
	return h, err
}

// hostStatus is what `nova-evac status` shows of a host.
func (c *cluster) hostStatus(host string) (status.Host, error) {
	out, err := c.execOnAnyController("nova-evac", "status", "--output", "json", host)
	if err != nil {
		return status.Host{}, err
	}
	var hosts []status.Host
	if err := json.Unmarshal([]byte(out), &hosts); err != nil || len(hosts) != 1 {
		return status.Host{}, fmt.Errorf("status printed %q: %w", out, err)
	}
	if hosts[0].IsOnlyUnstable() { // a test may fail one host many times
		return status.Host{}, fmt.Errorf("there is no record of host %s, only a warning of its failures", host)
	}
	return hosts[0], nil
}

// awaitHost waits for a host's record to be as wanted, and returns it.
func (c *cluster) awaitHost(host string, limit time.Duration, what string, is func(status.Host) bool) status.Host {
	c.Helper()
	var last status.Host
	c.must(lab.Wait(c.Context(), limit, "the record of "+host+": "+what, func(context.Context) error {
		h, err := c.record(host)
		if err != nil {
			return err
		}
		if last = h; !is(h) {
			return fmt.Errorf("%+v", h)
		}
		return nil
	}))
	return last
}

// awaitEvacuated waits until hosts are evacuated, and returns the first one's record as it was then. When the last host
// is evacuated, the others may be back, and their records gone. So each record is kept when its host is evacuated. An
// instance on its way to a host that died is sent again after three and a half minutes (queueTime in package history).
func (c *cluster) awaitEvacuated(hosts ...string) status.Host {
	c.Helper()
	then := map[string]status.Host{}
	c.must(lab.Wait(c.Context(), 5*time.Minute, fmt.Sprintf("%v to be evacuated", hosts), func(context.Context) error {
		var errs []error
		for _, host := range hosts {
			if _, seen := then[host]; seen {
				continue
			}
			switch h, err := c.record(host); {
			case err != nil && c.inService(host):
				return fmt.Errorf("%w: %s is in service, and has no record", lab.ErrNever, host)
			case err != nil:
				errs = append(errs, err)
			case h.Phase != "evacuated" && h.Phase != "returning":
				errs = append(errs, fmt.Errorf("%+v", h))
			default:
				then[host] = h
			}
		}
		return errors.Join(errs...)
	}))
	return then[hosts[0]]
}

// inService reports whether a host runs, is online and has no record. A host that was just killed
// is online without a record, too, but it does not run.
func (c *cluster) inService(host string) bool {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	if _, err := c.Exec(ctx, host, "true"); err != nil {
		return false
	}
	nodes, err := c.State(ctx)
	return err == nil && nodes[host].Online && !nodes[host].Unclean && c.checkReturned(host) == nil
}

// awaitOwner waits until a supervisor has claimed a host and moved at least n instances, and returns its controller.
func (c *cluster) awaitOwner(host string, n int) string {
	c.Helper()
	return c.awaitHost(host, time.Minute, fmt.Sprintf("to have an owner and %d done", n),
		func(h status.Host) bool { return h.Owner != "" && h.Done >= n }).Owner
}

// breakBMC has the BMC of a node fail to switch it off (fail), answer nothing at all (die), or only say that it
// switches it (lie). heal repairs the BMC, as does the end of the test.
func (c *cluster) breakBMC(how, node string) (heal func()) {
	c.Helper()
	say := func(ctx context.Context, seconds string) {
		command := fmt.Sprintf("exec 3<>/dev/tcp/bmc/6230; echo '%s %s %s' >&3; read -t 10 a <&3; [ \"$a\" = OK ]", how, node, seconds)
		_, err := c.Exec(ctx, "ctl1", "bash", "-c", command)
		c.must(err)
	}
	say(c.Context(), "86400")
	heal = func() { say(context.Background(), "0") } // the test's own context may have ended
	c.Cleanup(heal)
	return heal
}

// powerOnAndSettle powers all nodes on, and waits until Pacemaker has nothing more to do.
func (c *cluster) powerOnAndSettle() error {
	nodes, err := c.Nodes()
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if err := c.Power(c.Context(), "on", node); err != nil {
			return err
		}
	}
	if _, err := c.execOnAnyController("crm_resource", "--cleanup"); err != nil {
		return err
	}
	if err := c.WaitOnline(c.Context()); err != nil {
		return err
	}
	_, err = c.execOnAnyController("crm_resource", "--wait", "--timeout", "50s")
	return err
}

// powerCycleControllers has all controllers lose their power at the same time, and come back.
func (c *cluster) powerCycleControllers() {
	c.Helper()
	for _, node := range lab.Controllers {
		c.must(c.Kill(c.Context(), node, "power"))
	}
	for _, node := range lab.Controllers {
		c.must(c.Power(c.Context(), "on", node))
	}
}

// reset restores the lab: nodes on, resources running, no record, a new cloud
// with instances on hosts.
func (c *cluster) reset(instances map[string]int) {
	c.Helper()
	for range 3 {
		c.restore(instances)
		nodes, err := c.State(c.Context())
		c.must(err)
		off := slices.DeleteFunc(slices.Sorted(maps.Keys(nodes)), func(node string) bool { return nodes[node].Online })
		if len(off) == 0 {
			return
		}
		// After a partition Pacemaker may fence a host late. Its record has just been dropped, and nobody powers it on.
		c.Logf("fenced meanwhile: %v; once more", off)
	}
	c.Fatal("Pacemaker fences hosts again and again")
}

func (c *cluster) restore(instances map[string]int) {
	c.Helper()
	if err := c.powerOnAndSettle(); err != nil {
		// Seen with Pacemaker 3.0.3 after a partition: it moves the connection to a remote node to another controller.
		// It waits 80 s for the end of that, and then for the connection's stop there.
		c.Logf("Pacemaker hangs, and all controllers start anew: %v", err)
		c.powerCycleControllers()
		c.must(c.WaitOnline(c.Context(), lab.Controllers...))
		c.must(c.powerOnAndSettle())
	}
	c.must(lab.Wait(c.Context(), time.Minute, "all supervisors to run", func(context.Context) error {
		for _, node := range lab.Controllers {
			if _, err := c.Exec(c.Context(), node, "nova-evac", "ocf", "monitor"); err != nil {
				return err
			}
		}
		return nil
	}))
	args := []string{"--rebuild-time", "5s", "--resume-guests"}
	for host, n := range instances {
		args = append(args, "--instances", fmt.Sprintf("%s=%d", host, n))
	}
	c.must(c.RestartNovasim(c.Context(), args...))
	// The records go last: supervisors would write them again from what the old cloud knew of its hosts.
	_, err := c.execOnAnyController("cibadmin", "--delete", "--xpath", "//cluster_property_set[@id='nova-evac']")
	c.must(err)
}

// requireNoViolations fails unless the simulated cloud reports that no harm was done, and that every instance
// runs on a host that is not one of the dead.
func (c *cluster) requireNoViolations(instances int, dead ...string) {
	c.Helper()
	r, err := c.sim.Check(c.Context())
	c.must(err)
	for _, b := range r.Breaches {
		c.Errorf("%s: instance %s: %s", b.Kind, b.Instance, b.What)
	}
	if r.Running != instances {
		c.Errorf("%d of %d instances run: %+v", r.Running, instances, r)
	}
	for _, host := range dead {
		if r.OnHost[host] != 0 {
			c.Errorf("%d instances run on %s, which is dead", r.OnHost[host], host)
		}
	}
}

// requireOneEvacuationEach fails unless the simulated cloud reports that Nova accepted one evacuation of each of so
// many instances, and no second one.
func (c *cluster) requireOneEvacuationEach(instances int) {
	c.Helper()
	r, err := c.sim.Check(c.Context())
	c.must(err)
	if r.MostAccepted != 1 || r.Evacuated != instances {
		c.Errorf("Nova accepted up to %d evacuations of one instance, and %d of %d have arrived", r.MostAccepted, r.Evacuated, instances)
	}
}

// signalSupervisor sends a signal to the supervisor of a controller.
func (c *cluster) signalSupervisor(node, signal string) {
	c.Helper()
	c.must(c.SignalSupervisor(c.Context(), node, signal))
}

func (c *cluster) dc() string {
	c.Helper()
	out, err := c.execOnAnyController("crmadmin", "--dc_lookup")
	c.must(err)
	for _, node := range lab.Controllers {
		if strings.Contains(out, node) {
			return node
		}
	}
	c.Fatalf("crmadmin named no controller: %s", out)
	return ""
}

const instances = 60

const allLosePower = "all three controllers lose power at once"

func TestClusterWithSimulatedCloud(t *testing.T) {
	c := startLab(t, lab.Novasim, 3)
	one := map[string]int{"compute-1": instances}
	run := func(name string, with map[string]int, test func(c *cluster)) {
		c.Run(name, func(t *testing.T) {
			c := &cluster{T: t, Lab: c.Lab, sim: c.sim}
			start := time.Now()
			c.reset(with)
			prepared := time.Now()
			test(c)
			t.Logf("prepared in %v, took %v", prepared.Sub(start).Round(time.Second), time.Since(prepared).Round(time.Second))
		})
	}

	c.Run("agents", func(t *testing.T) { testAgentMetadata(t, c) })
	run("a host loses its power and its instances come back", one, func(c *cluster) {
		c.must(c.Kill(c.Context(), "compute-1", "power"))
		var phases []record.Phase
		h := c.awaitHost("compute-1", 2*time.Minute, "to be evacuated", func(h status.Host) bool {
			if len(phases) == 0 || phases[len(phases)-1] != h.Phase {
				phases = append(phases, h.Phase)
			}
			return h.Phase == "evacuated" || h.Phase == "returning" // it may be on the way back a moment later
		})
		if h.Gen != 1 || h.Done != instances || h.Total != instances || h.Failed+h.Skipped != 0 || h.Owner != "" {
			c.Errorf("%+v", h)
		}
		if !slices.Contains(phases, "evacuating") {
			c.Errorf("the record went through %v", phases)
		}
		out, err := c.execOnAnyController("crm", "configure", "show", "nova-evac")
		c.must(err)
		if !regexp.MustCompile(`host-compute-1="phase=(evacuated|returning) gen=1 .*done=` + strconv.Itoa(instances)).MatchString(out) {
			c.Errorf("crm configure show: %s", out)
		}
		c.requireNoViolations(instances, "compute-1")
		c.requireOneEvacuationEach(instances)
	})

	c.limitSlots() // so that a new owner has instances left to send

	// Each fault is injected when a quarter of the instances is done. After each of them a
	// supervisor finishes the evacuation, and nothing is sent twice.
	for _, trouble := range []struct {
		name string
		do   func(c *cluster, owner string)
	}{
		{"the owner's controller loses power", func(c *cluster, owner string) { c.killOwner(owner, "power") }},
		{"the supervisor is killed", func(c *cluster, owner string) { c.signalSupervisor(owner, "KILL") }},
		{"the supervisor hangs", func(c *cluster, owner string) { c.signalSupervisor(owner, "STOP") }},
		{"the owner's cable is pulled", func(c *cluster, owner string) { c.killOwner(owner, "unplug") }},
		{"the DC is killed", func(c *cluster, _ string) { c.must(c.Kill(c.Context(), c.dc(), "crash")) }},
		{"the resource is stopped and started", func(c *cluster, _ string) {
			_, err := c.execOnAnyController("crm", "resource", "stop", "nova-evacuate-clone")
			c.must(err)
			// Not crm --wait: crmsh 5.0 asks systemd whether Pacemaker runs, and the lab has none.
			_, err = c.execOnAnyController("crm_resource", "--wait", "--timeout", "50s")
			c.must(err)
			if h, err := c.record("compute-1"); err != nil || h.Owner != "" {
				c.Errorf("stopped in good order, and the claim was not released: %+v, %v", h, err)
			}
			_, err = c.execOnAnyController("crm", "resource", "start", "nova-evacuate-clone")
			c.must(err)
		}},
		{"the resource is banned from the owner's node", func(c *cluster, owner string) {
			_, err := c.execOnAnyController("crm_resource", "--ban", "--resource", "nova-evacuate-clone", "--node", owner)
			c.must(err)
			c.Cleanup(func() {
				// The test's own context has ended.
				_, err := c.Lab.Exec(context.Background(), "ctl1", "crm_resource", "--clear", "--resource", "nova-evacuate-clone")
				c.must(err)
			})
			c.awaitHost("compute-1", time.Minute, "to have another owner",
				func(h status.Host) bool { return h.Owner != owner && h.Owner != "" || h.Phase == "evacuated" })
		}},
		{allLosePower, func(c *cluster, _ string) { c.powerCycleControllers() }},
		{"Keystone answers 503 for a minute and no token is valid", func(c *cluster, _ string) {
			_, err := c.sim.AddFault(c.Context(), api.Fault{Match: api.Match{Kind: "keystone"}, Status: 503, For: "60s"})
			c.must(err)
			c.must(c.sim.RevokeTokens(c.Context()))
		}},
	} {
		run(trouble.name+" half-way", one, func(c *cluster) {
			c.must(c.Kill(c.Context(), "compute-1", "crash"))
			owner := c.awaitOwner("compute-1", instances/4)
			trouble.do(c, owner)
			// A cluster that has lost power as a whole fences the host again when it is back. Then the counts
			// begin anew, with the instances that are still on the host.
			if h := c.awaitEvacuated("compute-1"); h.Done != h.Total || h.Total != instances && (trouble.name != allLosePower || h.Gen == 1) {
				c.Errorf("%+v", h)
			}
			c.requireNoViolations(instances)
			c.requireOneEvacuationEach(instances)
		})
	}

	run("Keystone answers 503 during the fencing", one, func(c *cluster) {
		_, err := c.sim.AddFault(c.Context(), api.Fault{Match: api.Match{Kind: "keystone"}, Status: 503, For: "20s"})
		c.must(err)
		c.must(c.sim.RevokeTokens(c.Context()))
		c.must(c.Kill(c.Context(), "compute-1", "crash"))
		c.awaitHost("compute-1", 30*time.Second, "to say what it waits for", func(h status.Host) bool {
			return h.Reason == record.ReasonNovaUnavailable
		})
		c.awaitEvacuated("compute-1")
		c.requireNoViolations(instances)
		c.requireOneEvacuationEach(instances)
	})

	run("a password is changed, and then one controller has lost its file", nil, rotatesCredentials)

	run("an operator's commands run before the first instance and after the last one, and again for the next owner", one, operatorsCommands)

	run("the resource's parameters apply in a shell with an openrc", map[string]int{"compute-1": 4}, evacuatesWithAnOpenrc)

	run("two hosts die at once", map[string]int{"compute-1": 30, "compute-2": 30}, func(c *cluster) {
		c.must(c.Kill(c.Context(), "compute-1", "crash"))
		c.must(c.Kill(c.Context(), "compute-2", "crash"))
		c.awaitEvacuated("compute-1", "compute-2")
		c.requireNoViolations(60)
	})

	run("a host dies while it is receiving instances", map[string]int{"compute-1": 40, "compute-2": 5}, func(c *cluster) {
		c.must(c.Kill(c.Context(), "compute-1", "crash"))
		c.awaitOwner("compute-1", 5)
		c.must(c.Kill(c.Context(), "compute-2", "crash"))
		c.awaitEvacuated("compute-1", "compute-2")
		c.requireNoViolations(45)
	})

	testReturns(run) // last: it leaves resources behind
}

// countFencings returns how many successful fencings of a node the cluster's history has.
func (c *cluster) countFencings(node string) (int, error) {
	out, err := c.execOnAnyController("stonith_admin", "--history", node, "--verbose", "--output-as=xml")
	return strings.Count(out, `status="success"`), err
}

// killOwner has the owner's controller fail, waits for its fencing, and logs the time from there to the next owner's
// first evacuation. No test fails because that takes long.
func (c *cluster) killOwner(owner, how string) {
	c.Helper()
	before, err := c.countFencings(owner)
	c.must(err)
	c.must(c.Kill(c.Context(), owner, how))
	// Not WaitFenced: a controller that is rebooted may rejoin between two polls.
	c.must(lab.Wait(c.Context(), 2*time.Minute, owner+" to be fenced", func(context.Context) error {
		n, err := c.countFencings(owner)
		if err == nil && n <= before {
			err = fmt.Errorf("the history has %d fencings of it, and had %d", n, before)
		}
		return err
	}))
	fenced := time.Now()
	c.must(lab.Wait(c.Context(), 30*time.Second, "a new owner's first request", func(ctx context.Context) error {
		requests, err := c.sim.Requests(ctx)
		if err != nil {
			return err
		}
		for _, r := range requests.Evacuations {
			if !strings.Contains(r.UserAgent, owner) {
				c.Logf("the new owner's first evacuation: %v after the old one's fencing was seen",
					time.Unix(0, r.At).Sub(fenced).Round(10*time.Millisecond))
				return nil
			}
		}
		return fmt.Errorf("%d requests, none of them", len(requests.Evacuations))
	}))
}
