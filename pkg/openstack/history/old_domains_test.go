package history

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

func TestADomainIsNotOldIfAMoveMayHaveStartedIt(t *testing.T) {
	fenced := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	earlier := func(status nova.Status) func(*Snapshot) {
		return func(s *Snapshot) {
			at := fenced.Add(-2 * time.Hour)
			s.Evacuations = append(s.Evacuations,
				nova.Migration{ID: 1, Instance: "a", Source: "dead", Dest: "d1", Status: status, Created: at, Updated: at})
		}
	}
	for name, c := range map[string]struct {
		change func(*Snapshot)
		isOld  bool
	}{
		"it has only refused a rebuild":       {func(*Snapshot) {}, true},
		"the scheduler has rejected its host": {earlier(nova.StatusError), true},
		"the poll has read its record too early": {func(s *Snapshot) {
			s.Evacuations[0].Status = nova.StatusPreMigrating
			s.Events = map[int]nova.RebuildEvents{
				2: {Host: "d1", Started: s.Evacuations[0].Created, Failed: true, Exception: s.Servers[0].Exception}}
		}, true},
		"a later rebuild has claimed its record": {func(s *Snapshot) {
			s.Services = append(s.Services, nova.Service{Host: "d2", Up: true, Enabled: true})
			s.Evacuations[0].Dest = "d2"
			s.Events = map[int]nova.RebuildEvents{
				2: {Host: "d1", Started: s.Evacuations[0].Created, Failed: true, Exception: s.Servers[0].Exception}}
		}, true},
		"a live migration keeps the time": {func(s *Snapshot) {
			s.LiveMigrations = map[string]string{"a": "d1"}
		}, false},
		"an earlier evacuation has no result":      {earlier(nova.StatusPreMigrating), false},
		"an earlier one was completed by a boot":   {earlier(nova.StatusCompleted), false},
		"an earlier one has failed, who knows why": {earlier(nova.StatusFailed), false},
	} {
		refused, now := fenced.Add(10*time.Second), fenced.Add(time.Minute)
		s := Snapshot{Host: "dead", Fenced: FencedAt(Stamp(fenced)), Began: now, Now: now,
			Services: []nova.Service{{Host: "dead", ForcedDown: true}, {Host: "d1", Up: true, Enabled: true}},
			Servers: []nova.Server{{ID: "a", Host: "dead", VMState: vmError, Updated: refused,
				Exception: nova.Exception{Guest: nova.FoundGuest}}},
			Evacuations: []nova.Migration{{ID: 2, Instance: "a", Source: "dead", Dest: "d1", Status: nova.StatusFailed,
				Created: refused, Updated: refused}},
			Domains: map[string]map[string]instancemonitor.Guest{
				"a": {"d1": {State: instancemonitor.ShutOff, Created: fenced.AddDate(-1, 0, 0)}}}}
		c.change(&s)
		if i := Read(s).Instances[0]; i.HasOldDomainOn("d1") != c.isOld || i.Guest.MayRun() == c.isOld {
			t.Errorf("%s: got the old domains %q and the guest %+v; want it old: %t", name, i.OldDomains, i.Guest, c.isOld)
		}
	}
}

func TestARefusedRebuildShowsNoGuestWhileItsDomainIsReportedAsIdle(t *testing.T) {
	with := func(state instancemonitor.State) map[string]instancemonitor.Domain {
		return map[string]instancemonitor.Domain{"a": {ID: "a", State: state}}
	}
	for name, c := range map[string]struct {
		evidence nova.GuestEvidence
		report   HostReport
		want     string
	}{
		"shut off":               {nova.FoundGuest, HostReport{"d1", with(instancemonitor.ShutOff), true}, ""},
		"gone":                   {nova.FoundGuest, HostReport{"d1", nil, true}, ""},
		"paused":                 {nova.FoundGuest, HostReport{"d1", with(instancemonitor.Paused), true}, "d1"},
		"its monitor is silent":  {nova.FoundGuest, HostReport{"d1", with(instancemonitor.ShutOff), false}, "d1"},
		"the rebuild started it": {nova.MayHaveStartedGuest, HostReport{"d1", with(instancemonitor.ShutOff), true}, "d1"},
	} {
		failed := nova.EvacuateAction{Dest: "d1", Failed: true, Finished: time.Unix(1, 0),
			Exception: nova.Exception{Guest: c.evidence}}
		actions := DiscountRefusals([]nova.EvacuateAction{failed}, GuestReports{Hosts: []HostReport{c.report}}.IsIdle("a"))
		if got := GuestElsewhere("d2", actions); got != c.want {
			t.Errorf("%s: got a guest on %q, want %q", name, got, c.want)
		}
	}
}
