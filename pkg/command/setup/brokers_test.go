package setup

import (
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/broker"
)

func TestTransportFilesAreProposedAfterATrial(t *testing.T) {
	listening := func(file, host string, consumers int) broker.Report {
		return broker.Report{File: file, Consumers: map[string]int{host: consumers}}
	}
	refused := broker.Report{File: "/refused", Err: broker.ErrRefused}
	for _, c := range []struct {
		name     string
		brokers  []broker.Report
		named    bool
		want     string
		problems int
	}{
		{name: "no file"},
		{name: "it works", brokers: []broker.Report{refused, listening("/a", "n1", 1)}, want: "/a"},
		{name: "nobody listens", brokers: []broker.Report{listening("/a", "n1", 0)}},
		{name: "a copy", brokers: []broker.Report{listening("/a", "n1", 1), listening("/b", "n1", 1)}, want: "/a"},
		{name: "two cells", brokers: []broker.Report{listening("/a", "n1", 1), listening("/b", "n2", 1)}, want: "/a,/b"},
		{name: "a named file fails", brokers: []broker.Report{refused}, named: true, problems: 1},
	} {
		for name, supervisors := range map[string]string{
			"new": "", "existing": `<clone id="clone">` + agent("supervisor", agentType) + `</clone>`,
		} {
			t.Run(c.name+"/"+name, func(t *testing.T) {
				text := cibWith("", remote("n1")+device("bmc", "fence_ipmilan", Pair{"pcmk_host_list", "n1"})+supervisors, "", "")
				in := Input{Cluster: parse(t, []byte(text)), Services: hosts("n1"), Parameters: credentials}
				others := len(New(in).Problems)
				in.Brokers, in.BrokersNamed = c.brokers, c.named
				plan := New(in)
				if len(plan.Problems) != others+c.problems {
					t.Errorf("the problems are %v", plan.Problems)
				}
				noted := slices.ContainsFunc(plan.Notes, func(n string) bool { return strings.Contains(n, TransportParameter) })
				if noted != (c.brokers != nil && !c.named) {
					t.Errorf("the notes are %q", plan.Notes)
				}
				patch, err := NewPatch([]byte(text), plan.Missing())
				if err != nil {
					t.Fatal(err)
				}
				after := Input{Cluster: parse(t, written(patch))}
				if got := after.Cluster.OfType(agentType)[0].Parameters[TransportParameter]; got != c.want {
					t.Errorf("the supervisors get %q, want %q", got, c.want)
				}
				if after.Cluster.OfType(hookType)[0].Parameters[TransportParameter] != "" {
					t.Error("the hook gets the parameter")
				}
				if after.NeedsTransportFiles() {
					t.Error("the next run looks for files, and would undo the operator's removal of the parameter")
				}
			})
		}
	}
}

func TestOnlyExistingTransportFilesAreFound(t *testing.T) {
	usual, dir := usualTransportFiles, t.TempDir()
	defer func() { usualTransportFiles = usual }()
	usualTransportFiles = []string{dir + "/missing", dir}
	if got := FindTransportFiles(); !slices.Equal(got, []string{dir}) {
		t.Errorf("got %q", got)
	}
}
