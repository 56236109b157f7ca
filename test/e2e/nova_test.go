package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/conformance"
)

// computes are the compute hosts of the real Nova. compute-4 is no cluster node.
var computes = []string{"compute-1", "compute-2", "compute-3", "compute-4"}

// The real Nova behaves as the conformance suite says, and as the simulated cloud does.
func TestConformanceOfTheRealNova(t *testing.T) {
	c := startLabWith(t, lab.Options{Cloud: lab.Nova, CloudOnly: true})
	conformance.Run(t, c.conformanceCloud())
}

func (c *cluster) conformanceCloud() conformance.Cloud {
	return conformance.Cloud{Keystone: c.CloudURL() + "/v3", User: lab.User, Password: lab.Password, Project: lab.Project, HTTP: c.HTTP(),
		Boot: c.Boot, Group: c.BootGroup, Kill: c.ComputeKill, Start: c.ComputeStart, Stop: c.ComputeStop, Freeze: c.Freeze,
		Thaw: c.Thaw, Volume: c.SetVolumeStatus, Knob: c.SetKnob, Guests: c.Guests, SoftDelete: c.SoftDelete,
		Redeliver: c.Redeliver, DeadCell: c.DeadCell, ListsFaults: os.Getenv("API_DATABASE") == "nova"}
}

// TestClusterWithRealNova has neither the gate nor access to the broker, unless a scenario turns them on.
func TestClusterWithRealNova(t *testing.T) {
	c := startLab(t, lab.Nova, 3)
	c.scenario("a blackout", blackout)
	c.scenario("both hosts return unaided after a destination dies", destinationDiesInRebuild)
	c.severalFailures()

	const servers = 20
	for _, host := range computes {
		c.must(c.SetKnob(host, "spawn_delay", "3"))
		c.must(c.SetKnob(host, "resume_guests", "yes")) // the worst case: a host that boots starts its guests
	}
	c.Run("agents", func(t *testing.T) { testAgentMetadata(t, c) })
	c.Run("pcs makes of its example what crmsh makes of its own", func(t *testing.T) { testExamples(t, c) })
	run := c.scenario
	for _, s := range []struct {
		name, host string
		dies       func(c *cluster, host string, ids []string)
	}{
		{"a host loses its power and its instances come back", "compute-1", func(c *cluster, host string, _ []string) {
			c.must(c.Kill(c.Context(), host, "power"))
		}},
		{"the owner's controller loses power half-way", "compute-2", func(c *cluster, host string, ids []string) {
			// Three instances arrive. The others are held as they start, and take all
			// slots. So the last one is not sent.
			c.limitSlots()
			release := c.holdSpawns(slices.Sorted(slices.Values(ids))[3:])
			defer release()
			c.must(c.Kill(c.Context(), host, "power"))
			owner := c.awaitOwner(host, 3)
			c.must(c.Kill(c.Context(), owner, "power"))
			c.awaitHost(host, time.Minute, "to have another owner", func(h status.Host) bool { return h.Owner != "" && h.Owner != owner })
		}},
		{"a host that is on again at once, with no gate, is fenced again and stays off until its instances have left",
			"compute-3", func(c *cluster, host string, _ []string) {
				c.powerOnAfterFencing()
				c.must(c.Kill(c.Context(), host, "power"))
				c.awaitHost(host, time.Minute, "to be fenced a second time", func(h status.Host) bool { return h.Gen == 2 })
			}},
	} {
		run(s.name, func(c *cluster) {
			ids, err := c.Boot(c.Context(), servers, s.host)
			c.must(err)
			c.watchForSplitBrain(ids)
			start := time.Now()
			s.dies(c, s.host, ids)
			// If the host was fenced a second time, the counts have begun anew.
			h := c.awaitEvacuated(s.host)
			if h.Gen == 1 && h.Done != servers || h.Failed+h.Skipped != 0 || h.Done != h.Total {
				c.Errorf("%+v", h)
			}
			c.Logf("evacuated %v after the power cut", time.Since(start).Round(time.Second))
			c.requireEvacuatedOnce(ids, s.host)
			c.requireReportedDowntimes(ids, h)
			c.awaitReturnOnNova(s.host)
			c.Logf("let in %v after the power cut", time.Since(start).Round(time.Second))
			c.requireEvacuatedOnce(ids, s.host)
		})
	}
	run("Nova's API hangs, and later carries out evacuations for which nobody waits any more", apiHangs)
	run("Nova is away during the fencing, and the host is back with its guests before that", novaIsUnreachable)
	run("supervisors that come late let the guests of a host run, and take it back", lateSupervisors)
	run("a host that boots finds old requests, and leaves no instance in error", oldRequests)
	run("a host that is on again at once waits behind the gate, is let in, and takes new instances", behindTheGate)
	run("instances whose disks are on their host wait for it, and run there again with them", localDisks)
	run("an instance that no other host may take runs at home again", groupOfThree)
	run("30 instances in mixed states, and the owner and a destination die", mixedStates)
}

// scenario runs a test on the real Nova, without the servers of earlier tests: it would evacuate those, too.
func (c *cluster) scenario(name string, test func(c *cluster)) {
	c.Run(name, func(t *testing.T) {
		c := &cluster{T: t, Lab: c.Lab, sim: c.sim}
		c.deleteAllServers()
		start := time.Now()
		test(c)
		t.Logf("took %v", time.Since(start).Round(time.Second))
	})
}

// requireReportedDowntimes checks that the report tells for how long each instance was down, to a second: from the last
// fencing of its host to a moment between the start of its guest and Nova's timestamp of that. A busy nova-compute takes
// a second or more from one to the other. All three were recorded, so it does not matter how busy the machine is.
func (c *cluster) requireReportedDowntimes(ids []string, h status.Host) {
	c.Helper()
	var out string
	c.must(lab.Wait(c.Context(), time.Minute, "a busy Nova to answer the report", func(context.Context) (err error) {
		out, err = c.execOnAnyController("nova-evac", "report", "--output", "json", h.Host)
		return err
	}))
	var r struct {
		Lacks     []string
		Instances []struct {
			ID       string
			Downtime float64 `json:"downtime_seconds"`
		}
	}
	c.must(json.Unmarshal([]byte(out), &r))
	started := map[string]time.Time{}
	for _, host := range computes {
		on, err := c.GuestStartTimes(host)
		c.must(err)
		maps.Copy(started, on)
	}
	// Instances that were back before a second fencing are in the report of the first one.
	if n := len(r.Instances); n > len(ids) || n < h.Total {
		c.Fatalf("%d instances in the report, of %d on the host and %d that were evacuated after its last fencing", n, len(ids), h.Total)
	}
	fenced := h.Since.Add(time.Second / 2) // the record has whole seconds
	least, most := time.Hour, -time.Hour
	for _, i := range r.Instances {
		off := time.Duration(i.Downtime*float64(time.Second)) - max(started[i.ID].Sub(fenced), 0)
		least, most = min(least, off), max(most, off)
		lag := time.Duration(0)
		if off > time.Second {
			lag = c.launchedAt(i.ID).Sub(started[i.ID])
		}
		if off < -time.Second || off > time.Second+lag {
			c.Errorf("instance %s: the report says %.1f s, which is %v off; Nova's lag is %v", i.ID, i.Downtime, off, lag)
		}
	}
	c.Logf("the report's downtimes are off by %v to %v; it lacks %q", least.Round(time.Millisecond), most.Round(time.Millisecond), r.Lacks)
}

// launchedAt returns Nova's timestamp of the start of an instance's guest, which is rounded down to a second.
func (c *cluster) launchedAt(id string) (at time.Time) {
	c.Helper()
	c.must(lab.Wait(c.Context(), time.Minute, "a busy Nova to show "+id, func(ctx context.Context) error {
		s, err := c.client().Server(ctx, id)
		at = s.Launched
		return err
	}))
	return at
}

// holdSpawns has no host start the guests of these instances until they are released.
func (c *cluster) holdSpawns(ids []string) (release func()) {
	c.Helper()
	hold := func(which string) {
		for _, host := range computes {
			c.must(c.SetKnob(host, "spawn_hang", which))
		}
	}
	hold(strings.Join(ids, " "))
	return sync.OnceFunc(func() { hold("") })
}

// setKnobForTest sets a knob of a fake hypervisor, for the time of the test.
func (c *cluster) setKnobForTest(host, knob, value string) {
	c.Helper()
	c.must(c.SetKnob(host, knob, value))
	c.Cleanup(func() { c.must(c.SetKnob(host, knob, "")) })
}

// deleteAllServers has Nova delete all servers.
func (c *cluster) deleteAllServers() {
	c.Helper()
	c.must(c.Clear(c.Context()))
}

// powerOnAfterFencing has Pacemaker power fenced hosts on again immediately, for the time of the test.
func (c *cluster) powerOnAfterFencing() {
	c.Helper()
	set := func(ctx context.Context, action string) {
		_, err := c.Exec(ctx, "ctl1", "crm_attribute", "--name", "stonith-action", "--update", action)
		c.must(err)
	}
	set(c.Context(), "reboot")
	c.Cleanup(func() { set(context.Background(), "off") })
}

// setParameter sets a parameter of the supervisors, for the time of the test: Pacemaker
// restarts them.
func (c *cluster) setParameter(name, value string) {
	c.Helper()
	change := func(ctx context.Context, args ...string) {
		before := map[string]string{}
		for _, node := range lab.Controllers {
			c.must(lab.Wait(ctx, time.Minute, "the supervisor of "+node, func(context.Context) (err error) {
				before[node], err = c.Supervisor(ctx, node) // its controller may just have booted
				return err
			}))
		}
		_, err := c.Lab.Exec(ctx, "ctl1", append([]string{"crm_resource", "--resource", "nova-evacuate"}, args...)...)
		c.must(err)
		c.must(lab.Wait(ctx, time.Minute, "all supervisors to be restarted", func(context.Context) error {
			for _, node := range lab.Controllers {
				pid, err := c.Supervisor(ctx, node)
				if err == nil && pid == before[node] {
					err = fmt.Errorf("%s still has the one from before", node)
				}
				if err == nil {
					_, err = c.Lab.Exec(ctx, node, "nova-evac", "ocf", "monitor")
				}
				if err != nil {
					return err
				}
			}
			return nil
		}))
	}
	change(c.Context(), "--set-parameter", name, "--parameter-value", value)
	c.Cleanup(func() { change(context.Background(), "--delete-parameter", name) })
}

// extendHookTimeout has the fence hook wait for a busy Nova, for the time of the test. Otherwise it gives up
// after five seconds, and supervisors tell Nova that a host is down.
func (c *cluster) extendHookTimeout() {
	c.Helper()
	change := func(ctx context.Context, args ...string) {
		_, err := c.Lab.Exec(ctx, "ctl1", append([]string{"crm_resource", "--resource", "fence-nova"}, args...)...)
		c.must(err)
	}
	change(c.Context(), "--set-parameter", "nova_timeout", "--parameter-value", "40")
	c.Cleanup(func() { change(context.Background(), "--delete-parameter", "nova_timeout") })
}

// watchForSplitBrain asks the hypervisors twice a second, until the test ends, whether one of
// these instances runs on two hosts.
func (c *cluster) watchForSplitBrain(ids []string) {
	ended := make(chan struct{})
	ctx, stop := context.WithCancel(c.Context())
	go func() {
		defer close(ended)
		tick := time.NewTicker(500 * time.Millisecond)
		defer tick.Stop()
		for {
			if guests, err := c.allGuests(); err != nil {
				c.Errorf("ask the hypervisors: %v", err)
				return
			} else {
				for _, id := range ids {
					if on := guests[id]; len(on) > 1 {
						c.Errorf("instance %s runs on %v", id, on)
						return
					}
				}
			}
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
	c.Cleanup(func() { stop(); <-ended })
}

// awaitGuestsResumed waits until a host that boots has started its guests.
func (c *cluster) awaitGuestsResumed(host string, ids []string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 2*time.Minute, host+" to run its guests again", func(context.Context) error {
		on, err := c.Guests(host)
		if err == nil && len(on) < len(ids) {
			err = fmt.Errorf("it runs %d", len(on))
		}
		return err
	}))
}

// apiHangs has Nova's API hang from the first evacuation on, until supervisors have given up the others. When the API
// goes on, it may answer a poll before it has carried out all evacuations (seen: two of fifteen came later).
func apiHangs(c *cluster) {
	const host, inFlight = "compute-1", 16
	c.awaitReturnOnNova(host)
	ids, err := c.Boot(c.Context(), inFlight+4, host)
	c.must(err)
	ended := func(how string) int { return c.countLogLines(`msg="(` + how + ").* host=" + host) }
	const accepted, givenUp = "evacuation accepted", "evacuate instance"
	all, lost := ended(accepted+"|"+givenUp), ended(givenUp) // those of other tests count, too
	api, first := c.nova(), slices.Min(ids)
	c.watchForSplitBrain(ids)
	c.must(c.Kill(c.Context(), host, "power"))
	c.must(lab.Wait(c.Context(), time.Minute, first+" to be sent", func(context.Context) error {
		if s := api.server(c, first); s.Status != "REBUILD" && s.Host == host {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
	c.must(c.Freeze("api"))
	thaw := sync.OnceValue(func() error { return c.Thaw("api") })
	defer thaw()
	c.must(lab.Wait(c.Context(), 4*time.Minute, "all requests to be accepted or given up", func(context.Context) error {
		if n := ended(accepted+"|"+givenUp) - all; n < inFlight {
			return fmt.Errorf("%d of %d are", n, inFlight)
		}
		return nil
	}))
	c.Logf("%d of %d requests were given up", ended(givenUp)-lost, inFlight)
	c.must(thaw())
	if h := c.awaitEvacuated(host); h.Done != len(ids) {
		c.Errorf("%+v", h)
	}
	c.requireEvacuatedOnce(ids, host)
}

// novaIsUnreachable has a host boot immediately, and start its guests, while Nova's API hangs. So nobody can tell Nova
// that the host was down. When Nova answers again, supervisors leave the instances alone.
func novaIsUnreachable(c *cluster) {
	const host = "compute-2"
	c.awaitReturnOnNova(host)
	c.powerOnAfterFencing()
	ids, err := c.Boot(c.Context(), 10, host)
	c.must(err)
	c.watchForSplitBrain(ids)
	c.must(c.Freeze("api"))
	thaw := sync.OnceValue(func() error { return c.Thaw("api") })
	defer thaw()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitGuestsResumed(host, ids)
	// The lab boots faster than any machine. Supervisors would fence a host again that cannot have booted.
	c.awaitHost(host, 2*time.Minute, "to be on again for a while",
		func(h status.Host) bool { return h.Power == "on" && time.Since(h.Since) > 45*time.Second })
	before, err := c.LastHeartbeat(c.Context(), host)
	c.must(err)
	c.must(lab.Wait(c.Context(), 2*time.Minute, "Nova to hear from "+host, func(ctx context.Context) error {
		heard, err := c.LastHeartbeat(ctx, host)
		if err == nil && !heard.After(before) {
			err = fmt.Errorf("it last has at %s", heard)
		}
		return err
	}))
	c.must(thaw())
	c.awaitReturnOnNova(host)
	c.requireOnlyOn(ids, host)
}

// lateSupervisors has a host boot immediately, and run its guests, while no supervisor runs. Supervisors that
// start then send nothing, end no guest, and return the host to service.
func lateSupervisors(c *cluster) {
	const host = "compute-2"
	c.awaitReturnOnNova(host)
	c.powerOnAfterFencing()
	ids, err := c.Boot(c.Context(), 8, host)
	c.must(err)
	start := c.stopSupervisors()
	c.extendHookTimeout()
	c.must(c.Kill(c.Context(), host, "power"))
	c.awaitGuestsResumed(host, ids)
	// That is longer than a boot. Supervisors would fence a host again that cannot have booted.
	c.awaitHost(host, 2*time.Minute, "to be on again for a while",
		func(h status.Host) bool { return h.Power == "on" && time.Since(h.Since) > 45*time.Second })
	start()
	c.awaitReturnOnNova(host)
	c.requireOnlyOn(ids, host)
}

// stopSupervisors has Pacemaker stop all supervisors, until start is called or the test ends.
func (c *cluster) stopSupervisors() (start func()) {
	c.Helper()
	change := func(args ...string) {
		clone := []string{"crm_resource", "--resource", "nova-evacuate-clone", "--meta"}
		_, err := c.Lab.Exec(context.Background(), "ctl1", append(clone, args...)...)
		c.must(err)
	}
	change("--set-parameter", "target-role", "--parameter-value", "Stopped")
	start = sync.OnceFunc(func() { change("--delete-parameter", "target-role") })
	c.Cleanup(start)
	c.must(lab.Wait(c.Context(), time.Minute, "the supervisors to stop", func(context.Context) error {
		out, err := c.execOnAnyController("crm_resource", "--resource", "nova-evacuate-clone", "--locate")
		if err == nil && strings.Contains(out, "is running on") {
			err = errors.New(out)
		}
		return err
	}))
	return start
}

// requireOnlyOn checks that each instance runs on its host, and on no other.
func (c *cluster) requireOnlyOn(ids []string, host string) {
	c.Helper()
	guests, api := c.guests(), c.nova()
	for _, id := range ids {
		if s, on := api.server(c, id), guests[id]; s.Status != "ACTIVE" || s.Task != nil || s.Host != host || len(on) != 1 || on[0] != host {
			c.Errorf("instance %s: %+v, its guest is on %v", id, s, on)
		}
	}
}

// behindTheGate has a host on again immediately. Supervisors send nothing before its gate says that
// it holds nova-compute back, and no instance ever has two guests.
func behindTheGate(c *cluster) {
	const host = "compute-1"
	for _, host := range computes {
		c.awaitReturnOnNova(host)
	}
	c.enableGate()
	c.powerOnAfterFencing()
	c.setParameter("refence", "no")
	ids, err := c.Boot(c.Context(), 15, host)
	c.must(err)
	c.watchForSplitBrain(ids)
	c.must(c.Kill(c.Context(), host, "power"))
	start := time.Now()
	h := c.awaitEvacuated(host)
	if h.Gen != 1 {
		c.Errorf("it was fenced again: %+v", h)
	}
	evacuated := time.Since(start)
	c.requireEvacuatedOnce(ids, host)
	c.awaitReturn(host)
	c.Logf("evacuated %v after the power cut, let in after %v", evacuated.Round(time.Second), time.Since(start).Round(time.Second))
	s := c.novaService(host)
	if s.Forced || s.Status != "enabled" || s.State != "up" {
		c.Errorf("let in: %+v", s)
	}
	more, err := c.Boot(c.Context(), 2, host)
	c.must(err)
	c.requireEvacuatedOnce(ids, host)
	for _, id := range more {
		if on := c.guests()[id]; len(on) != 1 || on[0] != host {
			c.Errorf("a new instance of %s is on %v", host, on)
		}
	}
}

// oldRequests has two instances sent to a host whose nova-compute is dead, before Nova notices that, and then to
// another one. When the first host boots, its nova-compute finds the requests, and puts both in error.
func oldRequests(c *cluster) {
	const source, dead, alive = "compute-4", "compute-1", "compute-2"
	for _, host := range computes {
		c.awaitReturnOnNova(host)
	}
	const restoring = "nova-evac restores its state"
	restoredBefore := c.countLogLines(restoring)
	ids, err := c.Boot(c.Context(), 2, source)
	c.must(err)
	c.watchForSplitBrain(ids)
	api := c.nova()
	force := func(down bool) error {
		if code := api.do(c, http.MethodPut, "/os-services/"+c.novaService(source).ID, fmt.Sprintf(`{"forced_down":%v}`, down)); code != http.StatusOK {
			return fmt.Errorf("force %s down: %v: %d", source, down, code)
		}
		return nil
	}
	c.must(c.ComputeKill(source))
	c.must(force(true))
	c.must(c.ComputeKill(dead))
	for _, dest := range []string{dead, alive} {
		for _, id := range ids {
			c.expectEqual("evacuate", api.do(c, http.MethodPost, "/servers/"+id+"/action", fmt.Sprintf(`{"evacuate":{"host":%q}}`, dest)), http.StatusOK)
			c.must(lab.Wait(c.Context(), time.Minute, "the conductor to send "+id, func(context.Context) error { return api.checkSent(c, id) }))
		}
	}
	well := func() error {
		for _, id := range ids {
			if s, on := api.server(c, id), c.guests()[id]; s.Status != "ACTIVE" || s.Task != nil || s.Host != alive || !slices.Equal(on, []string{alive}) {
				return fmt.Errorf("instance %s: %+v, its guest is on %v", id, s, on)
			}
		}
		return nil
	}
	c.must(lab.Wait(c.Context(), time.Minute, "both to run on "+alive, func(context.Context) error { return well() }))
	c.must(c.Kill(c.Context(), dead, "power"))
	c.awaitHost(dead, time.Minute, "to be fenced", func(h status.Host) bool { return h.Gen > 0 })
	c.awaitReturnOnNova(dead)
	c.must(well())
	restored := c.countLogLines(restoring) - restoredBefore
	c.must(c.ComputeStart(source))
	c.must(lab.Wait(c.Context(), time.Minute, source+" to be up", func(context.Context) error { return force(false) }))
	c.awaitReturnOnNova(source)
	c.expectEqual("instances that were in error", restored, len(ids))
}

// countLogLines counts the lines of all supervisors that match an extended regular expression, since the lab's start.
func (c *cluster) countLogLines(pattern string) (lines int) {
	for _, node := range lab.Controllers {
		out, _ := c.Exec(c.Context(), node, "grep", "-cE", pattern, "/var/log/nova-evac.log") // no line is an error, too
		n, _ := strconv.Atoi(strings.TrimSpace(out))
		lines += n
	}
	return lines
}

// checkSent returns an error until the conductor has sent the last request for an instance.
func (n novaAPI) checkSent(c *cluster, id string) error {
	c.Helper()
	events := n.events(c, id, n.requests(c, id)[0])
	for _, e := range events {
		if e.Event == "rebuild_server" && e.Result == "Success" {
			return nil
		}
	}
	return fmt.Errorf("its events are %+v", events)
}

// novaService is a nova-compute as Nova shows it.
type novaService struct {
	ID     string `json:"id"`
	Forced bool   `json:"forced_down"`
	Status string `json:"status"`
	State  string `json:"state"`
}

func (c *cluster) novaService(host string) novaService {
	c.Helper()
	var answer struct{ Services []novaService }
	c.nova().get(c, "/os-services?binary=nova-compute&host="+host, &answer)
	return answer.Services[0]
}

// mixedInstances are the states of a host's instances when it dies, and those in which they have to end.
// after is empty if Nova does not evacuate such an instance.
var mixedInstances = []struct {
	count  int
	action string
	before string // status that the action leads to
	after  string
}{
	{18, "", "ACTIVE", "ACTIVE"},
	{4, `{"os-stop":null}`, "SHUTOFF", "SHUTOFF"},
	{3, `{"os-resetState":{"state":"error"}}`, "ERROR", "ACTIVE"},
	{2, `{"lock":null}`, "ACTIVE", "ACTIVE"},
	{2, `{"pause":null}`, "PAUSED", ""},
	{1, `{"suspend":null}`, "SUSPENDED", ""},
}

// mixedStates: 30 instances in mixed states; the owner's controller loses its power,
// then a destination does.
func mixedStates(c *cluster) {
	const source, dest = "compute-3", "compute-2"
	for _, host := range computes {
		c.awaitReturnOnNova(host)
	}
	api := c.nova()
	ids, err := c.Boot(c.Context(), 30, source)
	c.must(err)
	want, n := map[string]string{}, 0
	for _, m := range mixedInstances {
		for range m.count {
			id := ids[n]
			n++
			want[id] = m.after
			if m.action != "" {
				c.expectEqual(m.action, api.do(c, http.MethodPost, "/servers/"+id+"/action", m.action), http.StatusAccepted)
			}
			c.must(lab.Wait(c.Context(), time.Minute, id+" to be "+m.before, func(context.Context) error {
				if got := api.server(c, id); got.Status != m.before {
					return fmt.Errorf("%+v", got)
				}
				return nil
			}))
		}
	}
	c.must(c.Kill(c.Context(), source, "crash"))
	owner := c.awaitOwner(source, 5)
	c.must(c.Kill(c.Context(), owner, "power"))
	c.must(c.WaitFenced(c.Context(), owner))
	c.must(c.Kill(c.Context(), dest, "power"))
	h := c.awaitEvacuated(source, dest)
	if h.Skipped != 3 || h.Failed != 0 || !strings.Contains(h.WaitingFor, "Nova does not evacuate an instance that is") {
		c.Errorf("status: %+v", h)
	}
	guests := c.guests()
	for id, after := range want {
		got := api.server(c, id)
		if after == "" {
			if got.Host != source {
				c.Errorf("instance %s, which Nova does not evacuate: %+v", id, got)
			}
			continue
		}
		// An instance of the destination may have come to the source, which may be back by then.
		if on := guests[id]; got.Status != after || got.Task != nil || len(on) != 1 || on[0] != got.Host {
			c.Errorf("instance %s: %+v, expected %s, its guest is on %v", id, got, after, on)
		}
	}
}

// awaitReturnOnNova waits until a host is returned to service, and does what its record asks an operator to do.
func (c *cluster) awaitReturnOnNova(host string) {
	c.Helper()
	c.must(lab.Wait(c.Context(), 5*time.Minute, host+" to be let in", func(context.Context) error {
		if err := c.checkReturned(host); err != nil {
			c.restartComputeIfAsked(host, c.restartCompute)
			return err
		}
		if s := c.novaService(host); s.Forced || s.Status != "enabled" || s.State != "up" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	}))
}

// restartComputeIfAsked calls restart if the host's record asks an operator to restart its nova-compute.
func (c *cluster) restartComputeIfAsked(host string, restart func(host string)) {
	c.Helper()
	asks := func() bool {
		h, err := c.record(host)
		return err == nil && h.Reason == record.ReasonEvacuationsOpen && h.NeedsOperator(time.Now())
	}
	if !asks() {
		return
	}
	restart(host)
	c.must(lab.Wait(c.Context(), time.Minute, "the record to go on", func(context.Context) error {
		if asks() {
			return errors.New("it still asks for a restart")
		}
		return nil
	}))
}

// restartCompute does what a record with the reason ReasonEvacuationsOpen asks of an operator.
func (c *cluster) restartCompute(host string) {
	c.Helper()
	c.Logf("nova-compute of %s is restarted, as its record asks", host)
	c.must(c.ComputeKill(host))
	c.must(c.ComputeStart(host))
}

// guests asks all hypervisors which guests they run.
func (c *cluster) guests() map[string][]string {
	c.Helper()
	guests, err := c.allGuests()
	c.must(err)
	return guests
}

func (c *cluster) allGuests() (map[string][]string, error) {
	guests := map[string][]string{}
	for _, host := range computes {
		on, err := c.Guests(host)
		if err != nil {
			return nil, err
		}
		for id := range on {
			guests[id] = append(guests[id], host)
		}
	}
	return guests, nil
}

func (c *cluster) expectEqual(what string, got, want int) {
	c.Helper()
	if got != want {
		c.Fatalf("%s: %d, expected %d", what, got, want)
	}
}

// requireEvacuatedOnce asks the hypervisors and Nova: each instance runs on exactly one host,
// not the dead one, active, and by exactly one evacuation from it.
func (c *cluster) requireEvacuatedOnce(ids []string, dead string) {
	c.Helper()
	guests := c.guests()
	api := c.nova()
	var records struct {
		Migrations []struct {
			Instance string `json:"instance_uuid"`
			Source   string `json:"source_compute"`
			Status   string `json:"status"`
		} `json:"migrations"`
	}
	evacuations := map[string][]string{}
	// An instance is on its new host a moment before its record is done (nova/compute/manager.py,
	// rebuild_instance).
	c.must(lab.Wait(c.Context(), 30*time.Second, "the evacuations from "+dead+" to be done in Nova", func(context.Context) error {
		api.get(c, "/os-migrations?migration_type=evacuation&limit=1000", &records)
		clear(evacuations)
		for _, m := range records.Migrations {
			if m.Source != dead {
				continue
			}
			evacuations[m.Instance] = append(evacuations[m.Instance], m.Status)
			if m.Status == "accepted" || m.Status == "pre-migrating" {
				return fmt.Errorf("that of %s is %s", m.Instance, m.Status)
			}
		}
		return nil
	}))
	for _, id := range ids {
		s := api.server(c, id)
		if s.Status != "ACTIVE" || s.Task != nil || s.Host == dead {
			c.Errorf("instance %s: %+v", id, s)
		}
		if on := guests[id]; len(on) != 1 || on[0] != s.Host {
			c.Errorf("instance %s runs on %v, Nova says %s", id, on, s.Host)
		}
		if e := evacuations[id]; len(e) != 1 || e[0] != "done" && e[0] != "completed" {
			c.Errorf("instance %s: its evacuations from %s are %v", id, dead, e)
		}
	}
}

// novaAPI is Nova, asked without our own client: a test must not take its word.
type novaAPI struct{ url, token string }

func (c *cluster) nova() novaAPI {
	c.Helper()
	return c.novaIn(lab.Project)
}

// novaIn logs the administrator in to a project.
func (c *cluster) novaIn(project string) novaAPI {
	c.Helper()
	body := fmt.Sprintf(`{"auth":{"identity":{"methods":["password"],"password":{"user":{"name":%q,"domain":{"id":"default"},"password":%q}}},`+
		`"scope":{"project":{"name":%q,"domain":{"id":"default"}}}}}`, lab.User, lab.Password, project)
	r, err := http.NewRequestWithContext(c.Context(), http.MethodPost, c.CloudURL()+"/v3/auth/tokens", strings.NewReader(body))
	c.must(err)
	r.Header.Set("Content-Type", "application/json")
	answer, err := c.HTTP().Do(r)
	c.must(err)
	defer answer.Body.Close()
	var got struct {
		Token struct {
			Catalog []struct {
				Type      string
				Endpoints []struct{ URL string }
			}
		}
	}
	c.must(json.NewDecoder(answer.Body).Decode(&got))
	for _, service := range got.Token.Catalog {
		if service.Type == "compute" && len(service.Endpoints) > 0 {
			return novaAPI{service.Endpoints[0].URL, answer.Header.Get("X-Subject-Token")}
		}
	}
	c.Fatalf("keystone answered %s without a compute service", answer.Status)
	return novaAPI{}
}

// novaServer is a server as Nova shows it.
type novaServer struct {
	Host   string  `json:"OS-EXT-SRV-ATTR:host"`
	Status string  `json:"status"`
	Task   *string `json:"OS-EXT-STS:task_state"`
}

func (n novaAPI) server(c *cluster, id string) novaServer {
	c.Helper()
	var answer struct{ Server novaServer }
	n.get(c, "/servers/"+id, &answer)
	return answer.Server
}

// do sends a request with a body, and returns the answer's code.
func (n novaAPI) do(c *cluster, method, path, body string) int {
	c.Helper()
	code, _ := n.send(c, method, path, body)
	return code
}

func (n novaAPI) get(c *cluster, path string, into any) {
	c.Helper()
	code, data := n.send(c, http.MethodGet, path, "")
	if code != http.StatusOK {
		c.Fatalf("GET %s: %d: %s", path, code, data)
	}
	c.must(json.NewDecoder(bytes.NewReader(data)).Decode(into))
}

func (n novaAPI) send(c *cluster, method, path, body string) (code int, data []byte) {
	c.Helper()
	r, err := http.NewRequestWithContext(c.Context(), method, n.url+path, strings.NewReader(body))
	c.must(err)
	r.Header.Set("X-Auth-Token", n.token)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("OpenStack-API-Version", "compute 2.80")
	answer, err := c.HTTP().Do(r)
	c.must(err)
	defer answer.Body.Close()
	data, err = io.ReadAll(answer.Body)
	c.must(err)
	return answer.StatusCode, data
}
