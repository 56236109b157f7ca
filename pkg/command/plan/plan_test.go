package plan

import (
	"slices"
	"strings"
	"testing"
	"time"

	reports "github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func foreseen(id, state, rule string, turn int) evacuate.Prediction {
	return evacuate.Prediction{ID: id, Name: id,
		Server: nova.Server{ID: id, VMState: state}, Turn: turn, Rule: rule}
}

func TestTextOnATerminal(t *testing.T) {
	f, site := cloudOf("compute-1", "compute-2", "compute-3", "compute-4")
	f.Supervisor.Policy.MaxInFlight = 2
	site.boot("compute-1", "web-1", 1, 512)
	site.boot("compute-1", "web-2", 1, 8704)
	site.boot("compute-1", "db-1", 1, 512)
	site.Services.Value[3].Zone = "two"
	for _, host := range []string{"compute-1", "compute-4"} {
		site.inventory(host, "MEMORY_MB", func(i *nova.Inventory) { i.Total, i.MaxUnit = 10240, 10240 })
	}
	c := newPlan(f, "compute-1", []evacuate.Prediction{foreseen("web-1", "active", "active: will be evacuated and started", 1),
		foreseen("web-2", "stopped", "stopped: evacuated, and stays stopped", 2),
		foreseen("db-1", "paused", "Nova does not evacuate an instance that is paused", 0)},
		[]time.Duration{20 * time.Second, 10 * time.Second})
	c.Node, c.Notes = "rack1-7", []string{"It was fenced, and is being evacuated."}
	const want = `If compute-1 (node rack1-7) failed now, 2 of its 3 instances would be evacuated,
2 at a time, and 1 would not.
Capacity: no host for 1 of them. Missing: 1024 MEMORY_MB. 1 would fit in another
availability zone, which Nova uses unless the instance is pinned to its zone. To
fix this: free capacity or add a host; an instance that does not fit stays down.
Time: about 24s after the fencing, if they take as long as the last 2
evacuations of this cloud (median 20s, worst 20s).
It was fenced, and is being evacuated.

TURN  INSTANCE  PROJECT  FITS ON  RULE
1     web-1     -        2 hosts  active: will be evacuated and started
2     web-2     -        no host  down until a host accepts it. Missing: 1024
                                  MEMORY_MB
-     db-1      -        -        Nova does not evacuate an instance that is
                                  paused
`
	if got := c.Text(screen.Terminal{Width: 80}); got != want {
		t.Errorf("got\n%s\nexpected\n%s", got, want)
	}
}

func TestTiersHaveAColumnWhereThereAreSome(t *testing.T) {
	database, web, left := foreseen("db-1", "active", "", 1), foreseen("web-1", "active", "", 2),
		foreseen("ci-1", "paused", "", 0)
	database.Tier, web.Tier, left.Tier = 1, 500, 500
	f := forecast.Facts{Cloud: &forecast.Cloud{NoPlacement: true}}
	f.Supervisor.Policy = settings.Policy{MaxInFlight: 16, TierDelay: time.Minute}
	c := newPlan(f, "compute-1", []evacuate.Prediction{database, web, left}, []time.Duration{10 * time.Second})
	const want = "TURN  TIER  INSTANCE  PROJECT  FITS ON  RULE\n1     1     db-1      -        unknown\n" +
		"2     500   web-1     -        unknown\n-     -     ci-1      -        -\n"
	if got := c.Text(screen.Terminal{Width: 80}); !strings.HasSuffix(got, want) {
		t.Errorf("%s", got)
	}
	if took := c.Time.Total; took != reports.Seconds(startDelay+2*(slotGap+10*time.Second)+time.Minute) {
		t.Errorf("it takes %v", took)
	}
}

func TestTheTimeIsThatOfTheEvacuationsBefore(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		sentence  string
		instances []int // by tier
		atOnce    int
		took      []time.Duration
		want      time.Duration // 0: not known
	}{
		{"nothing to evacuate takes no time", nil, 16, []time.Duration{s}, 0},
		{"without an evacuation before nobody knows", []int{5}, 16, nil, 0},
		{"all at once take as long as the slowest", []int{3}, 16, []time.Duration{10 * s, 30 * s, 20 * s}, slotGap + 30*s},
		{"more than fit at once wait for one another", []int{4}, 2, []time.Duration{10 * s}, 2 * (slotGap + 10*s)},
		{"the next one takes the slot that is free first", []int{3}, 2, []time.Duration{30 * s, 5 * s, 10 * s},
			slotGap + 30*s},
		{"a tier waits for the slowest of the one before, and for its delay", []int{2, 1}, 2,
			[]time.Duration{30 * s, 5 * s, 10 * s}, 2*slotGap + 40*s + s},
	} {
		got := estimate(c.instances, c.atOnce, s, c.took)
		if got == nil && c.want != 0 || got != nil && got.Total != reports.Seconds(c.want) {
			t.Errorf("%s: %+v, expected %v", c.sentence, got, c.want)
		}
	}
}

func TestCapacityOfUnhealthyHosts(t *testing.T) {
	for unhealthy, want := range map[string]struct {
		fitsOn   string
		unplaced int // by check
		notes    int
	}{
		"":      {"b c", 0, 0},
		"a":     {"b c", 0, 0},
		"b":     {"c", 1, 1},
		"a b c": {"b c", 0, 0},
	} {
		f, site := cloudOf("a", "b", "c")
		f.Unhealthy = strings.Fields(unhealthy)
		site.boot("a", "db", 1, 2500)
		site.boot("a", "web", 1, 1000)
		site.boot("c", "other", 1, 1000)
		plan := newPlan(f, "a", []evacuate.Prediction{foreseen("db", "active", "", 1)}, nil)
		losses := forecast.Losses(f)
		loss := losses[slices.IndexFunc(losses, func(l forecast.Loss) bool { return l.Host == "a" })]
		if strings.Join(plan.Instances[0].Hosts, " ") != want.fitsOn || len(plan.Notes) != want.notes || loss.Unplaced != want.unplaced {
			t.Errorf("with %q unhealthy: %+v, %q, and %+v; want %+v", unhealthy, plan.Instances[0], plan.Notes, loss, want)
		}
	}
}

func TestAHostWithoutANetworkIsNoCapacity(t *testing.T) {
	f, site := cloudOf("a", "b", "c")
	site.NetworkAgents.Value = nova.NetworkAgents{{Host: "a", Alive: true}, {Host: "b"}, {Host: "c", Alive: true}}
	site.boot("a", "db", 1, 2500)
	site.boot("a", "web", 1, 1000)
	site.boot("c", "other", 1, 1000)
	plan := newPlan(f, "a", []evacuate.Prediction{foreseen("db", "active", "", 1)}, nil)
	if got := plan.Instances[0].Hosts; !slices.Equal(got, []string{"c"}) {
		t.Errorf("destinations: got %v, want c", got)
	}
	if notes := strings.Join(plan.Notes, " "); !strings.Contains(notes, "network agent on b") {
		t.Errorf("got the notes %q, want one about b", notes)
	}
	losses := forecast.Losses(f)
	if loss := losses[slices.IndexFunc(losses, func(l forecast.Loss) bool { return l.Host == "a" })]; loss.Unplaced != 1 {
		t.Errorf("instances without room: got %d, want 1", loss.Unplaced)
	}
}

func TestAPlanPromisesNoRecoveryOfAGuestThatMayHaveMigrated(t *testing.T) {
	f, site := cloudOf("compute-1", "compute-2")
	site.boot("compute-1", "vm-compute-1", 1, 512)
	p := foreseen("vm-compute-1", "active", "", 1)
	p.To, p.MayRunOn = "compute-2", "compute-2"
	got := newPlan(f, "compute-1", []evacuate.Prediction{p}, nil).Instances[0]
	if got.Outcome != forecast.Unknown || got.Obstacle == nil || got.Obstacle.ID != "guest-elsewhere" || got.To != "compute-2" {
		t.Errorf("%+v", got)
	}
}

func TestRuleExplainsTheOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(c cloud, vm *nova.Server)
		moves      bool
		rule, note string
	}{
		"it is recovered": {func(cloud, *nova.Server) {}, true, "the engine's rule", ""},
		"its host is over its capacity": {func(c cloud, _ *nova.Server) { c.boot("a", "web", 1, 4096) },
			false, "a has 5120 of 4096 MEMORY_MB allocated", ""},
		"Nova refuses": {func(_ cloud, vm *nova.Server) { vm.ExtraSpecs = map[string]string{"hw:tpm_version": "2.0"} },
			false, "not recovered: ", ""},
		"a volume is busy": {func(c cloud, vm *nova.Server) {
			vm.Volumes = []string{"v"}
			c.Volumes.Value = map[string]nova.VolumeSummary{
				"v": {Status: "backing-up", Attachments: []nova.VolumeDevice{{Server: "vm"}}}}
		}, true, "evacuated late: ", "(vm) would be recovered late"},
		"its CPUs are pinned": {
			func(_ cloud, vm *nova.Server) { vm.ExtraSpecs = map[string]string{"hw:cpu_policy": "dedicated"} },
			true, "evacuated, but the result is unknown (numa)", "(vm) may not be recovered"},
		"the memory is overcommitted": {func(c cloud, _ *nova.Server) {
			c.inventory("b", "MEMORY_MB", func(i *nova.Inventory) { i.Ratio = 2 })
			c.boot("b", "db", 1, 4096)
		}, true, "the engine's rule", "The fit needs overcommitted memory"},
	} {
		f, site := cloudOf("a", "b")
		c.change(site, site.boot("a", "vm", 1, 1024))
		plan := newPlan(f, "a", []evacuate.Prediction{foreseen("vm", "active", "the engine's rule", 1)}, nil)
		got := plan.Instances[0]
		if (got.Position == 1) != c.moves || (plan.Remaining == 0) != c.moves || !strings.Contains(got.Rule, c.rule) {
			t.Errorf("%s: got %+v, want the rule %q", name, plan, c.rule)
		}
		if notes := strings.Join(plan.Notes, " "); !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: got the notes %q, want %q", name, notes, c.note)
		}
	}
}
