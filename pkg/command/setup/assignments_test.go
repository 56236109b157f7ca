package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// withSupervisors returns a CIB with one compute host. It has supervisors unless parameters is nil.
func withSupervisors(parameters []Pair) []byte {
	resources := remote("n1") + device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"})
	if parameters != nil {
		resources += `<clone id="clone">` + agent("supervisor", agentType, parameters...) + `</clone>` +
			device("hook", hookType, parameters[:1]...)
	}
	return []byte(cibWith("", resources, "", ""))
}

func TestAssignmentsAreWrittenOnce(t *testing.T) {
	login := []Pair{{"tenant_name", "admin"}}
	assigned := config.Assignments{"project_name": "service", "max_in_flight": "8", "reserve": "", "refence": "yes",
		"instance_rules": `leave tag:"a b", leave tag:<c>`, "webhook": "https://example.org/new-token"}
	for name, existing := range map[string][]Pair{
		"new":               nil,
		"existing":          append(login, Pair{"reserve", "spare"}, Pair{"refence", "no"}, Pair{"webhook", "https://x/old-token"}),
		"spelt in two ways": append(login, Pair{"project_name", "other"}, Pair{"max-in-flight", "4"}),
	} {
		t.Run(name, func(t *testing.T) {
			text := withSupervisors(existing)
			in := Input{Cluster: parse(t, text), Services: hosts("n1"), Parameters: login, Assigned: assigned}
			plan := New(in)
			patch, err := NewPatch(text, plan.Missing())
			if err != nil {
				t.Fatal(err)
			}
			if shown := fmt.Sprint(Changes(plan.Missing()), patch.Summary()); strings.Contains(shown, "-token") {
				t.Errorf("the webhook's URL is shown: %s", shown)
			}
			in.Cluster = parse(t, written(patch))
			for spelling, value := range in.Cluster.OfType(agentType)[0].Parameters {
				if want := assigned[config.CanonicalName(spelling)]; value != want {
					t.Errorf("%s is %q, expected %q", spelling, value, want)
				}
			}
			if got := config.Canonicalize(in.Cluster.OfType(agentType)[0].Parameters); len(got) != len(assigned)-1 {
				t.Errorf("the supervisors have %v", got)
			}
			hook := config.Canonicalize(in.Cluster.OfType(hookType)[0].Parameters)
			if len(hook) != 1 || hook["project_name"] != "service" {
				t.Errorf("the hook has %v", hook)
			}
			if missing := New(in).Missing(); len(missing) > 0 {
				t.Errorf("a second run changes:\n%s", Changes(missing))
			}
		})
	}
}

func TestAnAssignmentDoesNotReplaceACIBSecret(t *testing.T) {
	text := withSupervisors([]Pair{{"username", "admin"}, {"webhook", "lrm://"}})
	in := Input{Cluster: parse(t, text), Services: hosts("n1")}
	if New(in).Blocked() {
		t.Fatalf("blocked without an assignment: %v", New(in).Problems)
	}
	in.Assigned = config.Assignments{"webhook": "https://example.org/"}
	if !New(in).Blocked() {
		t.Error("it is replaced")
	}
}

func TestAssignedTransportFilesAreNotSearchedFor(t *testing.T) {
	if (Input{Assigned: config.Assignments{TransportParameter: ""}}).NeedsTransportFiles() {
		t.Error("setup would set what the operator removes")
	}
}
