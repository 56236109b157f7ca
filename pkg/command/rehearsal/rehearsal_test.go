package rehearsal

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// cloudOf is a cloud of four hosts, with n instances on the first.
func cloudOf(n int) Facts {
	f := Facts{Now: time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC), FailingHosts: []string{"compute-1"},
		Controllers: []string{"ctl1", "ctl2", "ctl3"},
		Policy:      settings.DefaultPolicy, Guard: settings.Guard{Share: 50}, Instances: map[string][]nova.Server{},
		Rebuild: 20 * time.Second, Latency: 50 * time.Millisecond}
	f.Policy.MaxInFlight = 4
	for n := range 4 {
		f.Services = append(f.Services, nova.Service{Host: fmt.Sprintf("compute-%d", n+1), Up: true, Enabled: true})
	}
	for n := range n {
		id := fmt.Sprintf("00000000-0000-4000-a000-%012d", n)
		f.Instances["compute-1"] = append(f.Instances["compute-1"],
			nova.Server{ID: id, Name: fmt.Sprintf("web-%d", n), Host: "compute-1", VMState: "active"})
	}
	return f
}

// rehearse runs a rehearsal, and gives the reports.
func rehearse(t *testing.T, f Facts) []report.Report {
	t.Helper()
	reports, err := Run(f)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range reports {
		t.Log("\n" + r.Text(screen.Terminal{}))
	}
	return reports
}

func TestAHostDies(t *testing.T) {
	f := cloudOf(12)
	f.Instances["compute-1"][0].VMState = "paused"
	r := rehearse(t, f)[0]
	// Eleven, four at a time, are three rounds.
	if c := r.Counts; c.Back != 11 || c.NotBack != 1 || c.Takeovers != 0 || !r.Fenced.Truncate(time.Second).Equal(f.Now) {
		t.Errorf("%+v, fenced %v", c, r.Fenced)
	}
	if worst := time.Duration(r.Downtime.Worst); worst < 3*f.Rebuild*9/10 || worst > 4*f.Rebuild {
		t.Errorf("the last one was back after %v", worst)
	}
}

func TestLongDelaysAreNoStall(t *testing.T) {
	for name, change := range map[string]func(*Facts){
		"evacuate_delay": func(f *Facts) { f.EvacuateDelay = stallTimeout + time.Minute },
		"slow rebuilds":  func(f *Facts) { f.Rebuild = stallTimeout + time.Minute },
	} {
		f := cloudOf(2)
		change(&f)
		if c := rehearse(t, f)[0].Counts; c.Back != 2 {
			t.Errorf("%s: %+v", name, c)
		}
	}
}

func TestItsOwnerDies(t *testing.T) {
	f := cloudOf(12)
	f.OwnerDies = true
	r := rehearse(t, f)[0]
	if c := r.Counts; c.Back != 12 || c.Takeovers != 1 {
		t.Errorf("%+v", c)
	}
}

func TestTwoHostsAtOnce(t *testing.T) {
	f := cloudOf(4)
	f.Instances["compute-2"] = []nova.Server{nova.Server{ID: "00000000-0000-4000-a000-100000000000", Name: "db",
		VMState: "active"}}
	f.FailingHosts = append(f.FailingHosts, "compute-2")
	for _, r := range rehearse(t, f) {
		if r.Counts.NotBack > 0 || r.Counts.Back == 0 {
			t.Errorf("%s: %+v", r.Host, r.Counts)
		}
	}
	f.Guard.Share = 25 // too many at once: nothing is begun
	for _, r := range rehearse(t, f) {
		if r.Counts.Back > 0 || !slices.ContainsFunc(r.Events, func(e report.TimelineEntry) bool { return e.Name == event.Held }) {
			t.Errorf("%s: %+v", r.Host, r.Counts)
		}
	}
}

func TestWithoutRoomInstancesWait(t *testing.T) {
	f := cloudOf(4)
	f.Fits = func(_, host string, others []string) bool { return host == "compute-3" && len(others) < 3 }
	r := rehearse(t, f)[0]
	if c := r.Counts; c.Back != 3 || c.NotBack != 1 || c.Failures == 0 {
		t.Errorf("%+v", c)
	}
}

// Hosts that are down or disabled stay so, and get no instances.
func TestTheCloudIsAsItIs(t *testing.T) {
	f := cloudOf(4)
	f.Services[1].Up, f.Services[1].ForcedDown, f.Services[1].Enabled, f.Services[1].DisabledReason = false, true,
		false, "broken fan"
	f.Services[2].Enabled = false
	for _, i := range rehearse(t, f)[0].Instances {
		if i.On != "compute-4" {
			t.Errorf("%s is on %s", i.Name, i.On)
		}
	}
}

func TestRulesSeeAllThatNovaTellsOfAnInstanceAndItsHost(t *testing.T) {
	for _, subject := range []string{"project:shop", "flavor:large", "zone:north", "aggregate:rack", "image:windows"} {
		t.Run(subject, func(t *testing.T) {
			f := cloudOf(1)
			i := &f.Instances["compute-1"][0]
			i.Project, i.Flavor, i.Image, f.Services[0].Zone = "shop", "large", "w", "north"
			f.Aggregates = []nova.Aggregate{{Name: "rack", Hosts: []string{"compute-1"}}}
			f.Images = map[string]nova.Image{"w": {Tags: []string{"windows"}}}
			var err error
			if f.Policy.Rules.Instances, err = rules.Parse("leave " + subject); err != nil {
				t.Fatal(err)
			}
			if r := rehearse(t, f)[0]; r.Instances[0].State != report.Remains {
				t.Errorf("%+v", r.Instances[0])
			}
		})
	}
}

func TestWhatWasStoppedStaysSoAndWhatWasInErrorRuns(t *testing.T) {
	f := cloudOf(2)
	f.Instances["compute-1"][0].VMState, f.Instances["compute-1"][1].VMState = "stopped", "error"
	instances := rehearse(t, f)[0].Instances
	for _, i := range instances {
		if i.State != report.Back || i.Stopped != (i.Name == "web-0") || len(instances) != 2 {
			t.Errorf("%+v", i)
		}
	}
}

// Go offers its simulated clock to tests alone; see withSimulatedClock.
func TestItWorksOutsideOfTests(t *testing.T) {
	out, err := exec.Command("go", "run", "./testdata/program").CombinedOutput()
	if err != nil || string(out) != "1\n" {
		t.Errorf("%s, %v", out, err)
	}
}

func TestRefusalsAndFaultsKeepInstancesDown(t *testing.T) {
	f := cloudOf(3)
	refused, failing := f.Instances["compute-1"][0].ID, f.Instances["compute-1"][1].ID
	f.Refusals, f.Faults = map[string]string{refused: "it has a vTPM"}, map[string]string{failing: "its image was deleted"}
	r := rehearse(t, f)[0]
	if r.Counts.Back != 1 || r.Counts.NotBack != 2 {
		t.Errorf("%+v", r.Counts)
	}
	text := strings.Join(strings.Fields(r.Text(screen.Terminal{})), " ")
	for _, reason := range []string{f.Refusals[refused], f.Faults[failing]} {
		if !strings.Contains(text, reason) {
			t.Errorf("the report does not say that %s", reason)
		}
	}
}
