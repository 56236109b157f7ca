package cluster

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Failure is when a remote node failed, as far as the monitor of its connection shows. The times are by the clock of
// the controller that held the connection. The JSON keys are stored in journals, and never change.
type Failure struct {
	// The node failed between Earliest and Latest.
	Earliest time.Time `json:"earliest"`
	Latest   time.Time `json:"latest"`
	// Detected is when the monitor failed, truncated to whole seconds.
	Detected time.Time `json:"detected"`
}

// IsZero reports whether the failure is unknown.
func (f Failure) IsZero() bool { return f.Detected.IsZero() }

const (
	// maxFencingTime is how long before a fencing its cause may have been detected. It allows for a grace period and
	// for the retries of a fence device. An older failure may belong to another outage.
	maxFencingTime = 15 * time.Minute
	// stampTolerance is how far two controllers' timestamps of one moment may differ. They are whole seconds.
	stampTolerance = 3 * time.Second
	// statusTimedOut is the op-status of an operation that has timed out (PCMK_EXEC_TIMEOUT).
	statusTimedOut = "2"
	// reportedFailure is the operation that 'crm_resource --fail' records.
	reportedFailure = "asyncmon"
)

// A supervisor that reports a connection as failed does so between these times after the node's last packet.
const minReportDelay, MaxReportDelay = 2 * time.Second, 9 * time.Second

// FailureHistory is what the cluster remembers of failed and fenced nodes. Pacemaker erases a failure at a cleanup or
// after reconnect_interval, and replaces it with the next one, such as a failed start of the connection.
type FailureHistory struct {
	Config   cib.Config
	Fencings []Fencing
}

// ReadFailureHistory reads the CIB and the fencing history.
func ReadFailureHistory(ctx context.Context) (h FailureHistory, err error) {
	if h.Config, err = ReadConfig(ctx); err != nil {
		return h, err
	}
	h.Fencings, err = Pacemaker{}.Fencings(ctx)
	return h, err
}

// Before returns the failure that caused a node to be fenced at the given time. It is zero if the node is not a remote
// node, or if the cluster has no failure that plausibly belongs to that fencing.
func (h FailureHistory) Before(node string, fenced time.Time) Failure {
	connection, found := h.Config.Primitive(node)
	if !found || !connection.IsConnection() {
		return Failure{}
	}
	var failure Failure
	var recoveries []time.Time // each ends the outage of any earlier failure
	for _, op := range h.operations(node) {
		seconds, err := strconv.ParseInt(op.Attr("last-rc-change"), 10, 64)
		at, action := time.Unix(seconds, 0).UTC(), op.Attr("operation")
		switch {
		case err != nil:
		case op.Attr("rc-code") == "0" && action != "stop":
			recoveries = append(recoveries, at)
		case strings.HasSuffix(op.Attr("id"), "_last_failure_0") && at.After(failure.Detected):
			// After a reported failure, a monitor that was in flight can time out after the fencing, and replace that.
			if f := h.failureOf(connection, op, at); !f.IsZero() && !f.Latest.After(fenced.Add(stampTolerance)) {
				failure = f
			}
		}
	}
	for _, f := range h.Fencings {
		if f.Target == node && !f.Failed {
			recoveries = append(recoveries, f.Completed)
		}
	}
	between := func(at time.Time) bool { return at.After(failure.Detected) && at.Before(fenced.Add(-stampTolerance)) }
	if fenced.Sub(failure.Detected) > maxFencingTime || slices.ContainsFunc(recoveries, between) {
		return Failure{}
	}
	return failure
}

// operations returns the recorded operations of a resource on all nodes.
func (h FailureHistory) operations(resource string) (all []*cib.Element) {
	for _, r := range h.Config.Status.Find("node_state", "lrm", "lrm_resources", "lrm_resource") {
		if r.Attr("id") == resource {
			all = append(all, r.Find("lrm_rsc_op")...)
		}
	}
	return all
}

// failureOf interprets a failed operation, which is zero for a start, a stop or a probe. The node answered the
// previous monitor, one interval before this one began. The last-rc-change of a timeout is when it expired (seen on
// Pacemaker 2.1.5).
func (h FailureHistory) failureOf(connection cib.Primitive, op *cib.Element, detected time.Time) Failure {
	if op.Attr("operation") == reportedFailure {
		return Failure{
			Earliest: detected.Add(-MaxReportDelay), Latest: detected.Add(time.Second - minReportDelay), Detected: detected,
		}
	}
	milliseconds, _ := strconv.Atoi(op.Attr("interval"))
	interval, began := time.Duration(milliseconds)*time.Millisecond, detected
	if interval <= 0 {
		return Failure{}
	}
	if op.Attr("op-status") == statusTimedOut {
		began = detected.Add(-h.monitorTimeout(connection, interval))
	}
	return Failure{Earliest: began.Add(-interval), Latest: began.Add(time.Second), Detected: detected}
}

// monitorTimeout returns the timeout of a resource's monitor with the given interval.
func (h FailureHistory) monitorTimeout(p cib.Primitive, interval time.Duration) time.Duration {
	configured := h.Config.OpDefaults["timeout"]
	for _, op := range p.Operations {
		if every, _ := cib.Duration(op.Interval); op.Name == "monitor" && every == interval {
			configured = cmp.Or(op.Timeout, configured)
		}
	}
	timeout, _ := cib.Duration(configured)
	return cmp.Or(timeout, timing.OperationTimeout)
}
