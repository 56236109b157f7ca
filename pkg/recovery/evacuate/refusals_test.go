package evacuate

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// afterRefusal has d1 refuse an instance that has moved since. The only request for a is ten minutes old, and unclaimed.
func afterRefusal(change func(*scene)) scene {
	return newScene(func(s *scene) {
		s.ForcedDownConfirmed, s.TakenOver, s.Facts = true, true, rules.HostFacts{HasAggregates: true}
		s.Now = t0.Add(10 * time.Minute)
		s.Facts.Aggregates = []nova.Aggregate{{Hosts: []string{"src", "d1", "d2"}, Metadata: map[string]string{rules.SharedDisks: "true"}}}
		s.Snapshot.Began, s.Snapshot.Servers = s.Now, []nova.Server{server("a")}
		s.Snapshot.Servers[0].FromImage = true
		s.Snapshot.Evacuations = []nova.Migration{
			evacuation(1, "moved", nova.StatusFailed, "d1"), evacuation(2, "a", nova.StatusAccepted, "")}
		s.Snapshot.Events = map[int]nova.RebuildEvents{1: {Rebuilds: 1, Host: "d1", Failed: true, Exception: nova.Exception{Kind: nova.DiskMissing}}}
		s.Snapshot.Allocations = map[string][]string{"a": {"src", "d1"}}
		change(s)
	})
}

func TestRefusalKeepsTheFlagAfterAnOperatorsRetry(t *testing.T) {
	plan := afterRefusal(func(s *scene) {
		s.Snapshot.Servers[0].VMState, s.Snapshot.AbandonedUpTo = "error", 2
	}).decide(policy)
	if len(plan.Send) != 1 || !plan.Send[0].HasDiskCheck() || len(plan.Send[0].PreviousHosts) > 0 {
		t.Errorf("want a request with the flag, which no allocation overrides; got %+v", plan)
	}
}

func TestRefusalLeavesALostRequestToAnOperator(t *testing.T) {
	s := afterRefusal(func(*scene) {}).situation()
	inst := &s.History.Instances[0]
	inst.InProgress, inst.Last.Outcome, inst.Last.Target = false, history.MessageLost, "d1"
	if _, boundTo := inst.LostRequest(); boundTo != "d1" {
		t.Fatalf("the request is bound to %q, so this test shows nothing", boundTo)
	}
	if plan := Decide(s, policy); len(plan.Send) > 0 || plan.Instances[0].Reason != DiskAtRisk {
		t.Errorf("want an instance that waits, and no request, got %+v", plan)
	}
}
