package cluster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// Result is the result of a resource's last action on a node, from the CIB's status section.
type Result struct {
	// Action is start, stop or monitor, Code the agent's exit code (OCF), and Reason the agent's
	// explanation. Pacemaker stops a resource that has failed: then Reason still explains the failure.
	Action string
	Code   int
	Reason string
	// Starting is true while a start is pending. A pending start has no call ID yet, so the other fields may
	// describe an earlier action.
	Starting bool
	// Failure is the last action that has failed, other than a probe, and FailedAt is when. Pacemaker remembers it until
	// a cleanup, or until failure-timeout.
	Failure  string
	FailedAt time.Time
	// at is when Action ended.
	at time.Time
	// probe is true for a one-off monitor, which Pacemaker uses to detect whether the resource runs on the node.
	probe bool
	// call is the action's call ID, which grows with each action on the node.
	call int
}

// Pending reports whether the action is still in progress (PCMK_OCF_UNKNOWN).
func (r Result) Pending() bool { return r.Code == 193 }

// Degraded reports whether the resource runs, but needs somebody's attention (OCF 1.1).
func (r Result) Degraded() bool { return r.Code == 190 }

// Runs reports whether the resource may still be running on the node, which includes a resource that failed or did
// not stop. A probe without a result, such as on an unreachable node, does not count.
func (r Result) Runs() bool {
	const notRunning, promoted, degraded, degradedPromoted = 7, 8, 190, 191 // OCF 1.1
	if r.probe {
		return slices.Contains([]int{0, promoted, degraded, degradedPromoted}, r.Code)
	}
	return r.Code != notRunning && (r.Action != "stop" || r.Code != 0)
}

// Results returns the last result of each resource, by node and resource ID. status is the CIB's status section.
func Results(status *cib.Element) map[string]map[string]Result {
	results := map[string]map[string]Result{}
	for _, node := range status.Find("node_state") {
		results[node.Attr("uname")] = resultsOn(node)
	}
	return results
}

// resultsOn returns the last result of each resource in a node_state.
func resultsOn(node *cib.Element) map[string]Result {
	actions := map[string][]*cib.Element{}
	for _, r := range node.Find("lrm", "lrm_resources", "lrm_resource") {
		id, _, _ := strings.Cut(r.Attr("id"), ":") // an instance of a clone may have a number
		actions[id] = append(actions[id], r.Find("lrm_rsc_op")...)
	}
	byResource := map[string]Result{}
	for id := range actions {
		if len(actions[id]) > 0 {
			byResource[id] = last(actions[id])
		}
	}
	return byResource
}

// last returns the result of the most recent of a resource's actions on a node.
func last(actions []*cib.Element) (r Result) {
	number := func(action *cib.Element, attribute string) int {
		n, _ := strconv.Atoi(action.Attr(attribute))
		return n
	}
	// The last failure and the last success of a recurring monitor are two entries with one call-id.
	slices.SortStableFunc(actions, func(a, b *cib.Element) int {
		return cmp.Or(cmp.Compare(number(a, "call-id"), number(b, "call-id")),
			cmp.Compare(number(a, "last-rc-change"), number(b, "last-rc-change")))
	})
	for _, a := range actions {
		reason := a.Attr("exit-reason")
		r.Action = a.Attr("operation")
		if r.Action != "stop" || reason != "" || r.Degraded() {
			r.Reason = reason
		}
		r.Code, r.call = number(a, "rc-code"), number(a, "call-id")
		r.at = time.Unix(int64(number(a, "last-rc-change")), 0).UTC()
		r.Starting = r.Starting || r.Action == "start" && r.Pending()
		r.probe = r.Action == "monitor" && a.Attr("interval") == "0"
		if strings.HasSuffix(a.Attr("id"), "_last_failure_0") && !r.probe {
			r.Failure, r.FailedAt = r.Action, r.at
		}
	}
	return r
}
