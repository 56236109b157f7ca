package status

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/record"
)

func TestHeadlineClaimsOnlyWhatTheCensusProves(t *testing.T) {
	evacuated := []Host{{Host: "compute-1", Phase: record.Evacuated, Urgency: record.NoAction}}
	for name, c := range map[string]struct {
		hosts []Host
		view  Viewer
		want  string
	}{
		"the supervisor has just started": {nil, Viewer{Census: &Census{Starting: true}},
			notKnown + " The hosts have not been checked yet."},
		"Nova has just failed": {nil, Viewer{Census: &Census{Hosts: 2, NovaUnavailable: true}},
			notKnown + " Nova does not answer, so it is unknown whether instances are down."},
		"evidence is awaited": {nil, Viewer{Census: &Census{Hosts: 2, Protected: 1, Pending: []string{"compute-2"}}},
			notKnown + " 1 of 2 hosts are protected. Being checked: compute-2."},
		"a host has just been fenced": {nil, Viewer{Census: &Census{Hosts: 4, Protected: 3}},
			notKnown + " 3 of 4 hosts are protected."},
		"evidence is awaited for all": {nil, Viewer{Census: &Census{Hosts: 2, Pending: []string{"compute-1", "compute-2"}}},
			"No host is known to be protected yet. Being checked: compute-1, compute-2."},
		"the last record has just been deleted": {nil, Viewer{Census: &Census{Hosts: 1}},
			"No host is known to be protected yet."},
		"all are in maintenance": {nil, Viewer{Census: &Census{Hosts: 1, Maintenance: []string{"compute-1"}}},
			"No host is protected. Not monitored, as configured: compute-1."},
		"there are no hosts": {nil, Viewer{Census: &Census{}}, "No host is protected: the cluster has no compute hosts."},
		"no supervisor runs anywhere": {nil, Viewer{NoSupervisor: true, Unsupervised: true, Census: &Census{Hosts: 2, Protected: 2}},
			"WARNING. " + noneEvacuates + " No host has a record."},
		"all other hosts are fine": {evacuated, Viewer{Census: &Census{Hosts: 2, Protected: 1}},
			"Nothing to do. No instances are down."},
		"Nova has failed since": {evacuated, Viewer{Census: &Census{Hosts: 2, NovaUnavailable: true}, Unread: Unread{SourceNova}},
			notKnown + " Nova does not answer, so it is unknown whether instances are down."},
		"another host is off for maintenance": {evacuated, Viewer{Census: &Census{Hosts: 2, Maintenance: []string{"compute-2"}}},
			"Nothing to do. Not monitored, as configured: compute-2."},
	} {
		if got := Summary(c.hosts, Pace{}, c.view); got != c.want {
			t.Errorf("%s: %s\nwant: %s", name, got, c.want)
		}
	}
}
