package evacuate_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	novas "github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/support/soleowner"
)

// tierRecorder is a Nova that notes which instances are sent.
type tierRecorder struct {
	novasim.Direct
	canStop bool           // it can stop what it evacuates
	tiers   map[string]int // of the instances that are to be evacuated
	mu      sync.Mutex
	sent    []string
	early   []string // instances that were sent before an earlier tier had left the host
}

func (n *tierRecorder) Evacuate(ctx context.Context, id, dest string) error {
	n.note(id)
	return n.Direct.Evacuate(ctx, id, dest)
}

func (n *tierRecorder) EvacuateWithDisk(ctx context.Context, id string) error {
	n.note(id)
	return n.Direct.EvacuateWithDisk(ctx, id)
}

func (n *tierRecorder) note(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent = append(n.sent, id)
	for _, i := range n.Cloud.State().Instances {
		if tier, goes := n.tiers[i.ID]; goes && tier < n.tiers[id] && i.Host == dead {
			n.early = append(n.early, id)
		}
	}
}

func (n *tierRecorder) EvacuateStopped(ctx context.Context, id, dest string) error {
	n.note(id)
	return n.Direct.EvacuateStopped(ctx, id, dest)
}

func (n *tierRecorder) CanEvacuateStopped(context.Context) (bool, error) { return n.canStop, nil }

// The rules and 'nova-evac plan' say before a host dies which instances are sent
// then, and in which order. No instance goes before all of an earlier tier are back.
func TestWhatTheRulesSayBeforehandIsWhatIsSent(t *testing.T) {
	left, later := 0, 0
	for seed := range uint64(1000) {
		synctest.Test(t, func(t *testing.T) {
			l, n := sendByRules(t, rand.New(rand.NewPCG(seed, 0)), seed)
			left, later = left+l, later+n
		})
	}
	if left < 1000 || later < 500 {
		t.Errorf("no more than %d instances were left in all clouds, and %d sent in later tiers: the test proves little", left, later)
	}
}

// sendByRules evacuates a host in a random cloud by random rules. It returns how many
// instances stayed on the host, and how many were sent in a later tier than the first.
func sendByRules(t *testing.T, r *rand.Rand, seed uint64) (left, later int) {
	some := func(of ...string) string { return of[r.IntN(len(of))] }
	text := ""
	for range r.IntN(4) {
		text += some("leave ", "evacuate ", "stopped ") +
			some("tag:a", "tag:b", "metadata:HA_Enabled=true", "flavor:evacuable=true", "name:web*", "aggregate:rack=1",
				"zone:edge", "image:windows", "image:os_type=linux", "all") + ","
	}
	list, err := rules.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	order := ""
	for range r.IntN(4) {
		order += some("1 ", "2 ", "600 ") + some("tag:a", "tag:b", "metadata:HA_Enabled=true", "flavor:evacuable=true", "name:web*") + ","
	}
	tiers, err := rules.ParseTiers(order)
	if err != nil {
		t.Fatal(err)
	}
	policy := settings.DefaultPolicy
	policy.MaxInFlight, policy.LeaveError, policy.TierDelay = 1+2*r.IntN(2), r.IntN(2) == 0, time.Duration(r.IntN(2))*time.Minute
	policy.ResetStates = [][]string{nil, {"paused"}}[r.IntN(2)]
	policy.Rules = rules.Set{Instances: list, LocalDisks: some(rules.Evacuate, rules.Leave, ""), Tiers: tiers}

	cfg := novasim.Config{Hosts: []string{dead, "d1"}, RebuildTime: time.Second, Seed: seed, Now: time.Now}
	for range 1 + r.IntN(10) {
		cfg.Instances = append(cfg.Instances,
			novasim.Batch{Host: dead, Name: some("web", "db"), VMState: some("active", "active", "stopped", "error", "paused"),
				FromImage: r.IntN(2) == 0, Image: some("w", "l", "gone"),
				Tags: []string{some("a", "b", "c")}, Metadata: map[string]string{"HA_Enabled": some("true", "True", "false")},
				ExtraSpecs: map[string]string{some("evacuable", "not-evacuable", rules.LocalDisks): some("true",
					"evacuate", "leave")}})
	}
	cloud := novasim.New(cfg)
	for _, host := range cfg.Hosts {
		if err := cloud.ChangeHost(host, novasim.HostChange{Storage: "nfs"}); err != nil {
			t.Fatal(err)
		}
	}
	cloud.SetAggregate(novas.Aggregate{Name: "rack", Hosts: []string{some(dead, "d2"), "d1"},
		Metadata: map[string]string{some("rack", rules.SharedDisks): some("1", "true")}})
	cloud.SetImage("w", novas.Image{Tags: []string{"windows"}})
	cloud.SetImage("l", novas.Image{Properties: map[string]string{"os_type": "linux"}})
	nova := &tierRecorder{Cloud: cloud, canStop: r.IntN(4) > 0, tiers: map[string]int{}}

	aggregates, err := nova.Aggregates(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	servers, err := nova.Servers(t.Context(), dead)
	if err != nil {
		t.Fatal(err)
	}
	services, err := nova.Services(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	service := services[slices.IndexFunc(services, func(s novas.Service) bool { return s.Host == dead })]
	on := rules.CloudFacts{}.WithAggregates(aggregates).Of(service)
	on.Images, on.CanEvacuateStopped = map[string]novas.Image{}, nova.canStop
	for _, s := range servers {
		if on.Images[s.Image], err = nova.Image(t.Context(), s.Image); err != nil {
			t.Fatal(err)
		}
	}
	var said []string
	foreseen, err := evacuate.Predict(t.Context(), nova, dead, policy, time.Now, evacuate.Destinations{})
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range foreseen {
		if i.Turn > 0 {
			said, nova.tiers[i.ID] = append(said, i.ID), i.Tier
		}
		if i.Turn > 0 && i.Tier > foreseen[0].Tier {
			later++
		}
	}
	states := map[string]string{} // the vm_state that each instance is to have afterwards
	for _, s := range servers {
		goes := evacuate.SkipReason(s, on, policy) == evacuate.NoReason
		if goes != slices.Contains(said, s.ID) {
			t.Errorf("seed %d: by the rules %s goes: %v; the plan says another thing", seed, s.ID, goes)
		}
		if goes {
			if states[s.ID] = "active"; s.VMState == "stopped" || policy.Rules.Of(s, on).Stopped {
				states[s.ID] = "stopped"
			}
		}
	}

	if err := cloud.ChangeHost(dead, novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	e, _ := soleowner.New(dead, record.NovaMarker{Gen: 1, Since: time.Now(), Claim: "me/1"}, nova, policy)
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	if err := e.Run(ctx); err != nil {
		t.Errorf("seed %d: %v", seed, err)
	}
	// Requests overtake one another, and an instance that has to be reset first may be sent after its turn.
	if policy.MaxInFlight > 1 || strings.Contains(text, rules.Stopped) {
		slices.Sort(said)
		slices.Sort(nova.sent)
	}
	if diff := cmp.Diff(said, nova.sent); diff != "" {
		t.Errorf("seed %d, %q, %+v: %s", seed, text, policy.Rules, diff)
	}
	if len(nova.early) > 0 {
		t.Errorf("seed %d, %q: sent before an earlier tier was back: %v", seed, order, nova.early)
	}
	for id, want := range states {
		if s, err := cloud.Server(id); err != nil || s.VMState != want || s.Host != "d1" {
			t.Errorf("seed %d, %q: %+v, %v, expected %s", seed, text, s, err, want)
		}
	}
	return len(servers) - len(said), later
}
