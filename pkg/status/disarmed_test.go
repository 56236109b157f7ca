package status

import (
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestTheGuestsOfASparedHostMayRunWhileItIsDisarmed(t *testing.T) {
	now := time.Now()
	census := &Census{Waiting: []Waiting{{Host: "c1", Node: "c1", Down: 4, Spared: true}, {Host: "c2", Node: "c2", Down: 3}}}
	for command, windows := range map[string][]record.Disarmed{
		"nova-evac arm c1": {{Host: "c1", Until: now.Add(time.Hour)}, {Host: "c2"}},
		"nova-evac arm":    {{Host: record.AllHosts}},
	} {
		hosts := Build(Sources{Census: census, Disarmed: windows}).Hosts
		headline := Summary(hosts, Pace{}, Viewer{Now: now, Census: census})
		if !strings.Contains(headline, "Possibly still running: 4 instances of c1. Down: 3 instances") {
			t.Errorf("the headline is %q", headline)
		}
		text := Named(hosts, "c1")[0].WaitingFor
		if !strings.Contains(text, "c1 is silent") || !strings.HasSuffix(record.Lines(text)[0], command) {
			t.Errorf("the entry says %q", text)
		}
	}
}

func TestInstancesThatOnlyWaitForATrialNeedAnOperator(t *testing.T) {
	now := time.Now()
	trial, own := record.NewTrial(now, "ctl1"), record.Disarmed{Host: "c1", At: now, Until: now.Add(time.Hour)}
	for name, c := range map[string]struct {
		windows []record.Disarmed
		left    int
		want    bool
	}{
		"a trial":                    {[]record.Disarmed{trial}, 1, true},
		"all instances have moved":   {[]record.Disarmed{trial}, 0, false},
		"the host is disarmed too":   {[]record.Disarmed{trial, own}, 1, false},
		"the host alone is disarmed": {[]record.Disarmed{own}, 1, false},
	} {
		h := Host{Host: "c1", Phase: record.Evacuated, Updated: now, Total: 2, Done: 2 - c.left, Skipped: c.left}.
			WithStatus(record.Join(record.AsConfigured(record.ReasonMaintenance, "It is off.", "It is disarmed.")))
		hosts := Build(Sources{Known: []Host{h}, KnownHasRecords: true, Disarmed: c.windows}).Hosts
		if got := Named(hosts, "c1")[0].NeedsOperator(now); got != c.want {
			t.Errorf("%s: needs an operator: got %t, want %t", name, got, c.want)
		}
	}
}
