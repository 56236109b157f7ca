package cib

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/support/golden"
)

// otherOptions are Pacemaker's cluster options that are not in Options, by the reason.
var otherOptions = map[string]string{
	"Pacemaker sets it, or it is only a label": "dc-version cluster-infrastructure cluster-name",
	"setup and check judge it together with the resources": "maintenance-mode symmetric-cluster " +
		"start-failure-is-fatal enable-acl have-watchdog stonith-watchdog-timeout",
	"it concerns only the election, the joining and the fencing of controllers": "election-timeout " +
		"shutdown-escalation join-integration-timeout join-finalization-timeout node-pending-timeout " +
		"priority-fencing-delay fence-reaction cluster-delay",
	"connections, fence devices and clones are never locked": "shutdown-lock shutdown-lock-limit",
	"it does not limit fencing":                              "node-action-limit migration-limit",
	"it concerns only what an operator has removed":          "stop-orphan-resources stop-orphan-actions",
	"it counts only with a node-health-strategy": "node-health-base node-health-green node-health-yellow " +
		"node-health-red",
	"our resources have no utilization":         "placement-strategy",
	"it concerns only Pacemaker's own archive":  "pe-error-series-max pe-warn-series-max pe-input-series-max",
	"only Pacemaker's log shows that it is low": "cluster-ipc-limit",
}

// testdata/options.txt has the options of Pacemaker 2.1.5, 3.0.0 and 3.0.1, from the metadata of the daemons and from
// `crm_attribute --list-options=cluster --all`. 3.0.2 has only renamed some.
func TestEveryOptionIsJudged(t *testing.T) {
	var judged []string
	for _, names := range otherOptions {
		judged = append(judged, strings.Fields(names)...)
	}
	for _, o := range Options {
		judged = append(judged, o.Name)
		if o.IsWrong(o.Want) {
			t.Errorf("%s: the wanted value is wrong", o.Name)
		}
		if o.WhySet == "" && o.IsWrong(Config{}.Property(o.Name)) {
			t.Errorf("%s: the default is wrong, and setup leaves it", o.Name)
		}
	}
	text, err := os.ReadFile("testdata/options.txt")
	if err != nil {
		t.Fatal(err)
	}
	if slices.Sort(judged); !slices.Equal(judged, strings.Fields(string(text))) {
		t.Errorf("judged are: %s", judged)
	}
}

func TestTheReferenceHasTheOptions(t *testing.T) {
	rows := [][]string{{"option", "good value", "otherwise"}}
	for _, o := range Options {
		if o.WhySet != "" {
			rows = append(rows, []string{"`" + o.Name + "`", "`" + o.Want + "`", o.Effect})
		}
	}
	golden.Table(t, "../../../docs/reference/cluster.md", "options", rows)
}
