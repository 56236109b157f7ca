package hostmonitor

import (
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

func TestATrialSilencesNoAlert(t *testing.T) {
	offline := func(r *rack) { r.services[0].Up, r.View.Nodes["c1"] = false, cluster.Node{Remote: true} }
	for name, fail := range map[string]func(*rack){
		"a host is lost":      offline,
		"a host is spared":    func(r *rack) { offline(r); r.Memory["c1"].sparedAt = r.Now.Add(-gatherTime) },
		"there is no quorum":  func(r *rack) { r.View.Quorum, r.View.Nodes["c1"] = false, cluster.Node{Unclean: true} },
		"fencing is disabled": func(r *rack) { r.Coverage.FencingOff = true },
	} {
		r := newRack()
		fail(r)
		r.Directory = hostname.NewDirectory(r.services, "", history.Clock{})
		armed := Classify(r.Facts).Named
		r.Disarmed = []record.Disarmed{record.NewTrial(r.Now, "ctl1")}
		inTrial := Classify(r.Facts).Named
		if len(inTrial) != len(armed) || inTrial[0].Cause != armed[0].Cause || inTrial[0].Urgency != armed[0].Urgency {
			t.Errorf("%s: in a trial: %+v\narmed: %+v", name, inTrial, armed)
		}
	}
}

func TestATrialProtectsNoHostAndAllowsNoFencing(t *testing.T) {
	r := newRack()
	r.Disarmed = []record.Disarmed{record.NewTrial(r.Now, "ctl1")}
	if a := Classify(r.Facts); a.Census.Protected > 0 || a.Vetoes["c1"].Allow(permit.FenceGone) {
		t.Errorf("protected: %d; the vetoes: %q", a.Census.Protected, a.Vetoes["c1"])
	}
}

func TestTheMessageAboutSilentHostsPromisesNoFencingInATrial(t *testing.T) {
	for outcome, want := range map[sparing.Outcome]string{
		sparing.SparedDisarmed: "would have cut the power", sparing.SparedSilent: "fences no silent host",
	} {
		hosts := silentHosts("overcloud-novacompute-%03d.rack12.fra1.example.org", 2, cluster.ReportedOn)
		for n := range hosts {
			hosts[n].vetoes, hosts[n].verdict.Outcome = permit.Disarmed, outcome
		}
		m := hosts.areSilent()
		wording.CheckMessage(t, m)
		if !strings.Contains(m.Next, want) {
			t.Errorf("%s: %s", outcome, m)
		}
	}
}
