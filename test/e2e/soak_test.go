package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

var (
	soakTime = flag.Duration("soak", 0, "how long TestSoak makes trouble")
	soakSeed = flag.Uint64("soak-seed", 0, "the seed of its trouble, 0 for one of the day")
)

// plugs are the names under which the hook records the compute hosts, by Nova's names. The cluster has other names.
var plugs = map[string]string{"compute-1": "compute-1", "compute-2": "compute-2.example.org", "compute-3": "COMPUTE-3"}

// exampleWithAliases writes an example into a file in which the cluster calls compute-1 node-1, and the host map leads
// to plugs.
func exampleWithAliases(t *testing.T) string {
	t.Helper()
	path := exampleForLab(t, lab.Nova, 3)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text := string(data)
	for _, r := range [][2]string{
		{`pcmk_host_list=compute-(\d)`, `pcmk_host_map="node-$1:compute-$1"`},
		{`(?m)^primitive compute-(\d)`, `primitive node-$1`},
		{`(?m)^    compute-(\d):`, `    node-$1:`},
		{`compute-(\d):compute-\d([";])`, `node-$1:@compute-$1@$2`},
	} {
		pattern := regexp.MustCompile(r[0])
		if n := len(pattern.FindAllString(text, -1)); n != 3 {
			t.Fatalf("the example has %d times, not three times, what fits %s", n, r[0])
		}
		text = pattern.ReplaceAllString(text, r[1])
	}
	const spared = `pcmk_host_list="compute-1 compute-2 compute-3"`
	if !strings.Contains(text, spared) {
		t.Fatalf("the example has no device with %s", spared)
	}
	text = strings.Replace(text, spared, strings.ReplaceAll(spared, "compute", "node"), 1)
	for host, plug := range plugs {
		text = strings.ReplaceAll(text, "@"+host+"@", plug)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// soak is a run of random faults on the real cluster and the real Nova.
type soak struct {
	*cluster
	began  time.Time
	random *rand.Rand
	ids    []string
	// down is when compute hosts lost their power, until they are returned to service.
	down       map[string]time.Time
	recoveries []time.Duration
	faults     map[string]int
}

// TestSoak injects faults for hours: hosts and controllers die and return, supervisors are
// killed and hang, cables are pulled, nova-computes restart, settings change. The hosts have
// several names, and Nova's clock is minutes ahead or behind. No instance may ever have two guests,
// and in the end each runs on exactly one host.
func TestSoak(t *testing.T) {
	if *soakTime == 0 {
		t.Skip("make soak runs this test")
	}
	seed := *soakSeed
	if seed == 0 {
		seed = uint64(time.Now().Unix())
	}
	t.Logf("seed %d", seed)
	s := &soak{random: rand.New(rand.NewPCG(seed, 0)), down: map[string]time.Time{}, faults: map[string]int{}}
	clock := time.Duration(s.random.IntN(1200)-600) * time.Second
	t.Logf("Nova's clock is ahead by %v", clock)
	s.cluster = startLabWith(t, lab.Options{Cloud: lab.Nova, Config: exampleWithAliases(t), Clock: clock, Report: 10 * time.Second})
	for _, host := range computes {
		s.must(s.SetKnob(host, "resume_guests", "yes"))
		s.must(s.SetKnob(host, "spawn_delay", "2"))
		ids, err := s.Boot(s.Context(), 6, host)
		s.must(err)
		s.ids = append(s.ids, ids...)
	}
	s.began = time.Now()
	s.cutPower(computes[s.random.IntN(3)]) // however short it is, a host dies
	for time.Since(s.began) < *soakTime && !t.Failed() {
		s.injectFault()
		s.watch(time.Duration(5+s.random.IntN(40)) * time.Second)
	}
	s.settle()
	slices.Sort(s.recoveries)
	n := len(s.recoveries)
	if n == 0 {
		t.Fatal("no host came back")
	}
	t.Logf("survived %v; %d hosts came back, power cut to let in: median %v, longest %v", s.faults, n, s.recoveries[n/2], s.recoveries[n-1])
}

// injectFault has one fault happen.
func (s *soak) injectFault() {
	s.Helper()
	host := computes[s.random.IntN(3)] // compute-4 is no node of the cluster
	ctl := lab.Controllers[s.random.IntN(len(lab.Controllers))]
	what, on := "", ctl
	switch s.random.IntN(10) {
	case 0, 1, 2:
		// Two of four are as many as may be down at the same time.
		if _, dead := s.down[host]; dead || len(s.down) > 1 {
			return
		}
		s.cutPower(host)
		return
	case 3, 4, 5:
		mode := []string{"power", "crash", "unplug"}[s.random.IntN(3)]
		what = "controller: " + mode
		s.must(s.Kill(s.Context(), ctl, mode))
		s.must(s.WaitFenced(s.Context(), ctl))
		s.must(s.Power(s.Context(), "on", ctl))
		s.must(s.WaitOnline(s.Context(), lab.Controllers...))
	case 6:
		signal := []string{"KILL", "STOP"}[s.random.IntN(2)]
		what = "supervisor: SIG" + signal
		if err := s.SignalSupervisor(s.Context(), ctl, signal); err != nil {
			return // it is being restarted just now
		}
	case 7:
		// An evacuation that is sent to a nova-compute while that stops is lost, and
		// nothing in Nova tells: a known limit (docs/limits.md).
		if len(s.down) > 0 {
			return
		}
		what, on = "nova-compute restarts", "compute-4"
		s.must(s.ComputeStop(on))
		s.must(s.ComputeStart(on))
	case 8:
		// Pacemaker restarts the supervisors for it.
		slots := 1 + s.random.IntN(20)
		what, on = "max_in_flight changes", fmt.Sprint(slots)
		_, err := s.execOnAnyController("crm_resource", "--resource", "nova-evacuate", "--set-parameter", "max_in_flight", "--parameter-value", on)
		s.must(err)
	case 9:
		// The operator knows Nova's names.
		if _, dead := s.down[host]; !dead {
			return
		}
		if _, err := s.execOnAnyController("nova-evac", "hold", host); err != nil {
			return // it has no record yet, or is back in service
		}
		s.watch(time.Duration(s.random.IntN(20)) * time.Second)
		if _, err := s.execOnAnyController("nova-evac", "resume", host); err != nil {
			// A return to service ends a hold, and resume exits with 3 for a host that is on.
			if h, gone := s.record(host); gone == nil && h.Phase != record.Returning && h.Power == "off" {
				s.must(err)
			}
		}
		what, on = "an operator holds and resumes", host
	}
	s.countFault(on, what)
}

// cutPower has a compute host die.
func (s *soak) cutPower(host string) {
	s.Helper()
	s.down[host] = time.Now()
	s.must(s.Kill(s.Context(), host, "power"))
	s.countFault(host, "host loses its power")
}

// countFault counts a fault.
func (s *soak) countFault(on, what string) {
	s.faults[what]++
	s.Logf("%v  %s (%s)", time.Since(s.began).Round(time.Second), what, on)
}

// watch checks for so long whether an instance has two guests, and which hosts are returned to service.
func (s *soak) watch(long time.Duration) {
	s.Helper()
	for end := time.Now().Add(long); time.Now().Before(end) && !s.Failed(); time.Sleep(time.Second) {
		s.pollOnce()
	}
}

func (s *soak) pollOnce() {
	s.Helper()
	for id, on := range s.guests() {
		if len(on) > 1 && slices.Contains(s.ids, id) {
			s.Errorf("instance %s runs on %v", id, on)
		}
	}
	status, err := s.statusRows()
	if err != nil {
		return
	}
	for host, since := range s.down {
		s.restartComputeIfAsked(host, s.restartCompute)
		_ = s.dismissDiskWarning(host) // the next poll retries
		took := time.Since(since)
		// The host has no record before its fencing, either.
		if took > 30*time.Second && !strings.Contains(status, plugs[host]+" ") && s.novaService(host).State == "up" {
			s.recoveries = append(s.recoveries, took.Round(time.Second))
			delete(s.down, host)
		}
		if took > 15*time.Minute {
			s.Fatalf("%s is not let in %v after it lost its power:\n%s", host, took.Round(time.Second), status)
		}
	}
}

// statusRows returns a line for each host that status lists for more than its repeated failures, which all have here.
func (s *soak) statusRows() (rows string, err error) {
	out, err := s.execOnAnyController("nova-evac", "status", "--output", "json")
	var hosts []status.Host
	if err == nil {
		err = json.Unmarshal([]byte(out), &hosts)
	}
	for _, h := range slices.DeleteFunc(hosts, status.Host.IsOnlyUnstable) {
		rows += fmt.Sprintln(h.Host, h.Phase, h.WaitingFor)
	}
	return rows, err
}

// settle waits until all hosts are back, and has Nova and the hypervisors say that each
// instance runs on exactly one.
func (s *soak) settle() {
	s.Helper()
	s.must(lab.Wait(s.Context(), 15*time.Minute, "all hosts to be let in", func(context.Context) error {
		s.pollOnce()
		if len(s.down) > 0 {
			return fmt.Errorf("%v", s.down)
		}
		status, err := s.statusRows()
		if err == nil && status != "" {
			err = errors.New(status)
		}
		return err
	}))
	guests, api := s.guests(), s.nova()
	for _, id := range s.ids {
		got := api.server(s.cluster, id)
		if on := guests[id]; got.Status != "ACTIVE" || got.Task != nil || len(on) != 1 || on[0] != got.Host {
			s.Errorf("instance %s: %+v, its guest is on %v", id, got, on)
		}
	}
}
