package hostmonitor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/support/wording"
)

func TestEachNamedConditionHasAMessage(t *testing.T) {
	var hosts []host
	for n := range 100 {
		name := fmt.Sprintf("compute-%d.example.org", n)
		hosts = append(hosts, host{Memory: &Memory{}, name: name, cover: cluster.Cover{Plug: name}})
	}
	for c := range conditionCount {
		if hasMessage := conditions[c].message != nil; hasMessage != c.isNamed() {
			t.Errorf("%s: got a message: %v, want %v", c, hasMessage, c.isNamed())
		}
		if !c.isNamed() || c.isFailedFencing() || c.isUnrecorded() || c.isUnhealthy() || c.isAboutDisks() {
			continue
		}
		for _, n := range []int{1, manyHosts, len(hosts)} {
			m := conditions[c].message.about(c, hosts[0], hosts[:n])
			wording.CheckMessage(t, m)
			if !strings.Contains(m.Problem, hosts[0].name) {
				t.Errorf("it names no host: %s", m)
			}
		}
	}
	for _, m := range []record.Message{fencingIsOff("stonith-enabled"), novaIsUnavailable(nil), clusterIsUnavailable()} {
		wording.CheckMessage(t, m)
	}
}

func TestAnEmptyHostThatIsParkedAndOffCanBePoweredOn(t *testing.T) {
	for _, isParked := range []bool{true, false} {
		h := host{Memory: &Memory{}, name: "c1", node: cluster.Node{Remote: true}, cover: cluster.Cover{Plug: "c1"}}
		if isParked {
			h.cover.Connection.Parked = cluster.Left
		}
		if m := (subject{h}).emptyAndDownMessage(); strings.Contains(m.Action, "nova-evac admit c1") != isParked {
			t.Errorf("parked: %v: got %q", isParked, m.Action)
		}
	}
}

func TestTheAdviceToWaitStopsTheConnectionsFirst(t *testing.T) {
	const disarm = "nova-evac disarm c1 --until 2h --reason REASON"
	left, online, member := cluster.Node{Remote: true}, cluster.Node{Remote: true, Online: true}, cluster.Node{}
	for _, c := range []struct {
		name    string
		c1, c2  cluster.Node
		stopped string
		want    string
	}{
		{"a remote node", left, online, "", "crm resource stop c1 && " + disarm},
		{"one that is still shown as online", online, online, "", "crm resource stop c1 && " + disarm},
		{"one whose connection is stopped", left, online, "c1", disarm},
		{"another one has left, too", left, left, "", "crm resource stop c1 c2 && " + disarm},
		{"and its connection is stopped", left, left, "c2", "crm resource stop c1 && " + disarm},
		{"one that is parked", left, online, "parked c1", disarm},
		{"another one is parked", left, left, "parked c2", "crm resource stop c1 && " + disarm},
		{"a member", member, online, "", disarm},
		{"a member, while a remote node has left", member, left, "", "crm resource stop c2 && " + disarm},
	} {
		var f Facts
		f.View.Nodes = map[string]cluster.Node{"c1": c.c1, "c2": c.c2}
		f.Coverage.Nodes = map[string]cluster.Cover{}
		for node := range f.View.Nodes {
			connection := cluster.Connection{Stopped: node == c.stopped}
			if c.stopped == "parked "+node {
				connection.Parked = cluster.Left
			}
			f.Coverage.Nodes[node] = cluster.Cover{Plug: node, Hooked: true, Connection: connection}
		}
		for _, condition := range []condition{shutDown, lost} {
			text := condition.entries(f.hosts()[:1])[0].WaitingFor
			wording.Check(t, text)
			if !strings.HasSuffix(record.Lines(text)[0], "To wait: "+c.want) || strings.Contains(text, "...") {
				t.Errorf("%s: %s", c.name, text)
			}
		}
	}
}

func TestUnavailableNovaIsExplainedByTheStepThatHasFailed(t *testing.T) {
	m := novaIsUnavailable(&nova.Error{Kind: nova.ErrNotSent, Step: nova.StepLookup, Message: "the name cannot be resolved"})
	wording.CheckMessage(t, m)
	if !strings.Contains(m.Problem, "cannot be resolved") || !strings.Contains(m.Action, "name servers") {
		t.Errorf("got %q, want the lookup and its advice", m)
	}
}
