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
		if text := Named(hosts, "c1")[0].WaitingFor; !strings.Contains(text, "c1 is silent") || !strings.HasSuffix(text, command) {
			t.Errorf("the entry says %q", text)
		}
	}
}
