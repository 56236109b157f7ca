package resource

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/config"
)

// TestItAnswersAsNovaEvacuateDid compares the agent with what testdata/record.sh has recorded of the
// real NovaEvacuate. docs/reference/older-agents.md explains each difference.
func TestItAnswersAsNovaEvacuateDid(t *testing.T) {
	const wrong = "a check of parameters that are wrong"
	differences := map[string]string{
		"monitor: exit 6":              "monitor: exit 7",      // the agent asks the supervisor, which was not started
		wrong + "validate-all: exit 0": "validate-all: exit 6", // the agent checks the parameters
	}
	recorded, err := os.ReadFile("testdata/predecessor.txt")
	if err != nil {
		t.Fatal(err)
	}
	cases := strings.Split(string(recorded), "== ")[1:]
	if len(cases) < 10 {
		t.Fatalf("%d cases", len(cases))
	}
	for _, one := range cases {
		name, rest, _ := strings.Cut(one, "\n")
		asked, want, _ := strings.Cut(rest, "\n")
		t.Run(name, func(t *testing.T) {
			actions, parameters, _ := strings.Cut(asked, "|")
			i := newInstance(t, "good")
			for parameter := range strings.FieldsSeq(parameters) {
				key, value, _ := strings.Cut(parameter, "=")
				i.env[key] = value
			}
			expected := strings.Split(strings.TrimSpace(want), "\n")
			for n, action := range strings.Fields(actions) {
				var out bytes.Buffer
				a := i.agent(&out, &out)
				a.As = ocf.NovaEvacuate
				got := fmt.Sprintf("%s: exit %d", action, a.Run(t.Context(), []string{action}))
				if want := cmp.Or(differences[expected[n]], differences[name+expected[n]], expected[n]); got != want {
					t.Errorf("%s, expected %s: %s", got, want, out.String())
				}
			}
		})
	}
}

func TestNovaEvacuateAsksNoMonitorUnlessItIsSet(t *testing.T) {
	for _, c := range []struct {
		as    ocf.Agent
		value string
		want  bool
	}{{ocf.Supervisor, "", true}, {ocf.NovaEvacuate, "", false}, {ocf.NovaEvacuate, "yes", true}} {
		agent := ResourceAgent{As: c.as, Parameters: map[string]string{"instance_monitor": c.value}}
		cfg, _, err := config.Load(agent.sources())
		if got := cfg.Supervisor.InstanceMonitor; err != nil || got != c.want {
			t.Errorf("%s with instance_monitor=%q: got %v (%v), want %v", c.as.Name, c.value, got, err, c.want)
		}
	}
}
